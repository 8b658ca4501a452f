#include "tier/relay/receiver.h"

#include <fmt/core.h>

#include <utility>

#include "consensus/driver/driver.h"

namespace taffrail::tier::relay {
namespace {

const NoteKind kNoteRelayGiveUp("tier.relay_give_up");

constexpr ByteCount kBegunBytesMax = 64_MiB;
constexpr ByteCount kQueuedBytesMax = 128_MiB;
constexpr size_t kQueuedNoticesMax = 1024;

}  // namespace

void Receiver::on_notice(const PeerIdentity& from, Notice notice) {
  const auto [place, is_new] = inlets_.try_emplace({from.replica.node, notice.from});
  Inlet& inlet = place->second;
  if (is_new)
    runtime_.spawn(scope_, fmt::format("relay/from-{}", from.replica.node.value),
                   [this, &inlet](Task& task) { run(task, inlet); });
  if (inlet.from.incarnation != from.incarnation) drop_all(inlet);
  inlet.from = from;
  inlet.shard = notice.from;
  if (inlet.queue.size() >= kQueuedNoticesMax || inlet.queued_bytes > kQueuedBytesMax)
    return give_up(inlet, {Errc::kBusy, "it is too far behind"});
  inlet.queue.push_back(std::make_shared<Arrival>());
  inlet.queue.back()->notice = std::move(notice);
  inlet.queued_bytes += inlet.queue.back()->size_bytes();
  begin_fetches();
  inlet.wake.notify_one();
}

void Receiver::on_sender_gone(BrokerId node) {
  for (auto& [sender, inlet] : inlets_)
    if (sender.first == node) drop_all(inlet);
}

// The first section of each sender is fetched in any case, so that none waits for another.
void Receiver::begin_fetches() {
  for (auto& [sender, inlet] : inlets_)
    for (const std::shared_ptr<Arrival>& arrival : inlet.queue) {
      if (arrival->is_begun) continue;
      if (arrival != inlet.queue.front() && begun_bytes_ + arrival->size_bytes() > kBegunBytesMax)
        break;
      arrival->is_begun = true;
      begun_bytes_ += arrival->size_bytes();
      if (arrival->notice.kind == Notice::Kind::kInline) {
        arrival->messages = split_section(arrival->notice.rest);
        arrival->done.set();
        continue;
      }
      arrival->deadline = runtime_.now() + kRequestTime + kRequestTime / 8;
      runtime_.spawn(scope_, "relay/get", [this, arrival](Task& task) {
        // A dropped section no longer counts against the memory, so its download has to end.
        Scope download;
        runtime_.spawn(download, "relay/download", [&](Task& own) { fetch(own, *arrival); });
        (void)arrival->done.wait(task);
        download.cancel();
        download.join(task);
      });
    }
}

void Receiver::fetch(Task& task, Arrival& arrival) {
  const Notice& notice = arrival.notice;
  const Result<Slice> sealed =
      store_.get(task, object_key(notice.name), notice.position, notice.size_bytes);
  if (arrival.is_dropped) return;
  if (sealed)
    arrival.messages = open_section(notice, *sealed, [&] { runtime_.scheduler().yield(task); });
  else
    arrival.messages = std::unexpected(sealed.error());
  arrival.done.set();
}

void Receiver::run(Task& task, Inlet& inlet) {
  while (!task.cancelled()) {
    if (inlet.queue.empty()) {
      (void)inlet.wake.wait(task);
      continue;
    }
    begin_fetches();
    const std::shared_ptr<Arrival> arrival = inlet.queue.front();
    const bool is_done = arrival->done.wait(task, arrival->deadline).has_value();
    if (arrival->is_dropped || task.cancelled()) continue;
    if (!is_done || !arrival->messages) {
      give_up(inlet, is_done ? arrival->messages.error()
                             : Error{Errc::kTimedOut, "the bucket is too slow"});
      continue;
    }
    pass_on(task, inlet, *arrival);
    if (!arrival->is_dropped) pop(inlet);
  }
}

// A section brings a whole interval's entries at once, which the driver would drop in part.
void Receiver::pass_on(Task& task, const Inlet& inlet, const Arrival& arrival) {
  RaftDriver& driver = *broker_.driver();
  const Instant deadline = runtime_.now() + kRequestTime;
  for (const Slice& message : *arrival.messages) {
    while (driver.is_wal_behind() && runtime_.now() < deadline)
      if (!runtime_.sleep_for(task, 1_ms)) return;
    if (arrival.is_dropped) return;
    driver.on_relayed(inlet.from, message);
    if (message.size() >= 64_KiB) runtime_.scheduler().yield(task);
  }
}

void Receiver::pop(Inlet& inlet) {
  const Arrival& first = *inlet.queue.front();
  inlet.queued_bytes -= first.size_bytes();
  if (first.is_begun) begun_bytes_ -= first.size_bytes();
  inlet.queue.pop_front();
}

void Receiver::drop_all(Inlet& inlet) {
  while (!inlet.queue.empty()) {
    inlet.queue.front()->is_dropped = true;
    inlet.queue.front()->done.set();
    pop(inlet);
  }
}

void Receiver::give_up(Inlet& inlet, const Error& why) {
  const BrokerId node = inlet.from.replica.node;
  runtime_.note(kNoteRelayGiveUp, [&](Note& note) {
    note.says("drops {} sections of n{}: {}", inlet.queue.size(), node.value, why.text());
  });
  const Chain answer{encode_notice({Notice::Kind::kFailed, runtime_.shard(), inlet.shard}),
                     Slice(why.text())};
  drop_all(inlet);
  broker_.channel().send(node, PeerKind::kRelay, answer);
}

}  // namespace taffrail::tier::relay
