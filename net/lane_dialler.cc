#include "net/lane_dialler.h"

#include <fmt/core.h>

#include <algorithm>

#include "net/peer_link.h"
#include "net/peer_wire.h"
#include "runtime/descriptors.h"

namespace taffrail {
namespace {

const NoteKind kNoteLaneBegin("lane.begin");
const NoteKind kNoteLaneBreak("lane.break");

// The shards dial one after another, because a broker limits the connections that have not greeted.
constexpr Duration kBetweenShards = 2_ms;
// A broker that is starting refuses lanes, so the first failures to dial are not logged.
constexpr Duration kLogDialsFrom = 3_s;

PeerOptions options_of_lane(PeerOptions options, uint32_t shards) {
  options.queue_max /= shards;
  return options;
}

}  // namespace

struct LaneDialler::Lane {
  BrokerId node;
  std::shared_ptr<const LaneRoute> route;
  bool is_wanted = false;  ///< The shard has had a message for it.
  bool has_fiber = false;
  bool is_retired = false;  ///< Its connection of the link has ended.
  /// Set between the two switches. Even if it is closed, no message may take the link meanwhile.
  std::shared_ptr<PeerStream> stream = nullptr;
  bool is_read = false;  ///< The peer has answered on `stream`.
  WaitQueue retired = {};
};

LaneDialler::LaneDialler(Runtime& runtime, PeerOptions options)
    : runtime_(runtime), options_(options_of_lane(options, runtime.shard_count())) {}

LaneDialler::~LaneDialler() = default;

void LaneDialler::set_route(BrokerId node, std::shared_ptr<const LaneRoute> route) {
  if (const auto old = lanes_.extract(node)) {
    Lane& lane = *old.mapped();
    lane.is_retired = true;
    if (lane.stream != nullptr) lane.stream->close({});
    lane.retired.notify_all();
  }
  if (route == nullptr || scope_.cancelled()) return;
  lanes_[node] = std::make_shared<Lane>(node, std::move(route));
}

void LaneDialler::set_secret(std::shared_ptr<const crypto::TlsContext> secret) {
  secret_ = std::move(secret);
  for (const auto& [node, lane] : lanes_)
    if (lane->stream != nullptr && is_removed_secret(lane->stream->secret_id(), secret_.get()))
      lane->stream->close("the secret that it has proved was removed");
}

void LaneDialler::stop(Task& task) {
  scope_.cancel();
  while (!lanes_.empty()) set_route(lanes_.begin()->first, nullptr);
  scope_.join(task);
}

bool LaneDialler::take(BrokerId to, PeerKind kind, Chain& parts, Pacing pacing) {
  if (!enabled_ || !is_for_driver(kind)) return false;
  const auto found = lanes_.find(to);
  if (found == lanes_.end()) return false;
  Lane& lane = *found->second;
  lane.is_wanted = true;
  if (!lane.has_fiber && running_ < kLanesMax / runtime_.shard_count()) {
    lane.has_fiber = true;
    ++running_;
    runtime_.spawn(scope_, fmt::format("lane/{}", to.value),
                   [this, held = found->second](Task& task) {
                     run(task, *held);
                     --running_;
                   });
  }
  // The peer reads a new lane only after the switch, which may wait for a large frame on the link.
  // Heartbeats pass such a frame, so they stay on the link until then.
  if (lane.stream == nullptr || (kind == PeerKind::kHeartbeat && !lane.is_read)) return false;
  const ByteCount size = chain_size(parts);
  // The link has the same limit, and reports the message.
  if (size + 1 > lane.stream->frame_size_max()) return false;
  sent_bytes_ += size;
  lane.stream->send(kind, std::exchange(parts, {}), pacing);
  return true;
}

bool LaneDialler::is_up(BrokerId node) const {
  const auto found = lanes_.find(node);
  return found != lanes_.end() && found->second->stream != nullptr;
}

Result<> LaneDialler::await_space(Task& task, BrokerId to, ByteCount window) {
  return lanes_.at(to)->stream->await_space(task, window / runtime_.shard_count());
}

LaneCounts LaneDialler::counts() const {
  LaneCounts counts{.breaks = breaks_, .sent_bytes = sent_bytes_};
  for (const auto& [node, lane] : lanes_)
    if (lane->is_wanted) ++(lane->stream != nullptr ? counts.up : counts.down);
  return counts;
}

void LaneDialler::run(Task& task, Lane& lane) {
  const auto rest = [&](Duration time) {
    if (!lane.is_retired) (void)lane.retired.wait(task, runtime_.now() + time);
    return !lane.is_retired && !task.cancelled();
  };
  if (!rest(kBetweenShards * int64_t{runtime_.shard().value})) return;
  Duration pause = options_.redial_min;
  std::string logged;
  for (;;) {
    const uint64_t number = next_number_++;
    Result<std::shared_ptr<PeerStream>> stream = dial(task, *lane.route, number);
    if (lane.is_retired) return;
    const bool was_up = stream.has_value();
    const Instant since = runtime_.now();
    const std::string why =
        was_up ? carry(task, lane, *std::move(stream), number) : stream.error().text();
    if (runtime_.now() - since >= kRedialMax) pause = options_.redial_min;
    if (!rest(pause + Duration{runtime_.random().between(0, pause.ns / 4)})) return;
    // The lanes of a broker that dies break just before its link, which alone is worth reporting.
    if (was_up) ++breaks_;
    if (was_up || (pause >= kLogDialsFrom && std::exchange(logged, why) != why))
      runtime_.log().warn(
          "peers", "the lane of shard {} to node {} {}: {}. The link is used instead",
          runtime_.shard().value, lane.node.value, was_up ? "broke" : "cannot connect", why);
    pause = std::min(pause * 2, kRedialMax);
  }
}

// A lane uses TLS exactly if its link does, so the findings about plain links cover it.
Result<std::shared_ptr<PeerStream>> LaneDialler::dial(Task& task, const LaneRoute& route,
                                                      uint64_t number) {
  const Instant deadline = runtime_.now() + options_.dial_timeout;
  auto socket = TRY(runtime_.net().connect(task, route.at, deadline));
  if (has_scarce_descriptor(*socket))
    return fail(Errc::kUnavailable, std::string(kNoDescriptorForLane));
  auto stream = std::make_shared<PeerStream>(runtime_, options_, std::move(socket));
  if (!route.is_plain) {
    if (secret_ == nullptr) return fail(Errc::kRefused, "the secret of the link was removed");
    TRY(stream->dial_with(task, secret_, deadline));
  }
  Greeting hello;
  hello.from = route.self;
  hello.meant = route.peer.replica.node;
  hello.reason = encode_offer({.takes_pieces = options_.piece_bytes > 0});
  hello.summed = options_.sums;
  hello.lane = LaneName{route.link, runtime_.shard(), number};
  TRY(stream->write(task, encode_greeting(hello), deadline));
  const Slice frame = TRY(stream->read(task, deadline));
  const Greeting back = TRY(decode_greeting(frame, options_.damaged));
  if (back.kind == GreetingKind::kRefusal)
    return fail(Errc::kRefused, fmt::format("refused: {}", escaped(back.reason)));
  if (back.kind != GreetingKind::kWelcome || !is_same_process(back.from, route.peer))
    return fail(Errc::kRefused, "the address belongs to another process than the link's");
  // The secret may have changed during the waits.
  if (is_removed_secret(stream->secret_id(), secret_.get()))
    return fail(Errc::kRefused, "the secret that it has proved was removed");
  stream->trust(decode_offer(back.reason).takes_pieces, back.summed);
  return stream;
}

// From the switch to the lane to the switch back. Returns why the lane has ended.
std::string LaneDialler::carry(Task& task, Lane& lane, std::shared_ptr<PeerStream> stream,
                               uint64_t number) {
  runtime_.note(kNoteLaneBegin, [&](Note& note) {
    note.says("sends from shard {} to broker {} on its lane {}", runtime_.shard().value,
              lane.node.value, number);
  });
  send_switch(lane.node, encode_lane_switch({runtime_.shard(), number, /*begins=*/true}));
  lane.stream = stream;
  lane.is_read = false;
  stream->send(PeerKind::kCall, {encode_call_head(0, kPingService)});
  runtime_.spawn(scope_, fmt::format("lane/{}/writer", lane.node.value),
                 [stream](Task& writer) { stream->write_queued(writer); });
  const std::string why =
      read_until_broken(task, runtime_, options_, *stream, [&](const Slice& frame) -> Result<> {
        if (frame.empty() || frame.view()[0] != static_cast<uint8_t>(PeerKind::kAnswer))
          return fail(Errc::kCorrupt, "a frame was received that is not a response");
        lane.is_read = true;
        return {};
      });
  stream->close(why);
  lane.stream = nullptr;
  if (lane.is_retired) return why;
  runtime_.note(kNoteLaneBreak, [&](Note& note) {
    note.says("sends from shard {} to broker {} on the link again, because its lane {} broke: {}",
              runtime_.shard().value, lane.node.value, number, why);
  });
  send_switch(lane.node, encode_lane_switch({runtime_.shard(), number, /*begins=*/false}));
  on_broken(lane.node);
  return why;
}

}  // namespace taffrail
