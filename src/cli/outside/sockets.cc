#include "cli/outside/sockets.h"

#include <algorithm>
#include <vector>

#include "runtime/sync.h"

namespace taffrail::cli::outside {
namespace {

constexpr ByteCount kUnsentBytesMax = 128_MiB;

}  // namespace

struct Sockets::Link {
  std::unique_ptr<Connection> connection;
  std::vector<Slice> queue;
  ByteCount unsent_bytes = 0;  ///< Those in `queue`, and those that are being written.
  bool closing = false;
  WaitQueue changed;
};

Result<uint16_t> Sockets::listen(Task& task, const Endpoint& at, Entrance entrance,
                                 uint32_t broker) {
  const std::shared_ptr<Listener> listener = TRY(runtime_.net().listen(task, at));
  listener->leave_some_for_others();
  runtime_.spawn(scope_, "outside/accept",
                 [=, this](Task& own) { accept_all(own, *listener, entrance, broker); });
  return listener->local().port;
}

void Sockets::accept_all(Task& task, Listener& listener, Entrance entrance, uint32_t broker) {
  for (;;) {
    auto accepted = listener.accept(task);
    if (!accepted) {
      if (runtime_.sleep_for(task, 50_ms)) continue;
      return;
    }
    const uint64_t id = ++last_id_;
    const auto link = links_[id] = std::make_shared<Link>();
    link->connection = *std::move(accepted);
    if (!access_.with_run(task, [&](LiveRun& run) { run.opened(id, entrance, broker); })) return;
    runtime_.spawn(scope_, "outside/read", [=, this](Task& own) { read_all(own, id, *link); });
    runtime_.spawn(scope_, "outside/write", [=, this](Task& own) {
      write_all(own, *link);
      forget(id);
    });
  }
}

void Sockets::read_all(Task& task, uint64_t id, Link& link) {
  std::vector<uint8_t> buffer(64_KiB);
  while (const size_t size = link.connection->read(task, buffer).value_or(0)) {
    const std::string_view bytes = as_text(ByteView(buffer).first(size));
    if (!access_.with_run(task, [&](LiveRun& run) { run.received(id, bytes); })) return;
  }
  access_.with_run(task, [&](LiveRun& run) { run.closed(id); });
  close(id);
}

void Sockets::write_all(Task& task, Link& link) {
  while (!link.queue.empty() || !link.closing) {
    if (link.queue.empty()) {
      if (link.changed.wait(task)) continue;
      return;
    }
    const std::vector<Slice> parts = std::exchange(link.queue, {});
    const ByteCount size = link.unsent_bytes;
    // After an error the connection stays open, so that the reader gets the peer's last requests.
    if (!link.connection->write(task, std::span(parts)) || link.unsent_bytes < size) return;
    link.unsent_bytes -= size;
    unsent_bytes_ -= size;
  }
  link.connection->close();
}

void Sockets::forget(uint64_t id) {
  const auto entry = links_.extract(id);
  if (!entry) return;
  unsent_bytes_ -= std::exchange(entry.mapped()->unsent_bytes, 0);
  entry.mapped()->queue.clear();
}

void Sockets::send(uint64_t id, std::string_view bytes) {
  const auto found = links_.find(id);
  if (found == links_.end() || bytes.empty()) return;
  Link& link = *found->second;
  link.queue.emplace_back(bytes);
  link.unsent_bytes += bytes.size();
  link.changed.notify_all();
  unsent_bytes_ += bytes.size();
  if (unsent_bytes_ <= kUnsentBytesMax) return;
  const auto longest = std::ranges::max_element(
      links_, {}, [](const auto& entry) { return entry.second->unsent_bytes; });
  longest->second->connection->close();
  close(longest->first);
  forget(longest->first);
}

void Sockets::close(uint64_t id) {
  const auto found = links_.find(id);
  if (found == links_.end()) return;
  found->second->closing = true;
  found->second->changed.notify_all();
}

void Sockets::stop(Task& task) {
  scope_.cancel();
  scope_.join(task);
  links_.clear();
}

}  // namespace taffrail::cli::outside
