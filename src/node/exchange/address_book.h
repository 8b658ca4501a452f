// Decides at which address each other broker is dialled.
//
// The metadata and node.identity say where a broker was. That may be out of date on every node at
// once, and then no leader can be elected to correct it. So a node also asks its seeds, the brokers
// that dial it, and the brokers that it has links to.
//
// A restored backup has the cluster id and the disk ids of its original, and the original's
// addresses in its metadata. The two clusters differ only in their seeds. A stored address is
// therefore used only if it is a seed, if the node there shares a seed with this node, or if it has
// stored this node's present address. Otherwise that node is *apart*: it gets no link, and so no
// Raft messages.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "net/peers.h"
#include "node/startup/founding.h"
#include "runtime/sync.h"

namespace taffrail {

class AddressBook {
 public:
  using Addresses = std::map<BrokerId, Endpoint>;

  AddressBook(Runtime& runtime, Peers& peers, std::vector<Endpoint> seeds)
      : runtime_(runtime), peers_(peers), seeds_(std::move(seeds)) {}

  /// Sets the address that this node advertises, and whether it has started with an empty
  /// directory. Call it first.
  void set_own(Endpoint internal, bool is_new) {
    own_ = std::move(internal);
    is_new_ = is_new;
  }
  /// Replaces what the metadata says. If that is `current`, a broker that answers at its stored
  /// address is preferred to another run of it that has a link.
  void set_stored(Addresses stored, bool current);
  /// From Peers::on_greeting.
  void note(const PeerIdentity& who, const Endpoint& at);
  /// The answer of the service "brokers". A node that is joining reports its stored addresses only
  /// if it `is_member` of group 0: it may then need the vote of the node that asks.
  Result<Slice> answer(ByteView question, bool is_member) const;
  std::vector<BrokerId> linked() const;
  /// Up to `most` brokers of this cluster that are not at `except`. Each call continues with the
  /// brokers that the previous call did not try. It starts no link.
  std::vector<Endpoint> find_witnesses(Task& task, const std::vector<Endpoint>& except,
                                       size_t most);

  /// Begins to look for the brokers that have no link.
  void start();
  void stop(Task& task);

  /// A broker is dialled at another address from now on. Must not wait.
  std::function<void(BrokerId, const Endpoint&)> on_found;
  /// The stored addresses at which a node is apart have changed. Must not wait.
  std::function<void(const Addresses&)> on_apart;

 private:
  BrokerId self() const { return peers_.identity().replica.node; }
  /// A new node replays every address that the cluster ever had, and a backup may run at one.
  bool is_joining() const { return is_new_ && !current_; }
  bool is_seed(const Endpoint& at) const;
  bool is_vouched_for(BrokerId id, const Endpoint& at) const;
  Result<bool> belongs(Task& task, const Endpoint& at, const DiscoverAnswer& there, Duration limit);
  void run(Task& task);
  std::set<Endpoint> addresses_to_ask();
  void forget_former_brokers();
  Duration ask(Task& task, const Endpoint& at);
  void ask_a_broker();
  void use(BrokerId id, const Endpoint& at);
  void set_apart(BrokerId id, const Endpoint& at);

  struct Caller {
    ClusterId cluster;
    Endpoint at;
    Instant when;
  };

  Runtime& runtime_;
  Peers& peers_;
  const std::vector<Endpoint> seeds_;
  Endpoint own_;
  bool is_new_ = false;
  bool current_ = false;
  Addresses stored_;
  Addresses used_;  ///< What peers_ dials.
  Addresses told_;  ///< What other brokers dial, for brokers that have no link here.
  Addresses apart_;
  std::map<BrokerId, Caller> callers_;         ///< The last greeting of each.
  std::map<Endpoint, Instant> next_question_;  ///< never() while one is under way.
  std::map<BrokerId, std::string> last_failure_;
  bool asking_a_broker_ = false;
  size_t turn_ = 0;
  size_t next_witness_ = 0;
  WaitQueue changed_;
  Scope scope_;
};

}  // namespace taffrail
