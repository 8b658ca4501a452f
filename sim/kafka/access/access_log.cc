#include "sim/kafka/access/access_log.h"

#include <algorithm>

#include "controller/controller.h"
#include "controller/image/rewinds.h"

namespace taffrail::sim {
namespace {

// The state does not rely on the records that remove these tokens.
void end_tokens_of(AccessState& state, const std::string& principal) {
  std::erase_if(state.tokens, [&](const auto& token) {
    return token.second.owner == principal || token.second.requester == principal;
  });
}

// Returns whether the record is of a kind that the state follows.
bool follow_access_record(AccessState& state, const MetadataRecord& record) {
  if (const auto* added = std::get_if<AddRule>(&record)) {
    state.rules.push_back(added->rule);
  } else if (const auto* removed = std::get_if<RemoveRule>(&record)) {
    std::erase(state.rules, removed->rule);
  } else if (const auto* set = std::get_if<SetCredential>(&record)) {
    auto& salts = state.users[set->user];
    salts.erase(set->hash);
    if (set->keys) salts[set->hash] = set->keys->salt;
    if (salts.empty()) end_tokens_of(state, "User:" + set->user);
    if (salts.empty()) state.users.erase(set->user);
  } else if (const auto* issued = std::get_if<SetToken>(&record)) {
    state.tokens[issued->token.id] = issued->token;
  } else if (const auto* ended = std::get_if<RemoveToken>(&record)) {
    state.tokens.erase(ended->id);
  } else if (const auto* logout = std::get_if<SetLogout>(&record);
             logout != nullptr && logout->time) {
    state.logouts[logout->principal] = *logout->time;
    end_tokens_of(state, logout->principal);
  } else if (const auto* feature = std::get_if<SetFeature>(&record)) {
    if (feature->name == "taffrail.version") state.has_level_5 = feature->level >= 5;
  } else if (const auto* all = std::get_if<SetConfigs>(&record);
             all != nullptr && all->topic.is_zero()) {
    const auto strict = all->configs.find("taffrail.strict");
    state.is_lenient = strict != all->configs.end() && strict->second == "false";
  } else {
    return false;
  }
  return true;
}

void follow_losses(std::set<BrokerId>& losses, const MetadataRecord& record) {
  const auto set = [&](BrokerId id, bool holds) {
    holds ? void(losses.insert(id)) : void(losses.erase(id));
  };
  if (const auto* node = std::get_if<RegisterBroker>(&record))
    set(node->broker.replica.node, registered_loss(node->broker) == kLossUnreported);
  if (const auto* gone = std::get_if<UnregisterBroker>(&record)) set(gone->broker, false);
  if (const auto* all = std::get_if<SetConfigs>(&record); all != nullptr && all->topic.is_zero())
    set(kNoBroker, all->configs.contains(kUnconfirmedLossConfig));
}

}  // namespace

AccessLog::AccessLog(SimCluster& cluster, bool clocks_jump)
    : cluster_(cluster), clocks_jump_(clocks_jump), floors_(cluster.broker_count()), states_(1) {
  // A broker never begins to serve with rules that are older than its start.
  cluster_.on_start = [this](uint32_t broker) { floors_[broker] = newest_; };
  cluster_.on_metadata = [this](uint32_t broker, const Entry* entry) {
    if (entry != nullptr && entry->meta.index > newest_) append(*entry);
    const LogIndex applied = cluster_.node(broker)->controller()->applied();
    cluster_.after_shards(
        broker, [this, broker, applied] { floors_[broker] = std::max(floors_[broker], applied); });
  };
}

AccessLog::~AccessLog() {
  cluster_.on_start = nullptr;
  cluster_.on_metadata = nullptr;
}

void AccessLog::append(const Entry& entry) {
  newest_ = entry.meta.index;
  if (entry.meta.kind != EntryKind::kCommand) return;
  commands_[newest_] = Slice(entry.payload.view());
  const Result<std::vector<MetadataRecord>> records = decode_records(entry.payload);
  if (!records) return;
  AccessState next = states_.back();
  bool changed = false;
  for (const MetadataRecord& record : *records) {
    changed = follow_access_record(next, record) || changed;
    follow_losses(next.losses, record);
    if (const auto* created = std::get_if<CreateTopic>(&record)) {
      names_[created->topic.id] = created->topic.name;
      ids_[created->topic.name] = created->topic.id;
      next.topics.insert(created->topic.name);
    }
    if (const auto* deleted = std::get_if<DeleteTopic>(&record))
      next.topics.erase(topic_name(deleted->topic));
  }
  if (!changed && next.topics == states_.back().topics && next.losses == states_.back().losses)
    return;
  next.index = newest_;
  next.since = cluster_.world().now();
  states_.push_back(std::move(next));
}

AccessWindow AccessLog::open(uint32_t broker) const {
  World& world = cluster_.world();
  const NodeId machine = cluster_.broker(broker);
  AccessWindow window{.broker = broker,
                      .incarnation = world.incarnation(machine),
                      .sent = world.now(),
                      .first = floors_[broker],
                      .last = newest_};
  if (!clocks_jump_ && world.up(machine)) window.earliest = world.runtime(machine).wall_now();
  return window;
}

void AccessLog::close(AccessWindow& window) const {
  World& world = cluster_.world();
  const NodeId machine = cluster_.broker(window.broker);
  window.last = newest_;
  if (!cluster_.serving(window.broker) || world.incarnation(machine) != window.incarnation) return;
  window.last = cluster_.node(window.broker)->controller()->applied();
  if (!clocks_jump_) window.latest = world.runtime(machine).wall_now();
}

std::span<const AccessState> AccessLog::states(LogIndex first, LogIndex last) const {
  const auto after = [this](LogIndex index) {
    return std::ranges::upper_bound(states_, index, {}, &AccessState::index);
  };
  return {after(first) - 1, after(std::max(first, last))};
}

std::string AccessLog::topic_name(const TopicId& id) const {
  const auto name = names_.find(id);
  return name == names_.end() ? std::string() : name->second;
}

TopicId AccessLog::topic_id(const std::string& name) const {
  const auto id = ids_.find(name);
  return id == ids_.end() ? TopicId{46, name.empty() ? 0u : uint8_t(name.back())} : id->second;
}

}  // namespace taffrail::sim
