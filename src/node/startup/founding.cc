#include "node/startup/founding.h"

#include <fmt/core.h>

#include <algorithm>

#include "controller/commands.h"

namespace taffrail {
namespace {

const NoteKind kNoteEnter("node.enter_cluster");

constexpr uint16_t kFoundingFormat = 1;
// A live node answers within this time. Startup must not wait long for dead ones.
constexpr Duration kAnswersWithin = 1_s;
constexpr std::string_view kOtherRunService = "other-run";
constexpr std::string_view kLinked = "linked";

void write_endpoint(ByteWriter& out, const Endpoint& e) {
  out.sized(std::string_view(e.host));
  out.u16(e.port);
}
Endpoint read_endpoint(ByteReader& in) {
  Endpoint e;
  e.host = in.sized_text();
  e.port = in.u16();
  return e;
}

Cause cause_of_refusal(const FoundingLimits& limits) {
  return limits.belongs_to.is_zero() || limits.is_declared ? Cause::kNone
                                                           : Cause::kFirstDirectoryEmpty;
}

// Empty if it may.
std::string why_it_may_not_found(const FoundingLimits& limits) {
  if (!limits.belongs_to.is_zero() && limits.is_declared)
    return fmt::format(
        "this node is empty, and will not found a new cluster because cluster.generation is {}. "
        "Name a running broker in cluster.seeds, or remove cluster.generation to found a cluster",
        limits.belongs_to.text());
  if (!limits.belongs_to.is_zero())
    return fmt::format(
        "this node's first data directory is empty, but its other directories belong to cluster "
        "{}, so it will not found a new cluster. Mount the first disk. If that disk is lost, name "
        "a running broker in cluster.seeds. If no broker is left, empty the other directories too",
        limits.belongs_to.text());
  if (!limits.may_found)
    return "this node is in no cluster, and will not found one because node.new is false. Name a "
           "running broker in cluster.seeds, or remove node.new to found a new cluster";
  return {};
}

// Empty unless the seeds are in several clusters. The node must not guess which one was meant.
std::string why_seeds_disagree(const std::vector<SeedAnswer>& answers) {
  const SeedAnswer* first = nullptr;
  for (const SeedAnswer& seed : answers) {
    if (!seed.answer || seed.answer->identity.cluster.is_zero()) continue;
    if (first == nullptr) first = &seed;
    if (seed.answer->identity.cluster == first->answer->identity.cluster) continue;
    return fmt::format(
        "the seeds to be in one cluster: {} and {} belong to different clusters. Stop the nodes of "
        "the unwanted cluster and empty their data directories, or correct cluster.seeds",
        first->seed.text(), seed.seed.text());
  }
  return {};
}

// A cluster dials this node by its id, so the node was in it. Adds whom it asks to `members`.
FoundingDecision ask_callers(Task& task, Runtime& runtime, Peers& peers, const NodeIdentity& self,
                             const std::vector<ForeignBrokers::Broker>& callers,
                             std::vector<Endpoint>& members) {
  std::vector<SeedAnswer> answers;
  for (const ForeignBrokers::Broker& caller : callers) {
    if (caller.at.host.empty()) continue;
    const auto answer = discover(task, peers, caller.at, runtime.now() + kAnswersWithin);
    if (!answer || answer->identity.cluster != caller.cluster) continue;
    members.insert(members.begin(), caller.at);
    answers.push_back({caller.at, answer});
  }
  if (!answers.empty()) return decide_founding(self, {}, {}, answers);
  FoundingDecision wait;
  wait.waiting_for = fmt::format(
      "an address of cluster {}, whose node {} is trying to connect to this node: name a running "
      "broker in cluster.seeds. If no node of that cluster has kept its data, restart this node",
      callers.front().cluster.text(), callers.front().node.value);
  return wait;
}

// What an empty node has heard. The service "discover" shares it, and may outlive the founding.
struct Listening {
  const ForeignBrokers& foreign;
  ClusterId belongs_to;
  Instant until;
  // A cluster that has dialled this node is not forgotten when it falls silent.
  std::vector<ForeignBrokers::Broker> callers = {};

  bool was_dialled() {
    auto recent = foreign.recent({});
    if (!belongs_to.is_zero())
      std::erase_if(recent, [this](const auto& one) { return one.cluster != belongs_to; });
    if (!recent.empty()) callers = std::move(recent);
    return !callers.empty();
  }
};

// Whether the seeds cannot lead this node to a cluster. A node that is no seed waits for those that
// are down, because a caller may only have an old address.
bool are_seeds_empty(const std::vector<SeedAnswer>& answers, const Endpoint& internal) {
  const bool is_seed = std::ranges::count(answers, internal, &SeedAnswer::seed) > 0;
  return std::ranges::all_of(answers, [&](const SeedAnswer& seed) {
    return seed.answer ? seed.answer->identity.cluster.is_zero()
                       : is_seed || seed.answer.error().code == Errc::kBusy;
  });
}

Result<> check_belongs(const FoundingLimits& limits, const ClusterId& found) {
  if (limits.belongs_to.is_zero() || found == limits.belongs_to) return {};
  return fail(Errc::kInvalid,
              fmt::format("{} {}, but its seeds belong to cluster {}. Correct {} or cluster.seeds",
                          limits.is_declared ? "this node's cluster.generation is"
                                             : "this node's first data directory is empty, and its "
                                               "other directories belong to cluster",
                          limits.belongs_to.text(), found.text(),
                          limits.is_declared ? "that setting" : "the data directories"));
}

// Gives a new cluster its ids, or checks that the cluster to be joined is the one that was meant.
Result<> name_cluster(Runtime& runtime, const std::string& alias, FoundingDecision& decision) {
  NodeIdentity& identity = decision.identity;
  if (decision.kind == FoundingDecision::Kind::kFound) {
    identity.cluster.high = runtime.random().next();
    identity.cluster.low = runtime.random().next();
    identity.alias = alias;
  }
  if (alias.empty() || alias == identity.id_for_clients()) return {};
  if (!identity.alias.empty())
    return fail(Errc::kInvalid,
                fmt::format("this node was given the cluster id {}, but its seeds belong to "
                            "cluster {}. Correct the cluster id or cluster.seeds",
                            alias, identity.alias));
  runtime.log().warn(
      "node", "the configured cluster id {} has no effect: the cluster was founded with the id {}",
      alias, identity.cluster.text());
  return {};
}

}  // namespace

Slice encode_discover(const DiscoverAnswer& answer) {
  ByteWriter out;
  out.u16(kFoundingFormat);
  out.sized(std::string_view(answer.identity.encode()));
  write_endpoint(out, answer.internal);
  out.u16(static_cast<uint16_t>(answer.seeds.size()));
  for (const Endpoint& seed : answer.seeds) write_endpoint(out, seed);
  return Slice(out.view());
}

Result<DiscoverAnswer> decode_discover(ByteView bytes) {
  ByteReader in(bytes);
  if (const uint16_t format = in.u16(); format != kFoundingFormat)
    return fail(Errc::kUnsupported,
                fmt::format("the response has format {}, which this version cannot read", format));
  DiscoverAnswer answer;
  const std::string identity = in.sized_text();
  answer.internal = read_endpoint(in);
  for (uint16_t left = in.u16(); left > 0 && in.ok(); --left)
    answer.seeds.push_back(read_endpoint(in));
  if (!in.done()) return fail(Errc::kCorrupt, "the response is truncated or has trailing bytes");
  answer.identity = TRY(NodeIdentity::decode(identity));
  return answer;
}

Slice encode_addresses(const std::map<BrokerId, Endpoint>& addresses) {
  ByteWriter out;
  out.u16(kFoundingFormat);
  out.u16(static_cast<uint16_t>(addresses.size()));
  for (const auto& [id, at] : addresses) {
    out.i32(id.value);
    write_endpoint(out, at);
  }
  return Slice(out.view());
}

Result<std::map<BrokerId, Endpoint>> decode_addresses(ByteView bytes) {
  ByteReader in(bytes);
  if (const uint16_t format = in.u16(); format != kFoundingFormat)
    return fail(
        Errc::kUnsupported,
        fmt::format("the list of addresses has format {}, which this version cannot read", format));
  std::map<BrokerId, Endpoint> addresses;
  for (uint16_t left = in.u16(); left > 0 && in.ok(); --left) {
    const BrokerId id(in.i32());
    addresses[id] = read_endpoint(in);
  }
  if (!in.done())
    return fail(Errc::kCorrupt, "the list of addresses is truncated or has trailing bytes");
  return addresses;
}

FoundingDecision decide_founding(const NodeIdentity& self, const Endpoint& internal,
                                 const std::vector<Endpoint>& seeds,
                                 const std::vector<SeedAnswer>& answers) {
  FoundingDecision decision;
  decision.waiting_for = why_seeds_disagree(answers);
  if (!decision.waiting_for.empty()) return decision;
  for (const SeedAnswer& seed : answers) {
    if (!seed.answer || seed.answer->identity.cluster.is_zero()) continue;
    const NodeIdentity& found = seed.answer->identity;
    decision.identity = self;
    decision.identity.cluster = found.cluster;
    decision.identity.alias = found.alias;
    decision.identity.voters = found.voters;
    const bool counted =
        std::any_of(found.voters.begin(), found.voters.end(),
                    [&](const FoundingVoter& v) { return v.replica == self.replica; });
    decision.kind = counted ? FoundingDecision::Kind::kFollow : FoundingDecision::Kind::kJoin;
    return decision;
  }

  std::vector<FoundingVoter> voters;
  std::string waiting;
  for (const SeedAnswer& seed : answers) {
    if (!seed.answer) {
      waiting += fmt::format("{}{} ({})", waiting.empty() ? "" : ", ", seed.seed.text(),
                             seed.answer.error().text());
    } else if (seed.answer->seeds != seeds) {
      waiting += fmt::format("{}{} (its cluster.seeds differs: give all seeds the same list)",
                             waiting.empty() ? "" : ", ", seed.seed.text());
    } else {
      voters.push_back({seed.answer->identity.replica, seed.answer->internal});
    }
  }
  std::sort(voters.begin(), voters.end(),
            [](const FoundingVoter& a, const FoundingVoter& b) { return a.replica < b.replica; });
  for (size_t i = 1; i < voters.size(); ++i)
    if (voters[i].replica.node == voters[i - 1].replica.node)
      waiting = fmt::format(
          "the seeds to have different ids: two of them are node {}. Give each its own node.id",
          voters[i].replica.node.value);
  if (seeds.empty()) voters.push_back({self.replica, internal});
  const bool listed = std::any_of(voters.begin(), voters.end(), [&](const FoundingVoter& v) {
    return v.replica == self.replica;
  });
  if (!waiting.empty() || !listed) {
    decision.waiting_for =
        waiting.empty() ? "the seeds to found a cluster; this node is not one of them" : waiting;
    return decision;
  }
  if (voters.front().replica != self.replica) {
    decision.waiting_for =
        fmt::format("node {} to found the cluster", voters.front().replica.node.value);
    return decision;
  }
  decision.kind = FoundingDecision::Kind::kFound;
  decision.identity = self;
  decision.identity.voters = std::move(voters);
  return decision;
}

Result<DiscoverAnswer> discover(Task& task, Peers& peers, const Endpoint& at, Instant deadline) {
  const Slice body = TRY(peers.call_address(task, at, "discover", {}, deadline));
  return decode_discover(body);
}

Result<std::map<BrokerId, Endpoint>> ask_for_stored(Task& task, Peers& peers, const Endpoint& at,
                                                    Instant deadline) {
  const Slice body =
      TRY(peers.call_address(task, at, "brokers", {Slice(as_bytes(kAskForStored))}, deadline));
  return decode_addresses(body);
}

namespace {

// Whether the broker at `witness` is a restored backup, whose metadata still names `holder` of the
// original. The two then share no seed, and the original knows the witness at another address.
Result<bool> is_original(Task& task, Runtime& runtime, Peers& peers, const DiscoverAnswer& holder,
                         const Endpoint& witness) {
  const DiscoverAnswer asked = TRY(discover(task, peers, witness, runtime.now() + kAnswersWithin));
  for (const Endpoint& seed : holder.seeds)
    if (seed == witness || seed == asked.internal || std::ranges::count(asked.seeds, seed) > 0)
      return false;
  const auto stored =
      TRY(ask_for_stored(task, peers, holder.internal, runtime.now() + kAnswersWithin));
  const auto place = stored.find(asked.identity.replica.node);
  return place == stored.end() || place->second != asked.internal;
}

// Versions before 0.3.0 do not serve this question.
bool reaches_other_run(Task& task, Runtime& runtime, Peers& peers, const Endpoint& witness) {
  const Result<Slice> body =
      peers.call_address(task, witness, kOtherRunService, {}, runtime.now() + kAnswersWithin);
  return body && as_text(*body) == kLinked;
}

// Returns whether the witness answered. Errors: kExists; kUnavailable while it cannot be decided.
Result<bool> ask_witness(Task& task, Runtime& runtime, Peers& peers, const ReplicaId& self,
                         const Endpoint& internal, const Endpoint& witness) {
  // The address that the witness dials may be an earlier one, which is this node's.
  const auto addresses = ask_for_stored(task, peers, witness, runtime.now() + kAnswersWithin);
  if (!addresses) return false;
  const auto place = addresses->find(self.node);
  // The witness knows no holder of the id, or the holder is this node.
  if (place == addresses->end() || place->second == internal) return true;
  const std::string holder = escaped(place->second.text());
  const auto other = discover(task, peers, place->second, runtime.now() + kAnswersWithin);
  if (!other) {
    if (!reaches_other_run(task, runtime, peers, witness)) return true;
    return fail(Errc::kUnavailable,
                fmt::format("{} is connected to node {} at {}, which this node cannot reach",
                            witness.text(), self.node.value, holder));
  }
  if (other->identity.replica.node != self.node) return true;
  // The registered address may be another name of this very node.
  if (other->identity.replica == self && other->internal == internal) return true;
  const Result<bool> restored = is_original(task, runtime, peers, *other, witness);
  if (!restored)
    return fail(Errc::kUnavailable, fmt::format("node {} at {} or its peer did not answer: {}",
                                                self.node.value, holder, restored.error().text()));
  if (*restored) return true;
  if (other->identity.replica.disk != self.disk)
    return fail(Errc::kExists, second_node_text(self.node, place->second));
  return fail(Errc::kExists,
              fmt::format("node {} runs already at {} with a copy of this data directory, so this "
                          "directory is out of date. Do not start this node again, or empty its "
                          "data directory and give it another node.id",
                          self.node.value, holder));
}

}  // namespace

void serve_other_run(Peers& peers) {
  peers.serve(std::string(kOtherRunService), [&peers](Task&, const PeerIdentity& asker, Slice) {
    const std::optional<uint64_t> linked = peers.incarnation_of(asker.replica.node);
    const bool other = linked && *linked != asker.incarnation;
    return Result<Chain>(other ? Chain{Slice(as_bytes(kLinked))} : Chain{});
  });
}

// Every witness is asked, because one may have missed the holder's last move.
Result<bool> check_id_unused(Task& task, Runtime& runtime, Peers& peers, const NodeIdentity& self,
                             const Endpoint& internal, const std::vector<Endpoint>& others) {
  bool answered = false;
  std::string said;
  for (const Endpoint& witness : others) {
    while (witness != internal) {
      const Result<bool> one = ask_witness(task, runtime, peers, self.replica, internal, witness);
      if (task.cancelled()) return fail(Errc::kCancelled);
      if (one || one.error().code != Errc::kUnavailable) {
        answered |= TRY(one);
        break;
      }
      if (std::exchange(said, one.error().message) != one.error().message)
        runtime.log().warn("node", "waiting until it is certain that no other node has this id: {}",
                           said);
      if (!runtime.sleep_for(task, kAnswersWithin / 2)) return fail(Errc::kCancelled);
    }
  }
  return answered;
}

Result<NodeIdentity> join_or_found(Task& task, Runtime& runtime, Peers& peers, NodeIdentity self,
                                   const Endpoint& internal, std::vector<Endpoint> seeds,
                                   const FoundingLimits& limits, const ForeignBrokers& foreign) {
  std::sort(seeds.begin(), seeds.end());
  const std::string forbidden = why_it_may_not_found(limits);
  const Instant listened = runtime.now() + limits.listen_for;
  const auto heard = std::make_shared<Listening>(Listening{foreign, limits.belongs_to, listened});
  // Capture by value: a call may still be running after this function returns.
  const auto serve_discover = [&] {
    peers.serve("discover",
                [&runtime, heard, forbidden, is_empty = self.cluster.is_zero(),
                 answer = encode_discover({self, internal, seeds})](
                    Task&, const PeerIdentity& asker, Slice) -> Result<Chain> {
                  // The other seeds must not take this node for an empty one, and found a cluster
                  // with it.
                  if (!is_empty || !asker.cluster.is_zero()) return Chain{answer};
                  if (!forbidden.empty()) return fail(Errc::kBusy, forbidden);
                  if (heard->was_dialled())
                    return fail(Errc::kBusy, "it is joining a cluster that dials it");
                  if (runtime.now() < heard->until)
                    return fail(Errc::kBusy, "it first listens for an existing cluster");
                  return Chain{answer};
                });
  };
  serve_discover();
  std::string said;
  for (;;) {
    std::vector<SeedAnswer> answers;
    for (const Endpoint& seed : seeds) {
      if (seed == internal) {
        answers.push_back({seed, DiscoverAnswer{self, internal, seeds}});
        continue;
      }
      answers.push_back({seed, discover(task, peers, seed, runtime.now() + 2_s)});
      if (task.cancelled()) return fail(Errc::kCancelled);
    }
    FoundingDecision decision = decide_founding(self, internal, seeds, answers);
    std::vector<Endpoint> members = seeds;
    if (heard->was_dialled() && are_seeds_empty(answers, internal)) {
      decision = ask_callers(task, runtime, peers, self, std::vector(heard->callers), members);
      if (task.cancelled()) return fail(Errc::kCancelled);
    }
    if (decision.kind == FoundingDecision::Kind::kFound && runtime.now() < listened) {
      TRY(runtime.sleep_until(task, std::min(listened, runtime.now() + 100_ms)));
      continue;
    }
    if (decision.kind == FoundingDecision::Kind::kFound && !forbidden.empty())
      return fail(Errc::kInvalid, cause_of_refusal(limits), forbidden);
    if (decision.kind == FoundingDecision::Kind::kWait) {
      if (decision.waiting_for != said)
        runtime.log().info("node", "waiting for {}", decision.waiting_for);
      said = decision.waiting_for;
      TRY(runtime.sleep_for(task, 200_ms));
      continue;
    }
    TRY(check_belongs(limits, decision.identity.cluster));
    TRY(name_cluster(runtime, limits.alias, decision));
    // Before it is written down: another id is all that this node may need.
    if (decision.kind == FoundingDecision::Kind::kJoin)
      TRY(check_id_unused(task, runtime, peers, self, internal, members));
    runtime.note(kNoteEnter, [&](Note& note) {
      note.says("{} cluster {}, which has {} founders",
                decision.kind == FoundingDecision::Kind::kFound ? "founds" : "joins",
                decision.identity.cluster.text(), decision.identity.voters.size())
          .about(subject::log(kMetadataPartition.text()));
    });
    // Persist first: other nodes act on our answers.
    TRY(save_identity(task, runtime, decision.identity));
    self = decision.identity;
    const char* how = decision.kind == FoundingDecision::Kind::kFound    ? "founded"
                      : decision.kind == FoundingDecision::Kind::kFollow ? "founded with others"
                                                                         : "joined";
    runtime.log().info("node", "cluster {}: {}", self.cluster.text(), how);
    if (!self.alias.empty())
      runtime.log().info("node", "clients see the cluster id {}", self.alias);
    serve_discover();
    return self;
  }
}

}  // namespace taffrail
