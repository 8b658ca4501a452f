// One shard's part in all restores. One fiber fills the partitions that are led here, and another
// takes the steps of group 0's leader. Both run only while the metadata has a restore.
#include <fmt/core.h>

#include <algorithm>

#include "api/leading_term.h"
#include "mirror/rounds/round.h"
#include "runtime/at_once.h"
#include "tier/cold/damage.h"
#include "tier/restore/steps.h"

namespace taffrail::tier {
namespace restore {
namespace {

constexpr const char* kRestoreStalled = "restore stalled";
constexpr size_t kRestoreWorkers = 4;
constexpr size_t kRestoresMax = 1000;

std::set<std::string> gaps_in(const RestoreRecord& record) {
  std::set<std::string> gaps(record.purged.begin(), record.purged.end());
  std::erase_if(gaps, std::not_fn(names_gap));
  return gaps;
}

class Restorer final : public Part {
 public:
  explicit Restorer(Shard& shard) : shard_(shard), broker_(shard.broker()) {}

  void on_applied() override {
    changed_.notify_all();
    if (scope_.cancelled()) return;
    if (const auto items = restore_items(image()); !std::ranges::equal(items, items_)) {
      items_ = ConfigMap(items.begin(), items.end());
      has_unfinished_ = !std::ranges::all_of(restores_in(image()), &RestoreRecord::has_ended);
    }
    if (has_unfinished_ && !std::exchange(is_filling_, true))
      runtime().spawn(scope_, "tier/restore", [this](Task& task) { keep_filling(task); });
    if (!items_.empty() && runtime().shard() == ShardId(0) && !std::exchange(is_leading_, true))
      runtime().spawn(scope_, "tier/restores", [this](Task& task) { keep_leading(task); });
  }

  void on_partition(Partition&) override { changed_.notify_all(); }

  Result<TierReply> serve(Task& task, const TierRequest& request, Instant deadline) override {
    const RestoreRecord& given = request.restore;
    if (request.action == TierRequest::Action::kVerifyBackup)
      return verify(task, request, deadline);
    if (request.is_dry_run || !find(given)) {
      // A repetition would otherwise find the names taken by its first attempt.
      const Mutex::Lock alone = TRY(shard_.restore_gate().lock(task, deadline));
      if (request.is_dry_run || !find(given)) {
        Result<TierReply> begun = begin(task, given, request.is_dry_run);
        if (!begun && begun.error().code == Errc::kExists)
          return TierReply{protocol::ErrorCode::kTopicAlreadyExists, begun.error().detail()};
        return begun;
      }
    }
    const RestoreRecord found = *find(given);
    if (found.id != given.id && gaps_in(found) != gaps_in(given) && !gaps_in(given).empty())
      return fail(Errc::kInvalid,
                  "the same restore is running, and waits for the missing objects; delete its "
                  "topics to cancel it");
    return describe(task, found);
  }

  void report(TierReply& reply) const override {
    for (const auto& [id, work] : work_)
      for (const std::string& why : {work->leading_trouble, work->filling_trouble})
        if (!why.empty()) reply.findings.push_back({kRestoreStalled, id, why, true});
  }

  void stop(Task& task) override {
    scope_.cancel();
    scope_.join(task);
  }

 private:
  struct Work {
    std::shared_ptr<const BackupReader> backup;
    std::shared_ptr<const SavedGroups> groups;
    std::string waits_for;
    std::string leading_trouble;
    std::string filling_trouble;
  };

  Runtime& runtime() const { return broker_.runtime(); }
  const ClusterImage& image() const { return broker_.controller().image(); }

  std::optional<RestoreRecord> find(const RestoreRecord& given) const {
    const auto choice = [](const RestoreRecord& r) {
      return std::tie(r.source, r.archive, r.backup, r.topics, r.prefix);
    };
    for (RestoreRecord& one : restores_in(image()))
      if (one.id == given.id || (!one.has_ended() && choice(one) == choice(given)))
        return std::move(one);
    return std::nullopt;
  }

  /// Also sets the lines that are purged.
  Result<std::shared_ptr<const BackupReader>> open_anew(Task& task, RestoreRecord& what) {
    const auto bucket = TRY(shard_.buckets().open(task, what.source));
    for (std::string& line :
         TRY(read_purged(task, *bucket, what.archive, what.backup, runtime().now() + kStepTime)))
      what.purged.push_back(std::move(line));
    auto backup = BackupReader::open(task, shard_, what);
    if (backup || !means_damage(backup.error())) return backup;
    return fail(backup.error().code,
                backup.error().message + "; choose an earlier backup with --id or --at");
  }

  Result<TierReply> verify(Task& task, const TierRequest& request, Instant deadline) {
    const RestoreRecord& given = request.restore;
    if (bad_topic_name(given.archive) || bad_topic_name(given.backup))
      return fail(Errc::kInvalid, "the id of the backup is invalid");
    const Term term = leading_term(broker_);
    if (term == Term{}) return fail(Errc::kNotLeader, "the metadata has another leader");
    RestoreRecord what{"verification", given.source, given.archive, given.backup, given.topics};
    TRY(shard_.buckets().open(task, what.source));  // An unknown source is no damage.
    auto opened = open_anew(task, what);
    if (!opened && request.partitions.empty() && means_damage(opened.error()))
      return TierReply{.restores = {what},
                       .findings = {{"backup damaged", "", opened.error().message, true}}};
    const auto backup = TRY(std::move(opened));
    if (request.partitions.empty()) return Steps(shard_, term, what).rehearse(task, *backup);
    return verify_partitions(task, broker_, *backup, request.partitions, deadline);
  }

  Result<TierReply> begin(Task& task, const RestoreRecord& given, bool is_dry_run) {
    // A client that has seen its restore must not begin it again.
    if (given.changed_at != WallTime{})
      return fail(Errc::kNotFound, "the cluster no longer knows this restore; check its topics");
    if (bad_topic_name(given.id) || bad_topic_name(given.archive) || bad_topic_name(given.backup))
      return fail(Errc::kInvalid, "the id of the restore or of its backup is invalid");
    if (bad_topic_name(given.prefix + "t") || given.prefix.starts_with("__"))
      return fail(
          Errc::kInvalid,
          "the prefix must be valid in a topic's name, and cannot begin with two underscores");
    if (restores_in(image()).size() >= kRestoresMax)
      return fail(Errc::kInvalid,
                  fmt::format("at most {} restores may begin in an hour", kRestoresMax));
    RestoreRecord what{given.id,     given.source, given.archive,
                       given.backup, given.topics, given.prefix};
    const Term term = leading_term(broker_);
    if (term == Term{}) return fail(Errc::kNotLeader, "the metadata has another leader");
    std::ranges::copy(gaps_in(given), std::back_inserter(what.purged));
    const auto backup = TRY(open_anew(task, what));
    Steps steps(shard_, term, what);
    TierReply reply = TRY(steps.preview(task, *backup));
    if (!is_dry_run) TRY(steps.begin(task));
    return reply;
  }

  TierReply describe(Task& task, const RestoreRecord& record) {
    TierReply reply{.restores = {record}};
    for (const MirrorTopic& topic : topics_of_restore(image(), record.id))
      reply.topics.push_back({topic.name, topic.id, topic.partitions});
    if (record.has_ended()) return reply;
    // No topic has the zero id, so the answers have only findings.
    const TierRequest question{
        .action = TierRequest::Action::kReport, .timeout_ms = 1000, .topics = {TopicId{}}};
    for (TierFinding& finding : shard_.ask_all(task, question).findings)
      if (finding.name == kRestoreStalled && finding.subject == record.id)
        reply.findings.push_back(std::move(finding));
    if (work_.contains(record.id) && !work_.at(record.id)->waits_for.empty())
      reply.findings.push_back({"restore unfinished", record.id, work_.at(record.id)->waits_for});
    return reply;
  }

  Result<std::shared_ptr<const BackupReader>> backup_of(Task& task, const RestoreRecord& record,
                                                        Work& work) {
    if (!work.backup) work.backup = TRY(BackupReader::open(task, shard_, record));
    return work.backup;
  }

  static std::string trouble_in(const Result<>& done) {
    if (done || done.error().code == Errc::kBusy || done.error().code == Errc::kNotLeader)
      return {};
    return done.error().text();
  }

  /// Makes `work_` have the unfinished restores, and returns all.
  std::vector<RestoreRecord> refresh() {
    std::vector<RestoreRecord> all = restores_in(image());
    auto before = std::exchange(work_, {});
    for (const RestoreRecord& one : all)
      if (!one.has_ended())
        work_[one.id] = before[one.id] ? before[one.id] : std::make_shared<Work>();
    return all;
  }

  std::shared_ptr<Work> work_of(const RestoreRecord& record) const {
    return work_.contains(record.id) ? work_.at(record.id) : std::make_shared<Work>();
  }

  Result<> lead(Task& task, const RestoreRecord& record, Work& work) {
    const Term term = leading_term(broker_);
    if (term == Term{}) return {};
    Steps steps(shard_, term, record);
    if (!TRY(steps.review(task))) return {};
    const auto backup = TRY(backup_of(task, record, work));
    steps.saved_groups = work.groups;
    Result<std::string> awaited = steps.advance(task, *backup);
    work.groups = steps.saved_groups;
    work.waits_for = TRY(std::move(awaited));
    return {};
  }

  void keep_leading(Task& task) {
    Duration pause = 10_ms;
    for (auto all = refresh(); !all.empty() && !task.cancelled(); all = refresh()) {
      for (const RestoreRecord& record : all) {
        const std::shared_ptr<Work> work = work_of(record);
        work->leading_trouble = trouble_in(lead(task, record, *work));
      }
      pause = work_.empty() ? 10_ms : std::min(pause * 5 / 4, 1_s);
      (void)runtime().sleep_for(task, pause);
      for (const Instant until = runtime().now() + 30_s; !is_filling_;)
        if (!changed_.wait(task, until)) break;
    }
    is_leading_ = false;
  }

  /// Gives each unfinished partition a turn. Errors: kBusy if there was any.
  Result<> fill(Task& task, const RestoreRecord& record, Work& work) {
    if (record.has_ended() || !record.has_topics || broker_.partitions().empty()) return {};
    const auto backup = TRY(backup_of(task, record, work));
    std::vector<std::tuple<std::string, PartitionKey, const TierPartition*>> due;
    for (const MirrorTopic& topic : topics_of_restore(image(), record.id))
      for (int32_t p = 0; p < topic.partitions; ++p) {
        const Partition* here = broker_.find_partition({topic.id, p});
        const TierPartition& of = backup->entry({topic.mirror.source_id, p});
        if (here != nullptr && here->is_leader() &&
            (here->view().log_end < of.end || here->view().log_start < of.start))
          due.emplace_back(topic.name, here->key(), &of);
      }
    if (due.empty()) return {};
    Result<> outcome = fail(Errc::kBusy);
    const auto fill_one = [&](Task& worker, const auto& one) -> Result<> {
      const auto& [name, key, of] = one;
      const Result<> filled = fill_partition(worker, broker_, *backup, *of, key);
      if (trouble_in(filled).empty()) return {};
      outcome = fail(filled.error(), fmt::format("{}-{}", name, key.partition));
      work.filling_trouble = trouble_in(outcome);
      return {};
    };
    TRY(for_each_at_once(task, runtime(), "tier/fill", std::span(due), kRestoreWorkers, fill_one,
                         BegunWork::kIsCancelled));
    return outcome;
  }

  void keep_filling(Task& task) {
    for (auto all = refresh(); !work_.empty() && !task.cancelled(); all = refresh()) {
      bool is_busy = false;
      for (const RestoreRecord& record : all) {
        const std::shared_ptr<Work> work = work_of(record);
        const Result<> filled = fill(task, record, *work);
        work->filling_trouble = trouble_in(filled);
        is_busy |= !filled && work->filling_trouble.empty();
      }
      if (!is_busy) (void)changed_.wait(task, runtime().now() + 1_s);
      (void)runtime().sleep_for(task, 10_ms);
    }
    is_filling_ = false;
  }

  Shard& shard_;
  BrokerContext& broker_;
  std::map<std::string, std::shared_ptr<Work>> work_;  ///< By the id of an unfinished restore.
  ConfigMap items_;                                    ///< As on_applied() last decoded them.
  bool has_unfinished_ = false;
  bool is_filling_ = false;
  bool is_leading_ = false;
  WaitQueue changed_;
  Scope scope_;
};

}  // namespace
}  // namespace restore

std::unique_ptr<Part> make_restorer(Shard& shard) {
  return std::make_unique<restore::Restorer>(shard);
}

}  // namespace taffrail::tier
