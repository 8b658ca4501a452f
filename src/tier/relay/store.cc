#include "tier/relay/store.h"

#include <algorithm>

#include "api/leading_term.h"
#include "partition/cleanup/clearance.h"
#include "runtime/at_once.h"
#include "runtime/entropy.h"
#include "tier/backup/steward.h"
#include "tier/relay/section.h"

namespace taffrail::tier::relay {
namespace {

const NoteKind kNoteRelayBypass("tier.relay_bypass");
const NoteKind kNoteRelaySweep("tier.relay_sweep");

constexpr const char* kTooSlow = "the bucket is too slow";
constexpr Duration kSlowRequestTime = 10_s;
/// A bucket that takes longer for each of so many PUTs in a row is bypassed.
constexpr Duration kUsualPutTime = 1_s;
constexpr uint32_t kSlowPutsMax = 8;
constexpr size_t kRemovalsAtOnce = 8;

}  // namespace

RelayStore::RelayStore(Shard& shard, Scope& scope)
    : shard_(shard),
      runtime_(shard.broker().runtime()),
      limits_(shard.broker().config().tier.relay),
      scope_(scope) {
  if (!shard.broker().config().tier.url.empty())
    runtime_.spawn(scope_, "relay/sweeps", [this](Task& task) { run_sweeps(task); });
}

Result<s3::Client*> RelayStore::client() {
  if (client_ != nullptr) return client_.get();
  client_ = TRY(shard_.buckets().another_client());
  runtime_.spawn(scope_, "relay/upkeep", [this](Task& task) { keep_up(task); });
  return client_.get();
}

// Records never wait for a bucket that has not just passed a test.
bool RelayStore::works() {
  wanted_at_ = runtime_.now();
  if (works_ || is_testing_ || runtime_.now() < test_from_) return works_;
  is_testing_ = true;
  runtime_.spawn(scope_, "relay/test", [this](Task& task) {
    const Result<> tested = test(task);
    is_testing_ = false;
    if (task.cancelled()) return;
    if (!tested) return bypass(tested.error());
    works_ = true;
    if (!std::exchange(trouble_, {}).empty())
      runtime_.log().info("tier", "the relay uses the bucket again");
  });
  return false;
}

Result<> RelayStore::test(Task& task) {
  s3::Client* bucket = TRY(client());
  TRY(bucket->checksum(task, runtime_.now() + kSlowRequestTime));
  const std::string key = object_key(runtime_.entropy().bytes(kNameBytes));
  TRY(put(task, key, Slice(key)));
  if (slow_puts_ > 0) return fail(Errc::kTimedOut, kTooSlow);
  if (TRY(get(task, key, 0, key.size())) != Slice(key))
    return fail(Errc::kCorrupt, "the store does not return what it has just accepted");
  return bucket->remove(task, key, runtime_.now() + kSlowRequestTime);
}

void RelayStore::bypass(const Error& why) {
  works_ = false;
  test_from_ = runtime_.now() + limits_.bypass_time;
  runtime_.note(kNoteRelayBypass,
                [&](Note& note) { note.says("bypasses the bucket: {}", why.text()); });
  if (std::exchange(trouble_, why.text()).empty())
    runtime_.log().warn("tier", "the relay bypasses the bucket, and replicates directly: {}",
                        trouble_);
}

bool RelayStore::was_wanted_lately() const {
  return wanted_at_ && runtime_.now() - *wanted_at_ < limits_.bypass_time * 2;
}

std::string RelayStore::trouble() const { return was_wanted_lately() ? trouble_ : ""; }

// One slow PUT in some hundreds is normal, and only costs its own bytes.
Result<> RelayStore::put(Task& task, const std::string& key, Slice bytes) {
  s3::Client* bucket = TRY(client());
  used_at_ = runtime_.now();
  const Instant deadline = runtime_.now() + kRequestTime;
  written_.emplace_back(deadline + limits_.object_life, key);
  Result<> done = bucket->put_sealed(task, key, std::move(bytes), deadline);
  if (done && runtime_.now() > deadline) done = fail(Errc::kTimedOut, kTooSlow);
  failed_puts_ = done ? 0 : failed_puts_ + 1;
  slow_puts_ = runtime_.now() > deadline - kRequestTime + kUsualPutTime ? slow_puts_ + 1 : 0;
  if ((failed_puts_ > 1 || slow_puts_ >= kSlowPutsMax) && works_ && !task.cancelled())
    bypass(done ? Error{Errc::kTimedOut, kTooSlow} : done.error());
  return done;
}

Result<Slice> RelayStore::get(Task& task, const std::string& key, ByteCount position,
                              ByteCount size_bytes) {
  s3::Client* bucket = TRY(client());
  used_at_ = runtime_.now();
  return TRY(bucket->get(task, key, position, size_bytes, runtime_.now() + kRequestTime)).bytes;
}

// What fails here is left to the sweep. A bucket that refuses removals must get no more objects.
void RelayStore::remove(Task& task, std::span<const std::string> keys) {
  const auto remove_one = [this](Task& own, const std::string& key) -> Result<> {
    const Result<> removed = client_->remove(own, key, runtime_.now() + kRequestTime * 2);
    if (removed) ++removed_objects_;
    if (!removed && removed.error().code == Errc::kRefused && works_) bypass(removed.error());
    return {};
  };
  (void)for_each_at_once(task, runtime_, "relay/remove", keys, kRemovalsAtOnce, remove_one,
                         BegunWork::kIsCancelled);
}

void RelayStore::keep_up(Task& task) {
  while (runtime_.sleep_for(task, std::min(limits_.object_life, 5_s))) {
    client_->close_idle();
    std::vector<std::string> due;
    for (; !written_.empty() && written_.front().first <= runtime_.now(); written_.pop_front())
      due.push_back(std::move(written_.front().second));
    remove(task, due);
  }
}

Result<> RelayStore::sweep(Task& task) {
  const auto soon = [this] { return runtime_.now() + kSlowRequestTime; };
  s3::Client* bucket = TRY(client());
  return bucket->list_all(task, std::string(kFolder), false, soon, [&](s3::Page& page) -> Result<> {
    const WallTime now = shard_.broker().shard_clearances().agreed_time();
    std::vector<std::string> old;
    for (s3::Listed& one : page.objects)
      if (is_object_key(one.key) &&
          std::abs(now.ms - one.modified.ms) > limits_.sweep_interval.ms() / 2)
        old.push_back(std::move(one.key));
    if (!old.empty())
      runtime_.note(kNoteRelaySweep, [&](Note& note) {
        note.says("removes {} objects that the relay has left", old.size());
      });
    remove(task, old);
    return {};
  });
}

// A cluster that does not use its bucket sends it no requests. The shards that have taken part in
// the relay therefore sweep after it, for the sake of those that have crashed.
void RelayStore::run_sweeps(Task& task) {
  BrokerContext& broker = shard_.broker();
  while (runtime_.sleep_for(task, limits_.sweep_interval)) {
    const bool is_due = broker.tiers().is_in_use()
                            ? runtime_.shard() == ShardId(0) && leading_term(broker) != Term{}
                            : used_at_ && runtime_.now() - *used_at_ < limits_.sweep_interval * 3;
    if (is_due) (void)sweep(task);
  }
}

void RelayStore::count(TierFigures& figures) const {
  figures.removed_objects += removed_objects_;
  if (client_ != nullptr) figures.failed_requests += client_->failed_requests();
}

}  // namespace taffrail::tier::relay
