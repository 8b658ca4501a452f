// The steps in which the operator changes the primary, and brings the old one back.
#include <algorithm>

#include "sim/kafka/mirror/operator.h"

namespace taffrail::sim::mirrors {
namespace {

constexpr Duration kStandstill = 200_ms;

}  // namespace

// After a forced promotion each site may have rules that the other lacks.
MirrorSpec Operator::spec() const {
  const RunSettings& set = sites_.settings;
  const bool is_first = !judge_.deeds.has_forced;
  return {.name = name_of(primary_),
          .source = name_of(primary_),
          .topics = ".*",
          .exclude = fmt::format("({}|{}).*", kRescued, kTrial),
          .groups = ".*",
          .from = set.on("mirror.from_end") && is_first ? MirrorFrom::kEnd : MirrorFrom::kStart,
          .has_own_retention = set.on("mirror.own_retention"),
          .copies_access = has_logins(sites_.scenario) && is_first,
          .rate_bytes = set.get("mirror.rate_bytes")};
}

Result<> Operator::mend(Client& c, Site site, const std::string& mirror, bool ends_stops) {
  using enum MirrorStop;
  const MirrorReply seen = TRY(admin::describe_mirrors(c.task, c.at(site), mirror, c.in(3_s)));
  if (seen.mirrors.at(0).record.is_paused ||
      std::ranges::any_of(seen.topics, [](const MirrorTopic& t) { return t.mirror.is_paused; }))
    TRY(admin::resume_mirror(c.task, c.at(site), {mirror}, false, c.in(2_s)));
  for (const MirrorPartition& partition : seen.partitions) {
    const TopicHistory& topic = judge_.topics().at(partition.key.topic);
    const MirrorStop stop = partition.state.stop;
    if (!ends_stops || !topic.follows() || stop == kNone || stop == kOtherCluster) continue;
    if (partition.state.serial < topic.mirror.serial) continue;
    if ((stop == kMissedTombstones || stop == kMissedRecords) && partition.open.empty())
      TRY(admin::resume_mirror(c.task, c.at(site), {mirror, topic.name}, true, c.in(2_s)));
    else
      TRY(remove(c, topic));
  }
  for (const auto& [id, topic] : judge_.topics())
    if (topic.site == primary_ && topic.mirror.role == MirrorRole::kSealed && !topic.is_deleted &&
        judge_.topics().at(topic.mirror.sealed_for).is_deleted)
      TRY(admin::unseal_topics(c.task, c.at(primary_), topic.name, c.in(timeout())));
  return {};
}

Result<> Operator::move_to(Client& c, Site site, Link link) {
  primary_ = site;
  link_ = link;
  has_queue_ = false;
  TRY(create(c, kOrders));
  if (link == Link::kNone) TRY(create(c, kTable));
  programs_.start(site);
  const client::Record record = programs_.draw_record(c, site, kOrders);
  TRY(insist(c, "write", [&] { return programs_.write_as_twin(c, site, record); }));
  if (!sites_.settings.on("mirror.schemas")) return {};
  return insist(c, "register a schema", [&] { return programs_.register_schema(c, site); });
}

Result<> Operator::promote(Client& c, Site site, const admin::PromotionOptions& options,
                           Duration first) {
  judge_.deeds.seals = options.source != nullptr;
  return insist(c, "promote", [&] {
    const Instant deadline = c.in(std::exchange(first, timeout()));
    const auto done = admin::promote_mirror(c.task, c.at(site), options, deadline);
    if (!done) (void)mend(c, site, options.which.mirror, /*ends_stops=*/true);
    return done;
  });
}

// A mirror from the end cannot be reversed, because its source would lose the older records.
admin::PromotionOptions Operator::sealing(Client& c) const {
  return {.which = whole(),
          .source = &c.at(primary_),
          .reverse = sites_.settings.on("mirror.from_end") ? "" : name_of(standby())};
}

// The programs go on writing to the old primary until the promotion is over.
Result<> Operator::switch_over(Client& c, Duration first) {
  const admin::PromotionOptions options = sealing(c);
  TRY(promote(c, standby(), options, first));
  ++judge_.reached["sealed promotions"];
  for (const auto& [id, topic] : judge_.topics()) {
    if (topic.site != primary_ || topic.is_deleted || topic.partitions == 0) continue;
    if (!is_of_programs(topic.name)) continue;
    if (const TopicHistory* copy = judge_.find(standby(), topic.name); !copy || copy->follows())
      judge_.blame(violated("I-F3 planned promotion", "the promotion has left out {}", topic.name)
                       .about(subject::topic(topic.name)));
  }
  return move_to(c, standby(), options.reverse.empty() ? Link::kEnded : Link::kFollows);
}

// A program writes to the source as soon as the cancellation has succeeded.
Result<> Operator::cancel(Client& c, const Fault& step) {
  const auto withdraw = [this](Client& by) -> Result<> {
    TRY(admin::cancel_promotion(by.task, by.at(standby()), whole(), &by.at(primary_), by.in(3_s)));
    return programs_.write(by, primary_, {kOrders, 0});
  };
  judge_.deeds.seals = true;
  TRY(apart(
      c,
      [&](Client& colleague) {
        if (colleague.sleep(step.duration)) (void)withdraw(colleague);
      },
      [&] { (void)admin::promote_mirror(c.task, c.at(standby()), sealing(c), c.in(2_s)); }));
  const auto is_promoted = [this] {
    const TopicHistory* copy = judge_.find(standby(), kOrders);
    return copy != nullptr && !copy->follows();
  };
  TRY(insist(c, "cancel", [&] { return is_promoted() ? Result<>() : withdraw(c); }));
  if (is_promoted()) return switch_over(c, timeout());
  ++judge_.reached["promotions cancelled"];
  return {};
}

// This is the way from Kafka, which cannot be sealed.
Result<> Operator::migrate(Client& c, const Fault& step) {
  const std::string mirror = whole().mirror;
  programs_.stop();
  // A write that takes longer than the standstill stays at the source. That is a mistake of the
  // operator, and a schema's id would be given out again.
  if (sites_.settings.on("mirror.schemas")) TRY(programs_.drain(c));
  TRY(promote(c, standby(), {.which = whole(), .standstill = kStandstill}, step.duration));
  ++judge_.reached["unsealed promotions"];
  TRY(move_to(c, standby(), Link::kEnded));
  client::Cluster& target = c.at(primary_);
  if (step.amount == 1) {
    TRY(insist(c, "write", [&] { return programs_.write(c, standby(), {kOrders, 0}); }));
    TRY(insist(c, "see the forgotten producer", [&]() -> Result<> {
      const MirrorReply seen = TRY(admin::describe_mirrors(c.task, target, mirror, c.in(3_s)));
      for (const MirrorRemark& remark : seen.mirrors.at(0).remarks)
        if (remark.kind == MirrorRemark::Kind::kSourceWritten) return {};
      return fail(Errc::kTimedOut, "nothing says that the source was written");
    }));
  }
  return insist(c, "remove a mirror", [&] {
    const Result<> removed = admin::remove_mirror(c.task, target, mirror, c.in(2_s));
    return !removed && removed.error().code == Errc::kNotFound ? Result<>() : removed;
  });
}

Result<> Operator::force(Client& c, const Fault& step) {
  // A site without a copy of the schemas would count their ids from the start.
  TRY(insist(c, "see the copies", [this]() -> Result<> {
    for (const char* name : {kOrders, kSchemas})
      if (judge_.find(primary_, name) != nullptr && judge_.find(standby(), name) == nullptr)
        return fail(Errc::kNotFound, name);
    return {};
  }));
  if (step.amount != 0) {
    const FaultKind kind = step.amount == 1 ? KafkaFault::kCutSites : KafkaFault::kLoseSite;
    sites_.world.after({}, [this, outage = Fault{step.id, kind, {}, step.duration, {}, primary_}] {
      sites_.strike(outage);
    });
    TRY(c.sleep(step.duration / 2));
  }
  judge_.deeds.has_forced = true;
  admin::PromotionOptions options{.which = whole(), .is_forced = true};
  TRY(insist(c, "force a promotion", [&]() -> Result<> {
    const auto done = admin::promote_mirror(c.task, c.at(standby()), options, c.in(timeout()));
    options.accepts_gap |= !done && done.error().code == Errc::kRefused;
    if (!done) return std::unexpected(done.error());
    // The command warns of a topic whose copy began meanwhile, and asks to be repeated.
    for (const auto& [id, topic] : judge_.topics())
      if (topic.mirror.mirror == whole().mirror && topic.follows() && !done->warnings.empty())
        return fail(Errc::kBusy, done->warnings.front());
    return {};
  }));
  ++judge_.reached["forced promotions"];
  return move_to(c, standby(), Link::kForked);
}

Result<> Operator::rejoin(Client& c) {
  std::vector<admin::RejoinedTopic> topics;
  TRY(insist(c, "rejoin", [&]() -> Result<> {
    topics = TRY(admin::rejoin_mirror(c.task, c.at(standby()), spec(), c.in(timeout())));
    return {};
  }));
  for (const admin::RejoinedTopic& topic : topics) {
    ++judge_.reached[topic.follows ? "topics rejoined" : "topics rescued"];
    if (topic.follows) continue;
    // No mirror with a prefix copies the schemas.
    if (topic.name != kSchemas) TRY(rescue(c, topic));
    TRY(remove(c, *judge_.find(standby(), topic.name)));
  }
  link_ = Link::kFollows;
  return {};
}

Result<> Operator::rescue(Client& c, const admin::RejoinedTopic& topic) {
  const MirrorSpec wanted{.name = "rescue-" + topic.name,
                          .source = name_of(standby()),
                          .topics = topic.name,
                          .prefix = kRescued,
                          .from = topic.rescue_from,
                          .has_own_retention = true};
  if (const TopicHistory* earlier = judge_.find(primary_, kRescued + topic.name))
    TRY(remove(c, *earlier));
  TRY(insist(c, "add a rescue",
             [&] { return admin::add_mirror(c.task, c.at(primary_), wanted, c.in(timeout())); }));
  TRY(promote(c, primary_, {.which = {wanted.name}, .standstill = {}}, timeout()));
  judge_.check_rescued(*judge_.find(standby(), topic.name));
  (void)admin::remove_mirror(c.task, c.at(primary_), wanted.name, c.in(2_s));
  return {};
}

}  // namespace taffrail::sim::mirrors
