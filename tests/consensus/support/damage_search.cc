#include "consensus/support/damage_search.h"

#include <fmt/core.h>

#include <algorithm>
#include <deque>
#include <set>
#include <sstream>

#include "base/random.h"
#include "consensus/raft/membership.h"

namespace taffrail::testing {
namespace {

std::vector<ReplicaId> replicas_named(const std::string& letters) {
  std::vector<ReplicaId> all;
  for (const char letter : letters) all.push_back(replica(letter - 'A' + 1));
  return all;
}

// Copies share the nodes that a step has not touched.
class SearchState {
 public:
  explicit SearchState(const SearchOptions& options) : options_(&options) {
    Configuration first{.voters = replicas_named(options.voters)};
    for (ReplicaId& voter : first.voters)
      if (voter == replica(options.new_disk - 'A' + 1)) lost_ = voter = {voter.node, DiskId{6, 6}};
    for (const ReplicaId& member : replicas_named(options.new_voters))
      if (!first.is_voter(member)) first.learners.push_back(member);
    for (const ReplicaId& member : first.members()) {
      if (member == lost_) continue;
      const Raft::Options raft{.self = member, .pre_vote = false, .check_quorum = false};
      nodes_.push_back(std::make_shared<TestNode>(raft, first, TestNode::Hooks{}));
      if (lost_) nodes_.back()->assignment = {.revision = 0, .lost = {*lost_}};
      nodes_.back()->start(static_cast<uint64_t>(member.node.value), now_);
    }
    links_.resize(nodes_.size() * nodes_.size());
    votes_.resize(nodes_.size());
    take("At");
    for (const char voter : options.voters.substr(1)) take({'A', '>', voter});
    for (const char voter : options.voters.substr(1)) take({voter, '>', 'A'});
  }

  std::vector<std::string> all_steps() const {
    std::vector<std::string> steps;
    const char end = static_cast<char>('A' + nodes_.size());
    for (char x = 'A'; x < end; ++x) {
      for (char y = 'A'; y < end; ++y)
        if (x != y) steps.insert(steps.end(), {{x, '>', y}, {x, '/', y}});
      for (const char what : std::string("tswcru0123456")) steps.push_back({x, what});
    }
    return steps;
  }

  bool is_possible(const std::string& step) const {
    const TestNode& node = *nodes_[number(step[0])];
    const Raft& raft = node.raft();
    if (step.size() == 3) return !links_[link(number(step[0]), number(step[2]))].empty();
    switch (step[1]) {
      case 't':
        if (raft.role() == Role::kLeader) return raft.next_deadline() != Instant::never();
        return raft.in_doubt() ? raft.term() <= Term(options_->terms)
                               : raft.term() < Term(options_->terms);
      case 's':
        return node.disk_waiting();
      case 'w':
        return raft.accepts_appends() && records_ < options_->records;
      case 'c':
        return !options_->new_voters.empty() &&
               (lost_ ? next_step(raft).kind == MembershipStep::Kind::kChange : !changed_) &&
               raft.members_settled() && raft.log().term_at(raft.commit()) == raft.term();
      case 'r':
        return restarts_ < options_->restarts;
      case 'u':
        return may_harm(node.id()) && node.can_undo_truncation();
      default:
        return may_harm(node.id()) && LogIndex(step[1] - '0') <= node.image().log.view.last().index;
    }
  }

  void take(const std::string& step) {
    path_ += step + " ";
    const size_t x = number(step[0]);
    if (step[1] == '/') return links_[link(x, number(step[2]))].clear();
    const size_t actor = step[1] == '>' ? number(step[2]) : x;
    TestNode& node = own(actor);
    const bool was_in_doubt = node.raft().in_doubt();
    act(node, x, step[1]);
    // A leader's own sync is a step of its own, so that it can commit by the others alone.
    if (node.raft().role() != Role::kLeader) node.sync_all(now_);
    if (node.raft().role() != Role::kCandidate) votes_[actor] = 0;
    if (was_in_doubt && !node.raft().in_doubt()) ended_doubt = true;
    look();
  }

  void exchange(char x, char y) {
    const std::string there{x, '>', y};
    const std::string back{y, '>', x};
    while (is_possible(there) || is_possible(back)) take(is_possible(there) ? there : back);
  }

  // Delivers everything and lets everybody time out in turn, until a leader has refilled all.
  bool recovers() {
    for (size_t round = 0; round < 8 * nodes_.size() && !violation_; ++round) {
      while (deliver_all() && !violation_) continue;
      const auto leads = [](const auto& node) { return node->raft().role() == Role::kLeader; };
      const auto waits = [](const auto& node) {
        const Raft& raft = node->raft();
        return raft.in_doubt() && raft.promised_members().is_voter(raft.self());
      };
      const bool led = std::ranges::any_of(nodes_, leads);
      if (led && (!options_->new_voters.empty() || std::ranges::none_of(nodes_, waits)))
        return true;
      take({static_cast<char>('A' + round % nodes_.size()), 't'});
    }
    return false;
  }

  uint64_t fingerprint() const;
  const std::string& path() const { return path_; }
  const std::optional<std::string>& violation() const { return violation_; }
  bool ended_doubt = false;

 private:
  static size_t number(char letter) { return static_cast<size_t>(letter - 'A'); }
  static size_t number(const ReplicaId& id) { return static_cast<size_t>(id.node.value - 1); }
  size_t link(size_t from, size_t to) const { return from * nodes_.size() + to; }

  MembershipStep next_step(const Raft& raft) const {
    if (raft.role() != Role::kLeader) return {};
    std::vector<MemberProgress> members{{raft.self(), raft.durable(), true}};
    for (const Progress& p : raft.progress()) members.push_back({p.replica, p.match, true});
    return next_membership_step(raft.configuration(), raft.log().configuration_index(),
                                raft.members_settled(), raft.commit(), members,
                                replicas_named(options_->new_voters), {}, 0);
  }

  void act(TestNode& node, size_t from, char what) {
    if (what == '>') {
      for (const Packet& packet : std::exchange(links_[link(from, number(node.id()))], {})) {
        const auto* reply = std::get_if<VoteReply>(&std::get<Message>(packet.what));
        if (reply != nullptr && reply->granted && reply->term == node.raft().term())
          votes_[number(node.id())] |= 1u << from;
        node.receive(packet, now_);
        look();
      }
    } else if (what == 't') {
      now_ = now_ + 10_s;
      node.tick(now_);
    } else if (what == 's') {
      node.sync_all(now_);
    } else if (what == 'w') {
      node.propose(static_cast<uint64_t>(++records_), now_);
    } else if (what == 'c' && lost_) {
      const MembershipStep step = next_step(node.raft());
      (void)node.configure(step.voters, step.learners, now_);
    } else if (what == 'c') {
      changed_ = node.configure(replicas_named(options_->new_voters), {}, now_).has_value();
    } else {
      node.crash(0);
      ++(what == 'r' ? restarts_ : damages_);
      if (what == 'u') node.undo_truncation();
      if (what != 'r' && what != 'u') node.damage(LogIndex(what - '0'));
      node.start(mix64(from, node.incarnation()), now_);
    }
  }

  bool deliver_all() {
    bool any = false;
    for (const std::string& step : all_steps()) {
      if ((step[1] != '>' && step[1] != 's') || !is_possible(step)) continue;
      take(step);
      any = true;
    }
    return any;
  }

  // The promise: harmed replicas are never a majority of either membership.
  bool may_harm(const ReplicaId& victim) const {
    if (damages_ >= options_->damages) return false;
    const auto harmed = [&](const ReplicaId& voter) {
      return voter == victim || nodes_[number(voter)]->raft().in_doubt();
    };
    const auto survives = [&](const std::string& letters) {
      const auto count = std::ranges::count_if(replicas_named(letters), harmed);
      return 2 * static_cast<size_t>(count) <= letters.size();
    };
    const auto& committed = checker_.committed_log().last();
    const bool moved = std::ranges::any_of(nodes_, [&](const auto& node) {
      const LogView& log = node->raft().log();
      return log.configuration().voters == replicas_named(options_->new_voters) &&
             !log.configuration().joint() && log.contains(committed) &&
             log.configuration_index() <= committed.index;
    });
    // The lost disk is the one harm that its membership can bear.
    const auto counts_lost_disk = [&](const auto& node) {
      const Configuration& members = node->raft().promised_members();
      return members.is_voter(*lost_) && members.is_voter(node->id()) && members.is_voter(victim);
    };
    if (lost_ && victim.node != lost_->node && std::ranges::any_of(nodes_, counts_lost_disk))
      return false;
    return survives(options_->new_voters) && (moved || survives(options_->voters));
  }

  TestNode& own(size_t at) {
    nodes_[at] = std::make_shared<TestNode>(*nodes_[at]);
    TestNode::Hooks hooks;
    hooks.send = [this](const TestNode&, Packet packet) {
      note(checker_.on_sent(packet.from, packet.to, std::get<Message>(packet.what), views()));
      if (packet.to != packet.from && packet.to != lost_)
        links_[link(number(packet.from), number(packet.to))].push_back(std::move(packet));
    };
    hooks.on_effect = [this](const TestNode&, const Effect& any) {
      if (const auto* q = std::get_if<effect::Quarantine>(&any); q && !violation_)
        violation_ = fmt::format("{}: {}", q->invariant, q->detail);
    };
    nodes_[at]->set_hooks(std::move(hooks));
    return *nodes_[at];
  }

  std::vector<ReplicaView> views() const {
    std::vector<ReplicaView> all;
    for (const auto& node : nodes_) all.push_back(node->view());
    return all;
  }
  void look() {
    const std::vector<ReplicaView> all = views();
    note(checker_.check(all));
    note(checker_.check_claims(all));
  }
  void note(const std::optional<Violation>& found) {
    if (found && !violation_) violation_ = found->line();
  }

  const SearchOptions* options_;
  std::vector<std::shared_ptr<TestNode>> nodes_;
  std::vector<std::vector<Packet>> links_;
  std::vector<uint32_t> votes_;  ///< For each candidate, a bit for each vote that it has received.
  GroupChecker checker_;
  std::optional<ReplicaId> lost_;
  Instant now_;
  int records_ = 0;
  int damages_ = 0;
  int restarts_ = 0;
  bool changed_ = false;
  std::string path_;
  std::optional<std::string> violation_;
};

// Leaves out times and serial numbers, so that states which differ only in those are one.
uint64_t SearchState::fingerprint() const {
  uint64_t hash = 0;
  const auto add = [&](auto... values) {
    ((hash = mix64(hash, static_cast<uint64_t>(values))), ...);
  };
  const auto add_id = [&](EntryId id) { add(id.index.value, id.term.value); };
  const auto is_current = [&](const ReplicaId& asker, uint64_t round) {
    const std::optional<Doubt>& doubt = nodes_[number(asker)]->raft().doubt();
    return doubt && doubt->number == round;
  };
  add(records_, damages_, restarts_, checker_.committed().value);
  for (const auto& node : nodes_) {
    const Raft& raft = node->raft();
    add(raft.term().value, raft.role(), raft.vote().value_or(ReplicaId{}).node.value,
        raft.leader().has_value(), raft.commit().value, raft.durable().value, raft.asked_as_voter(),
        node->incarnation(), node->disk_waiting(), votes_[number(node->id())]);
    add_id(raft.log().last());
    for (const Progress& p : raft.progress()) add(p.state, p.match.value, p.next.value);
    if (!raft.in_doubt()) continue;
    add_id(raft.doubt()->claim);
    add_id(raft.doubt()->furthest);
    add(raft.doubt()->round, raft.doubt()->leader_answered);
    for (const Doubt::Voter& voter : raft.doubt()->voters) add(voter.answered, voter.run);
  }
  for (const std::vector<Packet>& packets : links_) {
    add(packets.size());
    for (const Packet& packet : packets) {
      const Message& message = std::get<Message>(packet.what);
      add(message.index(), term_of(message).value);
      if (const auto* m = std::get_if<AppendRequest>(&message))
        add(m->prev.index.value, m->last().value, m->commit.value);
      if (const auto* m = std::get_if<AppendReply>(&message)) add(m->ok, m->match.value);
      if (const auto* m = std::get_if<VoteReply>(&message)) add(m->granted);
      if (const auto* m = std::get_if<Poll>(&message)) add(is_current(packet.from, m->number));
      if (const auto* m = std::get_if<PollAnswer>(&message)) {
        add(is_current(packet.to, m->number), m->leads, m->run);
        add_id(m->last);
      }
    }
  }
  return hash;
}

// False once there is a violation.
bool note_step(const SearchState& state, SearchResult& result) {
  ++result.states;
  result.doubts_ended += state.ended_doubt ? 1 : 0;
  if (state.violation()) result.violation = *state.violation() + "; after " + state.path();
  return !result.violation;
}

bool check_recovery(SearchState state, SearchResult& result) {
  const std::string path = state.path();
  if (!state.recovers() && !state.violation())
    result.violation = "I-L1 all have answered, and nobody is elected; after " + path;
  return !result.violation && note_step(state, result);
}

void walk(const SearchState& start, uint64_t seed, SearchResult& result) {
  CounterRandom random(seed);
  SearchState state = start;
  const std::vector<std::string> steps = start.all_steps();
  uint64_t awake = 0;
  for (int tries = 0; tries < 1500; ++tries) {
    // In each phase some replicas stand still, so that they lag and their messages wait.
    if (tries % 150 == 0) {
      awake = random.next();
      awake |= random.next();
    }
    const std::string& step = steps[random.below(steps.size())];
    const uint64_t one_in = step[1] == '>' ? 1 : step[1] == 's' || step[1] == 'w' ? 2 : 8;
    const char actor = step[1] == '>' ? step[2] : step[0];
    if ((awake >> (actor - 'A') & 1) == 0 || !random.chance(1, one_in)) continue;
    if (!state.is_possible(step)) continue;
    state.take(step);
    if (!note_step(state, result)) return;
  }
  check_recovery(std::move(state), result);
}

}  // namespace

SearchResult search_damage(const SearchOptions& options) {
  SearchResult result;
  SearchState start(options);
  std::istringstream script(options.from);
  for (std::string step; script >> step;) {
    if (step[1] == '=') {
      start.exchange(step[0], step[2]);
      continue;
    }
    if (!start.is_possible(step))
      return {"the step " + step + " is not possible after " + start.path()};
    start.take(step);
  }
  if (!note_step(start, result) || !check_recovery(start, result)) return result;
  const std::vector<std::string> steps = start.all_steps();
  std::set<uint64_t> seen{start.fingerprint()};
  for (std::deque<SearchState> queue{start}; !queue.empty() && seen.size() < options.states;
       queue.pop_front()) {
    for (const std::string& step : steps) {
      if (!queue.front().is_possible(step)) continue;
      SearchState next = queue.front();
      next.take(step);
      if (!next.violation() && !seen.insert(next.fingerprint()).second) continue;
      if (!note_step(next, result)) return result;
      queue.push_back(std::move(next));
    }
  }
  for (int i = 0; i < options.walks && !result.violation; ++i)
    walk(start, static_cast<uint64_t>(i), result);
  return result;
}

}  // namespace taffrail::testing
