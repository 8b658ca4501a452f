#include "node/exchange/remote_peers.h"

#include "base/check.h"
#include "net/lane_dialler.h"
#include "net/peer_stream.h"
#include "node/shard/applied_entry.h"

namespace taffrail {
namespace {

// Jobs of shard 0, by what they are for.
constexpr uint64_t kCallJobs = 0;
constexpr uint64_t kSubmitJobs = 1;
JobId job_id(Runtime& runtime, uint64_t kind, uint64_t number) {
  return {runtime.shard(), number << 1 | kind};
}

// Has `work`, which keeps to a deadline of its own, done by a job of shard 0; it is called off
// when the asker's own fiber is.
template <class R>
Result<R> ask_home(Task& task, Runtime& runtime, const Remote<NodeHome>& home, const JobId& id,
                   std::string name, std::function<Result<R>(Task&, NodeHome&)> work) {
  Question<Result<R>> question(runtime);
  home.post(runtime, [id, name = std::move(name), work = std::move(work),
                      answer = question.answer()](NodeHome& h) {
    if (!h.jobs.admit(id))
      return answer.give(h.runtime, fail(Errc::kUnavailable, "this broker is stopping"));
    h.jobs.run(id, name, [&h, work, answer](Task& worker) {
      Result<R> done = work(worker, h);
      answer.give(h.runtime, std::move(done));
    });
  });
  Result<Result<R>> answered = question.wait(task);
  if (answered && !*answered && answered->error().code == Errc::kCancelled)
    return fail(Errc::kUnavailable, "this broker is stopping");
  if (answered) return *std::move(answered);
  home.post(runtime, [id](NodeHome& h) { h.jobs.cancel(id); });
  return std::unexpected(answered.error());
}

}  // namespace

RemotePeers::RemotePeers(Runtime& runtime, Remote<NodeHome> home, const PeerOptions& options)
    : runtime_(runtime),
      home_(std::move(home)),
      dialler_(std::make_unique<LaneDialler>(runtime, options.counting_in(*this))) {
  dialler_->send_switch = [this](BrokerId to, Slice body) {
    add({to, PeerKind::kLaneSwitch, {std::move(body)}});
  };
}

RemotePeers::~RemotePeers() = default;

void RemotePeers::send(BrokerId to, PeerKind kind, Chain parts) {
  if (!connected(to) || dialler_->take(to, kind, parts, Pacing::kNone)) return;
  add({to, kind, std::move(parts)});
}

void RemotePeers::send_paced(BrokerId to, PeerKind kind, Chain parts) {
  if (!connected(to) || dialler_->take(to, kind, parts, Pacing::kPaced)) return;
  links_[to].unasked += chain_size(parts);
  add({to, kind, std::move(parts), true});
}

Result<> RemotePeers::await_space(Task& task, BrokerId to, ByteCount window) {
  if (dialler_->is_up(to)) return dialler_->await_space(task, to, window);
  ByteCount& unasked = links_[to].unasked;
  if (unasked < window / 4) return {};
  unasked = 0;
  flush();
  return ask_home<void>(
      task, runtime_, home_, job_id(runtime_, kCallJobs, next_call_++), "node/space",
      [to, window](Task& t, NodeHome& home) { return home.peers.await_space(t, to, window); });
}

void RemotePeers::add(Outgoing message) {
  outbox_.push_back(std::move(message));
  if (outbox_.size() > 1) return;
  anchor_.from(runtime_.shard()).post(runtime_, [](RemotePeers& self) { self.flush(); });
}

void RemotePeers::flush() {
  if (outbox_.empty()) return;
  home_.post(runtime_, [batch = std::move(outbox_)](NodeHome& home) mutable {
    for (Outgoing& one : batch) {
      if (one.paced) {
        home.peers.send_paced(one.to, one.kind, std::move(one.parts));
      } else {
        home.peers.send(one.to, one.kind, std::move(one.parts));
      }
    }
  });
  outbox_.clear();
}

bool RemotePeers::connected(BrokerId node) const {
  const auto it = links_.find(node);
  return it != links_.end() && it->second.up;
}

NodeShape RemotePeers::shape_of(BrokerId node) const {
  const auto it = links_.find(node);
  return it == links_.end() ? NodeShape() : it->second.shape;
}

LaneCounts RemotePeers::lanes() const {
  LaneCounts counts = dialler_->counts();
  counts.damaged = damaged;
  return counts;
}

Result<Slice> RemotePeers::call(Task& task, BrokerId to, std::string_view service, Chain body,
                                Instant deadline) {
  return ask_home<Slice>(
      task, runtime_, home_, job_id(runtime_, kCallJobs, next_call_++), "node/call",
      [to, service = std::string(service), body = std::move(body), deadline](
          Task& t, NodeHome& home) { return home.peers.call(t, to, service, body, deadline); });
}

// The command's entries are posted to this shard before the reply, so they are applied on return.
Result<ControllerReply> RemoteView::submit(Task& task, const ControllerCommand& command,
                                           Instant deadline) {
  return ask_home<ControllerReply>(
      task, runtime_, home_, job_id(runtime_, kSubmitJobs, next_submit_++), "node/submit",
      [command, deadline](Task& t, NodeHome& home) -> Result<ControllerReply> {
        if (home.controller == nullptr) return fail(Errc::kUnavailable, "this broker is stopping");
        Result<ControllerReply> reply = home.controller->submit(t, command, deadline);
        // The asker would take a cancelled job for one that never began.
        if (!reply && reply.error().code == Errc::kCancelled)
          return fail(Errc::kTimedOut,
                      "the request may have taken effect: this broker is stopping");
        return reply;
      });
}

void RemoteView::apply(const AppliedEntry& entry) {
  for (const MetadataRecord& record : entry.records)
    CHECK(image_.apply(record, entry.index), "I-M2 what applied there applies here");
  image_.share_topics(entry.results);
}

}  // namespace taffrail
