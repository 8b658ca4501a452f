#include "mirror/rounds/round.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/internal_topics.h"

namespace taffrail::mirror::rounds {
namespace {

const NoteKind kNoteRoundRead("mirror.round_read");
const NoteKind kNoteRoundArrived("mirror.round_arrived");

constexpr Duration kRoundCallTimeout = 3_s;
constexpr size_t kRemarksOfKindMax = 1000;

Names names_at_source(const Listing& listing, const std::vector<MirrorTopic>& topics) {
  Names names;
  for (const MirrorTopic& topic : topics)
    if (!topic.mirror.is_paused && listing.find(topic.mirror.source_topic, topic.mirror.source_id))
      names.insert(topic.mirror.source_topic);
  return names;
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
  for (const Remarks* some : {&remarks_, &sync_remarks_, &wait_remarks_})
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
  std::set lasting{Kind::kNameTaken, Kind::kNotCopied, Kind::kMissingUser};
  Names groups;
  for (const MirrorRemark& remark : all) {
    lasting.erase(remark.kind);
    if (remark.kind == Kind::kMovedGroup) groups.insert(remark.subject);
  }
  const bool has_judged_groups = has_completed && has_all_offsets_;
  for (MirrorRemark& remark : progress_.remarks) {
    const bool keeps_group = remark.kind == Kind::kMovedGroup && !has_judged_groups &&
                             groups.size() <= kRemarksOfKindMax &&
                             groups.insert(remark.subject).second;
    if (keeps_group || (!has_completed && lasting.contains(remark.kind)))
      all.push_back(std::move(remark));
  }
  // After the last promotion, the source may be shut down.
  progress_.remarks = mirror_.is_finished ? Remarks() : std::move(all);
}

bool Round::run(Task& task) {
  const bool has_completed = run_steps(task);
  if (is_current()) publish_remarks(has_completed);
  return has_completed && has_all_offsets_;
}

bool Round::run_steps(Task& task) {
  if (const Result<> done = read(task); !done) {
    remarks_.push_back({Kind::kSourceFailed, "", -1,
                        fmt::format("Copying from the source {} has failed: {}.",
                                    mirror_.spec.source, done.error().message)});
    return false;
  }
  runtime_.note(kNoteRoundRead, [&](Note& note) {
    note.says("has read {} topics and {} groups for round {:x} of mirror {}", copies_.size(),
              groups_.size(), number_, mirror_.spec.name);
    for (const auto& [name, group] : groups_) note.about(subject::group(name));
  });
  const bool have_arrived = await_partitions(task);
  std::vector<MirrorOffset> offsets = collect_offsets();
  if (!have_arrived) return false;
  runtime_.note(kNoteRoundArrived, [&](Note& note) {
    note.says("completes round {:x} of mirror {} with {} offsets; {} topics are outside it",
              number_, mirror_.spec.name, offsets.size(), wait_remarks_.size());
    for (const auto& [name, copy] : copies_) note.about(subject::topic(copy.topic.name));
    for (const auto& [name, group] : groups_) note.about(subject::group(name));
  });
  commit(task, std::move(offsets));
  // The completion lets the partitions compact, which must not happen by the lower value.
  if (const Result<> stored = store_raises(task); !stored) {
    remarks_.push_back(unread("", "The configs", stored.error()));
    return false;
  }
  complete(task);
  if (const Result<> deleted = delete_offsets(task); !deleted) {
    has_all_offsets_ = false;
    remarks_.push_back({Kind::kSourceFailed, "", -1,
                        fmt::format("Groups may have offsets here that the source has deleted: {}.",
                                    deleted.error().message)});
  }
  if (has_all_offsets_)
    progress_.completed = std::max(progress_.completed.value_or(began_), began_);
  return true;
}

// The order is the promise. A start is read before the offsets that allowed its deletion, and an
// offset before the ends of all that was written ahead of it (I-F5). Configs are read after the
// records that they may compact (I-F2). These requests name topics, so a listing before them and
// one after them must show the same ids.
Result<> Round::read(Task& task) {
  const std::vector<MirrorTopic> following = own_topics(true);
  std::vector<MirrorTopic> watched = is_final_ ? std::vector<MirrorTopic>() : own_topics(false);
  watched.insert(watched.end(), following.begin(), following.end());
  TRY(reader_.begin(task, mirror_, limit_));
  before_ = survey(task, watched);
  const Listing first = TRY(reader_.list_topics(task));
  TopicOffsets starts =
      reader_.read_offsets(task, first, names_at_source(first, following), Reader::Bound::kStart);
  read_groups(task, first);
  TRY(reader_.catch_up(task));
  const Listing listing = TRY(reader_.list_topics(task));
  Names names = names_to_sync(listing);
  names.merge(names_at_source(listing, watched));
  TopicOffsets ends = reader_.read_offsets(task, listing, names, Reader::Bound::kEnd);
  const Listing last = TRY(sync(task, listing));
  std::erase_if(ends, [&](const auto& topic) {
    return last.find(topic.first, listing.topics.at(topic.first).id) == nullptr;
  });
  if (!is_final_) watch_promoted(last, ends);
  for (MirrorTopic& topic : own_topics(true)) {
    const std::string name = topic.mirror.source_topic;
    Copy& copy = copies_[name];
    copy.is_new = !before_.contains({topic.id, 0}) &&
                  std::ranges::count(following, topic.id, &MirrorTopic::id) == 0;
    copy.owns_offsets = first.find(name, topic.mirror.source_id) != nullptr;
    if (copy.owns_offsets && starts[name]) copy.starts = *std::move(starts[name]);
    if (last.find(name, topic.mirror.source_id) && ends.contains(name))
      copy.ends = std::move(ends[name]);
    else
      copy.ends = fail(Errc::kNotFound, "the topic is deleted, or the login may not describe it");
    copy.topic = std::move(topic);
  }
  std::erase_if(progress_.final_rounds,
                [&](const auto& one) { return !image().find_topic(one.first); });
  std::erase_if(progress_.first_copies, [&](const auto& one) {
    return find_following(one.first.first, one.first.second) == nullptr;
  });
  return {};
}

void Round::read_groups(Task& task, const Listing& listing) {
  const auto require = [&](const auto& result) {
    if (!result) has_all_groups_ = false;
    if (!result && std::exchange(has_all_offsets_, false))
      remarks_.push_back(unread("", "The list of groups", result.error()));
  };
  const bool has_groups = !mirror_.spec.groups.empty() && !mirror_.is_finished;
  // A group whose coordinator moves is in no broker's list, and a deposed coordinator has old
  // offsets. So a final round needs the same leaders of the offsets topic before and after.
  const auto confirm_coordinators = [&] {
    const std::string name(kOffsetsTopic);
    if (has_groups && is_final_ && listing.topics.contains(name))
      require(reader_.read_offsets(task, listing, {name}, Reader::Bound::kEnd).at(name));
  };
  confirm_coordinators();
  if (has_groups && is_final_) require(reader_.check_sees_all_groups(task));
  if (has_groups) require(reader_.list_groups(task, listing, groups_));
  if (is_final_) reader_.describe_groups(task, groups_);
  // Every round with a higher number reads its offsets after these groups were seen to be empty.
  number_ = static_cast<int64_t>(progress_.term.value) << 32 | ++progress_.rounds;
  reader_.read_commits(task, groups_, is_final_);
  confirm_coordinators();
}

void Round::watch_promoted(const Listing& listing, const TopicOffsets& ends) {
  auto earlier = std::exchange(progress_.written, {});
  // A finished mirror creates no topic, but a forgotten program may create one at the source.
  for (const auto& [name, late] : listing.topics) {
    if (!mirror_.is_finished || progress_.written.size() >= kRemarksOfKindMax) break;
    const std::string local = mirror_.spec.prefix + name;
    if (!late.is_selected || late.error || late.mirror.role != MirrorRole::kWritable) continue;
    const TopicRecord* ours = image().find_topic(std::string_view(local));
    if (ours == nullptr || (ours->mirror.mirror == mirror_.spec.name &&
                            ours->mirror.source_id != late.id && late.mirror.source_id != ours->id))
      progress_.written[late.id] =
          MirrorRemark{Kind::kSourceWritten, name, -1,
                       fmt::format("Topic {} {} at the old source.", name,
                                   ours == nullptr ? "exists only" : "was created again")};
  }
  for (const MirrorTopic& topic : own_topics(false)) {
    const SourceTopic* source = listing.find(topic.mirror.source_topic, topic.mirror.source_id);
    if (source == nullptr || source->mirror.role == MirrorRole::kFollowing) continue;
    // The source has followed this topic since, and a planned promotion leads back to it.
    if (source->mirror.source_id == topic.id && topic.mirror.role == MirrorRole::kSealed) continue;
    progress_.written.insert(earlier.extract(topic.id));
    const char* advice =
        source->mirror.source_id == topic.id && source->mirror.role == MirrorRole::kWritable
            ? ". After a takeover, run `taffrail mirror add --rejoin` on the old primary"
            : "";
    const auto found = ends.find(topic.mirror.source_topic);
    if (found == ends.end() || !found->second) continue;
    for (int32_t index = 0; index < std::ssize(*found->second); ++index) {
      const Offset fork =
          index < topic.partitions ? before_[{topic.id, index}].state.fork : Offset(0);
      const Offset end = (*found->second)[index];
      if (fork == kNoOffset || end <= fork) continue;
      progress_.written[topic.id] =
          on_partition(Kind::kSourceWritten, topic.name, index,
                       fmt::format("was promoted at offset {}, but ends at {} in the source{}",
                                   fork.value, end.value, advice));
      break;
    }
  }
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

MirrorReply Round::run_final(Task& task, const MirrorRequest& request) {
  is_final_ = true;
  limit_ = began_ + Duration::from_ms(request.timeout_ms) * 9 / 10;
  requested_.insert(request.topics.begin(), request.topics.end());
  MirrorReply reply{.topics = own_topics(true)};
  const auto is_other = [&](const MirrorTopic& topic) { return !requested_.contains(topic.id); };
  if (!requested_.empty()) is_whole_ = std::erase_if(reply.topics, is_other) == 0;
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
  for (const MirrorTopic& topic : reply.topics) {
    const Result<std::vector<Offset>>& ends = copies_[topic.mirror.source_topic].ends;
    const auto known = static_cast<int32_t>(ends ? ends->size() : 0);
    for (int32_t index = 0; index < std::max(topic.partitions, known); ++index) {
      MirrorPartition& partition = reply.partitions.emplace_back(latest_[{topic.id, index}]);
      partition.key = {topic.id, index};
      partition.source_end = index < known ? (*ends)[index] : kNoOffset;
    }
  }
  return reply;
}

}  // namespace taffrail::mirror::rounds
