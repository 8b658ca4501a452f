#include "sim/kafka/outside/bridge.h"

namespace taffrail::sim::outside {
namespace {

constexpr size_t kLinksMax = 1000;
/// A broker's socket.request.max.bytes, with the length.
constexpr size_t kLinkBufferBytesMax = 100_MiB + 4;

/// The bytes of one direction that have not been passed on.
class FrameBuffer {
 public:
  void add(std::string_view bytes) { bytes_.erase(0, std::exchange(taken_, 0)).append(bytes); }
  size_t size() const { return bytes_.size() - taken_; }
  /// The size of the next frame with its length, as far as it is known.
  size_t needed() const { return size_t{4} + ByteReader(as_bytes(bytes_).subspan(taken_)).u32(); }
  /// The next frame with its length. A stream without frames is taken as it comes.
  std::optional<Slice> take(bool has_frames) {
    const size_t count = has_frames ? needed() : size();
    if (count == 0 || count > size()) return std::nullopt;
    return Slice(as_bytes(bytes_).subspan(std::exchange(taken_, taken_ + count), count));
  }

 private:
  std::string bytes_;
  size_t taken_ = 0;
};

}  // namespace

struct Bridge::Link {
  uint64_t id = 0;
  Entrance entrance = Entrance::kBroker;
  uint32_t broker = 0;
  uint64_t process = 0;
  FrameBuffer inbox;
  bool has_ended = false;  ///< The real connection is closed. Its last bytes are still delivered.
  bool is_cut = false;     ///< Nothing more passes in either direction.
  WaitQueue changed;
  std::unique_ptr<Connection> inner;
  std::unique_ptr<client::WireObserver> tap;
  std::deque<RequestPtr> awaited;

  bool has_frames() const { return entrance != Entrance::kRegistry; }
  bool is_of_application() const { return entrance == Entrance::kBroker; }
  void cut() {
    is_cut = true;
    if (inner) inner->close();
    changed.notify_all();
  }
};

void Bridge::opened(uint64_t connection, Entrance entrance, uint32_t broker) {
  const auto link = std::make_shared<Link>();
  link->id = connection;
  link->entrance = entrance;
  link->broker = broker;
  link->process = processes_.application().id;
  if (!links_.emplace(connection, link).second) return;
  if (links_.size() > kLinksMax) {
    const std::string summary = fmt::format("more than {} connections are open", kLinksMax);
    if (stage_.spec.is_test) stage_.end({Status::kNoVerdict, summary, "Close unused clients."});
    complain("A connection was closed, because " + summary + ".");
    return close(*link);
  }
  if (link->is_of_application() && processes_.application().is_killed)
    return cut_off(link->process);
  stage_.spawn("bridge/in", [this, link](Task& task) { carry_inwards(task, link); });
}

void Bridge::received(uint64_t connection, std::string_view bytes) {
  stage_.spend(Stage::Cost::kSent, bytes.size());
  const auto found = links_.find(connection);
  if (found == links_.end() || found->second->is_cut) return;
  const LinkPtr link = found->second;
  link->inbox.add(bytes);
  link->changed.notify_all();
  if (link->inbox.size() <= kLinkBufferBytesMax + bytes.size()) return;
  complain("A connection was closed, because more than 100 MiB of its requests were waiting.");
  close(*link);
}

void Bridge::closed(uint64_t connection) {
  const auto removed = links_.extract(connection);
  if (!removed) return;
  removed.mapped()->has_ended = true;
  removed.mapped()->changed.notify_all();
}

void Bridge::close(Link& link) {
  if (link.is_cut) return;
  link.cut();
  if (links_.erase(link.id) > 0) stage_.orders.push_back({Order::Kind::kClose, link.id});
}

void Bridge::complain(std::string sentence) {
  if (std::ranges::count(stage_.remarks, sentence) > 0) return;
  stage_.say(sentence);
  stage_.remarks.push_back(std::move(sentence));
}

// A test leaves the real connections open, because their end proves that the process is dead. Under
// `serve` they may belong to other programs.
void Bridge::cut_off(uint64_t process) {
  for (const auto& [id, link] : std::map(links_)) {
    if (!link->is_of_application() || link->process != process) continue;
    if (stage_.spec.is_test)
      link->cut();
    else
      close(*link);
  }
}

void Bridge::reset(uint32_t broker) {
  for (const auto& [id, link] : std::map(links_))
    if (link->has_frames() && link->broker == broker) close(*link);
}

bool Bridge::is_connected(uint64_t process) const {
  for (const auto& [id, link] : links_)
    if (link->is_of_application() && link->process == process) return true;
  return false;
}

bool Bridge::has_pending_change() const {
  for (const auto& [id, link] : links_)
    for (const RequestPtr& request : link->awaited)
      if (!link->is_cut && (request->aim == Aim::kProduce || request->aim == Aim::kCommit))
        return true;
  return false;
}

std::optional<Slice> Bridge::next_frame(Task& task, Link& link) {
  while (!link.is_cut) {
    if (link.has_frames() && link.inbox.needed() > kLinkBufferBytesMax) {
      complain("A client sent bytes that are not a Kafka request. The brokers do not use TLS.");
      break;
    }
    if (std::optional<Slice> frame = link.inbox.take(link.has_frames())) return frame;
    if (link.has_ended) break;
    (void)link.changed.wait(task);
  }
  return std::nullopt;
}

void Bridge::carry_inwards(Task& task, const LinkPtr& link) {
  Runtime& runtime = stage_.runtime();
  const Endpoint to = stage_.endpoint_of(link->entrance, link->broker);
  auto connected = runtime.net().connect(task, to, runtime.now() + 2_s);
  if (!connected || link->is_cut) return close(*link);
  link->inner = *std::move(connected);
  link->tap = stage_.cluster.observe_clients(to, "");
  stage_.spawn("bridge/out", [this, link](Task& other) { carry_outwards(other, *link); });
  while (const std::optional<Slice> frame = next_frame(task, *link))
    if (!deliver(task, *link, *frame)) break;
  // The responses to a client's last requests tell which members it leaves behind.
  if (link->has_ended) stage_.sleep(task, 50_ms);
  close(*link);
}

bool Bridge::deliver(Task& task, Link& link, const Slice& frame) {
  if (!link.has_frames()) {
    stage_.oracles.see_http(as_text(frame));
    return link.inner->write(task, frame).has_value();
  }
  const auto request = std::make_shared<Request>(
      Request{.process = link.process, .broker = link.broker, .sent = stage_.now()});
  traffic_.read_request(request, frame.sub(4, frame.size() - 4), !link.is_of_application());
  const bool is_aimed = request->aim != Aim::kNone;
  if ((is_aimed && !intercept(task, request)) || link.is_cut) return false;
  request->delivered = stage_.now();
  if (link.tap) link.tap->on_request({frame});
  if (request->acks != 0 && link.is_of_application()) link.awaited.push_back(request);
  // The broker fills in offsets where the bytes lie, and the audit keeps the original.
  if (!link.inner->write(task, Slice(frame.view()))) return false;
  if (request->acks != 0 || !is_aimed) return true;
  traffic_.read_response(request, {});
  return intercept(task, request);
}

void Bridge::carry_outwards(Task& task, Link& link) {
  FrameBuffer outbox;
  std::vector<uint8_t> bytes(16_KiB);
  while (const size_t count = link.inner->read(task, bytes).value_or(0)) {
    outbox.add(as_text(ByteView(bytes).first(count)));
    while (const std::optional<Slice> frame = outbox.take(link.has_frames()))
      if (!respond(task, link, *frame)) return close(link);
  }
  close(link);
}

bool Bridge::respond(Task& task, Link& link, const Slice& frame) {
  stage_.spend(Stage::Cost::kResponses, frame.size());
  const Slice body = link.has_frames() ? frame.sub(4, frame.size() - 4) : Slice();
  if (link.tap) link.tap->on_response(body);
  while (!link.awaited.empty()) {
    const RequestPtr request = std::move(link.awaited.front());
    link.awaited.pop_front();
    if (request->correlation != ByteReader(body).i32()) continue;
    traffic_.read_response(request, body);
    if (request->aim != Aim::kNone && !link.has_ended && !intercept(task, request)) return false;
    if (!link.is_cut && !link.has_ended) request->told = stage_.now();
    break;
  }
  if (link.is_cut) return false;
  stage_.orders.push_back({Order::Kind::kSend, link.id, std::string(as_text(frame))});
  return true;
}

}  // namespace taffrail::sim::outside
