// The oracle I-O6: what the ways to and from the bucket may cost. These procedures follow the heal
// and the end of all programs, so each request that they count is a part of their own work.
#include "sim/kafka/run/draw.h"
#include "sim/kafka/tier/backing_up.h"

namespace taffrail::sim::sites {
namespace {

constexpr std::string_view kCalmCosts = "I-O6 bounded costs";
/// No bundle takes a record of this size, and it needs four seconds on the slow link.
constexpr size_t kLargeRecordBytes = 100'000;
constexpr int64_t kSlowLinkBytesPerSecond = 25'000;

}  // namespace

Result<> BackingUp::check_costs() {
  const std::string what = sites_.settings.word("tier.cost");
  if (what == "none" || sites_.gone) return {};
  const Result<> done = what == "restore" ? restore_frugally() : strain_new_topic(what);
  ObjectStore& store = sites_.store();
  store.refuses_puts.reset();
  store.download_bytes_per_second = 0;
  store.on_foreign_get = nullptr;
  return done;
}

Result<> BackingUp::strain_new_topic(std::string_view what) {
  if (time_on_link(sites_.world.knobs(), 150_KiB) >=
      sites_.settings.time("raft.election_timeout")) {
    c_.runtime.log().warn("workload", "tier.cost {} is skipped, because the links are too narrow",
                          what);
    return {};
  }
  const std::string name = fmt::format("news-{}", ++desk_.names);
  TRY(create(name));
  const PartitionKey key{TRY(use(at_, name))->id, 0};
  if (what != "link") sites_.store().refuses_puts = tier::folder_of("", key);
  TRY(insist("write", [&] { return programs_.write(c_, key, 1, kLargeRecordBytes); }));
  if (what == "link") return read_over_slow_link(key);
  return what == "refusal" ? outlast_refusal() : overtake_upload(key);
}

Result<> BackingUp::outlast_refusal() {
  ObjectStore& store = sites_.store();
  const Duration pause = std::min(1_s, sites_.settings.time("broker.housekeeping"));
  TRY(insist("see refused uploads become rare", [&]() -> Result<> {
    const uint64_t before = store.refused_puts;
    TRY(c_.sleep(pause * 8));
    return require(before > 0 && store.refused_puts - before <= 1,
                   fmt::format("the store has refused {} more", store.refused_puts - before));
  }));
  ++history_.reached["refusals outlasted"];
  store.refuses_puts.reset();
  return insist("back up after a refusal", [&] {
    (void)tend();
    return back_up(/*keeps=*/false);
  });
}

// The backup that waits for the refused upload has to notice that no upload will come.
Result<> BackingUp::overtake_upload(const PartitionKey& key) {
  TRY(c_.sleep(sites_.settings.time("tier.interval") * 2));
  const Offset end = history_.log(key).end;
  TRY(insist("delete records", [&] { return trim_to(key, end); }));
  const Instant deleted = sites_.world.now();
  ++history_.reached["uploads overtaken"];
  return insist("see a backup pass a deletion", [&] {
    bool has_passed = false;
    for (const auto& [id, backup] : judge_.backups) {
      const TierPartition* entry = backup.manifest ? backup.find(key) : nullptr;
      if (entry == nullptr) continue;
      has_passed |= entry->start == end;
      if (entry->is_repeated && backup.stored > deleted + 5_s)
        object(history_.at(violated(kCalmCosts, "the backup {} has waited for deleted records", id),
                           key));
    }
    return require(has_passed);
  });
}

Result<> BackingUp::read_over_slow_link(const PartitionKey& key) {
  TRY(insist("see a record leave the disks", [&]() -> Result<> {
    TRY(programs_.write(c_, key, 2));
    return require(history_.log(key).dropped > Offset(0));
  }));
  ObjectStore& store = sites_.store();
  store.download_bytes_per_second = kSlowLinkBytesPerSecond;
  TRY(insist("read over a slow link", [&] { return programs_.read_all(c_, key, true); }));
  ++history_.reached["reads over a slow link"];
  if (store.abandoned_downloads > 0)
    object(violated(kCalmCosts, "a broker abandons a download although its bytes flow"));
  return {};
}

// A new leader of the metadata reads the groups again, so one restore of two has to be frugal.
Result<> BackingUp::restore_frugally() {
  const PartitionKey orders{TRY(use(at_, kOrders))->id, 0};
  const Backup& backup = *TRY(lend_backup());
  const Topic* offsets = history_.find(at_, kOffsetsTopic);
  if (backup.find(orders) == nullptr || offsets == nullptr) return {};
  std::set<std::string> begun;
  std::string repeated;
  sites_.store().on_foreign_get = [&](const std::string& path, std::string_view range) {
    const std::string id = path.substr(path.rfind('/') + 1);
    if (path.contains(tier::backups_folder(backup.record.archive)) && judge_.backups.contains(id) &&
        !judge_.backups.at(id).is_lent)
      object(violated(kCalmCosts, "a restore of {} reads the backup {}", backup.record.id, id));
    if (path.contains(tier::folder_of("", {offsets->id, 0})) && range.starts_with("bytes=0-") &&
        !begun.insert(path).second)
      repeated = path;
  };
  for (int round = 0; round < 2; ++round) {
    begun.clear();
    repeated.clear();
    RestoreRecord what = plan_copy(backup, orders);
    what.source = name_of(at_);
    TRY(insist("choose a backup by its time", [&]() -> Result<> {
      what.backup.clear();
      TRY(admin::choose_backup(c_.task, c_.at(standby()), what, backup.record.time,
                               c_.in(timeout())));
      return require(what.backup == backup.record.id, "it gets " + what.backup);
    }));
    TRY(carry_out(standby(), what));
    if (!repeated.empty()) continue;
    ++history_.reached["restores chosen by time"];
    return await_borrowers();
  }
  object(violated(kCalmCosts, "each restore reads the groups' object {} twice", repeated));
  return {};
}

}  // namespace taffrail::sim::sites
