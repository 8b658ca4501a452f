#include "tier/relay/sender.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/printable.h"
#include "base/text/strings.h"
#include "consensus/driver/driver.h"
#include "controller/configs/setting_keys.h"
#include "crypto/cipher.h"
#include "runtime/entropy.h"

namespace taffrail::tier::relay {
namespace {

const NoteKind kNoteRelayPut("tier.relay_put");
const NoteKind kNoteRelayInline("tier.relay_inline");

constexpr ByteCount kUploadingBytesMax = 64_MiB;
/// Sections only refer to the entries. A slow link must not take the share of the others.
constexpr ByteCount kOutletBytesMax = 64_MiB;
constexpr ByteCount kLinkWindow = 4_MiB;
constexpr ByteCount kSectionsOfPut = 8;
constexpr int64_t kBypassGrowthMax = 16;

}  // namespace

bool Sender::takes(BrokerId to) {
  const ClusterImage& image = broker_.controller().image();
  const BrokerRecord* own = image.find_broker(broker_.id());
  const BrokerRecord* other = image.find_broker(to);
  if (own == nullptr || other == nullptr || own->rack == other->rack) return false;
  if (own->rack.value_or("").empty() || other->rack.value_or("").empty()) return false;
  return store_.works() && other->settings.contains(kBucketSetting) &&
         runtime_.now() >= outlets_[to].bypassed_until;
}

void Sender::on_waiting() {
  if (!std::exchange(has_fiber_, true))
    runtime_.spawn(scope_, "relay/sender", [this](Task& task) { run(task); });
  wake_.notify_one();
}

// Each new attempt may pause the writes again, so a lasting failure is tried less and less often.
void Sender::on_failure(BrokerId node, std::string_view why, bool is_grave) {
  const RelayLimits& limits = broker_.config().tier.relay;
  const Duration least = limits.bypass_time;
  const Instant now = runtime_.now();
  Outlet& outlet = outlets_[node];
  // The sections that were under way at one failure may all fail with it.
  const bool is_new = !outlet.failed_at || now - *outlet.failed_at > limits.direct_time;
  const bool is_repeated = is_new && outlet.failed_at &&
                           now < std::max(*outlet.failed_at, outlet.bypassed_until) + least;
  if (is_new) outlet.failed_at = now;
  if ((is_grave || is_repeated) && now >= outlet.bypassed_until) {
    const bool is_lasting = now < outlet.bypassed_until + least;
    outlet.bypass_time =
        std::clamp(is_lasting ? outlet.bypass_time * 2 : least, least, least * kBypassGrowthMax);
    outlet.bypassed_until = now + outlet.bypass_time;
    outlet.trouble = fmt::format("broker {} is bypassed, because {}", node.value, printable(why));
    runtime_.log().warn("tier", "the relay replicates directly for {} s: {}",
                        outlet.bypass_time.ms() / 1000, outlet.trouble);
  } else if (is_new && now >= outlet.bypassed_until) {
    runtime_.log().warn("tier", "the relay repeats a section directly to broker {}, because {}",
                        node.value, printable(why));
  }
  broker_.driver()->go_direct(node);
}

std::vector<std::string> Sender::troubles() const {
  std::vector<std::string> all;
  for (const auto& [node, outlet] : outlets_)
    if (runtime_.now() < outlet.bypassed_until) all.push_back(outlet.trouble);
  return all;
}

void Sender::count(TierFigures& figures) const {
  figures.relayed_bytes += relayed_bytes_;
  figures.inlined_bytes += inlined_bytes_;
}

Duration Sender::interval() const {
  const ConfigMap& configs = broker_.controller().image().cluster_configs();
  const auto set = configs.find(kRelayIntervalConfig);
  return Duration::from_ms(
      config_number(set != configs.end()
                        ? std::string_view(set->second)
                        : find_setting(broker_config_keys(), kRelayIntervalConfig)->default_value));
}

// After a quiet time the first records go at once.
void Sender::run(Task& task) {
  while (!task.cancelled()) {
    if (broker_.driver()->relayed_nodes().empty()) {
      (void)wake_.wait(task);
      continue;
    }
    const Instant next = runtime_.now() + interval();
    gather(task);
    (void)runtime_.sleep_for(task, std::max(next - runtime_.now(), 1_ms));
  }
}

void Sender::gather(Task& task) {
  RaftDriver& driver = *broker_.driver();
  const ByteCount object_bytes = broker_.config().tier.relay.object_bytes;
  Gathered gathered;
  ByteCount size_bytes = 0;
  for (const BrokerId node : driver.relayed_nodes()) {
    Outlet& outlet = outlets_[node];
    ByteCount allowed = kOutletBytesMax - std::min(outlet.held_bytes, kOutletBytesMax);
    const RelaySink sink = [&](const PartitionKey& key, Chain message) {
      Section& section = gathered[{node, shard_of(key, broker_.channel().shape_of(node))}].section;
      const ByteCount before = section.size_bytes;
      section.add(std::move(message));
      const ByteCount added = section.size_bytes - before;
      size_bytes += added;
      outlet.held_bytes += added;
      allowed -= std::min(allowed, added);
    };
    for (bool has_more = true; has_more && allowed > 0;) {
      has_more =
          driver.take_relayed(task, node, std::min(allowed, object_bytes - size_bytes), sink);
      if (size_bytes < object_bytes) continue;
      flush(task, std::exchange(gathered, {}));
      size_bytes = 0;
      while (uploading_bytes_ >= kUploadingBytesMax)
        if (!uploaded_.wait(task)) return;
    }
  }
  flush(task, std::move(gathered));
}

void Sender::flush(Task& task, Gathered gathered) {
  const ByteCount least = broker_.config().tier.relay.section_bytes_min;
  std::vector<Outgoing*> large;
  ByteCount size_bytes = 0;
  for (auto& [to, one] : gathered) {
    one.notice = {.from = runtime_.shard(), .to = to.second};
    if (one.section.size_bytes < least) continue;
    large.push_back(&one);
    size_bytes += one.section.size_bytes;
  }
  if (size_bytes >= least * (kSectionsOfPut + large.size())) upload(task, large, size_bytes);
  for (auto& [to, one] : gathered) {
    Outlet& outlet = outlets_[to.first];
    outlet.queue.push_back(std::move(one));
    outlet.wake.notify_one();
    if (!std::exchange(outlet.has_fiber, true))
      runtime_.spawn(scope_, fmt::format("relay/to-{}", to.first.value),
                     [this, node = to.first, &outlet](Task& own) { announce(own, node, outlet); });
  }
}

void Sender::upload(Task& task, std::span<Outgoing* const> all, ByteCount size_bytes) {
  const std::string name = runtime_.entropy().bytes(kNameBytes);
  const auto upload = std::make_shared<Upload>();
  const Slice object = Slice::make(size_bytes, [&](MutableBytes out) {
    uint64_t position = 0;
    for (Outgoing* one : all) {
      Notice& notice = one->notice;
      notice.name = name;
      notice.size_bytes = static_cast<uint32_t>(one->section.size_bytes);
      notice.position = std::exchange(position, position + notice.size_bytes);
      notice.key = runtime_.entropy().bytes(crypto::OneTimeCipher::kKeyBytes);
      notice.tag = one->section.seal(notice.key, out.data() + notice.position,
                                     [&] { runtime_.scheduler().yield(task); });
      one->upload = upload;
    }
  });
  upload->deadline = runtime_.now() + kRequestTime;
  uploading_bytes_ += size_bytes;
  runtime_.note(kNoteRelayPut, [&](Note& note) {
    note.says("relays {} sections of {} bytes in {}", all.size(), size_bytes, object_key(name));
  });
  runtime_.spawn(scope_, "relay/put", [this, upload, name, object](Task& own) {
    upload->is_stored = store_.put(own, object_key(name), object).has_value();
    upload->done.set();
    uploading_bytes_ -= object.size();
    uploaded_.notify_all();
  });
}

void Sender::announce(Task& task, BrokerId node, Outlet& outlet) {
  PeerChannel& channel = broker_.channel();
  while (!task.cancelled()) {
    if (outlet.queue.empty()) {
      (void)outlet.wake.wait(task);
      continue;
    }
    Outgoing one = std::move(outlet.queue.front());
    outlet.queue.pop_front();
    const bool is_stored = one.upload != nullptr &&
                           one.upload->done.wait(task, one.upload->deadline) &&
                           one.upload->is_stored;
    if (task.cancelled()) return;
    one.notice.kind = is_stored ? Notice::Kind::kStored : Notice::Kind::kInline;
    Chain parts{encode_notice(one.notice)};
    if (!is_stored) std::ranges::move(one.section.parts, std::back_inserter(parts));
    if (!is_stored && one.upload != nullptr)
      runtime_.note(kNoteRelayInline, [&](Note& note) {
        note.says("sends a section of {} to n{} directly, because its PUT has failed",
                  object_key(one.notice.name), node.value);
      });
    (is_stored ? relayed_bytes_ : inlined_bytes_) += one.section.size_bytes;
    channel.send_paced(node, PeerKind::kRelay, std::move(parts));
    (void)channel.await_space(task, node, kLinkWindow);
    outlet.held_bytes -= one.section.size_bytes;
  }
}

}  // namespace taffrail::tier::relay
