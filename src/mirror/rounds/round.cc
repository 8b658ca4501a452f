#include "mirror/rounds/round.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/leading_term.h"
#include "base/internal_topics.h"
#include "controller/configs/features.h"

namespace taffrail::mirror::rounds {
namespace {

const NoteKind kNoteRoundRead("mirror.round_read");
const NoteKind kNoteRoundArrived("mirror.round_arrived");

constexpr Duration kRoundCallTimeout = 3_s;
constexpr size_t kRemarksOfKindMax = 1000;

std::vector<MirrorTopic> unpaused(std::vector<MirrorTopic> topics) {
  std::erase_if(topics, [](const MirrorTopic& topic) { return topic.mirror.is_paused; });
  return topics;
}

/// Why the partition holds up a round that ends at `end`; empty if it does not.
std::string why_behind(const MirrorPartition& partition, int64_t since, Offset end) {
  if (partition.leader == kNoBroker) return "has no leader";
  if (partition.state.since != since || partition.state.role != MirrorRole::kFollowing)
    return "does not follow the source";
  const std::string trouble = partition.trouble.empty() ? "" : ": " + partition.trouble;
  if (!partition.is_verified) return "has not been compared with the source" + trouble;
  if (partition.end < end || partition.state.is_skipping)
    return fmt::format("has reached offset {} of {}{}", partition.end.value, end.value, trouble);
  // A forced promotion would abort the transaction, though the source may have committed it
  // together with the offsets that this round has read (I-F5).
  if (partition.last_stable < end)
    return fmt::format("has an open transaction at offset {}", partition.last_stable.value);
  return "";
}

MirrorRemark on_partition(MirrorRemark::Kind kind, const std::string& topic, int32_t index,
                          std::string_view what) {
  return {kind, topic, index, fmt::format("Partition {}-{} {}.", topic, index, what)};
}

}  // namespace

Names names_at_source(const Listing& listing, const std::vector<MirrorTopic>& topics) {
  Names names;
  for (const MirrorTopic& topic : topics)
    if (listing.find(topic.mirror.source_topic, topic.mirror.source_id))
      names.insert(topic.mirror.source_topic);
  return names;
}

Round::Round(Service& service, Reader& reader, Progress& progress, MirrorRecord mirror)
    : service_(service),
      broker_(service.broker()),
      runtime_(broker_.runtime()),
      reader_(reader),
      progress_(progress),
      mirror_(std::move(mirror)),
      began_(runtime_.now()) {}

bool Round::is_current() const {
  const MirrorRecord* now = image().find_mirror(mirror_.spec.name);
  return leading_term(broker_) == progress_.term && now != nullptr && !now->is_paused &&
         now->spec == mirror_.spec && now->source == mirror_.source;
}

std::vector<MirrorTopic> Round::own_topics(bool following) const {
  std::vector<MirrorTopic> topics;
  for (const auto& [id, topic] : image().topics())
    if (topic.mirror.mirror == mirror_.spec.name &&
        (topic.mirror.role == MirrorRole::kFollowing) == following)
      topics.push_back(
          {topic.name, id, static_cast<int32_t>(topic.partitions.size()), topic.mirror});
  return topics;
}

const TopicRecord* Round::find_following(const TopicId& id, int64_t since) const {
  const TopicRecord* topic = image().find_topic(id);
  return topic != nullptr && topic->mirror.follows_since(since) ? topic : nullptr;
}

Round::Survey Round::survey(Task& task, const std::vector<MirrorTopic>& topics) {
  std::vector<TopicId> ids;
  for (const MirrorTopic& topic : topics) ids.push_back(topic.id);
  return {service_.survey(task, ids, deadline_in(kRoundCallTimeout)).partitions};
}

const MirrorPartition& Round::Survey::operator[](const PartitionKey& key) const {
  static const MirrorPartition kUnknown;
  const auto found = std::ranges::lower_bound(all, key, {}, &MirrorPartition::key);
  return found != all.end() && found->key == key ? *found : kUnknown;
}

Remarks Round::all_remarks() const {
  Remarks all;
  std::map<Kind, size_t> counts;
  for (const Remarks* some : {&remarks_, &group_remarks_, &sync_remarks_, &wait_remarks_})
    for (const MirrorRemark& remark : *some)
      if (++counts[remark.kind] <= kRemarksOfKindMax) all.push_back(remark);
  for (const auto& [kind, count] : counts)
    if (count > kRemarksOfKindMax)
      all.push_back({kind, "", -1,
                     fmt::format("{} similar remarks are omitted.", count - kRemarksOfKindMax)});
  return all;
}

// A forced promotion must still learn what was left out before the source was lost.
void Round::publish_remarks(bool has_completed) {
  Remarks all = all_remarks();
  std::set lasting{Kind::kNameTaken, Kind::kNotCopied, Kind::kMissingUser, Kind::kDiverged};
  for (const MirrorRemark& remark : all) lasting.erase(remark.kind);
  for (MirrorRemark& remark : progress_.remarks)
    if (!has_completed && lasting.contains(remark.kind)) all.push_back(std::move(remark));
  std::copy_n(progress_.refusals.begin(), std::min(progress_.refusals.size(), kRemarksOfKindMax),
              std::back_inserter(all));
  for (const auto& [topic, remark] : progress_.lowered) all.push_back(remark);
  // After the last promotion, it only matters whether the source can still be watched.
  if (mirror_.is_finished) all = has_read_ ? Remarks() : remarks_;
  progress_.remarks = std::move(all);
}

bool Round::run(Task& task) {
  const bool has_completed = run_steps(task);
  if (has_read_ && is_current()) keep_differences(task);
  if (is_current()) publish_remarks(has_completed);
  return has_completed && has_all_offsets_;
}

bool Round::read_or_remark(Task& task) {
  const Result<> done = read(task);
  has_read_ = done.has_value();
  if (!done)
    remarks_.push_back({Kind::kSourceFailed, "", -1,
                        fmt::format("The source {} cannot be read: {}.", mirror_.spec.source,
                                    done.error().message)});
  return has_read_;
}

bool Round::run_steps(Task& task) {
  if (!read_or_remark(task)) return false;
  runtime_.note(kNoteRoundRead, [&](Note& note) {
    note.says("has read {} topics and {} groups for round {:x} of mirror {}", copies_.size(),
              groups_.size(), number_, mirror_.spec.name);
    for (const auto& [name, group] : groups_) note.about(subject::group(name));
  });
  const bool have_arrived = await_partitions(task);
  std::vector<MirrorOffset> offsets = collect_offsets();
  if (!have_arrived) {
    if (has_groups()) held_ = ask_for_held_offsets(task);
    return false;
  }
  runtime_.note(kNoteRoundArrived, [&](Note& note) {
    note.says("completes round {:x} of mirror {} with {} offsets; {} topics are outside it",
              number_, mirror_.spec.name, offsets.size(), wait_remarks_.size());
    for (const auto& [name, copy] : copies_) note.about(subject::topic(copy.topic.name));
    for (const auto& [name, group] : groups_) note.about(subject::group(name));
  });
  keep_refusals(commit(task, std::move(offsets)));
  // The completion lets the partitions compact, which must not happen by the lower value.
  if (const Result<> stored = store_raises(task); !stored) {
    remarks_.push_back(unread("", "The configs", stored.error()));
    return false;
  }
  complete(task);
  if (const Result<> deleted = delete_offsets(task); !deleted) {
    has_all_offsets_ = false;
    group_remarks_.push_back(
        {Kind::kSourceFailed, "", -1,
         fmt::format("Groups may have offsets here that the source has deleted: {}.",
                     deleted.error().message)});
  }
  if (has_all_offsets_)
    progress_.completed = std::max(progress_.completed.value_or(began_), began_);
  return true;
}

// An earlier refusal stands while its group has not been read and sent again.
void Round::keep_refusals(Remarks refusals) {
  Names named;
  for (const MirrorRemark& one : refusals) named.insert(one.subject);
  for (MirrorRemark& earlier : progress_.refusals) {
    const auto group = groups_.find(earlier.subject);
    if (!named.contains(earlier.subject) &&
        (group == groups_.end() ? groups_error_.has_value() : !group->second.errors.empty()))
      refusals.push_back(std::move(earlier));
  }
  progress_.refusals = std::move(refusals);
}

void Round::drop_compared_remarks() {
  group_remarks_.clear();
  const std::string& prefix = mirror_.spec.prefix;
  std::erase_if(sync_remarks_, [&](const MirrorRemark& remark) {
    if (!access_ && remark.text == unread("", "The users and rules", access_.error()).text)
      return true;
    return remark.subject.starts_with(prefix) && !groups_.contains(remark.subject) &&
           listing_.topics.contains(remark.subject.substr(prefix.size())) &&
           image().find_topic(std::string_view(remark.subject)) == nullptr;
  });
}

// The order is the promise. A start is read before the offsets that allowed its deletion, and an
// offset before the ends of all that was written ahead of it (I-F5). Configs are read after the
// records that they may compact (I-F2). These requests name topics, so a listing before them and
// one after them must show the same ids.
Result<> Round::read(Task& task) {
  const std::vector<MirrorTopic> following = own_topics(true);
  std::vector<MirrorTopic> watched = own_topics(false);
  watched.insert(watched.end(), following.begin(), following.end());
  TRY(reader_.begin(task, mirror_, limit_));
  before_ = survey(task, watched);
  const Listing first = TRY(reader_.list_topics(task));
  starts_ = reader_.read_offsets(task, first, names_at_source(first, unpaused(following)),
                                 Reader::Bound::kStart);
  read_groups(task, first);
  TRY(reader_.catch_up(task));
  const Listing listing = TRY(reader_.list_topics(task));
  Names names = names_to_sync(listing);
  names.merge(names_at_source(listing, unpaused(watched)));
  ends_ = reader_.read_offsets(task, listing, names, Reader::Bound::kEnd);
  listing_ = TRY(only_compares_ ? read_settings(task, listing) : sync(task, listing));
  for (const auto& [offsets, then] : {std::pair(&starts_, &first), std::pair(&ends_, &listing)})
    std::erase_if(*offsets, [&](const auto& topic) {
      return listing_.find(topic.first, then->topics.at(topic.first).id) == nullptr;
    });
  for (MirrorTopic& topic : own_topics(true)) {
    const std::string name = topic.mirror.source_topic;
    Copy& copy = copies_[name];
    copy.is_new = !before_.contains({topic.id, 0}) &&
                  std::ranges::count(following, topic.id, &MirrorTopic::id) == 0;
    copy.owns_offsets = first.find(name, topic.mirror.source_id) != nullptr;
    if (const auto starts = starts_.find(name); copy.owns_offsets && starts != starts_.end())
      copy.starts = starts->second.value_or(std::vector<Offset>());
    if (listing_.find(name, topic.mirror.source_id) && ends_.contains(name))
      copy.ends = ends_.at(name);
    else
      copy.ends = fail(Errc::kNotFound, "the topic is deleted, or the login may not describe it");
    copy.topic = std::move(topic);
  }
  const auto is_gone = [&](const auto& one) { return !image().find_topic(one.first); };
  std::erase_if(progress_.final_rounds, is_gone);
  std::erase_if(progress_.lowered, is_gone);
  TRY(find_hidden_findings(task));
  std::erase_if(progress_.first_copies, [&](const auto& one) {
    return find_following(one.first.first, one.first.second) == nullptr;
  });
  return {};
}

void Round::read_groups(Task& task, const Listing& listing) {
  const auto require = [&](const auto& result) {
    if (result || groups_error_) return;
    groups_error_ = result.error();
    has_all_offsets_ = false;
    group_remarks_.push_back(unread("", "The list of groups", result.error()));
  };
  // A group whose coordinator moves is in no broker's list, and a deposed coordinator has old
  // offsets. So a final round needs the same leaders of the offsets topic before and after.
  const auto confirm_coordinators = [&] {
    const std::string name(kOffsetsTopic);
    if (has_groups() && is_final_ && listing.topics.contains(name))
      require(reader_.read_offsets(task, listing, {name}, Reader::Bound::kEnd).at(name));
  };
  confirm_coordinators();
  if (has_groups()) require(reader_.check_sees_all_groups(task, listing));
  if (has_groups()) require(reader_.list_groups(task, listing, groups_));
  if (is_final_ || only_compares_) reader_.describe_groups(task, groups_);
  // Every round with a higher number reads its offsets after these groups were seen to be empty.
  if (!only_compares_)
    number_ = static_cast<int64_t>(progress_.term.value) << 32 | ++progress_.rounds;
  reader_.read_commits(task, groups_, is_final_);
  confirm_coordinators();
}

bool Round::was_level() const {
  for (const auto& [name, copy] : copies_) {
    if (!copy.ends || copy.starts.size() != copy.ends->size()) return false;
    for (int32_t index = 0; index < std::ssize(copy.starts); ++index) {
      const MirrorPartition& then = before_[{copy.topic.id, index}];
      if (then.source_start != copy.starts[index] || then.end != (*copy.ends)[index]) return false;
    }
  }
  return true;
}

bool Round::await_partitions(Task& task) {
  Instant next_sync = runtime_.now() + round_interval(image());
  const Instant shown_from = std::min(next_sync, runtime_.now() + 1_s);
  bool is_idle = !is_final_ && runtime_.now() - began_ < 1_s && was_level();
  for (Duration pause = 10_ms;; pause = std::min(pause * 2, is_final_ ? 100_ms : 1_s)) {
    latest_ = std::exchange(is_idle, false) ? before_ : survey(task, own_topics(true));
    wait_remarks_.clear();
    Standing worst = Standing::kArrived;
    for (auto& [name, copy] : copies_) {
      const Standing standing = judge(copy);
      copy.has_arrived = standing == Standing::kArrived;
      worst = std::max(worst, standing);
    }
    if (worst == Standing::kFailed || !is_current()) return false;
    if (worst == Standing::kArrived) return true;
    // Health judges by the last round's age, which a new leader of the metadata does not know.
    if (!progress_.completed && runtime_.now() - began_ > 60_s)
      wait_remarks_.push_back({Kind::kSourceFailed, "", -1, "The round has waited over a minute."});
    if (!is_final_ && runtime_.now() >= shown_from) publish_remarks(/*has_completed=*/false);
    if (!is_final_ && runtime_.now() >= next_sync) {
      if (worst == Standing::kUnreachable) return false;
      const auto again = [&]() -> Result<Listing> {
        TRY(reader_.begin(task, mirror_, limit_));
        return sync(task, TRY(reader_.list_topics(task)));
      };
      if (const Result<Listing> synced = again(); !synced) {
        sync_remarks_ = {unread("", "The configs", synced.error())};
        reader_.close(task);
      }
      next_sync = runtime_.now() + round_interval(image());
    }
    // The last survey needs time too.
    if (runtime_.now() + pause * 2 >= limit_ || !runtime_.sleep_for(task, pause)) return false;
  }
}

Round::Standing Round::judge(const Copy& copy) {
  const MirrorTopic& topic = copy.topic;
  const auto outside = [&](std::string_view why) {
    if (concerns(topic.id))
      wait_remarks_.push_back(
          {Kind::kOutsideRounds, topic.name, -1,
           fmt::format("Topic {} {}, so its groups' offsets are not copied.", topic.name, why)});
    return Standing::kOutside;
  };
  const TopicRecord* record = find_following(topic.id, topic.mirror.since);
  if (record == nullptr) return Standing::kOutside;
  if (record->mirror.is_paused) return outside("is paused");
  for (int32_t index = 0; index < std::ssize(record->partitions); ++index) {
    const MirrorState& state = latest_[{topic.id, index}].state;
    if (state.since == topic.mirror.since && state.stop != MirrorStop::kNone)
      return outside(fmt::format("has stopped in partition {}", index));
  }
  if (!(is_final_ && concerns(topic.id)) && is_in_first_copy(copy))
    return outside("is in its first copy");
  if (!copy.ends) {
    wait_remarks_.push_back(
        unread(topic.name, "The end of topic " + topic.name, copy.ends.error()));
    return Standing::kFailed;
  }
  for (int32_t index = 0; index < std::ssize(*copy.ends); ++index) {
    const MirrorPartition& partition = latest_[{topic.id, index}];
    const Offset end = (*copy.ends)[index];
    const std::string why = why_behind(partition, topic.mirror.since, end);
    if (why.empty()) continue;
    const bool is_open = is_final_ && partition.end >= end && partition.last_stable < end;
    wait_remarks_.push_back(
        on_partition(is_open ? Kind::kOpenTransaction : Kind::kBehind, topic.name, index, why));
    // An unclean election at the source may have removed the end that this round waits for.
    const bool has_all = partition.is_verified && partition.end == partition.source_end;
    return has_all && partition.end < end ? Standing::kUnreachable : Standing::kBehind;
  }
  return Standing::kArrived;
}

bool Round::is_in_first_copy(const Copy& copy) {
  const MirrorTopic& topic = copy.topic;
  const Progress::Period period{topic.id, topic.mirror.since};
  const bool is_known = copy.is_new || progress_.first_copies.contains(period);
  for (int32_t index = 0; index < topic.partitions; ++index) {
    const MirrorPartition& partition = latest_[{topic.id, index}];
    // A partition that has not answered may have completed a round.
    if (partition.leader == kNoBroker && !is_known) return false;
    if (partition.state.since == topic.mirror.since && partition.state.round_end != kNoOffset) {
      progress_.first_copies.erase(period);
      return false;
    }
  }
  const auto [place, is_fresh] = progress_.first_copies.try_emplace(period);
  Progress::FirstCopy& first = place->second;
  if (is_fresh) first.awaited_until = runtime_.now() + round_interval(image());
  if (first.ends.empty() && copy.ends) first.ends = *copy.ends;
  bool has_reached = !first.ends.empty();
  for (int32_t index = 0; has_reached && index < std::ssize(first.ends); ++index) {
    // The source may have lost its end since.
    if (copy.ends && index < std::ssize(*copy.ends))
      first.ends[index] = std::min(first.ends[index], (*copy.ends)[index]);
    has_reached = why_behind(latest_[{topic.id, index}], period.second, first.ends[index]).empty();
  }
  first.is_over = first.is_over || has_reached;
  return !first.is_over && runtime_.now() >= first.awaited_until;
}

// A lost message only delays retention and compaction until the next round.
void Round::complete(Task& task) {
  std::map<BrokerId, MirrorRequest> requests;
  for (const auto& [name, copy] : copies_) {
    if (!copy.has_arrived || !configured_topics_.contains(name)) continue;
    for (int32_t index = 0; index < std::ssize(*copy.ends); ++index) {
      MirrorPartition partition = latest_[{copy.topic.id, index}];
      // The partition's own figure comes from a fetch, which names the topic by its id.
      const Offset start = index < std::ssize(copy.starts) ? copy.starts[index] : Offset(0);
      partition.source_start = std::clamp(partition.source_start, Offset(0), start);
      partition.source_end = (*copy.ends)[index];
      partition.state.gap_end = before_[partition.key].state.gap_end;
      partition.time.ms -= (runtime_.now() - began_).ms();
      MirrorRequest& request = requests[partition.leader];
      if (request.partitions.empty())
        request.partitions.reserve(latest_.all.size() / requests.size());
      request.partitions.push_back(std::move(partition));
    }
  }
  (void)for_each_broker(task, runtime_, keys_of(requests), [&](Task& child, BrokerId leader) {
    MirrorRequest& request = requests.at(leader);
    request.action = MirrorRequest::Action::kComplete;
    request.mirror = mirror_.spec.name;
    request.timeout_ms =
        static_cast<int32_t>((deadline_in(kRoundCallTimeout) - runtime_.now()).ms());
    request.round = number_;
    service_.ask(child, leader, request);
  });
}

bool Round::find_obstacles(const MirrorTopic& topic, Remarks& obstacles) {
  const auto add = [&](Kind kind, std::string_view what) {
    obstacles.push_back({kind, topic.name, -1, fmt::format("Topic {} {}.", topic.name, what)});
    return false;
  };
  const auto found = copies_.find(topic.mirror.source_topic);
  if (found == copies_.end() || found->second.topic.id != topic.id || !found->second.has_arrived)
    return add(Kind::kOutsideRounds, "has not taken part in the round");
  const Copy& copy = found->second;
  const TopicRecord* record = find_following(topic.id, topic.mirror.since);
  if (record == nullptr || !copy.owns_offsets || !configured_topics_.contains(found->first) ||
      record->partitions.size() != copy.ends->size())
    return add(Kind::kBehind, "has changed during the round");
  for (int32_t index = 0; index < std::ssize(*copy.ends); ++index) {
    const MirrorPartition& partition = latest_[{topic.id, index}];
    const Offset end = (*copy.ends)[index];
    std::string why = why_behind(partition, topic.mirror.since, end);
    if (why.empty() && (partition.end > end || partition.source_end > end))
      why = "is still being written at the source";
    const bool is_incomplete = why.empty() && partition.state.is_incomplete;
    if (is_incomplete) why = "has completed no round since its last gap";
    if (why.empty()) continue;
    obstacles.push_back(on_partition(Kind::kBehind, topic.name, index, why));
    return is_incomplete && partition.state.gap_end == before_[partition.key].state.gap_end;
  }
  return true;
}

std::vector<MirrorTopic> Round::take_request(const MirrorRequest& request) {
  limit_ = began_ + Duration::from_ms(request.timeout_ms) * 9 / 10;
  requested_.insert(request.topics.begin(), request.topics.end());
  std::vector<MirrorTopic> topics = own_topics(true);
  const auto is_other = [&](const MirrorTopic& topic) { return !requested_.contains(topic.id); };
  if (!requested_.empty()) is_whole_ = std::erase_if(topics, is_other) == 0;
  return topics;
}

void Round::add_partitions(const MirrorTopic& topic, MirrorReply& reply) {
  const Result<std::vector<Offset>>& ends = copies_[topic.mirror.source_topic].ends;
  const auto known = static_cast<int32_t>(ends ? ends->size() : 0);
  for (int32_t index = 0; index < std::max(topic.partitions, known); ++index) {
    MirrorPartition& partition = reply.partitions.emplace_back(latest_[{topic.id, index}]);
    partition.key = {topic.id, index};
    partition.source_end = index < known ? (*ends)[index] : kNoOffset;
  }
}

MirrorReply Round::run_final(Task& task, const MirrorRequest& request) {
  is_final_ = true;
  MirrorReply reply{.topics = take_request(request)};
  if (mirror_.is_paused || reply.topics.size() < requested_.size()) {
    reply.remarks.push_back({Kind::kOutsideRounds, "", -1,
                             mirror_.is_paused ? "The mirror is paused."
                                               : "A topic does not follow the mirror any more."});
    return reply;
  }
  const bool has_completed = run_steps(task);
  for (const auto& [name, copy] : copies_)
    if (copy.is_new && requested_.empty()) reply.topics.push_back(copy.topic);
  reply.mirrors.push_back({mirror_});
  const bool compares = request.action == MirrorRequest::Action::kCompare;
  if (compares) drop_compared_remarks();
  for (MirrorRemark& remark : all_remarks()) {
    const bool is_warning = remark.kind == Kind::kMovedGroup || remark.kind == Kind::kMissingUser ||
                            remark.kind == Kind::kNameTaken;
    (is_warning ? reply.mirrors.front().remarks : reply.remarks).push_back(std::move(remark));
  }
  if (!has_completed && reply.remarks.empty())
    reply.remarks.push_back({Kind::kBehind, "", -1, "The round was interrupted."});
  // The partitions apply the round's completion a moment after they have answered.
  for (const Instant until = deadline_in(1_s); reply.remarks.empty();) {
    bool may_pass = true;
    for (const MirrorTopic& topic : reply.topics) may_pass &= find_obstacles(topic, reply.remarks);
    if (reply.remarks.empty() || !may_pass || runtime_.now() >= until) break;
    if (!runtime_.sleep_for(task, 20_ms)) break;
    latest_ = survey(task, reply.topics);
    reply.remarks.clear();
  }
  // They move their starts a moment later still.
  const auto awaits_start = [](const MirrorDifference& one) {
    return one.kind() == "deletions" && one.effect == MirrorDifference::Effect::kWaits;
  };
  std::vector<MirrorDifference> differences = compare();
  for (const Instant until = deadline_in(1_s);
       reply.remarks.empty() && std::ranges::any_of(differences, awaits_start) &&
       runtime_.now() < until && runtime_.sleep_for(task, 20_ms);
       differences = compare())
    latest_ = survey(task, reply.topics);
  if (compares) {
    add_source_offsets(reply);
    reply.differences = std::move(differences);
  } else if (reply.remarks.empty() &&
             feature_level(image(), kFormatVersion) >= kDeliveryFormatLevel) {
    // The command of version 0.5 knows only obstacles. Below that level, no command can accept one.
    for (const MirrorDifference& one : differences)
      if (one.effect != MirrorDifference::Effect::kWarns)
        reply.remarks.push_back({Kind::kBehind, one.subject(), -1, one.text});
  }
  for (const MirrorTopic& topic : reply.topics) add_partitions(topic, reply);
  return reply;
}

}  // namespace taffrail::mirror::rounds
