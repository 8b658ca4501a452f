#include "node/node.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "client/metadata.h"
#include "controller/balance/metadata_members.h"
#include "mirror/service.h"
#include "node/balance/balancer.h"
#include "node/balance/hand_over.h"
#include "node/exchange/queue_messages.h"
#include "node/node_state.h"
#include "node/schema_follower.h"
#include "node/shard/announcer.h"
#include "node/shard/applied_entry.h"
#include "node/shard/reconciler.h"
#include "node/startup/node_checks.h"
#include "security/credentials.h"

namespace taffrail {

namespace {

const NoteKind kNoteStop("node.stop");
const NoteKind kNoteCredentials("node.credentials");
const NoteKind kNoteLeave("node.leave");

// Poll for possible voters: no event reports that a broker is up again.
constexpr Duration kMembersPoll = 2_s;
}  // namespace

Node::Node(Runtime& runtime, NodeConfig config, std::shared_ptr<NodeShards> shards)
    : state_(std::make_unique<State>(*this, runtime, std::move(config),
                                     shards ? std::move(shards) : std::make_shared<NodeShards>())) {
  CHECK(runtime.shard() == ShardId(0),
        "a node lives on shard 0, and a SecondaryShard on each of the others");
}
Node::~Node() = default;

Result<> Node::start(Task& task) {
  const Result<> started = state_->start(task);
  if (!started) state_->stop(task);
  return started;
}
void Node::stop(Task& task) { state_->stop(task); }
void Node::set_credentials(security::CredentialsPtr credentials) {
  CHECK(credentials != nullptr, "a node without keys has empty credentials");
  state_->set_credentials(std::move(credentials));
}
void Node::set_mirror_sources(mirror::Service::ReadSource read) {
  mirror::Service::of(context()).set_sources(std::move(read));
}

void Node::set_schema_source(std::function<std::unique_ptr<SubjectIdsReader>()> open) {
  state_->shard_.schemas().set_source(std::move(open));
}
void Node::observe(RaftLook observer) { state_->observer_ = std::move(observer); }
BrokerContext& Node::context() { return state_->shard_; }
Endpoint Node::internal() const { return state_->peers_.local(); }
Endpoint Node::listener(std::string_view name) const {
  return state_->shard_.listeners().endpoint(std::string(name));
}

const Controller* Node::controller() const { return state_->controller_.get(); }

std::vector<BrokerShard*> Node::shards() {
  std::vector<BrokerShard*> out{&state_->shard_};
  for (const auto& [id, arrived] : state_->shards_->secondaries)
    if (BrokerShard* shard = arrived.shard.here()) out.push_back(shard);
  return out;
}

Store* Node::store() { return state_->shard_.store(); }

std::vector<Partition*> Node::partitions() {
  std::vector<Partition*> out;
  for (BrokerShard* shard : shards())
    for (Partition* partition : shard->partitions()) out.push_back(partition);
  return out;
}

Partition* Node::find_partition(const PartitionKey& key) {
  if (Partition* found = state_->shard_.find_partition(key)) return found;
  for (const auto& [id, arrived] : state_->shards_->secondaries)
    if (BrokerShard* shard = arrived.shard.here())
      if (Partition* found = shard->find_partition(key)) return found;
  return nullptr;
}

RaftGroup* Node::find_group(const PartitionKey& key) {
  const auto find_on = [&](BrokerShard* shard) -> RaftGroup* {
    return shard == nullptr || shard->driver() == nullptr ? nullptr : shard->driver()->find(key);
  };
  if (RaftGroup* found = find_on(&state_->shard_)) return found;
  for (const auto& [id, arrived] : state_->shards_->secondaries)
    if (RaftGroup* found = find_on(arrived.shard.here())) return found;
  return nullptr;
}

std::vector<std::pair<PartitionKey, std::string>> Node::quarantines() {
  std::vector<std::pair<PartitionKey, std::string>> out;
  for (BrokerShard* shard : shards())
    std::ranges::copy(shard->reconciler().quarantines(), std::back_inserter(out));
  return out;
}

void Node::State::set_credentials(security::CredentialsPtr credentials) {
  // A stopping node takes them too: it serves links and clients while it hands leaderships over.
  const security::Credentials& present = *shard_.credentials();
  const Result<> usable =
      checks_credentials_ ? check_credentials(config_, *credentials, present.internal != nullptr)
                          : Result<>();
  runtime_.note(kNoteCredentials,
                [&](Note& note) { note.says("{} new credentials", usable ? "takes" : "refuses"); });
  if (!usable) {
    runtime_.log().error("node", "new credentials are not used: {}", usable.error().message);
    auto kept = std::make_shared<security::Credentials>(present);
    kept->trouble = usable.error().message;
    credentials = std::move(kept);
  }
  has_credentials_ = true;
  peers_.set_secret(credentials->internal, config_.security.internal_plaintext);
  shard_.set_credentials(std::move(credentials));
  share_credentials();
}

void Node::State::share_credentials() {
  post_to_secondaries([credentials = shard_.credentials()](SecondaryShard& secondary) {
    secondary.set_credentials(credentials);
  });
}

// Persists that the node has left, so that a restart reports it.
void Node::State::remember_leaving(Task& task) {
  runtime_.note(kNoteLeave, [](Note& note) {
    note.says("records that it was decommissioned and has left the cluster");
  });
  identity_.left = true;
  const Result<> kept = save_identity(task, runtime_, identity_);
  if (!kept && !task.cancelled())
    runtime_.log().error(
        "node", "cannot record in the data directory that this broker has left the cluster: {}",
        kept.error().text());
}

void Node::State::leave(Task& task) {
  remember_leaving(task);
  if (task.cancelled()) return;
  const std::string why = fmt::format(
      "broker {} has left the cluster: it holds no replicas any more", config_.id.value);
  if (!node_.on_left) return runtime_.stop_node_for(Cause::kLeftCluster, why);
  runtime_.log().info("node", "{}", why);
  node_.on_left();
}

OnAnyShard Node::State::on_any_shard(Task& task) {
  return [this, &task](const std::function<bool(BrokerShard&)>& what) {
    const bool here = what(shard_);
    const Result<> nowhere = on_secondaries(task, [what](Task&, SecondaryShard& secondary) {
      return what(secondary.shard()) ? fail(Errc::kBusy) : Result<>();
    });
    return here || (!nowhere && nowhere.error().code == Errc::kBusy);
  };
}

// Clients are served meanwhile, so that they learn of the new leaders from the old one.
void Node::State::hand_over(Task& task) {
  std::vector<BrokerId> others = alive_brokers();
  std::erase(others, config_.id);
  hand_over_before_stop(task, runtime_, peers_, others, config_.queues.stop_max,
                        on_any_shard(task));
}

// A node cannot register without a leader of the metadata. Its replicas must count all the same,
// and leave the leaderships to brokers that clients can reach (I-L9).
void Node::State::run_until_serving(Task& task) {
  while (runtime_.sleep_for(task, config_.raft.election_max) && !serving_) {
    if (controller_->leader() == kNoBroker) shard_.driver()->learn_commit(task, kMetadataPartition);
    const std::vector<BrokerId> others = addresses_.linked();
    if (!serving_) hand_over_to_serving(task, runtime_, peers_, others, on_any_shard(task));
  }
}

void Node::State::stop(Task& task) {
  if (stopped_) return;
  stopped_ = true;
  runtime_.note(kNoteStop, [](Note& note) { note.says("begins a clean shutdown"); });
  if (registered_ && config_.hand_over_at_stop) hand_over(task);
  // Stop clients on every shard first, which also ends their requests to other shards.
  shard_.stop_serving(task);
  while (!all_arrived()) shards_->changed.wait_through(task);
  (void)on_secondaries(task, [](Task& t, SecondaryShard& secondary) -> Result<> {
    secondary.shard().stop_serving(t);
    return {};
  });
  scope_.cancel();
  scope_.join(task);
  addresses_.stop(task);
  if (position_.has_news) (void)save_position(task);
  stop_secondaries(task);
  home_.controller = nullptr;
  home_.jobs.stop(task);
  shard_.stop_partitions(task);
  if (controller_) controller_->stop(task);
  shard_.stop_raft(task);
  peers_.stop(task);
  lane_inbox_->stop(task);
  retiring_.reset();
  controller_.reset();
  shard_.close(task);
  post_to_secondaries([](SecondaryShard& secondary) { secondary.release(); });
  lock_.reset();
}

// Runs `what` on all other shards at once and returns the first error. Waits for all even if the
// caller is cancelled, because they are still running.
Result<> Node::State::on_secondaries(Task& task,
                                     const std::function<Result<>(Task&, SecondaryShard&)>& what) {
  std::vector<Question<Result<>>> questions;
  for (const auto& [id, arrived] : shards_->secondaries) {
    const auto answer = questions.emplace_back(runtime_).answer();
    arrived.secondary.post(
        runtime_, [what, answer](SecondaryShard& secondary) { secondary.run(what, answer); });
  }
  Result<> all;
  for (auto& question : questions) {
    const Result<> one = question.wait_through(task);
    if (all && !one) all = one;
  }
  return all;
}

void Node::State::stop_secondaries(Task& task) {
  std::vector<Question<Result<>>> questions;
  for (const auto& [id, arrived] : shards_->secondaries) {
    const auto answer = questions.emplace_back(runtime_).answer();
    arrived.secondary.post(runtime_,
                           [answer](SecondaryShard& secondary) { secondary.stop(answer); });
  }
  for (auto& question : questions) (void)question.wait_through(task);
}

// Liveness depends on time, so poll it and publish changes.
void Node::State::run_alive(Task& task) {
  std::vector<BrokerId> posted;
  BrokerId posted_leader = kNoBroker;
  for (;;) {
    std::vector<BrokerId> alive = brokers_for_clients();
    const BrokerId leader = controller_->leader();
    if (alive != posted || leader != posted_leader) {
      post_to_secondaries(
          [alive, leader](SecondaryShard& secondary) { secondary.set_alive(alive, leader); });
      posted = std::move(alive);
      posted_leader = leader;
    }
    if (!runtime_.sleep_for(task, config_.raft.heartbeat / 2)) return;
  }
}

// On the leader of group 0: registered brokers become members, and voters while more are wanted.
void Node::State::run_members(Task& task) {
  for (;;) {
    bool under_way = false;
    RaftGroup* group = shard_.driver()->find(kMetadataPartition);
    // An image that waits for a repair lacks brokers, and would remove the members that can give
    // it.
    const bool decides = group != nullptr && group->commit_is_current() &&
                         controller_->applied() >= group->opened_at();
    if (decides && retiring_->pass_on_group_zero()) {
      under_way = true;
    } else if (decides) {
      MetadataMembers wanted = wanted_metadata_members(controller_->image(), group->configuration(),
                                                       alive_brokers(), config_.id);
      const Result<bool> done =
          group->step_to_members(std::move(wanted.voters), std::move(wanted.learners), 0);
      under_way = !done || !*done;
    }
    const Instant next = runtime_.now() + (under_way ? config_.raft.heartbeat : kMembersPoll);
    const Result<> woken = members_wake_.wait(task, next);
    if (!woken && woken.error().code == Errc::kCancelled) return;
    // Pace a membership change in progress: its own entries must not trigger the next step early.
    if (under_way && !runtime_.sleep_until(task, next)) return;
  }
}

std::vector<BrokerId> Node::State::alive_brokers() {
  std::vector<BrokerId> out;
  const Instant now = runtime_.now();
  for (const auto& [id, broker] : controller_->image().brokers()) {
    const auto heard = shard_.driver()->last_heard(id);
    if (id == config_.id || (heard && now - *heard < config_.raft.election_max)) out.push_back(id);
  }
  return out;
}

// A broker that hears few peers, and no majority of group 0's voters, is itself the isolated one.
// Its last known brokers then serve clients better than those it hears.
std::vector<BrokerId> Node::State::brokers_for_clients() {
  std::vector<BrokerId> alive = alive_brokers();
  const auto& registered = controller_->image().brokers();
  if (alive.size() * 2 > registered.size()) return alive;
  if (const RaftGroup* group = shard_.driver()->find(kMetadataPartition); group != nullptr) {
    const std::vector<ReplicaId>& voters = group->configuration().voters;
    const auto heard = std::ranges::count_if(voters, [&](const ReplicaId& voter) {
      return std::binary_search(alive.begin(), alive.end(), voter.node);
    });
    if (static_cast<size_t>(heard) * 2 > voters.size()) return alive;
  }
  alive.clear();
  for (const auto& [id, broker] : registered) alive.push_back(id);
  return alive;
}

std::vector<ReplicaId> Node::State::alive_disks() {
  std::vector<ReplicaId> out;
  const Instant now = runtime_.now();
  for (const auto& [id, broker] : controller_->image().brokers()) {
    const auto heard = shard_.driver()->last_heard(broker.replica);
    if (broker.replica == identity_.replica || (heard && now - *heard < config_.raft.election_max))
      out.push_back(broker.replica);
  }
  return out;
}

void Node::State::on_applied(const Entry* entry) {
  if (!joined_) return;
  members_wake_.notify_all();
  retiring_->on_applied();
  formats_->on_applied();
  shard_.balancer()->on_applied(entry);
  const BrokerRecord* self = controller_->image().find_broker(config_.id);
  if (registered_ && self != nullptr && self->replica != identity_.replica)
    return runtime_.stop_node(fmt::format(
        "broker {} is now registered with disk {}, which has replaced this node's disk {}",
        config_.id.value, self->replica.disk.text(), identity_.replica.disk.text()));
  learn_addresses();
  if (entry == nullptr) {
    shard_.on_applied();
    if (registered_) show_pause();
    if (alone()) return;
    return post_to_secondaries(
        [image = controller_->image()](SecondaryShard& secondary) { secondary.set_image(image); });
  }
  if (entry->meta.kind != EntryKind::kCommand) return shard_.on_applied({});
  const auto applied = std::make_shared<AppliedEntry>(describe_applied(*entry));
  applied->topics ? shard_.on_applied(*applied->topics) : shard_.on_applied();
  if (registered_) show_pause();
  if (alone()) return;
  const TopicTable& topics = controller_->image().topics();
  applied->results = applied->topics ? topics.select(*applied->topics) : topics;
  post_to_secondaries([applied](SecondaryShard& secondary) { secondary.apply(*applied); });
}

// The founders' addresses serve only while no other is known: a founder may have been
// decommissioned. The metadata is current once this run has registered.
void Node::State::learn_addresses() {
  AddressBook::Addresses stored;
  if (registered_) {
    for (const auto& [id, broker] : controller_->image().brokers()) stored[id] = broker.internal;
  } else {
    if (controller_) stored = controller_->addresses();
    if (stored.empty())
      for (const FoundingVoter& v : identity_.voters) stored[v.replica.node] = v.internal;
  }
  addresses_.set_stored(std::move(stored), registered_);
}

void Node::State::follow_addresses() {
  addresses_.on_found = [this](BrokerId id, const Endpoint& at) {
    if (controller_ && !registered_ && !controller_->addresses().contains(id))
      controller_->hear_of(id, at);
  };
  addresses_.on_apart = [this](const AddressBook::Addresses& apart) {
    shard_.set_apart(apart);
    post_to_secondaries([apart](SecondaryShard& secondary) { secondary.shard().set_apart(apart); });
  };
  learn_addresses();
}

void Node::State::on_link(BrokerId node, bool up) {
  if (up) {
    position_.has_new_link = true;
    position_.linked_at = runtime_.now();
    wake_position();
  }
  shard_.on_link(node, up);
  post_to_secondaries([node, up, shape = peers_.shape_of(node),
                       route = peers_.lane_route(node)](SecondaryShard& secondary) {
    secondary.on_link(node, up, shape, route);
  });
  if (up) shard_.announcer().send_first_leaders(node);
}

void Node::State::on_peer_message(const PeerIdentity& from, PeerKind kind, Slice body) {
  const auto dropped = [&](const Error& error) {
    runtime_.log().warn("node", "a message from broker {} was dropped: {}", from.replica.node.value,
                        error.text());
  };
  if (kind == PeerKind::kLeaders) {
    const auto updates = shard_.announcer().receive_leaders(from.replica.node, body);
    if (!updates) return dropped(updates.error());
    if (alone()) return;
    return post_to_secondaries([updates = *updates](SecondaryShard& secondary) {
      secondary.shard().announcer().learn_leaders(updates);
    });
  }
  if (kind == PeerKind::kTxn) {
    Result<txn::Envelope> envelope = txn::decode_envelope(body);
    if (!envelope) return dropped(envelope.error());
    return shard_.deliver(from.replica.node, *std::move(envelope));
  }
  if (kind == PeerKind::kQueue) {
    Result<QueueEnvelope> envelope = decode_queue_envelope(body);
    if (!envelope) return dropped(envelope.error());
    return shard_.deliver(from.replica.node, *std::move(envelope));
  }
  // Raft ignores this kind of message, but notes the sender's disks. It can then report that the
  // disks of a majority were replaced.
  if (!gate_.is_open()) return shard_.on_message(from, PeerKind::kLeaders, {});
  if (alone()) return shard_.on_message(from, kind, std::move(body));
  const Result<ShardId> to = RaftDriver::shard_for(kind, body, runtime_.shape());
  if (!to) return dropped(to.error());
  if (*to == ShardId(0)) return shard_.on_message(from, kind, std::move(body));
  shards_->secondaries.at(*to).shard.post(
      runtime_, [from, kind, body = std::move(body)](BrokerShard& s) mutable {
        s.on_message(from, kind, std::move(body));
      });
}

Result<Chain> Node::State::serve_log(Task& task, std::string_view service, Slice body) {
  if (!gate_.is_open()) return fail(Errc::kUnavailable, "this broker is still starting");
  const ShardId owner = TRY(RaftDriver::shard_for_call(body, runtime_.shape()));
  if (owner == ShardId(0)) return shard_.driver()->serve(task, service, std::move(body));
  Question<Result<Chain>> question(runtime_);
  shards_->secondaries.at(owner).secondary.post(
      runtime_, [service, body, answer = question.answer()](SecondaryShard& secondary) {
        secondary.serve_log(service, body, answer);
      });
  return TRY(question.wait(task));
}

}  // namespace taffrail
