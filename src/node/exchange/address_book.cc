#include "node/exchange/address_book.h"

#include <algorithm>

#include "runtime/log.h"

namespace taffrail {
namespace {

constexpr Duration kAddressPoll = 1_s;
// A node serves no client until it has found the leader of the metadata.
constexpr Duration kAddressPollAtStart = 100_ms;
constexpr Duration kBetweenQuestions = 500_ms;
// A question takes one round trip more than the dial of a link, which is given two seconds.
constexpr Duration kQuestionLimit = 3_s;
// The start of the node waits for these.
constexpr Duration kWitnessLimit = 1_s;
// A seed that is another name of a linked broker is still asked: the name may pass to another node.
constexpr Duration kBetweenQuestionsToAlias = 5_s;
// A broker that joins or leaves is not in the metadata, and dials more often than this.
constexpr Duration kCallerMemory = 10_s;

bool places_at(const AddressBook::Addresses& addresses, BrokerId id, const Endpoint& at) {
  const auto found = addresses.find(id);
  return found != addresses.end() && found->second == at;
}

}  // namespace

void AddressBook::set_stored(Addresses stored, bool current) {
  stored.erase(self());
  if (stored == stored_ && current == current_) return;
  stored_ = std::move(stored);
  current_ = current;
  for (const auto& [id, at] : stored_)
    if (!used_.contains(id) && is_seed(at)) use(id, at);
  changed_.notify_all();
}

void AddressBook::note(const PeerIdentity& who, const Endpoint& at) {
  const BrokerId id = who.replica.node;
  const ClusterId& cluster = peers_.identity().cluster;
  if (at.host.empty() || id == self() || (!cluster.is_zero() && who.cluster != cluster)) return;
  callers_[id] = {who.cluster, at, runtime_.now()};
  if (places_at(used_, id, at)) return;
  if (const auto next = next_question_.find(at);
      next != next_question_.end() && next->second != Instant::never())
    next_question_.erase(next);
  changed_.notify_all();
}

// Those who ask take the addresses as this cluster's, so nodes that are apart are left out.
Result<Slice> AddressBook::answer(ByteView question, bool is_member) const {
  const bool wants_stored = as_text(question) == kAskForStored;
  if (wants_stored && is_joining() && !is_member)
    return fail(Errc::kUnavailable, "this broker is still joining");
  Addresses all = wants_stored ? stored_ : used_;
  std::erase_if(all, [&](const auto& one) { return places_at(apart_, one.first, one.second); });
  all[self()] = own_;
  return encode_addresses(all);
}

std::vector<BrokerId> AddressBook::linked() const {
  std::vector<BrokerId> ids;
  for (const auto& [id, at] : used_)
    if (peers_.connected(id)) ids.push_back(id);
  return ids;
}

bool AddressBook::is_seed(const Endpoint& at) const { return std::ranges::count(seeds_, at) > 0; }

bool AddressBook::is_vouched_for(BrokerId id, const Endpoint& at) const {
  const auto caller = callers_.find(id);
  const bool has_called = caller != callers_.end() && caller->second.at == at &&
                          caller->second.cluster == peers_.identity().cluster;
  return is_seed(at) || has_called || places_at(told_, id, at);
}

// False if the node that gave the answer `there` is apart.
Result<bool> AddressBook::belongs(Task& task, const Endpoint& at, const DiscoverAnswer& there,
                                  Duration limit) {
  const BrokerId id = there.identity.replica.node;
  if (is_vouched_for(id, at) || is_seed(there.internal)) return true;
  for (const Endpoint& seed : there.seeds)
    if (seed == own_ || is_seed(seed)) return true;
  if (is_joining()) return fail(Errc::kUnavailable, "this node is still joining");
  const Addresses stored_there = TRY(ask_for_stored(task, peers_, at, runtime_.now() + limit));
  return (places_at(stored_, id, at) && places_at(stored_there, self(), own_)) ||
         is_vouched_for(id, at);
}

std::vector<Endpoint> AddressBook::find_witnesses(Task& task, const std::vector<Endpoint>& except,
                                                  size_t most) {
  Addresses known = used_;
  known.insert(stored_.begin(), stored_.end());
  std::erase_if(known, [&](const auto& one) { return std::ranges::count(except, one.second) > 0; });
  const std::vector<std::pair<BrokerId, Endpoint>> candidates(known.begin(), known.end());
  std::vector<Endpoint> found;
  for (size_t left = std::min(most, candidates.size()); left > 0; --left) {
    const auto& [id, at] = candidates[next_witness_++ % candidates.size()];
    if (!places_at(used_, id, at)) {
      const Result<DiscoverAnswer> there =
          discover(task, peers_, at, runtime_.now() + kWitnessLimit);
      if (!there || !belongs(task, at, *there, kWitnessLimit).value_or(false)) continue;
    }
    found.push_back(at);
  }
  return found;
}

void AddressBook::start() {
  runtime_.spawn(scope_, "node/addresses", [this](Task& task) { run(task); });
}

void AddressBook::stop(Task& task) {
  scope_.cancel();
  scope_.join(task);
}

// Each question has a fiber, so that a machine that is off delays no other.
void AddressBook::run(Task& task) {
  while (!task.cancelled()) {
    std::erase_if(next_question_, [&](const auto& one) { return one.second <= runtime_.now(); });
    std::erase_if(told_, [&](const auto& one) { return peers_.connected(one.first); });
    if (current_) forget_former_brokers();
    for (const Endpoint& at : addresses_to_ask()) {
      if (!next_question_.try_emplace(at, Instant::never()).second) continue;
      runtime_.spawn(scope_, "node/addresses/ask", [this, at](Task& t) {
        const Duration pause = ask(t, at);
        next_question_[at] = runtime_.now() + pause;
      });
    }
    const auto has_link = [&](const auto& one) { return peers_.connected(one.first); };
    if (!current_ || !std::ranges::all_of(stored_, has_link)) ask_a_broker();
    (void)changed_.wait(task, runtime_.now() + (current_ ? kAddressPoll : kAddressPollAtStart));
  }
}

// The machine of a decommissioned broker may be given to a restored backup.
void AddressBook::forget_former_brokers() {
  const auto is_former = [&](BrokerId id) {
    return !stored_.contains(id) && !peers_.connected(id);
  };
  std::erase_if(told_, [&](const auto& one) { return is_former(one.first); });
  std::erase_if(callers_, [&](const auto& one) {
    return is_former(one.first) && one.second.when + kCallerMemory < runtime_.now();
  });
  for (const auto& [id, at] : Addresses(used_)) {
    if (!is_former(id) || callers_.contains(id)) continue;
    used_.erase(id);
    peers_.forget(id);
  }
}

// It is empty while every broker has a link to its stored address, and every seed is one of them.
std::set<Endpoint> AddressBook::addresses_to_ask() {
  std::set<Endpoint> all;
  all.insert(seeds_.begin(), seeds_.end());
  for (const auto& [id, at] : used_)
    if (peers_.connected(id)) all.erase(at);
  const auto add = [&](BrokerId id, const Endpoint& at) {
    if (!places_at(used_, id, at)) all.insert(at);
  };
  for (const auto& [id, at] : stored_) add(id, at);
  for (const auto& [id, at] : told_) add(id, at);
  for (const auto& [id, caller] : callers_)
    if (caller.cluster == peers_.identity().cluster && !peers_.connected(id)) add(id, caller.at);
  all.erase(own_);
  return all;
}

// An address is taken only from the node that listens there, and only for that node. Returns the
// time until the address may be asked again.
Duration AddressBook::ask(Task& task, const Endpoint& at) {
  const Result<DiscoverAnswer> there = discover(task, peers_, at, runtime_.now() + kQuestionLimit);
  if (task.cancelled()) return kBetweenQuestions;
  if (!there) {
    // A link reports its own failures.
    const std::string why = there.error().text();
    for (const auto& [id, stored] : stored_)
      if (stored == at && !used_.contains(id) && std::exchange(last_failure_[id], why) != why)
        runtime_.log().warn("peers", "cannot reach node {} at {}: {}", id.value, at.text(), why);
    return kBetweenQuestions;
  }
  const BrokerId id = there->identity.replica.node;
  // A broker on a new disk is dialled as before, which keeps it from founding a cluster.
  if (there->identity.cluster.is_zero() && !places_at(stored_, id, there->internal))
    return kBetweenQuestions;
  if (id == self()) return kBetweenQuestionsToAlias;
  const Result<bool> ours = belongs(task, at, *there, kQuestionLimit);
  if (!ours) return kBetweenQuestions;
  if (!*ours) {
    set_apart(id, at);
  } else if (!peers_.connected(id) || (current_ && places_at(stored_, id, at))) {
    use(id, there->internal);
  } else if (is_seed(at)) {
    return kBetweenQuestionsToAlias;
  }
  return kBetweenQuestions;
}

// Asks the brokers that have a link, in turn, where they dial the others. Two brokers that are no
// seeds find each other in this way.
void AddressBook::ask_a_broker() {
  const std::vector<BrokerId> brokers = linked();
  if (brokers.empty() || std::exchange(asking_a_broker_, true)) return;
  const BrokerId asked = brokers[turn_++ % brokers.size()];
  runtime_.spawn(scope_, "node/addresses/brokers", [this, asked](Task& task) {
    const Result<Slice> body =
        peers_.call(task, asked, "brokers", {}, runtime_.now() + kAddressPoll);
    asking_a_broker_ = false;
    if (!body) return;
    for (const auto& [id, at] : decode_addresses(*body).value_or(Addresses{}))
      if (id != self() && !peers_.connected(id)) told_[id] = at;
  });
}

void AddressBook::use(BrokerId id, const Endpoint& at) {
  if (places_at(used_, id, at)) return;
  used_[id] = at;
  // The link gets the first try.
  next_question_.try_emplace(at, runtime_.now() + kBetweenQuestions);
  peers_.set_address(id, at);
  on_found(id, at);
  if (!places_at(apart_, id, at)) return;
  apart_.erase(id);
  on_apart(apart_);
}

void AddressBook::set_apart(BrokerId id, const Endpoint& at) {
  if (places_at(apart_, id, at) || places_at(used_, id, at)) return;
  apart_[id] = at;
  runtime_.log().warn(
      "node",
      "not connecting to node {} at {}: it has this cluster's id, but shares no seed with this "
      "node and does not know this node's address {}. This is expected if this node was restored "
      "from a backup. If this node was moved, name a running broker in its cluster.seeds",
      id.value, escaped(at.text()), own_.text());
  on_apart(apart_);
}

}  // namespace taffrail
