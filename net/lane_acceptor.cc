#include "net/lane_acceptor.h"

#include <fmt/core.h>

#include "net/peer_link.h"
#include "net/peer_wire.h"

namespace taffrail {
namespace {

const NoteKind kNoteLaneOpen("lane.open");

}  // namespace

struct LaneAcceptor::Lane {
  uint64_t id = 0;      ///< The number of its connection on this node.
  uint64_t number = 0;  ///< LaneName::number.
  std::string secret_id;
  bool is_open = false;  ///< The shards were told to deliver its messages.
  bool has_ended = false;
  Event decided = {};  ///< It has begun or ended.
};

LaneAcceptor::LaneAcceptor(Runtime& runtime, LaneInboxes inboxes)
    : runtime_(runtime), inboxes_(std::make_shared<const LaneInboxes>(std::move(inboxes))) {}

LaneAcceptor::~LaneAcceptor() = default;

std::string LaneAcceptor::admit(uint64_t id, const LaneName& name, std::string secret_id) {
  if (const auto old = lanes_.find({name.link, name.shard}); old != lanes_.end()) {
    if (old->second->number >= name.number) return "the shard has dialled a newer lane";
    end(old);
  }
  if (lanes_.size() >= kLanesMax)
    return fmt::format("this node has accepted {} lanes, which is the limit", kLanesMax);
  lanes_[{name.link, name.shard}] = std::make_shared<Lane>(id, name.number, std::move(secret_id));
  return {};
}

void LaneAcceptor::hand_over(Task& task, uint64_t id, const LaneName& name,
                             const PeerIdentity& from, MovingStream stream, Instant deadline) {
  const auto found = lanes_.find({name.link, name.shard});
  if (found == lanes_.end() || found->second->id != id) return;
  const std::shared_ptr<Lane> lane = found->second;
  if (!lane->decided.wait(task, deadline) || lane->has_ended) return;
  const Remote<LaneInbox>& reader = (*inboxes_)[name.shard.value % inboxes_->size()];
  runtime_.note(kNoteLaneOpen, [&](Note& note) {
    note.says("gives lane {} of broker {}'s shard {} to its shard {}", name.number,
              from.replica.node.value, name.shard.value, reader.shard().value);
  });
  lane->is_open = true;
  inboxes_->front().here()->open(id);
  // The reader may forward a message to any shard, and that message could pass these.
  std::vector<Question<bool>> told;
  for (size_t i = 1; i < inboxes_->size(); ++i)
    (*inboxes_)[i].post(runtime_,
                        [id, answer = told.emplace_back(runtime_).answer()](LaneInbox& in) {
                          in.open(id);
                          answer.give(in.runtime(), true);
                        });
  for (Question<bool>& question : told)
    if (!question.wait(task, deadline)) return;
  reader.post(runtime_,
              [id, from, all = inboxes_, moving = std::move(stream)](LaneInbox& in) mutable {
                in.adopt(id, from, std::move(moving), std::move(all));
              });
}

void LaneAcceptor::on_switch(uint64_t link, const LaneSwitch& change) {
  const auto found = lanes_.find({link, change.shard});
  // The greeting of the shard's next lane may have passed this switch.
  if (found == lanes_.end() || found->second->number != change.number) return;
  if (change.begins) return found->second->decided.set();
  end(found);
}

void LaneAcceptor::end_lanes_of(uint64_t link) {
  auto lane = lanes_.lower_bound({link, ShardId(0)});
  while (lane != lanes_.end() && lane->first.first == link) lane = end(lane);
}

void LaneAcceptor::keep_secrets(const crypto::TlsContext* secret) {
  for (auto lane = lanes_.begin(); lane != lanes_.end();)
    lane = is_removed_secret(lane->second->secret_id, secret) ? end(lane) : std::next(lane);
}

// Shard 0 gets the messages of a link without a post, so its own inbox is told without one too.
LaneAcceptor::Lanes::iterator LaneAcceptor::end(Lanes::iterator lane) {
  Lane& ended = *lane->second;
  ended.has_ended = true;
  ended.decided.set();
  if (ended.is_open) {
    inboxes_->front().here()->close(ended.id);
    for (size_t i = 1; i < inboxes_->size(); ++i)
      (*inboxes_)[i].post(runtime_, [id = ended.id](LaneInbox& in) { in.close(id); });
  }
  return lanes_.erase(lane);
}

}  // namespace taffrail
