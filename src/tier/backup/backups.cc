// The schedule of backups and removal, and the operator's requests about them.
#include <fmt/core.h>

#include <algorithm>

#include "api/leading_term.h"
#include "base/text/numbers.h"
#include "controller/image/rewinds.h"
#include "runtime/entropy.h"
#include "tier/backup/steward.h"

namespace taffrail::tier {
namespace backup {
namespace {

constexpr size_t kWantedMax = 16;
constexpr Duration kLineSearchWait = 5_s;

class Backups final : public Part {
 public:
  explicit Backups(Shard& shard) : shard_(shard), runtime_(shard.broker().runtime()) {}

  void on_applied() override {
    if (runtime_.shard() != ShardId(0) || scope_.cancelled()) return;
    if (scope_.empty()) runtime_.spawn(scope_, "tier/backups", [this](Task& task) { run(task); });
    // The schedule begins anew once the cluster has left its archive.
    const std::string archive = archive_name(image());
    if (const std::string last = std::exchange(archive_, archive); !last.empty() && last != archive)
      reign_.term = {};
    has_news_ = true;
    wake_.notify_all();
  }

  Result<TierReply> serve(Task& task, const TierRequest& request, Instant deadline) override {
    if (scope_.cancelled()) return fail(Errc::kUnavailable, "this node is stopping");
    Steward steward{shard_, leading_term(shard_.broker()), deadline};
    if (steward.term == Term{}) return fail(Errc::kNotLeader, "the metadata has another leader");
    if (request.action == Action::kStatus) return status(task, steward);
    if (request.action == Action::kLines) return report_lines(task, steward);
    if (request.action == Action::kCreate) return create(task, steward, request);
    if (request.action != Action::kBackups) {
      const Result<> changed = change(task, steward, request);
      if (!changed && changed.error().code == Errc::kBusy)
        return fail(Errc::kRefused, changed.error());
      if (!changed) return std::unexpected(changed.error());
    } else if (request.restore.source.empty() && shard_.broker().config().tier.url.empty()) {
      TierReply reply = items();
      reply.findings.push_back({"no bucket", "", "backups need the setting tier.url"});
      return reply;
    } else {
      TierReply reply = request.restore.source.empty() ? items() : TierReply();
      reply.backups = TRY(list_backups(task, steward, request, listing_));
      // The metadata lists the cluster's own backups, whatever has become of the bucket.
      if (request.restore.source.empty()) shard_.buckets().report(reply);
      for (TierFinding& one : reply.findings) one.is_problem = false;
      return reply;
    }
    return items();
  }

  void count(TierFigures& figures) const override {
    figures.removed_objects += removal_.removed_objects;
    if (!leads() || !reign_.is_active) return;
    figures.backup_age_ms = whole_age_ms();
    figures.hold_ms = cuts_.hold_ms;
    figures.is_shared = !why_shared(image(), reign_.unknown).empty();
  }

  void stop(Task& task) override {
    scope_.cancel();
    scope_.join(task);
  }

 private:
  /// Everything that ends with a leadership.
  struct Reign {
    Term term = {};
    bool is_active = false;       ///< The cluster has an archive, or needs one.
    Instant no_whole_since = {};  ///< It bounds the age of a backup that a wrong clock has dated.
    std::optional<Instant> backed_up = {};
    std::optional<Instant> removed = {};
    std::optional<Error> backup_error = {};
    std::optional<Error> removal_error = {};
    std::optional<Error> search_error = {};
    std::map<std::string, WallTime> unknown = {};  ///< Listed backups without an item.
    std::optional<std::map<PartitionKey, uint64_t>> lines = {};  ///< The last backup's.
    bool may_find_lines = true;  ///< Each whole backup allows one more search.
  };

  const ClusterImage& image() const { return shard_.broker().controller().image(); }
  bool leads() const {
    return reign_.term != Term{} && reign_.term == leading_term(shard_.broker());
  }
  bool is_marked() const { return archive_of(image()).value_or(ArchiveRecord{}).is_marked; }
  int64_t age_ms(const BackupRecord& backup) const {
    return shard_.broker().shard_clearances().agreed_time().ms - backup.time.ms;
  }
  /// Without a whole backup, it is the time for which one has been missing.
  int64_t whole_age_ms() const {
    const std::vector<BackupRecord> all = usable_backups(image());
    int64_t age = all.empty() ? 0 : age_ms(all.front());
    for (const BackupRecord& one : all)
      if (one.is_whole) age = age_ms(one);
    return std::max(age, (runtime_.now() - reign_.no_whole_since).ms());
  }
  bool is_due(std::optional<Instant> last, Duration period, bool has_failed) const {
    return !last || runtime_.now() >= *last + (has_failed ? std::min(period, 1_min) : period);
  }

  void run(Task& task) {
    do {
      if (const Term term = leading_term(shard_.broker()); term != reign_.term) {
        reign_ = {term};
        removal_ = {removal_.removed_objects};
        wanted_.clear();
        attempted_.notify_all();
        has_news_ = true;
      }
      if (leads() && !reign_.is_active && std::exchange(has_news_, false)) activate();
      back_up_if_due(task);
      remove_if_due(task);
      find_lines_if_due(task);
      const Duration nap = leads() ? std::min(1_s, backup_interval(image()) / 4) : 1_s;
      if (wanted_.empty()) (void)wake_.wait(task, runtime_.now() + nap);
    } while (runtime_.sleep_for(task, 20_ms));
  }

  void activate() {
    reign_.no_whole_since = runtime_.now();
    reign_.is_active = archive_of(image()) || std::ranges::any_of(image().topics(), [&](auto& one) {
                         return is_uploaded(image(), one.second);
                       });
    // A new leader keeps the rhythm of the last one.
    const std::vector<BackupRecord> all = usable_backups(image());
    if (!all.empty() && age_ms(all.back()) >= 0)
      reign_.backed_up = runtime_.now() - Duration::from_ms(age_ms(all.back()));
  }

  void back_up_if_due(Task& task) {
    if (!leads()) return;
    // Nothing is uploaded until the archive is marked, so that is retried sooner.
    if (wanted_.empty() &&
        !(reign_.is_active && is_due(reign_.backed_up, is_marked() ? backup_interval(image()) : 1_s,
                                     reign_.backup_error.has_value())))
      return;
    const std::pair<std::string, bool> next =
        wanted_.empty() ? std::pair(to_hex(as_bytes(runtime_.entropy().bytes(8))), false)
                        : wanted_.front();
    reign_.backed_up = runtime_.now();
    record(task, "cannot take a backup", back_up(task, next.first, next.second),
           reign_.backup_error);
    std::erase(wanted_, next);
    attempted_.notify_all();
  }

  Result<> back_up(Task& task, const std::string& name, bool keeps) {
    Steward steward{shard_, reign_.term};
    TRY(shard_.buckets().establish(task, steward.term, steward.soon()));
    TRY(steward.open(task));
    auto listed = TRY(steward.list_ids(task, backups_folder(steward.archive.name)));
    TRY(steward.commit(task, {}));
    for (const BackupRecord& one : backups_of(image())) listed.erase(one.id);
    reign_.unknown = std::move(listed);
    const Manifest made = TRY(take_backup(task, steward, name, keeps, decisions_, cuts_));
    watch_lines(made);
    if (made.backup.is_whole) reign_.no_whole_since = runtime_.now();
    return {};
  }

  void watch_lines(const Manifest& made) {
    std::map<PartitionKey, uint64_t> lines;
    for (const TierPartition& entry : made.partitions)
      if (entry.line != 0) lines[entry.key] = entry.line;
    removal_.may_lack_lines |= !reign_.lines || !std::ranges::includes(lines, *reign_.lines);
    reign_.lines = std::move(lines);
    reign_.may_find_lines |= made.backup.is_whole || made.is_whole_elsewhere;
  }

  // A restore chooses the newest whole backup, so the report of a line that it lacks cannot wait
  // for a removal, which may be an hour away or stopped.
  void find_lines_if_due(Task& task) {
    if (!leads() || !is_marked() || !std::exchange(reign_.may_find_lines, false) ||
        !removal_.may_lack_lines)
      return;
    Steward steward{shard_, reign_.term};
    // After a failure, the next whole backup repeats the search.
    Result<> searched = steward.open(task);
    if (searched) searched = find_kept_lines(task, steward, removal_);
    record(task, "cannot search the backups for lost lines", searched, reign_.search_error);
  }

  // A restore may follow its backup or an election at once, before the search has ended.
  Result<TierReply> report_lines(Task& task, const Steward& steward) {
    const Instant limit =
        runtime_.now() + std::min(kLineSearchWait, (steward.give_up - runtime_.now()) / 2);
    const auto is_settled = [&] { return leads() && !removal_.may_lack_lines; };
    while (!is_settled() && runtime_.now() < limit) TRY(runtime_.sleep_for(task, 50_ms));
    TierReply reply;
    if (leads()) reply.findings = removal_.kept_lines;
    if (!is_settled())
      reply.findings.push_back({"not checked", "backups",
                                "the cluster cannot tell yet whether a partition has lost its "
                                "disks. If one has, choose an earlier backup with --id"});
    return reply;
  }

  void remove_if_due(Task& task) {
    const Duration period =
        std::min(shard_.broker().config().tier.removal_interval, backup_retention(image()) / 4);
    if (!leads() || !is_marked() ||
        !is_due(reign_.removed, period, reign_.removal_error && !removal_.is_complete))
      return;
    reign_.removed = runtime_.now();
    record(task, "cannot remove expired backups", remove(task), reign_.removal_error);
  }

  Result<> remove(Task& task) {
    Steward steward{shard_, reign_.term};
    removal_.is_complete = false;
    TRY(steward.open(task));
    {
      const Mutex::Lock turn = TRY(decisions_.turn.lock(task));
      TRY(expire_old(task, steward));
    }
    // A long pass lets backups through, but gets at least half of the time.
    Instant next_pause = runtime_.now() + 1_s;
    return remove_expired(task, steward, removal_, [&] {
      const Instant began = runtime_.now();
      if (began < next_pause) return;
      back_up_if_due(task);
      next_pause = runtime_.now() + (runtime_.now() - began);
    });
  }

  void record(Task& task, const char* failure, const Result<>& result, std::optional<Error>& last) {
    if (result) return last.reset();
    if (!last && leads() && !task.cancelled())
      runtime_.log().warn("tier", "{}: {}", failure, result.error().text());
    last = result.error();
  }

  Result<TierReply> create(Task& task, Steward& steward, const TierRequest& request) {
    if (request.name.size() > 64 || bad_topic_name(request.name))
      return fail(Errc::kInvalid, "the name of a backup must have 1 to 64 letters or digits");
    TRY(shard_.buckets().open(task, ""));
    const std::pair wish(request.name, request.keeps);
    for (bool has_waited = false;; has_waited = true) {
      for (const BackupRecord& one : usable_backups(image())) {
        if (!one.id.ends_with("Z-" + request.name)) continue;
        if (request.keeps) TRY(keep_backup(task, steward, one.id));
        return TierReply{.backups = {one}, .hold_ms = cuts_.hold_ms};
      }
      if (std::ranges::count(wanted_, wish) == 0) {
        if (has_waited && reign_.backup_error) return std::unexpected(*reign_.backup_error);
        if (has_waited || wanted_.size() >= kWantedMax)
          return fail(Errc::kUnavailable,
                      "the leader of the metadata is new, or busy with backups");
        wanted_.push_back(wish);
        on_applied();
      }
      if (!attempted_.wait(task, steward.give_up))
        return fail(Errc::kTimedOut, "the backup is not written yet; see `taffrail tier status`");
    }
  }

  Result<> change(Task& task, Steward& steward, const TierRequest& request) {
    if (request.action == Action::kKeep) return keep_backup(task, steward, request.name);
    const Mutex::Lock turn = TRY(decisions_.turn.lock(task, steward.give_up));
    if (request.action == Action::kClaim) {
      TRY(claim_archive(task, steward));
      reign_.unknown.clear();
    } else if (request.action == Action::kLeave) {
      TRY(leave_archive(task, steward, request.name));
    } else if (request.action == Action::kRemove) {
      TRY(steward.open(task));
      TRY(expire_one(task, steward, request.name));
    } else {
      CHECK(request.action == Action::kPurge, "every action of the backups has its branch");
      const uint64_t line = parse_number<uint64_t>(request.name, 16).value_or(0);
      if (line == 0) return fail(Errc::kInvalid, "a line is named by 16 hexadecimal digits");
      TRY(steward.open(task));
      TRY(purge_line(task, steward, line, decisions_));
    }
    reign_.removed.reset();
    reign_.removal_error.reset();
    reign_.may_find_lines = removal_.may_lack_lines = true;
    return {};
  }

  TierReply items() const {
    return {.archive = archive_of(image()).value_or(ArchiveRecord{}),
            .backups = usable_backups(image()),
            .restores = restores_in(image())};
  }

  TierReply status(Task& task, const Steward& steward) {
    TierReply reply = items();
    TierRequest request{.action = Action::kReport, .timeout_ms = 2000};
    bool is_relaying = false;
    for (const auto& [name, id] : image().names()) {
      const TopicRecord& topic = *image().find_topic(id);
      is_relaying = is_relaying || is_config_true(topic.configs, kRelayConfig);
      if (is_config_true(topic.configs, kRetentionPausedConfig))
        reply.findings.push_back({"retention paused", name,
                                  "the topic keeps all records, as it does after a restore: check "
                                  "its retention, and then unset taffrail.retention.paused on it"});
      if (!is_uploaded(image(), topic)) continue;
      reply.topics.push_back(outline_of(image(), topic));
      request.topics.push_back(id);
    }
    if (reply.topics.empty() && image().archive_items().empty() && !is_relaying) return reply;
    if (reply.archive.name.empty() && !reply.topics.empty() &&
        shard_.broker().config().tier.url.empty())
      reply.findings.push_back({"bucket unreachable", "cluster",
                                "no backup is taken without the setting tier.url; set it, or unset "
                                "taffrail.backup on the cluster and its topics",
                                true});
    TierReply reported;
    for (auto& [key, report] : steward.ask(task, request, &reported))
      reply.partitions.push_back(std::move(report));
    std::ranges::move(reported.findings, std::back_inserter(reply.findings));
    for (const TierFinding& recorded : steward.recorded_damage())
      if (std::ranges::none_of(reply.findings, [&](const TierFinding& one) {
            return one.name == recorded.name && one.subject == recorded.subject;
          }))
        reply.findings.push_back(recorded);
    if (leads() && reign_.is_active) judge(reply);
    return reply;
  }

  void judge(TierReply& reply) const {
    std::vector<TierFinding>& findings = reply.findings;
    reply.hold_ms = cuts_.hold_ms;
    const std::string shared = why_shared(image(), reign_.unknown);
    if (!shared.empty()) findings.push_back({"bucket shared", "cluster", shared, true});
    if (const auto& error = reign_.removal_error; error && shared.empty())
      findings.push_back({"removal stopped", "cluster",
                          "old objects stay in the bucket: " + error->text(),
                          is_lost(*error) || error->code == Errc::kRefused});
    const std::string lack = reply.backups.empty() ? "" : reply.backups.back().trouble;
    if (whole_age_ms() > std::max(backup_interval(image()) * 4, 1_min).ms())
      findings.push_back(
          {"backup old", "cluster",
           fmt::format("no whole backup was taken for {} s: {}", whole_age_ms() / 1000,
                       reign_.backup_error ? reign_.backup_error->text()
                       : lack.empty()      ? "the next one is under way"
                                           : lack),
           true});
    else if (!lack.empty())
      findings.push_back({"backup incomplete", reply.backups.back().id, lack});
    std::ranges::copy(removal_.kept_lines, std::back_inserter(findings));
  }

  Shard& shard_;
  Runtime& runtime_;
  Reign reign_;
  std::string archive_;  ///< Its name, when the metadata last changed.
  bool has_news_ = false;
  std::vector<std::pair<std::string, bool>> wanted_;  ///< By kCreate: names, and whether to keep.
  Listing listing_;
  CutFigures cuts_;
  RemovalFigures removal_;
  Decisions decisions_;
  WaitQueue wake_;
  WaitQueue attempted_;
  Scope scope_;
};

}  // namespace
}  // namespace backup

std::unique_ptr<Part> make_backups(Shard& shard) {
  return std::make_unique<backup::Backups>(shard);
}

}  // namespace taffrail::tier
