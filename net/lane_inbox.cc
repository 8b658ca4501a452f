#include "net/lane_inbox.h"

#include <fmt/core.h>

#include "net/peer_link.h"
#include "net/peer_wire.h"

namespace taffrail {

struct LaneInbox::Reader {
  uint64_t lane = 0;
  std::shared_ptr<const PeerIdentity> from;
  std::shared_ptr<PeerStream> stream;
  std::shared_ptr<const LaneInboxes> all;
};

void LaneInbox::stop(Task& task) {
  scope_.cancel();
  scope_.join(task);
}

void LaneInbox::close(uint64_t lane) {
  const auto closed = open_.extract(lane);
  if (!closed) return;
  if (const std::shared_ptr<PeerStream> stream = closed.mapped().lock()) stream->close({});
}

void LaneInbox::adopt(uint64_t lane, const PeerIdentity& from, MovingStream moving,
                      std::shared_ptr<const LaneInboxes> all) {
  const auto found = open_.find(lane);
  if (found == open_.end() || scope_.cancelled()) return;
  const Reader reader{lane, std::make_shared<const PeerIdentity>(from),
                      std::make_shared<PeerStream>(runtime_, options_, std::move(moving)),
                      std::move(all)};
  found->second = reader.stream;
  runtime_.spawn(scope_, fmt::format("lane/from/{}", lane), [this, reader](Task& task) {
    const Result<> ended = read(task, reader);
    // The dialler notices every other end, and reports it.
    if (!ended && ended.error().code == Errc::kCorrupt)
      runtime_.log().warn("peers", "closed a lane of node {} from {}: {}",
                          reader.from->replica.node.value, reader.stream->peer().text(),
                          ended.error().text());
    reader.stream->close({});
  });
}

// Errors: kCorrupt if the other side does not keep to the protocol; as PeerStream::read.
Result<> LaneInbox::read(Task& task, const Reader& reader) {
  for (;;) {
    const Slice frame = TRY(reader.stream->read(task, runtime_.now() + quiet_max(options_)));
    if (frame.empty()) return fail(Errc::kCorrupt, "a frame is empty");
    const auto kind = static_cast<PeerKind>(frame.view()[0]);
    Slice body = frame.sub(1, frame.size() - 1);
    if (is_for_driver(kind)) {
      pass_on(reader, kind, std::move(body));
      continue;
    }
    if (kind != PeerKind::kCall)
      return fail(Errc::kCorrupt,
                  fmt::format("a frame has the unexpected kind {}", static_cast<int>(kind)));
    const CallHead call = TRY(decode_call_head(body));
    if (call.service != kPingService) return fail(Errc::kCorrupt, "a call asks for a service");
    // A lane has no other answers, so it needs no queue and no fiber for them.
    const Chain answer{encode_answer_head(call.id, nullptr)};
    TRY(reader.stream->write_frame(task, PeerKind::kAnswer, answer,
                                   runtime_.now() + options_.stall_max));
  }
}

void LaneInbox::pass_on(const Reader& reader, PeerKind kind, Slice body) {
  const Result<ShardId> to = route_(kind, body);
  if (!to)
    return runtime_.log().warn("node", "a message from broker {} was dropped: {}",
                               reader.from->replica.node.value, to.error().text());
  // The stream of a lane that is not open any more is closed, and yields no frame.
  if (*to == runtime_.shard()) return receive_(*reader.from, kind, std::move(body));
  reader.all->at(to->value).post(runtime_, [lane = reader.lane, from = reader.from, kind,
                                            body = std::move(body)](LaneInbox& there) mutable {
    if (there.open_.contains(lane)) there.receive_(*from, kind, std::move(body));
  });
}

}  // namespace taffrail
