// The procedures that change the primary, and bring the old one back.
#include <algorithm>

#include "admin/mirror/site.h"
#include "sim/kafka/mirror/mirroring.h"
#include "sim/kafka/wait.h"

namespace taffrail::sim::sites {
namespace {

constexpr Duration kStandstill = 200_ms;

}  // namespace

MirrorSpec Mirroring::spec() const {
  const RunSettings& set = sites_.settings;
  const bool is_first = !desk_.has_forced;
  return {.name = name_of(at_),
          .source = name_of(at_),
          .topics = ".*",
          .exclude = fmt::format("({}|{}).*", kRescued, kTrial),
          .groups = ".*",
          .from = set.on("mirror.from_end") && is_first ? MirrorFrom::kEnd : MirrorFrom::kStart,
          .has_own_retention = set.on("mirror.own_retention"),
          .copies_access = has_logins(sites_.scenario),
          .rate_bytes = set.get("mirror.rate_bytes")};
}

Result<> Mirroring::mend(Site site, const std::string& mirror, bool ends_stops) {
  using enum MirrorStop;
  const MirrorReply seen = TRY(admin::describe_mirrors(c_.task, c_.at(site), mirror, c_.in(3_s)));
  if (seen.mirrors.at(0).record.is_paused ||
      std::ranges::any_of(seen.topics, [](const MirrorTopic& t) { return t.mirror.is_paused; }))
    TRY(admin::resume_mirror(c_.task, c_.at(site), {mirror}, false, soon()));
  for (const MirrorPartition& partition : seen.partitions) {
    Topic& topic = history_.topics.at(partition.key.topic);
    const MirrorStop stop = partition.state.stop;
    if (!ends_stops || !topic.follows() || stop == kOtherCluster) continue;
    if (stop == kNone ? !judge_.may_wait(partition.key)
                      : partition.state.serial < topic.mirror.serial)
      continue;
    // A first copy that is slower than the source's tombstones would stop again.
    if (MirrorSpec faster = seen.mirrors.at(0).record.spec;
        stop == kMissedTombstones && std::exchange(faster.rate_bytes, 0) > 0)
      TRY(admin::add_mirror(c_.task, c_.at(site), faster, c_.in(timeout())));
    // No gap may be accepted after a loss at the source.
    if ((stop == kMissedTombstones || stop == kMissedRecords) && partition.open.empty() &&
        history_.log({topic.mirror.source_id, partition.key.partition}).number == 0) {
      TRY(admin::resume_mirror(c_.task, c_.at(site), {mirror, topic.name}, true, soon()));
      continue;
    }
    // Over a slow link, even two fetches take longer. The manual says to keep tombstones longer.
    if (stop == kMissedTombstones && partition.state.round_end == kNoOffset &&
        history_.topics[topic.mirror.source_id].is_writable()) {
      TRY(alter(other(site), topic.name, {{"delete.retention.ms", "86400000"}}));
    }
    TRY(remove(topic));
  }
  for (const auto& [id, topic] : history_.topics)
    if (topic.site != site && topic.mirror.role == MirrorRole::kSealed && topic.exists &&
        !history_.topics[topic.mirror.sealed_for].exists && ends_stops)
      TRY(admin::unseal_topics(c_.task, c_.at(topic.site), topic.name, c_.in(timeout())));
  return {};
}

// The configs of backups and of tiered storage are not copied.
Result<> Mirroring::move_to(Site site, Link link) {
  desk_.primary = at_ = site;
  desk_.link = link;
  desk_.owed.queue = false;
  sites_.copied.reset();
  TRY(create(kOrders));
  if (link == Link::kNone) TRY(create(kTable));
  programs_.start(site);
  for (const char* name : {kOrders, kTable})
    if (const Configs wanted = uploading(name); !wanted.empty() && history_.find(site, name))
      TRY(insist("turn uploads on", [&] {
        Changes changes(wanted.begin(), wanted.end());
        changes["remote.log.copy.disable"] = "false";
        return alter(site, name, changes);
      }));
  const PartitionKey key{history_.find(site, kOrders)->id, 0};
  const client::Record record = programs_.draw_record(c_, site, kOrders);
  TRY(insist("write", [&] { return programs_.write_as_twin(c_, key, record); }));
  if (!sites_.settings.on("mirror.schemas")) return {};
  return insist("register a schema", [&] { return programs_.register_schema(c_, site); });
}

// The operator accepts only what its own steps explain. Any other refusal leaves it stuck.
void Mirroring::accept_known_differences(Site site, admin::PromotionOptions& options) {
  const auto differences = admin::compare_mirror(c_.task, c_.at(site), options.which, c_.in(30_s));
  const Topic* orders = history_.find(site, kOrders);
  const bool has_moved = orders != nullptr && orders->moved_in == orders->mirror.since;
  for (const MirrorDifference& one : differences.value_or(std::vector<MirrorDifference>()))
    if (one.effect == MirrorDifference::Effect::kRefuses &&
        ((one.name == fmt::format("offsets:{}", kGroup) && has_moved) ||
         (one.kind() == "stranded" && desk_.has_forced))) {
      ++history_.reached["differences accepted"];
      options.accepted.push_back(one.name);
    }
}

// A forced promotion brings back what was deleted since the last round. If the topic was restored,
// its pause keeps those records, which the other site lacks. The operator gives them up.
Result<> Mirroring::give_up_revived_records(Site source) {
  const auto describe = [&](Site site) -> Result<std::map<TopicId, admin::MirroredTopic>> {
    const MirrorReply seen = TRY(admin::describe_mirrors(c_.task, c_.at(site), "", c_.in(3_s)));
    return admin::topics_by_id(admin::mirrored_topics(seen));
  };
  auto copies = TRY(describe(other(source)));
  const auto originals = TRY(describe(source));
  for (const auto& [id, original] : originals) {
    const admin::MirroredTopic& copy = copies[original.mirror.sealed_for];
    if (!original.is_sealed() || copy.follows() ||
        !is_config_true(original.configs, kRetentionPausedConfig))
      continue;
    for (size_t p = 0; p < std::min(original.reports.size(), copy.reports.size()); ++p)
      if (original.reports[p].start < copy.reports[p].start)
        TRY(alter(source, original.name, {{std::string(kRetentionPausedConfig), std::nullopt}}));
  }
  return {};
}

Result<> Mirroring::promote(Site site, admin::PromotionOptions options, Duration first) {
  judge_.seals[options.which.mirror] = options.source != nullptr;
  return insist("promote", [&] {
    judge_.accepted[options.which.mirror] = options.accepted;
    const Instant deadline = c_.in(first > Duration{} ? std::exchange(first, {}) : timeout());
    auto done = admin::promote_mirror(c_.task, c_.at(site), options, deadline);
    if (!done && done.error().code == Errc::kRefused) {
      if (desk_.has_forced && !options.reverse.empty()) (void)give_up_revived_records(other(site));
      accept_known_differences(site, options);
    }
    if (!done) (void)mend(site, options.which.mirror, /*ends_stops=*/true);
    return done;
  });
}

// A mirror from the end cannot be reversed, because its source would lose the older records.
admin::PromotionOptions Mirroring::sealing() const {
  return {.which = whole(),
          .source = &c_.at(at_),
          .reverse = sites_.settings.on("mirror.from_end") ? "" : name_of(standby()),
          .standstill = kStandstill};
}

std::vector<const Topic*> Mirroring::topics_to_promote() {
  std::vector<const Topic*> topics;
  for (const auto& [id, topic] : history_.topics)
    if (topic.site == at_ && topic.is_writable() && is_of_programs(topic.name))
      topics.push_back(&topic);
  return topics;
}

// The programs go on writing to the old primary until the promotion is over.
Result<> Mirroring::complete_switch(const std::vector<const Topic*>& owed) {
  const admin::PromotionOptions options = sealing();
  TRY(promote(standby(), options, step_.duration));
  ++history_.reached["sealed promotions"];
  for (const Topic* topic : owed)
    if (const Topic* copy = history_.find(standby(), topic->name);
        !copy || copy->follows() || copy->mirror.source_id != topic->id)
      object(violated("I-F3 planned promotion", "the promotion has left out {}", topic->name)
                 .about(subject::topic(topic->name)));
  return move_to(standby(), options.reverse.empty() ? Link::kEnded : Link::kFollows);
}

// A colleague cancels. A program writes to the source as soon as that has succeeded.
Result<> Mirroring::cancel() {
  const PartitionKey key{history_.find(at_, kOrders)->id, 0};
  const std::vector<const Topic*> owed = topics_to_promote();
  const auto withdraw = [&](Client& by) -> Result<> {
    TRY(admin::cancel_promotion(by.task, by.at(standby()), whole(), &by.at(at_), by.in(3_s)));
    return programs_.write(by, key);
  };
  sites_.copied.reset();
  judge_.seals[whole().mirror] = true;
  bool is_withdrawn = false;
  sites_.spawn("sites/colleague", [&](Client& colleague) {
    if (colleague.sleep(step_.duration)) (void)withdraw(colleague);
    is_withdrawn = true;
  });
  (void)admin::promote_mirror(c_.task, c_.at(standby()), sealing(), soon());
  while (!is_withdrawn) TRY(c_.sleep(20_ms));
  const auto is_promoted = [this] {
    const Topic* copy = history_.find(standby(), kOrders);
    return copy != nullptr && !copy->follows();
  };
  TRY(insist("cancel", [&] { return is_promoted() ? Result<>() : withdraw(c_); }));
  if (is_promoted()) return complete_switch(owed);
  ++history_.reached["promotions cancelled"];
  return {};
}

// This is the way from Kafka, which cannot be sealed.
Result<> Mirroring::migrate() {
  const std::string mirror = whole().mirror;
  const PartitionKey old{history_.find(at_, kOrders)->id, 0};
  programs_.stop();
  // A write that takes longer than the standstill stays at the source. That is a mistake of the
  // operator, and a schema's id would be given out again.
  if (sites_.settings.on("mirror.schemas")) TRY(programs_.drain(c_));
  TRY(promote(standby(), {.which = whole(), .standstill = kStandstill}, step_.duration));
  ++history_.reached["unsealed promotions"];
  TRY(move_to(standby(), Link::kEnded));
  if (step_.amount == 1) {
    TRY(write(old));
    TRY(insist("see the forgotten producer", [&]() -> Result<> {
      const MirrorReply seen =
          TRY(admin::describe_mirrors(c_.task, c_.at(at_), mirror, c_.in(3_s)));
      return require(
          std::ranges::count(seen.mirrors.at(0).remarks, MirrorRemark::Kind::kSourceWritten,
                             &MirrorRemark::kind) > 0,
          "nothing says that the source was written");
    }));
  }
  return insist("remove a mirror", [&] {
    const auto removed = admin::remove_mirror(c_.task, c_.at(at_), mirror, soon(), {"stranded"});
    return require(removed || removed.error().code == Errc::kNotFound);
  });
}

// A site without a copy of the schemas would count their ids from the start.
Result<> Mirroring::await_copies() {
  return insist("see the copies", [this]() -> Result<> {
    for (const char* name : {kOrders, kSchemas})
      if (history_.find(at_, name) != nullptr && history_.find(standby(), name) == nullptr)
        return fail(Errc::kNotFound, name);
    return {};
  });
}

Result<> Mirroring::take_over() {
  desk_.has_forced = judge_.has_forced = true;
  desk_.owed.removed_incarnations.clear();
  history_.deletions.keeps_policies = false;
  admin::PromotionOptions options{.which = whole(), .is_forced = true};
  TRY(insist("force a promotion", [&]() -> Result<> {
    const auto done = admin::promote_mirror(c_.task, c_.at(standby()), options, c_.in(timeout()));
    options.accepts_gap |= !done && done.error().code == Errc::kRefused;
    if (!done) return std::unexpected(done.error());
    // The command warns of a topic whose copy began meanwhile, and asks to be repeated.
    for (const auto& [id, topic] : history_.topics)
      if (topic.mirror.mirror == whole().mirror && topic.follows() && !done->warnings.empty())
        return fail(Errc::kBusy, done->warnings.front());
    return {};
  }));
  ++history_.reached["forced promotions"];
  return move_to(standby(), sites_.gone ? Link::kEnded : Link::kForked);
}

Result<> Mirroring::force() {
  TRY(await_copies());
  if (step_.amount != 0) {
    const FaultKind kind = step_.amount == 1 ? KafkaFault::kCutSites : KafkaFault::kLoseSite;
    TRY(sites_.outside(c_, [&] { sites_.strike({step_.id, kind, {}, step_.duration, {}, at_}); }));
    TRY(c_.sleep(step_.duration / 2));
  }
  return take_over();
}

// The heal, or a pending start, would bring the primary back.
Result<> Mirroring::abandon() {
  while (!sites_.nemesis().healed()) TRY(c_.sleep(100_ms));
  TRY(await_copies());
  TRY(insist("see the primary settle", [&] { return require(!sites_.cluster(at_).unsettled()); }));
  ++history_.reached["sites lost for good"];
  return lose([this] { sites_.destroy(at_, /*with_bucket=*/false); },
              [](Procedure& again) { return Mirroring(again).take_over(); });
}

Result<> Mirroring::rejoin() {
  const auto is_promoted = [this](const auto& one) {
    const Topic& topic = one.second;
    return topic.site == at_ && topic.is_writable() && is_of_programs(topic.name) &&
           topic.mirror.was_forced;
  };
  // A site whose promoted topics have all been deleted is no new primary.
  if (desk_.link != Link::kForked || std::ranges::none_of(history_.topics, is_promoted)) return {};
  sites_.copied.reset();
  std::vector<admin::RejoinedTopic> topics;
  TRY(insist("rejoin", [&]() -> Result<> {
    c_.at(standby()).prefer({});  // A new command knows nothing of lagging brokers.
    const admin::RejoinOptions options{name_of(at_), name_of(at_), spec().topics};
    topics = TRY(admin::rejoin_mirror(c_.task, c_.at(standby()), options, c_.in(timeout()))).topics;
    return {};
  }));
  for (const admin::RejoinedTopic& topic : topics) {
    ++history_.reached[topic.follows ? "topics rejoined" : "topics rescued"];
    if (topic.follows) continue;
    // No mirror with a prefix copies the schemas.
    if (topic.name != kSchemas) TRY(rescue(topic));
    TRY(remove(*history_.find(standby(), topic.name)));
  }
  // A topic that the new primary lacks is left alone, and would take the name of its later copy.
  for (auto& [id, topic] : history_.topics)
    if (topic.site == standby() && topic.is_writable() && is_of_programs(topic.name) &&
        history_.find(at_, topic.name) == nullptr)
      TRY(remove(topic));
  desk_.link = Link::kFollows;
  return {};
}

Result<> Mirroring::rescue(const admin::RejoinedTopic& topic) {
  // The manual asks for `--from start` after old disks at the source that have not stopped the
  // copy.
  MirrorFrom from = topic.rescue_from;
  const Topic* copy = history_.find(at_, topic.name);
  for (int32_t p = 0; copy != nullptr && !copy->was_outside && p < copy->partitions; ++p)
    if (sites_.was_rewound[standby()] &&
        history_.log({history_.find(standby(), topic.name)->id, p}).number >
            history_.log({copy->id, p}).source_branch)
      from = MirrorFrom::kStart;
  const MirrorSpec wanted{.name = "rescue-" + topic.name,
                          .source = name_of(standby()),
                          .topics = topic.name,
                          .prefix = kRescued,
                          .from = from,
                          .has_own_retention = true};
  if (Topic* earlier = history_.find(at_, kRescued + topic.name)) TRY(remove(*earlier));
  TRY(insist("add a rescue",
             [&] { return admin::add_mirror(c_.task, c_.at(at_), wanted, c_.in(timeout())); }));
  TRY(promote(at_, {.which = {wanted.name}, .standstill = {}}, {}));
  judge_.check_rescued(*history_.find(standby(), topic.name));
  (void)admin::remove_mirror(c_.task, c_.at(at_), wanted.name, soon());
  return {};
}

}  // namespace taffrail::sim::sites
