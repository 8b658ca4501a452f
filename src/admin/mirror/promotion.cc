// Promotes a mirror's topics, and cancels a promotion.
//
// A planned promotion gives each topic a serial. The promotion and its cancellation both require
// that serial, so only one of them commits. The serial is also the token of the source's seal, and
// an unseal carries the serial of a committed cancellation. A late unseal therefore cannot open a
// topic that a later attempt has sealed, nor can a late seal close it after a cancellation (I-F3).
#include <fmt/core.h>

#include <algorithm>

#include "admin/format_level.h"
#include "admin/inquiry.h"
#include "admin/mirror/site.h"
#include "base/text/strings.h"
#include "client/config_query.h"
#include "controller/image/rewinds.h"
#include "controller/mirror/filters.h"
#include "registry/adopt.h"
#include "registry/follower.h"
#include "security/identity.h"

namespace taffrail::admin {
namespace {

using MirrorChangeKind = MirrorChange::Kind;
/// By the source's topic ids.
using SourceEnds = std::map<PartitionKey, Offset>;

/// Writes pause for about this long, because the source is not sealed while the lag is greater.
constexpr Duration kLagBeforeSeal = 5_s;
/// Copied records may use schemas whose registrations never arrived.
constexpr int32_t kSkippedSchemaIds = 10'000;
/// A forced promotion waits no longer for its source.
constexpr Duration kLastLookTime = 2_s;
constexpr const char* kWouldLose = "the promotion would leave something behind";

Result<> check_source_identity(Task& task, const MirrorSite& source, const MirrorRecord& mirror) {
  if (!mirror.source.is_taffrail)
    return fail(Errc::kInvalid, "only a Taffrail source can be sealed; leave --source-config out");
  const Result<MirrorReply> reply = source.list(task);
  if (!reply) return fail(reply.error(), "the source");
  if (reply->identity == mirror.source) return {};
  if (reply->identity.cluster == mirror.source.cluster)
    return fail(Errc::kInvalid, "the source has been restored since the mirror was added");
  return fail(Errc::kInvalid,
              fmt::format("--source-config leads to cluster {}, but mirror {} follows cluster {}",
                          reply->identity.cluster, mirror.spec.name, mirror.source.cluster));
}

/// The source's topics, as a seal or an unseal names them.
MirroredTopics originals_of(const MirroredTopics& copies) {
  MirroredTopics originals;
  for (const MirroredTopic& copy : copies) {
    MirroredTopic& original = originals.emplace_back();
    original.name = copy.mirror.source_topic;
    original.id = copy.mirror.source_id;
    original.mirror.sealed_for = copy.id;
    original.mirror.seal_token = copy.mirror.serial;
  }
  return originals;
}

Result<> refuse_if_halted(const MirroredTopic& topic) {
  const MirrorProgress progress = mirror_progress(topic);
  if (topic.mirror.is_paused)
    return fail(Errc::kRefused, fmt::format("topic {} is paused; resume it first", topic.name));
  if (progress.state != MirrorProgress::State::kStopped) return {};
  return fail(Errc::kRefused, fmt::format("topic {} has stopped, and only --force promotes it: {}",
                                          topic.name, progress.reason));
}

bool has_lost_source(const MirroredTopic& topic) {
  return std::ranges::any_of(topic.reports, [](const MirrorPartition& p) {
    return p.state.stop != MirrorStop::kNone && p.state.stop != MirrorStop::kOtherCluster;
  });
}

bool has_schemas_topic(const MirroredTopics& topics) {
  return std::ranges::count(topics, security::kSchemasTopic, &MirroredTopic::name) > 0;
}

class Promoter {
 public:
  Promoter(client::Cluster& cluster, const PromotionOptions& options, Instant deadline)
      : options_(options),
        name_(options.which.mirror),
        here_(cluster, deadline, options.on_progress) {
    if (options.source != nullptr) source_.emplace(*options.source, deadline, options.on_progress);
  }

  Result<Promotion> run(Task& task) {
    const MirroredTopics selected = TRY(describe_before(task));
    following_ = topics_where(selected, &MirroredTopic::follows);
    if (!options_.is_forced)
      for (const MirroredTopic& topic : following_) TRY(refuse_if_halted(topic));
    if (source_) TRY(check_source_identity(task, *source_, status().record));
    if (!following_.empty() || !status().record.is_finished) TRY(check_none_stays_sealed(task));
    if (!options_.reverse.empty()) TRY(prepare_reverse(task, selected));
    remarks_ = status().remarks;
    // A mirror may outlast its last following topic, which was kept or deleted.
    if (following_.empty() && (status().record.is_finished || !is_whole()))
      here_.say(task, "the topics are promoted already");
    else
      TRY(options_.is_forced ? promote_by_force(task) : promote_as_planned(task));
    warn_of_omissions();
    if (!options_.is_dry_run) TRY(finish(task));
    return std::move(result_);
  }

 private:
  const MirrorStatus& status() const { return result_.before.mirrors.front(); }
  bool is_whole() const { return options_.which.topics.empty(); }
  void warn(std::string text) {
    if (std::ranges::count(result_.warnings, text) == 0)
      result_.warnings.push_back(std::move(text));
  }
  /// Whether it only keeps named copies that can never follow again.
  bool only_keeps() const {
    return options_.is_forced && !is_whole() && std::ranges::all_of(following_, has_lost_source);
  }

  /// A topic that a rejoin has left sealed would serve its abandoned records on the new primary.
  Result<> check_none_stays_sealed(Task& task) {
    const MirrorSpec& spec = status().record.spec;
    if (!options_.which.topics.empty() || !spec.prefix.empty()) return {};
    const MirroredTopics all = mirrored_topics(TRY(here_.list(task)));
    const MirroredTopics sealed = topics_where(
        all, [&](const MirroredTopic& t) { return t.is_sealed() && passes_filters(spec, t.name); });
    if (sealed.empty()) return {};
    const std::string text = "these topics are sealed here, and do not follow the source: " +
                             joined_up_to(10, names_of_topics(sealed));
    if (!options_.is_forced)
      return fail(Errc::kRefused,
                  text +
                      ". Save their records and delete them, as `taffrail mirror add --rejoin` "
                      "describes, or select the other topics with --topics");
    warn(text);
    return {};
  }

  void warn_of_omissions() {
    using enum MirrorRemark::Kind;
    const auto is_compared_too = [&](MirrorRemark::Kind kind) {
      return kind == kMissingUser || kind == kMissingRight || kind == kSourceWritten ||
             ((kind == kNameTaken || kind == kDiverged) && is_whole());
    };
    for (const MirrorRemark& remark : remarks_)
      if (remark.kind == kMovedGroup || remark.kind == kNotCopied ||
          (!has_compared_ && is_compared_too(remark.kind)))
        warn(remark.text);
    const MirrorRecord& mirror = status().record;
    if (!mirror.spec.copies_access || following_.empty() || only_keeps()) return;
    if (!is_whole() && !mirror.was_promoted)
      warn("the first promotion ends the copying of users and rules, for the other topics too");
    if (mirror.was_promoted && !has_compared_)
      warn("users and rules have not been copied since the first promotion; compare them");
  }

  /// Nothing from a cluster that still runs version 0.5.
  Result<std::optional<MirrorReply>> compare(Task& task, Duration time, bool is_final_round) {
    if (!can_compare_) return std::nullopt;
    auto reply = here_.compare(task, name_, following_, time, is_final_round);
    if (reply || reply.error().code != Errc::kUnsupported) return TRY(std::move(reply));
    can_compare_ = false;
    warn("the clusters were not compared, because this one runs a version before 0.6");
    return std::nullopt;
  }

  /// Refuses what waiting cannot mend, while the source still takes writes.
  Result<> compare_first(Task& task) {
    for (int look = 0; look < 2; ++look) {
      const Instant began = here_.now();
      std::optional<MirrorReply> first;
      TRY(here_.await(task, [&]() -> Result<std::string> {
        first = TRY(compare(task, 30_s, false));
        if (!first || !first->identity.cluster.empty() || options_.is_dry_run) return "";
        return text_of_waits(first->differences, {});
      }));
      if (!first) return {};
      TRY(refuse_losses(first->differences, options_.accepted, kWouldLose));
      has_compared_ = true;
      // A final round does not compare how the rules act, nor rules that it does not copy.
      for (const MirrorDifference& one : first->differences)
        if (one.kind() == "rights" && one.effect == MirrorDifference::Effect::kWarns)
          warn(one.text);
      if (!source_ || options_.is_dry_run) return {};
      // Consumers without members show only by their commits, and writes must not wait for those.
      standstill_.see(*first, following_, began, here_.now());
      if (look > 0 || !standstill_.has_unfinished_group()) break;
      TRY(here_.cluster().runtime().sleep_for(task, options_.standstill / 10));
    }
    return {};
  }

  Result<MirroredTopics> list_selected(Task& task) const {
    return select_topics(TRY(here_.list(task, name_)), options_.which);
  }

  Result<MirroredTopics> describe_before(Task& task) {
    MirrorReply& before = result_.before;
    before = TRY(describe_mirrors(task, here_.cluster(), name_, here_.deadline()));
    MirroredTopics selected = TRY(select_topics(before, options_.which));
    if (selected.empty())
      return fail(Errc::kNotFound, fmt::format("mirror {} has no topic", name_));
    before.topics.assign(selected.begin(), selected.end());
    before.partitions.clear();
    for (const MirroredTopic& topic : selected)
      before.partitions.insert(before.partitions.end(), topic.reports.begin(), topic.reports.end());
    return selected;
  }

  Result<> promote_as_planned(Task& task) {
    TRY(compare_first(task));
    if (options_.is_dry_run) {
      const MirrorReply round = TRY(final_round(task));
      for (const MirrorRemark& remark : round.remarks) warn(remark.text);
      for (const MirrorDifference& one : round.differences) warn(one.text);
      return {};
    }
    MirroredTopics added = std::exchange(following_, {});
    do {
      TRY(begin(task, added));
      TRY(await_small_lag(task));
      TRY(source_ ? seal_and_drain(task) : await_standstill(task));
      const auto known = topics_by_id(following_);
      added = TRY(list_selected(task));
      added = topics_where(
          added, [&](const MirroredTopic& t) { return t.follows() && !known.contains(t.id); });
    } while (!added.empty());
    for (const MirrorDifference& one : differences_) warn(one.text);
    return commit(task, {.kind = MirrorChangeKind::kPromote});
  }

  /// Adds `topics` to `following_`, with the serials of their promotion.
  Result<> begin(Task& task, const MirroredTopics& topics) {
    const auto begun = here_.change(
        task, {.kind = MirrorChangeKind::kBeginPromotion}, name_,
        topics_where(topics, [](const MirroredTopic& t) { return !t.mirror.is_promoting; }));
    // An attempt whose response was lost makes the next one fail.
    if (!begun && begun.error().code != Errc::kFenced) return std::unexpected(begun.error());
    auto present = topics_by_id(TRY(list_selected(task)));
    for (const MirroredTopic& topic : topics) {
      if (!present[topic.id].mirror.is_promoting) return overtaken(topic);
      following_.push_back(present[topic.id]);
      serials_[topic.id] = following_.back().mirror.serial;
    }
    return {};
  }

  static std::unexpected<Error> overtaken(const MirrorTopic& topic) {
    return fail(Errc::kFenced,
                fmt::format("another command has changed topic {} meanwhile", topic.name));
  }

  Result<> check_unchanged(const MirroredTopic& topic) {
    if (topic.mirror.serial != serials_[topic.id]) return overtaken(topic);
    return refuse_if_halted(topic);
  }

  Result<> await_small_lag(Task& task) {
    const auto is_near = [&](const MirroredTopic& topic,
                             const MirrorPartition& p) -> Result<std::string> {
      if (p.key.partition == 0) TRY(check_unchanged(topic));
      if (p.is_verified && p.lag_ms >= 0 && p.lag_ms < kLagBeforeSeal.ms()) return "";
      return p.trouble.empty() ? "has not caught up" : "cannot be copied: " + p.trouble;
    };
    TRY(here_.await_roles(task, following_, is_near));
    return {};
  }

  /// The first rounds are short, so that the operator soon learns what they wait for.
  Result<MirrorReply> final_round(Task& task) {
    round_timeout_ms_ = std::min(round_timeout_ms_ * 2, 30'000);
    auto compared = TRY(compare(task, Duration::from_ms(round_timeout_ms_), true));
    MirrorReply round = compared
                            ? *std::move(compared)
                            : TRY(here_.ask(task, {.action = MirrorRequest::Action::kFinalRound,
                                                   .mirror = name_,
                                                   .topics = ids_of_topics(following_),
                                                   .timeout_ms = round_timeout_ms_}));
    if (!round.mirrors.empty()) remarks_ = round.mirrors.front().remarks;
    differences_ = round.differences;
    return round;
  }

  /// Runs a round, and returns what is to be waited for. Without that, the copies reach to `ends`.
  Result<std::string> copy_rest(Task& task, SourceEnds& ends) {
    const Instant began = here_.now();
    const MirrorReply round = TRY(final_round(task));
    // A topic that this round has created begins its promotion afterwards.
    const MirroredTopics topics = topics_where(
        mirrored_topics(round), [&](const MirroredTopic& t) { return serials_.contains(t.id); });
    for (const MirroredTopic& topic : topics) {
      TRY(check_unchanged(topic));
      for (const MirrorPartition& p : topic.reports)
        ends[{topic.mirror.source_id, p.key.partition}] = p.end;
    }
    TRY(refuse_losses(round.differences, options_.accepted, kWouldLose));
    if (!round.remarks.empty()) return text_of_remarks(round.remarks, 3);
    const std::string moving = standstill_.see(round, topics, began, here_.now());
    const std::string waits = text_of_waits(round.differences, options_.accepted);
    return waits.empty() ? moving : waits;
  }

  /// The ends of `sealed` are final only while their roles have not changed.
  Result<> check_still_sealed(Task& task, const MirroredTopics& sealed) const {
    auto present = topics_by_id(mirrored_topics(TRY(source_->list(task))));
    for (const MirroredTopic& topic : sealed)
      if (present[topic.id].mirror.serial != topic.mirror.serial)
        return fail(Errc::kFenced,
                    fmt::format("the source's topic {} is no longer sealed for this promotion; "
                                "cancel the promotion before you repeat it",
                                topic.name));
    return {};
  }

  /// A forced unseal does not ask this cluster, so no check before the promotion can exclude it.
  Result<> check_one_writer(Task& task, const MirroredTopics& promoted) {
    const Result<MirrorReply> listed = source_->list(task);
    if (!listed)
      return fail(listed.error(), "the topics are promoted, but their seals are not confirmed");
    auto originals = topics_by_id(mirrored_topics(*listed));
    for (const MirroredTopic& copy : promoted) {
      if (originals[copy.mirror.source_id].mirror.role != MirrorRole::kWritable) continue;
      const std::string text = fmt::format(
          "topic {} is promoted, but not sealed at the source, so both clusters may take writes; "
          "run `taffrail mirror add --rejoin` there",
          copy.name);
      if (serials_.contains(copy.id)) return fail(Errc::kFenced, text);
      warn(text);
    }
    return {};
  }

  Result<> seal_and_drain(Task& task) {
    const MirroredTopics originals = originals_of(following_);
    here_.say(task, fmt::format("sealing {} at the source", count_of(originals.size(), "topic")));
    const auto changed = source_->change(task, {.kind = MirrorChangeKind::kSeal}, "", originals);
    if (!changed) return fail(changed.error(), "the source");
    const MirroredTopics sealed = TRY(source_->await_seals(task, originals));
    SourceEnds final_ends;
    for (const MirroredTopic& topic : sealed)
      for (const MirrorPartition& p : topic.reports) final_ends[p.key] = p.end;
    return here_.await(task, [&]() -> Result<std::string> {
      SourceEnds ends;
      const std::string missing = TRY(copy_rest(task, ends));
      TRY(check_still_sealed(task, sealed));
      if (!missing.empty() || ends == final_ends) return missing;
      return "the copies do not end where the sealed topics do";
    });
  }

  Result<> await_standstill(Task& task) {
    return here_.await(task, [&] {
      SourceEnds ends;
      return copy_rest(task, ends);
    });
  }

  void announce_losses(Task& task) const {
    for (const MirroredTopic& topic : following_) {
      const MirrorProgress progress = mirror_progress(topic);
      std::string text = fmt::format("topic {} lacks ", topic.name);
      if (progress.lag > 0) text += fmt::format("at least {} offsets: ", *progress.lag);
      text += progress.lag_ms ? fmt::format("whatever the source took in the last {} s",
                                            *progress.lag_ms / 1000 + 1)
                              : "an unknown part of the source's records";
      here_.say(task, text);
      if (progress.state >= MirrorProgress::State::kPaused ||
          std::ranges::any_of(topic.reports, [](auto& p) { return p.state.round_end < Offset(0); }))
        here_.say(
            task,
            fmt::format(
                "topic {} is not copied regularly, so its groups' offsets may be older or missing",
                topic.name));
      for (const MirrorPartition& p : topic.reports)
        for (const auto& [producer, first] : p.open)
          here_.say(task, fmt::format("{}: the transaction of producer {} from offset {} will be "
                                      "aborted",
                                      topic.name_of(p), producer, first));
    }
    here_.say(task, "--force does not seal the source, so keep the clients away from it");
    here_.say(task,
              "retention goes by the configs that were copied last; if they may be outdated, "
              "set taffrail.retention.paused on this cluster before the promotion");
    const int64_t age_ms = status().round_age_ms;
    here_.say(task, age_ms < 0 ? "the age of the groups' offsets is unknown"
                               : fmt::format("the groups' offsets are {} s old", age_ms / 1000));
  }

  static std::string incomplete_partitions(const MirroredTopics& topics) {
    std::vector<std::string> names;
    for (const MirroredTopic& topic : topics)
      for (const MirrorPartition& p : topic.reports)
        if (p.leader == kNoBroker || p.state.is_incomplete)
          names.push_back(topic.name_of(p) + (p.leader == kNoBroker ? " (no leader)" : ""));
    return joined_up_to(10, names);
  }

  /// The source may still answer. It may have paused retention since the last round.
  void look_at_source(Task& task) {
    for (const MirroredTopic& topic : following_)
      if (topic.mirror.gap_accepted > 0)
        warn(fmt::format(
            "Topic {} has an accepted gap, so it may lack records or keep deleted keys.",
            topic.name));
    const Duration time = std::min(kLastLookTime, (here_.deadline() - here_.now()) / 3);
    const auto seen = MirrorSite(here_.cluster(), here_.now() + time + 500_ms)
                          .compare(task, name_, following_, time);
    if (!seen || seen->identity.cluster.empty()) return;
    has_compared_ = true;
    for (const MirrorDifference& one : seen->differences)
      if (!one.name.empty()) warn(one.text);
    const auto unpaused = topics_by_id(mirrored_topics(*seen));
    for (MirroredTopic& topic : following_) {
      if (!unpaused.contains(topic.id)) continue;
      topic.configs[std::string(kRetentionPausedConfig)] = kPauseOfSource;
      warn(fmt::format("topic {} gets the source's pause of retention", topic.name));
    }
  }

  Result<> promote_by_force(Task& task) {
    announce_losses(task);
    look_at_source(task);
    if (const std::string names = incomplete_partitions(following_); !names.empty()) {
      const std::string text = "a key may lack both its old and its new value in " + names;
      if (!options_.accepts_gap) return fail(Errc::kRefused, text + "; --accept-gap allows that");
      here_.say(task, text);
    }
    if (options_.is_dry_run) return {};
    MirrorChange change{.kind = MirrorChangeKind::kPromote, .is_forced = true};
    if (only_keeps()) change.set_only_keeps();
    change.first_schema_id = TRY(first_unused_schema_id(task));
    return commit(task, std::move(change));
  }

  Result<int32_t> first_unused_schema_id(Task& task) const {
    const bool has_schemas = has_schemas_topic(following_);
    if (!has_schemas && (only_keeps() || !copies_schemas(status().record.spec))) return 0;
    client::Cluster& cluster = here_.cluster();
    const std::string topic(security::kSchemasTopic);
    registry::Follower follower(cluster.runtime(), topic);
    client::ConfigQuery query(protocol::ConfigResourceType::kTopic);
    query.add(topic);
    int32_t used = 0;
    const auto read = [&](Instant until) -> Result<> {
      if (has_schemas) TRY(follower.catch_up(task, cluster, until));
      if (has_schemas && !follower.topic_id()) return fail(Errc::kNotFound, "topic " + topic);
      used = TRY(cluster.call_any(task, query.request(), until)).first_schema_id;
      return {};
    };
    TRY(here_.await(task, [&]() -> Result<std::string> {
      const Result<> done = read(std::min(here_.deadline(), here_.now() + 10_s));
      if (done) return "";
      if (done.error().code == Errc::kRefused) return std::unexpected(done.error());
      cluster.forget_leader({topic, 0}, INT32_MAX);
      return "the highest schema id is unknown: " + done.error().text();
    }));
    used = std::max(used, follower.table().highest_id());
    return std::min(used, INT32_MAX - kSkippedSchemaIds) + kSkippedSchemaIds;
  }

  /// The serials are those that the checks were made for, and are never refreshed.
  Result<> commit(Task& task, MirrorChange change) {
    change.mirror.spec.name = name_;
    change.topics.assign(following_.begin(), following_.end());
    const auto promoted = here_.change(task, std::move(change));
    if (promoted) return {};
    if (is_temporary(promoted.error())) return std::unexpected(promoted.error());
    // An attempt whose response was lost may have promoted them.
    auto present = topics_by_id(TRY(list_selected(task)));
    for (const MirroredTopic& topic : following_)
      if (const MirroredTopic& now = present[topic.id]; now.follows() ||
                                                        now.mirror.since != topic.mirror.since ||
                                                        now.mirror.was_forced != options_.is_forced)
        return std::unexpected(promoted.error());
    return {};
  }

  /// Copying goes on between the check for incomplete partitions and the fork.
  void warn_of_late_gaps(const MirroredTopics& promoted) {
    std::map<PartitionKey, Offset> checked;
    for (const MirrorPartition& p : result_.before.partitions) checked[p.key] = p.state.gap_end;
    std::vector<std::string> names;
    for (const MirroredTopic& topic : promoted)
      for (const MirrorPartition& p : topic.reports)
        if (p.state.gap_end > checked[p.key]) names.push_back(topic.name_of(p));
    if (!names.empty())
      warn("a gap arrived during the promotion, so keys may be missing in " +
           joined_up_to(10, names));
  }

  Result<> finish(Task& task) {
    MirroredTopics promoted = TRY(list_selected(task));
    for (const MirroredTopic& topic : promoted) {
      if (topic.follows())
        warn(fmt::format("topic {} is new, and still follows; repeat the command", topic.name));
      else if (topic.is_sealed())
        warn(fmt::format("topic {} is sealed here, and refuses writes", topic.name));
      else if (topic.mirror.was_forced && !options_.is_forced)
        warn(fmt::format("topic {} was promoted by force, and may lack records", topic.name));
    }
    promoted = topics_where(
        promoted, [](const MirroredTopic& t) { return t.mirror.role == MirrorRole::kWritable; });
    result_.after = TRY(here_.await_roles(task, promoted));
    promoted = mirrored_topics(result_.after);
    if (options_.is_forced && !following_.empty()) warn_of_late_gaps(promoted);
    here_.say(task, fmt::format("this cluster takes the writes of {}",
                                count_of(promoted.size(), "topic")));
    if (has_schemas_topic(promoted)) TRY(adopt_schemas(task));
    if (source_) TRY(check_one_writer(task, promoted));
    return options_.reverse.empty() ? Result<>() : reverse(task, promoted);
  }

  Result<> adopt_schemas(Task& task) {
    const auto adopted = registry::adopt(task, here_.cluster(),
                                         std::string(security::kSchemasTopic), here_.deadline());
    if (adopted) {
      for (const std::string& warning : adopted->warnings) warn(warning);
      return {};
    }
    if (adopted.error().code != Errc::kInvalid && adopted.error().code != Errc::kRefused)
      return fail(adopted.error(), "the topics are promoted, but the schemas are not adopted");
    warn("the schemas still need `taffrail schema adopt`: " + adopted.error().message);
    return {};
  }

  Result<> prepare_reverse(Task& task, const MirroredTopics& selected) {
    MirrorSpec spec = status().record.spec;
    if (!spec.prefix.empty())
      return fail(Errc::kInvalid, "a mirror with a prefix cannot be reversed");
    spec.name = spec.source = options_.reverse;
    spec.from = MirrorFrom::kStart;
    const MirrorReply there = TRY(source_->list(task));
    is_reversed_in_use_ =
        std::ranges::any_of(mirrored_topics(there, spec.name), &MirroredTopic::follows);
    for (const MirrorStatus& other : there.mirrors)
      if (is_reversed_in_use_ && other.record.spec.name == spec.name) spec = other.record.spec;
    if (status().record.spec.has_own_retention && !spec.has_own_retention)
      return fail(Errc::kRefused,
                  fmt::format("the source's mirror {} lacks --retention own, so it would delete "
                              "what this cluster has deleted",
                              spec.name));
    Result<MirrorReply> check = check_mirror(task, source_->cluster(), spec, here_.deadline());
    if (!check) return fail(check.error(), "the source cannot follow this cluster");
    erase_remarks(*check, MirrorRemark::Kind::kNameTaken);
    // The final round copies it, unless the copying has ended. The comparison reports that.
    if (const std::string removal = take_removal_of_access(*check); !removal.empty()) {
      const auto level = format_level_of(task, here_.cluster(), here_.deadline());
      may_remove_access_ = !level || *level < kDeliveryFormatLevel;
      if (!may_remove_access_ && status().record.was_promoted && is_whole())
        warn("At the old source: " + removal);
    }
    if (const Result<> clear = refuse_obstacles(*check); !clear)
      return fail(clear.error(), "the source cannot follow this cluster");
    if (check->identity != result_.before.identity)
      return fail(Errc::kInvalid, fmt::format("the source's file {}.properties leads to cluster "
                                              "{}, and not to this cluster",
                                              spec.source, check->identity.cluster));
    reversed_ = {spec, check->identity};
    return check_history(task, mirrored_topics(TRY(here_.await_roles(task, selected))));
  }

  /// A reversed mirror takes over the copies' starts, and would delete what lies before them.
  Result<> check_history(Task& task, const MirroredTopics& copies) const {
    if (reversed_.spec.has_own_retention) return {};
    SourceEnds missed;
    const MirroredTopics partial = topics_where(copies, [&](const MirroredTopic& copy) {
      const size_t before = missed.size();
      for (const MirrorPartition& p : copy.reports)
        if (p.state.missed_end > Offset(0))
          missed[{copy.mirror.source_id, p.key.partition}] = p.state.missed_end;
      return missed.size() > before;
    });
    const auto is_covered = [&](const MirroredTopic& topic,
                                const MirrorPartition& p) -> Result<std::string> {
      if (missed[p.key] <= p.start) return "";
      return fail(Errc::kRefused, fmt::format("only the source has the records of {} before offset "
                                              "{}, and a reversed mirror would delete them",
                                              topic.name_of(p), missed[p.key].value));
    };
    TRY(source_->await_roles(task, originals_of(partial), is_covered));
    return {};
  }

  /// The old source may have paused retention since the last round.
  Result<> check_pauses(Task& task, const MirroredTopics& turning,
                        const MirroredTopics& promoted) const {
    if (reversed_.spec.has_own_retention) return {};
    const MirroredTopics paused = topics_where(turning, [](const MirroredTopic& t) {
      return is_config_true(t.configs, kRetentionPausedConfig);
    });
    const MirroredTopics described = mirrored_topics(TRY(source_->await_roles(task, paused)));
    auto copies = topics_by_id(promoted);
    for (const MirroredTopic& original : described)
      if (needs_own_pause(original, copies[original.mirror.sealed_for]))
        return fail(Errc::kRefused,
                    fmt::format("the topics are promoted, but not reversed: {} keeps records of {} "
                                "at the old source that this cluster does not keep; if you do not "
                                "need them, remove that config there and repeat the command, and "
                                "otherwise run `taffrail mirror add {} --rejoin` there",
                                kRetentionPausedConfig, original.name, options_.reverse));
    return {};
  }

  /// Whether the source still has users or rules that only a comparison would have reported.
  Result<bool> would_remove_access(Task& task) {
    if (!may_remove_access_ || has_compared_) return false;
    MirrorReply check =
        TRY(check_mirror(task, source_->cluster(), reversed_.spec, here_.deadline()));
    return !take_removal_of_access(check).empty();
  }

  /// Until the last promotion the old source is the primary of some topics, so its mirror begins
  /// with the copying of users and rules suspended. A comparison refuses whatever that misses.
  Result<> add_reversed(Task& task, const TopicId& sealed) {
    const bool is_last = TRY(here_.list(task, name_)).mirrors.front().record.is_finished;
    MirrorChange addition{.kind = MirrorChangeKind::kAdd, .mirror = reversed_};
    addition.topics.push_back({.id = sealed});
    addition.mirror.was_promoted = !is_last;
    const bool spares_access = TRY(would_remove_access(task));
    if (spares_access && !is_reversed_in_use_) addition.mirror.spec.copies_access = false;
    const MirrorReply there = TRY(source_->change(task, addition));
    if (!reversed_.spec.copies_access || there.mirrors.empty()) return {};
    const MirrorRecord& stored = there.mirrors.front().record;
    if (spares_access && (!stored.spec.copies_access || stored.was_promoted)) {
      warn("the reversed mirror copies no users and rules, because the source would lose some");
      return {};
    }
    if (!is_last && !stored.was_promoted)
      warn("the old source copies this cluster's users and rules from now on; change them here");
    if (!is_last || !stored.was_promoted) return {};
    addition.is_forced = true;
    addition.mirror.serial = stored.serial;
    TRY(source_->change(task, std::move(addition)));
    return {};
  }

  Result<> reverse(Task& task, const MirroredTopics& promoted) {
    TRY(check_history(task, promoted));
    auto originals = topics_by_id(mirrored_topics(TRY(source_->list(task))));
    MirroredTopics turning;
    MirroredTopics turned;
    for (const MirroredTopic& copy : promoted) {
      const MirroredTopic& original = originals[copy.mirror.source_id];
      const MirroredTopic wanted = following_from_forks(original, copy);
      if (original.is_sealed() && original.mirror.sealed_for == copy.id &&
          !copy.mirror.was_forced &&
          std::ranges::count(wanted.mirror.first_offsets, kNoOffset.value) == 0)
        turning.push_back(wanted);
      else if (original.follows() && original.mirror.source_id == copy.id)
        turned.push_back(original);
      else
        warn(
            fmt::format("topic {} is not reversed, because the old source may have other records; "
                        "run `taffrail mirror add {} --rejoin` there",
                        copy.name, options_.reverse));
    }
    TRY(check_pauses(task, turning, promoted));

    if (!turning.empty()) {
      TRY(add_reversed(task, turning.front().id));
      TRY(source_->follow(task, options_.reverse, turning));
    }
    turned.insert(turned.end(), turning.begin(), turning.end());
    turned = mirrored_topics(TRY(source_->await_roles(task, turned)));
    for (const MirroredTopic& topic : turned)
      if (const MirrorProgress now = mirror_progress(topic);
          now.state == MirrorProgress::State::kStopped)
        warn(fmt::format("topic {} has stopped at the old source: {}", topic.name, now.reason));
    here_.say(task,
              fmt::format("the old source follows with {}", count_of(turned.size(), "topic")));
    return {};
  }

  const PromotionOptions& options_;
  const std::string& name_;
  MirrorSite here_;
  std::optional<MirrorSite> source_;
  MirroredTopics following_;                   ///< The topics that this attempt promotes.
  std::map<TopicId, int64_t> serials_;         ///< Their serials in a planned promotion.
  std::vector<MirrorRemark> remarks_;          ///< Those of the newest round.
  std::vector<MirrorDifference> differences_;  ///< Likewise.
  MirrorRecord reversed_;
  Standstill standstill_{options_.standstill, options_.source != nullptr, options_.accepted};
  bool is_reversed_in_use_ = false;
  bool may_remove_access_ = false;  ///< The source had more, and this cluster cannot compare.
  bool can_compare_ = true;
  bool has_compared_ = false;
  int32_t round_timeout_ms_ = 2000;
  Promotion result_;
};

/// `copies` come from a committed state in which no promotion of theirs is under way. A writable
/// original is unsealed too, because its seal may yet arrive.
Result<> unseal_originals(Task& task, const MirrorSite& source, const MirroredTopics& copies) {
  auto present = topics_by_id(mirrored_topics(TRY(source.list(task))));
  MirroredTopics originals = topics_where(originals_of(copies), [&](const MirroredTopic& wanted) {
    const MirroredTopic& now = present[wanted.id];
    return now.is_sealed() ? now.mirror.sealed_for == wanted.mirror.sealed_for : !now.follows();
  });
  const MirrorChange unseal{.kind = MirrorChangeKind::kUnseal};
  if (const auto all = source.change(task, unseal, "", originals); !all) {
    if (all.error().code != Errc::kNotFound) return std::unexpected(all.error());
    // A deleted topic must not keep the others sealed.
    for (const MirroredTopic& original : std::exchange(originals, {})) {
      const auto one = source.change(task, unseal, "", {original});
      if (!one && one.error().code != Errc::kNotFound) return std::unexpected(one.error());
      if (one) originals.push_back(original);
    }
  }
  TRY(source.await_roles(task, originals));
  return {};
}

}  // namespace

Result<Promotion> promote_mirror(Task& task, client::Cluster& cluster,
                                 const PromotionOptions& options, Instant deadline) {
  if (options.which.mirror.empty()) return fail(Errc::kInvalid, "the mirror needs a name");
  TRY(check_accepted(options.accepted));
  if (options.is_forced && options.source != nullptr)
    return fail(Errc::kInvalid, "a forced promotion does not seal the source");
  if (!options.reverse.empty() && options.source == nullptr)
    return fail(Errc::kInvalid, "only a sealed source can be reversed");
  return Promoter(cluster, options, deadline).run(task);
}

Result<std::vector<std::string>> cancel_promotion(Task& task, client::Cluster& cluster,
                                                  const MirrorSelection& which,
                                                  client::Cluster* source, Instant deadline) {
  if (which.mirror.empty()) return fail(Errc::kInvalid, "the mirror needs a name");
  const MirrorSite here(cluster, deadline);
  MirrorReply listed;
  MirroredTopics following;
  TRY(here.await(task, [&]() -> Result<std::string> {
    listed = TRY(here.list(task, which.mirror));
    const MirroredTopics selected = TRY(select_topics(listed, which));
    following = topics_where(selected, &MirroredTopic::follows);
    if (following.empty() && !selected.empty())
      return fail(Errc::kFenced, "the topics are promoted already");
    const MirroredTopics promoting =
        topics_where(following, [](const MirroredTopic& t) { return t.mirror.is_promoting; });
    if (promoting.empty()) return "";
    const auto done =
        here.change(task, {.kind = MirrorChangeKind::kCancelPromotion}, which.mirror, promoting);
    if (!done && done.error().code != Errc::kFenced) return std::unexpected(done.error());
    return "the cancellation is not confirmed";
  }));
  if (source == nullptr) return names_of_topics(following);
  const MirrorSite there(*source, deadline);
  Result<> unsealed = check_source_identity(task, there, listed.mirrors.front().record);
  if (unsealed) unsealed = unseal_originals(task, there, following);
  if (!unsealed)
    return fail(unsealed.error(), "the promotion is cancelled, but the source may still be sealed");
  return names_of_topics(following);
}

}  // namespace taffrail::admin
