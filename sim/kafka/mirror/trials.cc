#include "sim/kafka/mirror/trials.h"

#include <algorithm>

#include "admin/undelete.h"
#include "client/admin/access_admin.h"
#include "client/admin/cluster_admin.h"
#include "client/admin/queue_admin.h"
#include "client/consumer/group_member.h"
#include "client/share/consumer.h"
#include "controller/controller.h"
#include "controller/image/rewinds.h"
#include "sim/kafka/drills/loss_drills.h"

namespace taffrail::sim::sites {
namespace {

client::GroupMemberOptions brisk_member(const std::string& group, const std::string& topic) {
  return {group, {topic}, {}, 1'500_ms, 1'500_ms, 300_ms, 2_s};
}

}  // namespace

Trial::Trial(const Procedure& procedure)
    : Mirroring(procedure),
      to_(standby()),
      is_variant_((step_.amount & 1) != 0),
      name_(fmt::format("{}{}", kTrial, ++desk_.names)),
      spec_{name_, name_of(at_), name_ + "(-.*)?", "", name_ + "-.*"} {}

// Among several brokers, a deposed leader of Kafka may report old ends and offsets.
void Trial::vary_mirror(bool may_disguise) {
  if ((step_.amount & 2) != 0) spec_.prefix = std::string(kTrial) + "copy.";
  if (may_disguise && has_third_switch())
    spec_.source += c_.draws.hits(1, 2, "a managed source") ? kAsManaged : kAsKafka;
}

Result<> Trial::use_groups() {
  vary_mirror(/*may_disguise=*/true);
  TRY(create_source());
  return is_variant_ ? delete_groups() : move_consumers();
}

Result<> Trial::create_source(const Configs& configs) {
  TRY(create(name_, configs));
  return write_keys("abc");
}

Result<> Trial::write_keys(std::string_view keys, bool are_deleted) {
  Offset last;
  for (const char key : keys)
    TRY(insist("write", [&]() -> Result<> {
      last = TRY(programs_.write_key(c_, source(), {key}, are_deleted));
      return {};
    }));
  return insist("see a write applied", [&] { return require(log(at_).end > last); });
}

Result<> Trial::trim_source(Offset start) {
  history_.deletions.trims[{at_, at(at_)}] = start;
  return insist("delete records", [&] {
    return client::ClusterAdmin(c_.at(at_)).trim(c_.task, at(at_), start, soon());
  });
}

Result<> Trial::set_config(Site site, std::string_view config, const std::string& value) {
  return insist("alter a topic", [&] {
    return client::Admin(c_.at(site))
        .alter_topic(c_.task, at(site).topic, {{std::string(config), value}}, soon());
  });
}

Result<> Trial::alter_cluster(Site site, std::string_view config, const std::string& value) {
  const Changes change{{std::string(config), value}};
  return insist("alter a cluster", [&] {
    return client::ClusterAdmin(c_.at(site)).alter_configs(c_.task, {}, change, soon());
  });
}

// Among several brokers, the confirmation of a loss may be on its way, and end the pause.
Result<> Trial::pause_cluster(bool is_paused) {
  sites_.stays_paused = is_paused ? std::optional(at_) : std::nullopt;
  return alter_cluster(at_, kRetentionPausedConfig, is_paused ? "true" : "false");
}

Result<> Trial::add_own() {
  TRY(insist("add",
             [&] { return admin::add_mirror(c_.task, c_.at(to_), spec_, c_.in(timeout())); }));
  return catch_up_own();
}

Result<> Trial::pause_own() {
  return insist("pause", [&] { return admin::pause_mirror(c_.task, c_.at(to_), {name_}, soon()); });
}

Result<> Trial::catch_up_own(bool may_stop) {
  return insist("see a second mirror catch up", [&]() -> Result<> {
    const Topic* copy = history_.find(to_, at(to_).topic);
    const std::string why = copy ? judge_.what_lags(*copy, may_stop) : "does not exist";
    if (copy && copy->was_outside) TRY(mend(to_, name_, !may_stop));
    return why.empty() ? Result<>() : fail(Errc::kTimedOut, name_ + " " + why);
  });
}

Result<> Trial::promote_own(const std::string& topics) {
  return promote(to_, {.which = {name_, topics}, .standstill = {}}, {});
}

Result<> Trial::end() {
  TRY(promote_own());
  (void)admin::remove_mirror(c_.task, c_.at(to_), name_, soon());
  return {};
}

Result<> Trial::expire_tombstone_of(std::string_view key) {
  TRY(write_keys(key, /*are_deleted=*/true));
  const Offset after = log(at_).end;
  // The tombstone goes in the compaction after the one that allows it.
  for (int turn = 0, since = 0; turn < 20 && since < 2; ++turn) {
    if (log(at_).forget_below >= after) ++since;
    TRY(write_keys("b"));
    TRY(c_.sleep(300_ms));
  }
  return set_config(at_, "delete.retention.ms", "86400000");
}

// Judge::check_keys() fails a copy that goes on with the deleted key.
Result<> Trial::miss_tombstone() {
  const bool lowers = is_variant_;
  vary_mirror(/*may_disguise=*/true);
  judge_.tombstones_expire = true;
  TRY(create_source({{"cleanup.policy", "compact"},
                     {"max.compaction.lag.ms", "1"},
                     {"delete.retention.ms", lowers ? "86400000" : "100"}}));
  TRY(add_own());
  TRY(pause_own());
  if (lowers) TRY(set_config(at_, "delete.retention.ms", "100"));
  TRY(expire_tombstone_of("a"));
  TRY(catch_up_own(/*may_stop=*/true));
  if (log(to_).state.stop != MirrorStop::kNone) ++history_.reached["stops for missed tombstones"];
  return end();
}

Result<> Trial::give_up_commit() {
  const PartitionKey key = source();
  SimDisk& disk = sites_.world.disk(sites_.cluster(at_).broker(0));
  for (const auto& [path, file] : disk.image().files()) {
    if (!path.contains(key.topic.text()) || !path.ends_with(".compacted")) continue;
    const size_t position = file->read_durable(0, file->size()).find(kKeyOfCommit);
    if (position != std::string::npos) disk.rot_at(path, position, 1, 1, c_.draws);
    sites_.losses(at_).note_damage(0, /*careful=*/false);
  }
  // The read makes the broker notice the damage.
  return insist("give up a marker", [&]() -> Result<> {
    if (programs_.read_all(c_, key, /*committed=*/true)) return {};
    TRY(client::Admin(c_.at(at_)).elect_unclean(c_.task, at(at_), soon()));
    ++history_.reached["commit markers given up at a source"];
    return programs_.read_all(c_, key, /*committed=*/true);
  });
}

// The rate holds the first copy between a record and its old marker, until the source drops that.
Result<> Trial::miss_marker() {
  const bool by_damage = has_third_switch();
  vary_mirror(/*may_disguise=*/false);
  sites_.copied.reset();
  const auto transact = [&](const std::string& key, bool commits) {
    return insist("end a transaction",
                  [&] { return programs_.transact_key(c_, at_, name_, key, commits); });
  };
  TRY(create(name_, {{"cleanup.policy", "compact"},
                     {"max.compaction.lag.ms", "1"},
                     {"delete.retention.ms", "100"}}));
  TRY(transact("a", /*commits=*/true));
  TRY(write_keys("c"));
  TRY(expire_tombstone_of("c"));
  spec_.rate_bytes = 1;
  TRY(insist("begin a slow copy", [&]() -> Result<> {
    TRY(admin::add_mirror(c_.task, c_.at(to_), spec_, c_.in(timeout())));
    return require(history_.find(to_, at(to_).topic) != nullptr);
  }));
  TRY(c_.sleep(500_ms));
  TRY(by_damage ? give_up_commit() : write_keys("a"));
  if (is_variant_) TRY(transact("d", /*commits=*/false));
  TRY(c_.sleep(1_s));
  spec_.rate_bytes = 0;
  TRY(add_own());
  TRY(end());
  // The checker of compaction knows nothing of this damage.
  return by_damage ? remove(*history_.find(at_, name_)) : Result<>();
}

// The copy is compared with cold records, and then moves its own fillers to its bucket.
Result<> Trial::cross_cold_gaps() {
  vary_mirror(/*may_disguise=*/true);
  TRY(create_source({{"cleanup.policy", "compact"}, {"max.compaction.lag.ms", "1"}}));
  TRY(add_own());
  TRY(pause_own());
  TRY(write_keys("abab"));
  TRY(c_.sleep(600_ms));
  TRY(set_config(at_, "cleanup.policy", "delete"));
  for (const Site site : {at_, to_}) {
    TRY(insist("tier a topic", [&]() -> Result<> {
      if (site == to_) TRY(catch_up_own());
      return set_tiered(site, at(site).topic, true);
    }));
    TRY(write_keys("d"));
    TRY(c_.sleep(600_ms));
  }
  // The promotion needs the source's retention, although that is below the copy's local one.
  TRY(set_config(to_, "local.retention.bytes", "2000000000"));
  TRY(set_config(at_, "retention.bytes", "1000000000"));
  return end();
}

// The group is new, so it exists once its queue is stored. That queue may still be opening.
Result<> Trial::open_queue(Site site, const std::string& group, Offset start) {
  client::QueueAdmin queues(c_.at(site));
  Duration timeout = 100_ms;
  return insist("open a queue", [&]() -> Result<> {
    timeout = std::min(timeout * 2, 2_s);
    if (queues.set_offsets(c_.task, group, {{at(site), start}}, c_.in(timeout))) return {};
    TRY(queues.describe(c_.task, group, soon()));
    return {};
  });
}

std::set<Offset> Trial::offsets_at(Site site) {
  std::set<Offset> offsets;
  for (const auto& [offset, item] : log(site).items) offsets.insert(offset);
  return offsets;
}

// A loss may undo the opening of the queue, so the need ends with it.
void Trial::need_jobs_from(Site site, Offset first) {
  log(site).unfinished = is_overtaken() ? kNoOffset : first;
  log(site).unfinished_losses = history_.losses;
}

Result<> Trial::work(Site site, const std::string& group, std::set<Offset>& jobs, size_t left) {
  client::ShareConsumer worker(
      c_.at(site), {.group = group, .topics = {at(site).topic}, .request_timeout = 2_s});
  const PartitionKey key = key_at(site);
  const Result<> done = insist("get every unfinished job", [&]() -> Result<> {
    const auto polled = TRY(worker.poll(c_.task, left == 0 ? 10 : 1, c_.in(500_ms)));
    for (const client::SharedRecords& some : polled) {
      for (const client::ConsumedRecord& record : some.records) jobs.erase(record.offset);
      (void)worker.acknowledge(some, client::AcknowledgeType::kAccept);
    }
    std::erase_if(jobs, [&](Offset job) {
      return log(site).find(job) && history_.topics[key.topic].was_compacted &&
             log(site).is_obsolete(job, false);
    });
    need_jobs_from(site, jobs.empty() || site == at_ ? kNoOffset : *jobs.begin());
    return require(jobs.size() <= left);
  });
  (void)worker.leave(c_.task, soon());
  worker.close(c_.task);
  return done;
}

// One queue of the copy has finished all records, and a second one opens just before a gap. A third
// is copied from the source, and a final round must not undo the work of a worker that is no
// member.
Result<> Trial::keep_jobs() {
  const std::string taken = name_ + "-taken";
  std::set<Offset> accepted;
  const auto take_as_no_member = [&]() -> Result<> {
    TRY(c_.at(to_).refresh(c_.task, {at(to_).topic}, soon()));
    client::ShareConsumer worker(c_.at(to_),
                                 {.group = taken, .topics = {}, .request_timeout = 2_s});
    const auto jobs = worker.take(c_.task, {at(to_)}, 10, c_.in(300_ms));
    std::set<Offset> offsets;
    for (const client::SharedRecords& some : jobs.value_or(std::vector<client::SharedRecords>()))
      for (const client::ConsumedRecord& record : some.records) {
        if (accepted.contains(record.offset))
          object(violated("I-F5 offsets", "a copy delivers the accepted job at offset {} again",
                          record.offset.value)
                     .about(subject::group(taken)));
        if (worker.acknowledge(some, record.offset, client::AcknowledgeType::kAccept))
          offsets.insert(record.offset);
      }
    const auto results = worker.commit(c_.task, soon());
    if (results && results->contains(at(to_)) && results->at(at(to_))) accepted.merge(offsets);
    worker.close(c_.task);
    return require(jobs && !jobs->empty());
  };
  vary_mirror(/*may_disguise=*/true);
  TRY(create_source({{"cleanup.policy", is_variant_ ? "compact,delete" : "delete"},
                     {"taffrail.share.retain", "true"}}));
  TRY(open_queue(at_, taken, Offset(0)));
  TRY(add_own());
  for (int attempt = 0; attempt < 4 && !take_as_no_member(); ++attempt) TRY(c_.sleep(200_ms));
  if (!accepted.empty()) {
    (void)admin::ask_about_mirrors(c_.task, c_.at(to_), {MirrorRequest::Action::kFinalRound, name_},
                                   soon());
    (void)take_as_no_member();
    ++history_.reached["jobs taken at a copy without membership"];
  }
  TRY(open_queue(to_, taken, log(to_).end));
  TRY(open_queue(to_, name_ + "-done", log(to_).end));
  TRY(pause_own());
  TRY(write_keys("de"));
  TRY(trim_source(log(at_).end - 1));
  TRY(open_queue(to_, name_ + "-late", Offset(0)));
  // A leader that heard late of the pause may have followed the source before the queue existed.
  if (log(to_).start > Offset(0) || log(to_).end == log(at_).end) return end();
  need_jobs_from(to_, Offset(0));
  std::set<Offset> jobs = offsets_at(to_);
  TRY(catch_up_own(/*may_stop=*/true));
  TRY(work(to_, name_ + "-late", jobs, 0));
  ++history_.reached["jobs kept across a gap"];
  return end();
}

Result<> Trial::read_at_source(const std::string& group, Offset until) {
  client::GroupMember member(c_.at(at_), brisk_member(group, name_));
  const Result<> done = insist("see that a member holds a promotion up", [&]() -> Result<> {
    TRY(member.stay_joined(c_.task));
    TRY(member.commit(c_.task, {{at(at_), until}}, soon()));
    const MirrorReply round = TRY(admin::ask_about_mirrors(
        c_.task, c_.at(to_), {MirrorRequest::Action::kFinalRound, name_}, c_.in(timeout())));
    return require(std::ranges::count(round.remarks, MirrorRemark::Kind::kActiveGroup,
                                      &MirrorRemark::kind) > 0);
  });
  (void)member.leave(c_.task, soon());
  member.close(c_.task);
  return done;
}

Result<> Trial::read_at_copy(const std::string& group, Offset from) {
  client::GroupMember member(c_.at(to_), brisk_member(group, at(to_).topic));
  const Result<> done = insist("read as a member", [&]() -> Result<> {
    const auto polled = TRY(member.poll(c_.task, c_.in(500_ms)));
    TRY(require(!polled.empty() && !polled[0].records.empty()));
    if (const Offset first = polled[0].records[0].offset; first != from)
      object(violated("I-F5 offsets", "a member goes on at offset {} of a copy, and not at {}",
                      first.value, from.value)
                 .about(subject::group(group)));
    return {};
  });
  member.close(c_.task);
  return done;
}

// A member and a worker move with their topic, while another topic of the mirror goes on following.
Result<> Trial::move_consumers() {
  const std::string rest = name_ + "-rest";
  const std::string queue = name_ + "-workers";
  std::set<Offset> jobs = offsets_at(at_);
  TRY(create(rest));
  TRY(open_queue(at_, queue, Offset(0)));
  TRY(add_own());
  TRY(work(at_, queue, jobs, 2));
  TRY(read_at_source(name_ + "-members", Offset(2)));
  TRY(promote_own(at(to_).topic));
  TRY(write({history_.find(at_, rest)->id, 0}));
  if (const Topic* copy = history_.find(to_, spec_.prefix + rest); copy && !copy->follows())
    object(violated("I-F3 planned promotion", "{} is promoted, but was not selected", rest));
  TRY(read_at_copy(name_ + "-members", Offset(2)));
  TRY(work(to_, queue, jobs, 0));
  ++history_.reached["consumers moved with their topic"];
  return end();
}

// The source deletes a group and a queue to read the topic again. A third group must stay.
Result<> Trial::delete_groups() {
  const std::string kept = name_ + "-line\nfeed";
  const std::string gone = name_ + "-gone";
  const std::string queue = name_ + "-queue";
  client::GroupAdmin groups(c_.at(at_));
  const auto count_at = [&](Site site) -> Result<size_t> {
    const auto offsets = TRY(client::GroupAdmin(c_.at(site)).committed(c_.task, gone, soon()));
    const auto queues = TRY(client::QueueAdmin(c_.at(site)).states(c_.task, queue, soon()));
    return offsets.size() + queues.size();
  };
  for (const std::string& group : {kept, gone}) TRY(set_offset(at_, group, Offset(2)));
  TRY(open_queue(at_, queue, Offset(2)));
  TRY(add_own());
  TRY(insist("see the groups copied", [&] { return require(count_at(to_).value_or(0) == 2U); }));
  TRY(insist("delete the groups", [&] {
    for (const std::string& group : {gone, queue}) (void)groups.remove(c_.task, group, soon());
    return require(count_at(at_).value_or(1) == 0U);
  }));
  TRY(end());
  // A delayed request may have created one again at the source.
  TRY(insist("see the groups deleted", [&]() -> Result<> {
    const size_t copied = TRY(count_at(to_));
    return require(copied <= TRY(count_at(at_)));
  }));
  ++history_.reached["deletions of groups mirrored"];
  return read_at_copy(kept, Offset(2));
}

// The judge fails a site that deletes or compacts a record. The copy's team may set no pause.
Result<> Trial::keep_expired() {
  const bool by_cluster = is_variant_ && sites_.replicas(at_) == 1;
  vary_mirror(/*may_disguise=*/false);
  spec_.has_own_retention = (step_.amount & 4) != 0;
  sites_.copied.reset();
  const std::string paused(kRetentionPausedConfig);
  TRY(alter_cluster(to_, "taffrail.topic.limits." + at(to_).topic, paused + "=false"));
  if (by_cluster) TRY(pause_cluster(true));
  TRY(create_source({{"cleanup.policy", spec_.prefix.empty() ? "compact,delete" : "compact"},
                     {"max.compaction.lag.ms", "1"},
                     {"retention.ms", "100"},
                     {paused, by_cluster ? "false" : "true"}}));
  history_.find(at_, name_)->keeps_all = true;
  TRY(write_keys("ab"));
  TRY(add_own());
  TRY(end());
  if (!by_cluster) return {};
  history_.deletions.trims[{at_, at(at_)}] = Offset(INT64_MAX);
  TRY(c_.sleep(500_ms));
  for (auto& [offset, item] : log(at_).items) item.replaces = true;
  return pause_cluster(false);
}

// The new primary may delete the records at any time, or has done so before its own pause.
Result<> Trial::pause_late() {
  const bool reverses = (step_.amount & 2) != 0;
  const bool by_cluster = has_third_switch();
  sites_.copied.reset();
  admin::PromotionOptions options{.which = {name_}, .is_forced = !reverses};
  if (reverses) options.source = &c_.at(at_);
  TRY(create_source());
  TRY(add_own());
  TRY(promote(to_, options, {}));
  TRY(by_cluster ? pause_cluster(true) : set_config(at_, kRetentionPausedConfig, "true"));
  if (is_variant_) {
    history_.deletions.trims[{to_, at(to_)}] = Offset(1);
    TRY(insist("delete records", [&] {
      return client::ClusterAdmin(c_.at(to_)).trim(c_.task, at(to_), Offset(1), soon());
    }));
    TRY(set_config(to_, kRetentionPausedConfig, "true"));
  }
  if (reverses) {
    options.reverse = fmt::format("{}-{}", name_of(to_), name_);
    (void)admin::promote_mirror(c_.task, c_.at(to_), options, c_.in(timeout()));
  } else {
    const admin::RejoinOptions back{name_, name_of(to_), spec_.topics};
    TRY(insist("rejoin",
               [&] { return admin::rejoin_mirror(c_.task, c_.at(at_), back, c_.in(timeout())); }));
  }
  // Among several brokers, a loss of metadata may have paused the new primary too.
  if (history_.find(at_, name_)->follows() && sites_.scenario.brokers == 2)
    object(violated("I-F2 nothing missing",
                    "{} has its retention paused, and follows a source that deletes", name_));
  for (const Site site : {at_, to_})
    (void)admin::remove_mirror(c_.task, c_.at(site), name_, soon());
  return by_cluster ? pause_cluster(false) : Result<>();
}

// Faults may destroy the trash, so only an undelete that reports a whole copy is judged.
Result<> Trial::undelete() {
  TRY(create_source());
  TRY(trim_source(Offset(1)));
  TRY(write(source(), 40));
  Topic& old = *history_.find(at_, name_);
  security::Rule denial{
      .name = name_, .principal = "User:bob", .permission = security::Permission::kDeny};
  const bool is_denied = has_logins(sites_.scenario) &&
                         client::AccessAdmin(c_.at(at_)).add_rules(c_.task, {denial}, soon());
  TRY(remove(old));
  const Changes limit{{fmt::format("taffrail.topic.limits.{}-back", name_), "retention.ms=..30d"}};
  (void)client::ClusterAdmin(c_.at(at_)).alter_configs(c_.task, {}, limit, soon());
  for (int attempt = 0; attempt < 4; ++attempt) {
    const std::string as = fmt::format("{}-back{}", name_, attempt);
    history_.deletions.trims[{at_, {as, 0}}] = Offset(1);
    TRY(c_.sleep(400_ms));
    const auto done =
        admin::undelete(c_.task, c_.at(at_), {.name = name_, .as = as, .timeout = 1_s});
    if (!done && client::kafka_code(done.error()) == protocol::ErrorCode::kPolicyViolation &&
        history_.find(at_, as) == nullptr)
      object(violated("I-M21 undelete", "it is refused: {}", done.error().text()));
    if (!done) continue;
    const PartitionKey key{history_.find(at_, as)->id, 0};
    const Branch& back = history_.log(key);
    TRY(insist("see an undelete end", [&] { return require(back.state.fork != kNoOffset); }));
    for (const auto& [offset, item] : history_.log({old.id, 0}).items)
      if (offset >= Offset(1) && (!back.find(offset) || !back.find(offset)->is_same(item)))
        object(history_.at(violated("I-M21 undelete", "offset {} has not come back", offset.value),
                           key));
    denial.name = as;
    if (const Controller* newest = sites_.cluster(at_).newest_controller();
        is_denied && newest != nullptr && newest->image().find_topic(as) != nullptr &&
        !newest->image().rules().contains(denial))
      object(violated("I-M21 undelete", "{} lacks the denial of its original", as));
    ++history_.reached["undeletes beside a mirror"];
    break;
  }
  return {};
}

}  // namespace taffrail::sim::sites
