#include "sim/kafka/checkers/white_box.h"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>

#include "consensus/driver/driver.h"
#include "node/shard/listeners.h"
#include "node/shard/shard.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/checkers/on_medium.h"
#include "sim/kafka/checkers/stored_logs.h"
#include "sim/kafka/wait.h"
#include "storage/wal/format.h"

namespace taffrail::sim {

WhiteBox::WhiteBox(SimCluster& cluster) : cluster_(cluster) {
  cluster_.on_step = [this](const PartitionKey& key, const RaftSent* sent) { look(key, sent); };
  // Such a broker cannot know what it has lost until it meets another.
  cluster_.on_put_back = [this](uint32_t broker) {
    for (auto& [key, group] : groups_)
      for (const auto& [id, stay] : group.joined)
        if (id.node == id_of_broker(broker)) group.forget(id);
  };
  losses_.committed = [this] {
    std::map<PartitionKey, LossJudge::Committed> all;
    for (const auto& [key, group] : groups_)
      all[key] = {&group.checker.committed_log(), &group.members};
    return all;
  };
}

WhiteBox::~WhiteBox() {
  cluster_.on_step = nullptr;
  cluster_.on_put_back = nullptr;
  *self_ = nullptr;
}

namespace {

std::string term_and_vote(Term term, const std::optional<ReplicaId>& vote) {
  return vote ? fmt::format("term {} with a vote for n{}", term.value, vote->node.value)
              : fmt::format("term {} without a vote", term.value);
}

// The entry, and the bytes of the write-ahead log that should hold it.
Violation about_stored(Violation violation, const RaftGroup& replica, LogIndex index) {
  violation.subjects.push_back(entry_at(index.value));
  if (const auto place = replica.log().place_of(index); place && place->segment != 0) {
    const auto at = static_cast<int64_t>(place->offset);
    violation.subjects.push_back(subject::file(place->file, at, at));
  }
  return violation;
}

bool shows_no_damage(const RaftGroup& replica) {
  const LogView& view = replica.raft().log();
  return !replica.log().promise().possibly_longer() && view.known_from() == view.prefix().index &&
         replica.log().holes().empty();
}

// A cut has to take the memberships and the terms of its entries along, in Raft and in storage.
std::optional<Violation> check_summaries(const RaftGroup& replica) {
  const Log& log = replica.log();
  const LogView& view = replica.raft().log();
  const int32_t broker = replica.raft().self().node.value;
  if (view.last() != log.last()) return std::nullopt;  // A snapshot is replacing the log.
  // Storage may list no epoch between two that Raft knows, nor behind the last.
  const std::span<const LogView::Run> runs = view.runs();
  for (size_t i = 0; i < runs.size(); ++i) {
    const bool last = i + 1 == runs.size();
    const auto listed = log.epoch_end_offset(last ? Term(INT32_MAX) : runs[i + 1].term - 1);
    if (listed && listed->first > runs[i].term)
      return violated("I-D6 epochs", "broker {} lists epoch {}, which has no entry", broker,
                      listed->first.value);
  }
  for (const Entry& config : log.configs())
    if (config.payload.pinned_size() > config.payload.size())
      return violated("I-N4 nothing left behind", "broker {} keeps {} bytes for a membership of {}",
                      broker, config.payload.pinned_size(), config.payload.size());
  const LogIndex stored = log.configs().empty() ? LogIndex{} : log.configs().back().meta.index;
  const LogIndex prefix = std::max(view.prefix().index, log.prefix().index);
  if (std::max(stored, prefix) == std::max(view.configuration_index(), prefix)) return std::nullopt;
  return violated("I-R10 config safety",
                  "broker {} uses the membership of entry {}, its log has that of entry {}", broker,
                  view.configuration_index().value, stored.value)
      .about(entry_at(stored.value))
      .about(entry_at(view.configuration_index().value));
}

bool is_held_by_another(SimCluster& cluster, const PartitionKey& key, EntryId entry, BrokerId one) {
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
    if (id_of_broker(i) == one) continue;
    if (const RaftGroup* other = cluster.replica(i, key)) {
      if (other->raft().log().term_at(entry.index) == entry.term) return true;
    } else if (read_stored_logs(cluster.world(), cluster.broker(i))[key].has(entry.index,
                                                                             entry.term)) {
      return true;
    }
  }
  return false;
}

}  // namespace

std::optional<Violation> WhiteBox::check_partition(uint32_t broker, Partition& partition) {
  if (const Log& log = partition.log();
      !log.compacted() && log.prefix_offset() > log.start_offset())
    return violated("early-delete", "{} starts at offset {} on broker {}, but its entries at {}",
                    partition.key().text(), log.start_offset().value, broker + 1,
                    log.prefix_offset().value);
  const ReadView view = partition.view();
  if (view.log_start > view.last_stable || view.last_stable > view.high_watermark ||
      view.high_watermark > view.log_end)
    return violated("I-D5 order",
                    "the offsets of {}-{} on broker {} are out of order: log start {}, last stable "
                    "offset {}, high watermark {}, log end {}",
                    partition.topic_name(), partition.key().partition, broker + 1,
                    view.log_start.value, view.last_stable.value, view.high_watermark.value,
                    view.log_end.value)
        .about(subject::offsets(partition.key().text(), view.high_watermark.value - 1,
                                view.high_watermark.value));
  return std::nullopt;
}

SimDisk& WhiteBox::disk_of(uint32_t broker, const PartitionKey& key) const {
  return disk_of_log(cluster_, broker, key);
}

bool WhiteBox::is_durable(uint32_t broker, const RaftGroup& replica, LogIndex index, Group& group) {
  const Raft& raft = replica.raft();
  // A claim about a truncated entry is void.
  if (index > raft.log().last().index) return false;
  // A durable entry is claimed and acknowledged in the same step, so check it only once.
  const std::pair now(cluster_.world().incarnation(cluster_.broker(broker)),
                      EntryId{index, raft.log().term_at(index).value_or(Term(-1))});
  auto& looked_at = group.on_medium[raft.self()];
  if (looked_at == now) return true;
  const auto place = replica.log().place_of(index);
  if (!place) return true;  // In a segment, or below the start: not looked at.
  const OnMedium found =
      durable_frame(disk_of(broker, replica.key()), *place, replica.log().store().options().owner);
  if (found.harmed) return true;
  if (!found.frame || found.frame->kind != FrameKind::kEntry ||
      found.frame->meta.id() != raft.log().at(index))
    return false;
  const auto [same, fresh] =
      group.payloads.emplace(found.frame->meta.id(), found.frame->payload_crc);
  // An unclean election replaces a lost entry by a stand-in.
  if (same->second != found.frame->payload_crc && !losses_.has_missed(replica.key(), index))
    blame(violated("I-R2 entry identity",
                   "entry {} of term {} has other bytes on broker {} than on another replica",
                   index.value, found.frame->meta.term.value, broker + 1)
              .about(entry_at(index.value)),
          replica.key());
  looked_at = now;
  return true;
}

// After a restart a replica still has what it synced and acknowledged, or reports that it is in
// doubt. I-R9 for entries, I-R7 for terms and votes.
std::optional<Violation> WhiteBox::check_restarted(Group& group, const PartitionKey& key,
                                                   const ReplicaView& view, const Claim& claim) {
  const EntryId claimed = claim.entry;
  const auto broker = static_cast<uint32_t>(view.id.node.value) - 1;
  const Raft& raft = *view.raft;
  // A snapshot replaces the log on the disk before Raft lowers its claim. If the snapshot ends in a
  // later term, then the claimed entry is either part of it or can never be committed.
  const bool held = claimed.index <= raft.commit() || raft.log().contains(claimed) ||
                    raft.log().prefix().term > claimed.term;
  // A faked sync cannot be detected if it was the last one before the crash.
  if (!never_lied(disk_of(broker, key))) {
    const auto promised = group.promised.find(view.id);
    const bool kept = promised == group.promised.end() || raft.vote_doubtful() ||
                      raft.term() > promised->second.term ||
                      (raft.term() == promised->second.term &&
                       (!promised->second.vote || raft.vote() == promised->second.vote));
    if ((!held && !raft.in_doubt()) || !kept) lied_to_.insert(key.text());
    return std::nullopt;
  }
  // A voter with nobody to ask may have ended its doubt already. The judge of losses decides
  // whether it may lack entries.
  const bool is_alone = losses_.is_beyond_promise(key) &&
                        (group.members.voters.size() == 1 ||
                         voters_to_poll(group.members, raft.assignment()).size() == 1);
  if (!held && !raft.in_doubt() && !is_alone)
    return violated("I-R9 durability watermark",
                    "broker {} lost entry {} in a restart, and does not know that it may have lost "
                    "entries",
                    broker + 1, claimed.index.value)
        .about(entry_at(claimed.index.value))
        .seen(broker_name(broker),
              fmt::format("has entry {} of term {} on its disk", claimed.index.value,
                          claimed.term.value),
              claim.since)
        .seen(broker_name(broker),
              fmt::format("starts with a log that ends at entry {} of term {}, and is not in doubt",
                          raft.log().last().index.value, raft.log().last().term.value));
  // A replica leaves this doubt with an unsolicited vote for itself.
  if (raft.vote_doubtful()) group.promised.erase(view.id);
  const auto promised = group.promised.find(view.id);
  if (promised == group.promised.end()) return std::nullopt;
  const Term term = promised->second.term;
  const std::optional<ReplicaId>& vote = promised->second.vote;
  if (raft.term() < term || (raft.term() == term && vote && raft.vote() != vote))
    return violated("I-R7 monotonic durables",
                    "broker {} lost its term or its vote in a restart, and does not know it",
                    broker + 1)
        .seen(broker_name(broker), "has sent a message in " + term_and_vote(term, vote),
              promised->second.since)
        .seen(broker_name(broker), "starts in " + term_and_vote(raft.term(), raft.vote()));
  return std::nullopt;
}

// I-S1: each frame is at the position that storage reports.
std::optional<Violation> WhiteBox::check_placed(Group& group, const PartitionKey& key,
                                                const ReplicaView& view) {
  const LogIndex last = view.raft->log().last().index;
  if (last <= view.raft->durable()) return std::nullopt;  // Looked at as such.
  const auto broker = static_cast<uint32_t>(view.id.node.value) - 1;
  const RaftGroup* replica = cluster_.node(broker)->find_group(key);
  const auto place = replica->log().place_of(last);
  if (!place || place->segment == 0 || is_durable(broker, *replica, last, group))
    return std::nullopt;
  return about_stored(
      violated("I-S1 read-back",
               "broker {} would read entry {} from byte {} of {}, but it is not there", broker + 1,
               last.value, place->offset, place->file),
      *replica, last);
}

// I-R9: what a replica counts as durable of its own log is on the medium.
std::optional<Violation> WhiteBox::check_claims(Group& group, const PartitionKey& key) {
  for (const ReplicaView& view : views_) {
    if (auto violation = check_placed(group, key, view)) return violation;
    const LogIndex durable = view.raft->durable();
    const LogIndex end = std::min(durable, view.raft->log().last().index);
    // Compaction may move the prefix to the log's end, and a crash may undo that.
    const EntryId claim = durable == view.raft->log().prefix().index ? view.raft->log().prefix()
                          : durable > end || end < view.raft->log().first()
                              ? EntryId{durable, {}}
                              : view.raft->log().at(end);
    Claim& claimed = group.claimed[view.id];
    if (claimed.incarnation == view.incarnation && claimed.entry == claim) continue;
    if (claimed.incarnation != 0 && claimed.incarnation != view.incarnation)
      if (auto violation = check_restarted(group, key, view, claimed)) return violation;
    claimed = {view.incarnation, claim, cluster_.world().now()};
    const auto broker = static_cast<uint32_t>(view.id.node.value) - 1;
    if (durable < view.raft->log().first()) continue;
    const RaftGroup* replica = cluster_.node(broker)->find_group(key);
    if (!is_durable(broker, *replica, durable, group))
      return about_stored(
          violated("I-R9 durability watermark",
                   "broker {} counts entry {} as durable, but a power cut now would lose it",
                   broker + 1, durable.value),
          *replica, durable);
  }
  return std::nullopt;
}

// I-R1: a vote is durable before it leaves. I-R9: so is what is acknowledged.
std::optional<Violation> WhiteBox::check_sent(Group& group, const PartitionKey& key,
                                              const RaftSent& sent) {
  if (const auto violation = group.checker.on_sent(sent.from, sent.to, sent.message, views_);
      violation &&
      !(std::holds_alternative<AppendReply>(sent.message) && differs_by_stand_in(group, key)))
    return violation;
  const auto broker = static_cast<uint32_t>(sent.from.node.value) - 1;
  taffrail::Node* node = broker < cluster_.broker_count() ? cluster_.node(broker) : nullptr;
  const RaftGroup* replica = node == nullptr ? nullptr : node->find_group(key);
  if (replica == nullptr || replica->raft().self() != sent.from) return std::nullopt;
  std::optional<HardState> vote;
  if (const auto* reply = std::get_if<VoteReply>(&sent.message);
      reply && reply->granted && !reply->pre)
    vote = HardState{reply->term, sent.to};
  if (const auto* request = std::get_if<VoteRequest>(&sent.message); request && !request->pre)
    vote = HardState{request->term, sent.from};
  // A re-added replica has lost its old log. Until its log has held the membership that added it,
  // its vote could elect a leader that lacks those entries.
  const auto* said = std::get_if<VoteReply>(&sent.message);
  const bool elects =
      (said != nullptr && said->granted) || std::holds_alternative<VoteRequest>(sent.message);
  if (const Raft& raft = replica->raft();
      elects && raft.options().joined > group.reached[sent.from])
    return violated("I-R11 voters only",
                    "broker {} was removed and added again, and takes part in an election before "
                    "its log holds the membership that added it",
                    broker + 1);
  Promise& promised = group.promised[sent.from];
  if (vote) {
    if (!has_durable_hard_state(disk_of(broker, key), replica->log(), *vote))
      return violated(
          "I-R1 election safety",
          "broker {} sends its vote of term {}, but a power cut now would lose that vote",
          broker + 1, vote->term.value);
    if (vote->term >= promised.term) promised = {*vote, cluster_.world().now()};
  }
  if (const auto* reply = std::get_if<AppendReply>(&sent.message);
      reply && reply->ok && reply->term > promised.term)
    promised = {{reply->term, std::nullopt}, cluster_.world().now()};
  if (const auto* reply = std::get_if<AppendReply>(&sent.message); reply && reply->ok)
    if (reply->match >= replica->raft().log().first() &&
        !is_durable(broker, *replica, reply->match, group))
      return about_stored(
          violated(
              "I-R9 durability watermark",
              "broker {} acknowledges entry {} to its leader, but a power cut now would lose it",
              broker + 1, reply->match.value),
          *replica, reply->match);
  return std::nullopt;
}

void WhiteBox::blame(Violation violation, const PartitionKey& key) {
  if (seen_) return;
  seen_ = in_partition(std::move(violation), key.text());
  seen_->place = key.text();
  seen_->at = cluster_.world().now();
}

// A replica takes its first step of Raft before it applies anything.
void WhiteBox::attach(Partition* partition) {
  if (partition == nullptr || partition->on_apply) return;
  partition->on_in_sync_review = [self = self_, partition](const std::vector<BrokerId>& fresh) {
    if (*self == nullptr || partition->in_sync() == fresh) return;
    (*self)->blame(violated("stale-in-sync",
                            "broker {} keeps an in-sync set of {} replicas, but a fresh "
                            "computation gives another set, of {}",
                            partition->leader().value, partition->in_sync().size(), fresh.size()),
                   partition->key());
  };
  // Any topic may become compacted later.
  partition->on_apply = [self = self_, applied = applied_,
                         key = partition->key()](const Entry& entry) {
    // The first version stays, because an unclean election puts stand-ins into holes.
    const auto [kept, fresh] = (*applied)[key].try_emplace(entry.meta.index);
    if (!fresh) return;
    kept->second = {entry.meta, Slice(entry.payload.view())};
    if (*self != nullptr && (*self)->on_entry) (*self)->on_entry(key, entry);
  };
}

WhiteBox::Commits WhiteBox::commits() const {
  Commits all;
  for (const auto& [key, group] : groups_)
    all[key] = group.checker.before(group.checker.committed() + 1);
  return all;
}

// The replicas have forgotten their later terms, votes and acknowledgements too.
void WhiteBox::rewind(const Commits& then) {
  for (auto& [key, group] : groups_) {
    Group fresh;
    if (then.contains(key)) fresh.checker = then.at(key);
    const LogIndex from = fresh.checker.committed() + 1;
    losses_.put_back(key, from);
    fresh.payloads = std::move(group.payloads);
    fresh.restart_checks(from);
    group = std::move(fresh);
  }
}

// Only the replacement of a lost entry may have another term.
bool WhiteBox::differs_by_stand_in(const Group& group, const PartitionKey& key) const {
  const auto differs_from = [&](const LogView& log) {
    return std::ranges::any_of(views_, [&](const ReplicaView& view) {
      const auto apart = first_difference(view.raft->log(), log);
      return apart && *apart <= view.raft->commit() && losses_.has_missed(key, *apart);
    });
  };
  return losses_.has_gaps(key) && (differs_from(group.checker.committed_log()) ||
                                   std::ranges::any_of(views_, [&](const ReplicaView& view) {
                                     return differs_from(view.raft->log());
                                   }));
}

void WhiteBox::look(const PartitionKey& key, const RaftSent* sent) {
  if (seen_) return;
  if (sent != nullptr && std::holds_alternative<AppendRequest>(sent->message))
    return;  // It claims nothing.
  views_.clear();
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    taffrail::Node* node = cluster_.node(i);
    RaftGroup* group = node == nullptr ? nullptr : node->find_group(key);
    if (group == nullptr) continue;
    if (sent == nullptr) attach(node->find_partition(key));
    if (sent == nullptr && (unharmed(disk_of(i, key)) || shows_no_damage(*group)))
      if (const auto violation = check_summaries(*group)) return blame(*violation, key);
    views_.push_back({group->raft().self(), cluster_.world().incarnation(cluster_.broker(i)),
                      &group->raft(), nullptr, nullptr, false,
                      losses_.is_ordered() || losses_.is_beyond_promise(key)});
  }
  if (losses_.is_revived(key.topic)) return;
  Group& group = groups_[key];
  // The trash may declare the tail of a deleted topic committed. A broker that restarts opens that
  // log until its metadata has caught up, and serves no client meanwhile.
  const auto has_restarted = [&](const ReplicaView& view) {
    const auto seen = group.last.find(view.id.node);
    return seen != group.last.end() && seen->second.first != view.incarnation;
  };
  if (std::ranges::any_of(views_, has_restarted))
    if (const Controller* newest = cluster_.newest_controller();
        newest != nullptr && newest->image().removals().find(key.topic) != nullptr)
      group.has_reopened_trash = true;
  if (group.has_reopened_trash) return;
  group.checker.set_time(cluster_.world().now());
  if (auto& [since, steps] = group.idle_steps;
      sent != nullptr || cluster_.world().now() > since + 100_ms ||
      std::exchange(group.idle_at, group.checker.committed()) != group.checker.committed())
    group.idle_steps = {cluster_.world().now(), 0};
  else if (++steps > 3'000)
    return blame(
        violated("livelock", "Raft takes {} steps within 100 ms, and they have no effect", steps),
        key);
  for (const ReplicaView& view : views_) {
    const int64_t stay = view.raft->options().joined;
    const auto [known, fresh] = group.joined.emplace(view.id, stay);
    int64_t& reached = group.reached[view.id];
    reached = std::max(known->second == stay ? reached : 0, view.raft->configuration().revision);
    if (known->second == stay) continue;
    known->second = stay;
    group.forget(view.id);
  }
  note_leaders(group, key);
  if (sent != nullptr) {
    if (const auto violation = check_sent(group, key, *sent)) blame(*violation, key);
    return;
  }
  if (const auto violation = check_claims(group, key)) {
    blame(*violation, key);
    return;
  }
  group.omit_departed(views_);
  // The checks of Raft begin anew until the replicas agree on the replacement.
  if (differs_by_stand_in(group, key)) {
    group.restart_checks(/*cut=*/std::nullopt);
    return;
  }
  if (auto violation = group.checker.check(views_)) {
    blame(*violation, key);
    return;
  }
  if (!losses_.is_beyond_promise(key) && (lied_to_.empty() || !lied_to_.contains(key.text())))
    if (auto violation = group.checker.check_claims(views_)) return blame(*violation, key);
  check_elections(group, key);
  for (const ReplicaView& view : views_) {
    auto& [incarnation, end] = group.last[view.id.node];
    const LogView& log = view.raft->log();
    if (incarnation == view.incarnation && end.index > log.prefix().index && !log.contains(end))
      ++truncations_;
    incarnation = view.incarnation;
    end = log.last();
  }
}

// A new leader may lack committed entries only if a survey has missed them. The checks of Raft
// then begin anew from the logs that are left.
void WhiteBox::note_leaders(Group& group, const PartitionKey& key) {
  for (const ReplicaView& view : views_) {
    const Raft& raft = *view.raft;
    const LogView& log = raft.log();
    // A leader that commits its own removal has stepped down by now.
    if (raft.commit() > group.checker.committed() &&
        (raft.role() == Role::kLeader || group.leaderships.contains({view.id, raft.term()})))
      group.members = log.configuration_at(raft.commit());
    if (raft.role() != Role::kLeader) continue;
    if (raft.transferring_to())
      group.rests_until[view.id.node] =
          cluster_.world().now() + raft.options().election_timeout_max * 5;
    const bool is_new = group.leaderships.insert({view.id, raft.term()}).second;
    // An unclean election may repeat a term that only lost disks knew. A new leader's own entries
    // of that term are not the lost ones.
    const auto is_lost = [&](EntryId entry) {
      return entry.term == raft.term() && (is_new || !log.contains(entry)) &&
             !is_held_by_another(cluster_, key, entry, view.id.node);
    };
    if (losses_.is_ordered())
      for (auto it = group.payloads.lower_bound({group.checker.committed() + 1, Term()});
           it != group.payloads.end();)
        it = is_lost(it->first) ? group.payloads.erase(it) : std::next(it);
    if (!is_new) continue;
    LogIndex from = agreed_up_to(log, group.checker.committed_log()) + 1;
    // Terms begin again when all disks are lost, so equal terms do not prove equal entries.
    if (!log.runs().empty() && log.runs().back().term == raft.term())
      from = std::min(from, log.runs().back().first);
    if (losses_.give_up(key, from)) {
      group.restart_checks(from);
      group.note_departed(raft.assignment());
    }
    // A sole voter's start may have made holes, which this leader is about to fill with stand-ins.
    const RaftGroup* leader = cluster_.replica(static_cast<uint32_t>(view.id.node.value) - 1, key);
    if (losses_.is_beyond_promise(key) && raft.configuration().all_voters().size() == 1 &&
        leader != nullptr && !leader->log().holes().empty())
      losses_.survey();
  }
}

// I-K1. Votes wait for syncs, so a replica may begin its campaign for the next term while the
// deciding vote of this term is on its way. That replica deposes the winner without ever having
// followed it, and the election that comes next only completes the first one.
void WhiteBox::check_elections(Group& group, const PartitionKey& key) {
  for (const ReplicaView& view : views_) {
    const Term term = view.raft->term();
    if (view.raft->role() != Role::kLeader || !group.leaders.emplace(term, view.id.node).second)
      continue;
    const bool contested = std::exchange(group.contested, false);
    group.followers.clear();
    if (group.leaders.size() == 1) continue;
    ++elections_;
    if (!contested && calm && calm(key, cluster_.world().now()))
      blame(violated(
                "I-K1 clocks",
                "broker {} is elected in term {}, although no fault disturbed the previous leader",
                view.id.node.value, term.value),
            key);
  }
  if (group.leaders.empty()) return;
  const Term led = group.leaders.rbegin()->first;
  for (const ReplicaView& view : views_) {
    if (view.raft->term() == led && view.raft->leader()) group.followers.insert(view.id);
    if (view.raft->term() > led && !group.followers.contains(view.id)) group.contested = true;
  }
}

// I-S8, the other way round: what no fault has touched is not called damaged. A log that
// contradicts itself costs its replica the vote until others have answered, and somebody wrote it
// so.
std::optional<Violation> WhiteBox::check_recovery(uint32_t broker) {
  for (BrokerShard* shard : cluster_.node(broker)->shards()) {
    if (!unharmed(cluster_.world().disk(cluster_.broker(broker), shard->runtime().directory())))
      continue;
    // A repair from the other replicas would hide the loss from every reader.
    if (shard->driver() != nullptr && shard->driver()->repaired() > 0)
      return violated("I-S8 corruption contained",
                      "broker {} had to repair a log on a disk that nothing has damaged",
                      broker + 1);
    if (shard->store() == nullptr || shard->store()->recovery().damage.empty()) continue;
    return violated("I-S8 corruption contained",
                    "broker {} found damage on a disk that nothing has damaged: {}", broker + 1,
                    shard->store()->recovery().damage.front().text());
  }
  return std::nullopt;
}

// A broker owes nothing by a deadline while it is paused, or while a processor, link or fiber is
// slow.
bool WhiteBox::is_stalled(uint32_t broker) const {
  World& world = cluster_.world();
  return world.paused(cluster_.broker(broker)) || world.engine().slowed_until > looked_;
}

// I-S10: a failed data directory, other than the first, stops only its own replicas. It must do so
// soon, because their writes are not durable.
std::optional<Violation> WhiteBox::check_directories(uint32_t broker) {
  World& world = cluster_.world();
  const NodeId me = cluster_.broker(broker);
  if (world.disk_count(me) == 1) return std::nullopt;
  for (; stops_seen_ < world.stops().size(); ++stops_seen_) {
    const Stop& stop = world.stops()[stops_seen_];
    if (stop.cause != Cause::kStorageFailed) continue;
    if (const uint32_t directory = stop.shard % world.disk_count(stop.node); directory != 0)
      return violated("I-S10 a disk fails alone",
                      "{} stops altogether because its data directory {} failed",
                      world.name(stop.node), directory + 1);
  }
  constexpr Duration kAllowed = 5_s;
  for (BrokerShard* shard : cluster_.node(broker)->shards()) {
    const auto key = std::pair(broker, shard->runtime().shard().value);
    if (shard->directory_failure().empty() || shard->partitions().empty() || is_stalled(broker)) {
      failing_.erase(key);
      continue;
    }
    const Instant since = failing_.try_emplace(key, world.now()).first->second;
    if (world.now() > since + kAllowed)
      return as_late(violated("I-S10 a disk fails alone",
                              "broker {} has kept {} replicas on a directory that failed {} "
                              "ms ago ({})",
                              broker + 1, shard->partitions().size(), (world.now() - since).ms(),
                              shard->directory_failure()));
  }
  return std::nullopt;
}

// I-L3: a leader that is cut off from a quorum, and not otherwise busy, steps down within two
// election timeouts plus the delay of messages in flight. The time counts anew for each term,
// because an election may succeed on links that are up only between two checks.
std::optional<Violation> WhiteBox::check_lonely(uint32_t broker) {
  World& world = cluster_.world();
  const NodeId me = cluster_.broker(broker);
  const auto reaches = [&](uint32_t other) {
    const NodeId it = cluster_.broker(other);
    return world.up(it) && !world.net().blocked(me.value, it.value) &&
           !world.net().blocked(it.value, me.value);
  };
  uint32_t reached = 0;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    reached += i == broker || reaches(i) ? 1 : 0;
  // Fewer than any quorum: groups may have fewer members than there are brokers, never more.
  if (reached >= 2 || is_stalled(broker)) {
    cut_off_.erase(broker);
    return std::nullopt;
  }
  for (const Partition* partition : cluster_.node(broker)->partitions()) {
    const RaftGroup* group = partition->group();
    if (group == nullptr || group->raft().role() != Role::kLeader) continue;
    // The only voter needs nobody, even if it has learners.
    if (std::ranges::count(group->members(), true, &RaftGroup::MemberView::voter) == 1) continue;
    const std::pair leadership(partition->key(), group->raft().term());
    const Instant since = cut_off_[broker].try_emplace(leadership, world.now()).first->second;
    const Delay& latency = world.knobs().net.latency;
    const Duration allowed = group->raft().options().election_timeout_max * 2 +
                             (latency.base + latency.jitter) * 4 + 1_s;
    if (world.now() > since + allowed)
      return violated("I-L3 a lonely leader",
                      "broker {} has reached no other broker for {} ms, and still leads {}",
                      broker + 1, (world.now() - since).ms(), partition->key().text());
  }
  return std::nullopt;
}

// I-M5: a voter of group 0 that was ever registered still is. I-M6: clients are told of most
// registered brokers, because a broker that hears fewer is itself the isolated one.
std::optional<Violation> WhiteBox::check_names(uint32_t broker) {
  if (!cluster_.serving(broker)) return std::nullopt;
  BrokerContext& context = cluster_.node(broker)->context();
  const std::map<BrokerId, BrokerRecord>& registered = context.controller().image().brokers();
  const RaftGroup* metadata = cluster_.node(broker)->find_group(kMetadataPartition);
  if (metadata == nullptr) return std::nullopt;  // It is about to stop.
  auto& [incarnation, seen] = registered_[broker];
  if (const uint64_t now = cluster_.world().incarnation(cluster_.broker(broker));
      std::exchange(incarnation, now) != now)
    seen.clear();
  for (const auto& [id, record] : registered) seen.insert(id);
  for (const ReplicaId& voter : metadata->configuration().voters)
    if (seen.contains(voter.node) && !registered.contains(voter.node))
      return violated("I-M5 voters registered",
                      "broker {} knows of broker {} as a voter of group 0 that was "
                      "unregistered",
                      broker + 1, voter.node.value)
          .about(subject::log(kMetadataPartition.text()));
  // Unless it hears most voters of group 0: then the others are really gone.
  const std::vector<BrokerId> told = context.alive_brokers();
  const std::vector<ReplicaId>& voters = metadata->configuration().voters;
  const auto heard = std::ranges::count_if(voters, [&](const ReplicaId& voter) {
    return std::ranges::find(told, voter.node) != told.end();
  });
  if (told.size() * 2 <= registered.size() && static_cast<size_t>(heard) * 2 <= voters.size())
    return violated(
        "I-M6 live brokers",
        "broker {} is cut off, and reports to clients that only {} of {} brokers are alive",
        broker + 1, told.size(), registered.size());
  return std::nullopt;
}

// How many replicas in sync could lead now: their brokers run, the two hear each other, their
// disks are well, and their logs are not in doubt.
std::ptrdiff_t WhiteBox::successors(uint32_t broker, const Partition& partition) const {
  World& world = cluster_.world();
  const NodeId me = cluster_.broker(broker);
  const std::vector<BrokerId> in_sync = partition.in_sync();
  return std::ranges::count_if(
      partition.group()->members(), [&](const RaftGroup::MemberView& member) {
        const auto other = static_cast<uint32_t>(member.replica.node.value) - 1;
        if (!member.voter || other == broker || other >= cluster_.broker_count() ||
            !cluster_.serving(other))
          return false;
        const NodeId it = cluster_.broker(other);
        if (std::ranges::count(in_sync, member.replica.node) == 0 || is_stalled(other))
          return false;
        if (world.net().blocked(me.value, it.value) || world.net().blocked(it.value, me.value))
          return false;
        const Partition* replica = cluster_.node(other)->find_partition(partition.key());
        return replica != nullptr && !replica->log().disk_full() && !replica->log().disk_slow() &&
               replica->group() != nullptr && !replica->group()->raft().in_doubt();
      });
}

// I-S11: a leader whose disk is full takes no more records, and says so; one whose disk takes
// seconds for a write passes its leadership on once it is given some, if anybody could take it.
std::optional<Violation> WhiteBox::check_bad_disk(uint32_t broker, const Partition& partition) {
  World& world = cluster_.world();
  const std::pair key(broker, partition.key());
  const bool full = partition.log().disk_full();
  if (!partition.is_leader() || (!full && (!partition.log().disk_slow() || is_stalled(broker)))) {
    bad_disks_.erase(key);
    return std::nullopt;
  }
  const BadDisk now{world.incarnation(cluster_.broker(broker)),
                    partition.group()->term(),
                    full,
                    world.now(),
                    partition.log().next_offset(),
                    0,
                    {}};
  BadDisk& bad = bad_disks_.try_emplace(key, now).first->second;
  if (bad.incarnation != now.incarnation || bad.term != now.term || bad.full != full) bad = now;
  if (full) {
    // Deleting a segment frees space briefly, between two checks.
    if (now.end > std::exchange(bad.end, now.end) && ++bad.grew > 3)
      return violated("I-S11 a bad disk",
                      "broker {} leads {} on a disk that has been full for {} ms, and takes "
                      "records",
                      broker + 1, partition.key().text(), (world.now() - bad.since).ms());
    return std::nullopt;
  }
  const std::ptrdiff_t fit = successors(broker, partition);
  // New records may have come at any time since the last look.
  const Instant looked = std::exchange(bad.looked, world.now());
  const bool rests = looked < groups_[partition.key()].rests_until[id_of_broker(broker)];
  if (partition.group()->raft().transferring_to() || (rests && now.end > bad.end))
    bad.has_tried = true;
  const bool has_grown = now.end > std::exchange(bad.end, now.end);
  if (fit == 0)
    bad.takes.reset();
  else if (has_grown && !bad.takes)
    bad.takes = world.now();
  // The first transfer targets may be unfit. Each attempt needs a write, and takes four timeouts.
  const Delay& latency = world.knobs().net.latency;
  const std::ptrdiff_t unfit = std::ssize(partition.group()->members()) - 1 - fit;
  const Duration allowed =
      partition.group()->raft().options().election_timeout_max * (6 + 4 * unfit) +
      (latency.base + latency.jitter) * 8 + 1_s;
  if (bad.takes && (bad.has_tried ? has_grown && looked > *bad.takes + allowed
                                  : world.now() > *bad.takes + allowed))
    return as_late(violated("I-S11 a bad disk",
                            "broker {} leads {} on a disk that has been slow for {} ms, and takes "
                            "records",
                            broker + 1, partition.key().text(), (world.now() - bad.since).ms()));
  return std::nullopt;
}

std::optional<Violation> WhiteBox::check_now() {
  if (auto wrong = losses_.look()) return wrong;
  if (seen_) return seen_;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    taffrail::Node* node = cluster_.node(i);
    if (node == nullptr) continue;
    // Counted as it grows: a broker that dies takes its own count along.
    auto& [incarnation, seen] = repairs_seen_[i];
    if (const uint64_t current = cluster_.world().incarnation(cluster_.broker(i));
        current != incarnation) {
      incarnation = current;
      seen = 0;
    }
    uint64_t repaired = 0;
    for (BrokerShard* shard : node->shards())
      if (shard->driver() != nullptr) repaired += shard->driver()->repaired();
    if (repaired > seen) repairs_ += repaired - seen;
    seen = std::max(seen, repaired);
    if (auto violation = check_recovery(i)) return violation;
    if (auto violation = check_lonely(i)) return violation;
    if (auto violation = check_names(i)) return violation;
    if (auto violation = check_directories(i)) return violation;
    for (const auto& [key, invariant] : node->quarantines())
      return violated(invariant, "broker {} put {} in quarantine", i + 1, key.text());
    for (Partition* partition : node->partitions())
      if (partition->group() != nullptr) {
        if (auto violation = check_partition(i, *partition)) return violation;
        if (auto violation = check_bad_disk(i, *partition)) return violation;
        if (auto violation = check_freeing(i, partition->log())) return violation;
        if (auto violation = check_start_follows(i, *partition)) return violation;
      }
  }
  looked_ = cluster_.world().now();
  return std::nullopt;
}

// I-N4: a connection that its client has closed is forgotten.
std::optional<Violation> WhiteBox::check_left_behind() {
  const auto left = [this]() -> std::optional<Missing> {
    for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
      size_t open = 0;
      ByteCount held = 0;
      if (taffrail::Node* node = cluster_.serving(i) ? cluster_.node(i) : nullptr)
        for (BrokerShard* shard : node->shards()) {
          open += shard->listeners().connection_count();
          held += shard->memory().used();
        }
      if (open > 0 || held > 0)
        return violated("I-N4 nothing left behind",
                        "broker {} has {} connections and {} bytes of clients that are gone", i + 1,
                        open, held);
    }
    return std::nullopt;
  };
  return Wait(cluster_.world(), "closed connections", 5_s).until(left);
}

}  // namespace taffrail::sim
