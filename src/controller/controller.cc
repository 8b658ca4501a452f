#include "controller/controller.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "base/check.h"
#include "controller/configs/early_removals.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "controller/controller_state.h"
#include "controller/describe.h"
#include "controller/image/encoding.h"
#include "runtime/limit.h"

namespace taffrail {
namespace {

const NoteKind kNoteOpenMetadata("controller.open");
const NoteKind kNoteDecide("controller.decide");

constexpr std::string_view kService = "controller";
constexpr uint8_t kControllerFormat = 1;
// A question that names Tries::since, and the answer that the command was overtaken.
constexpr uint8_t kControllerFormatOfSince = 2;
// The pause after a failed attempt. It is a fraction of the time that an election takes.
constexpr Duration kPause = 20_ms;
// The timeout for a broker that is asked on a guess, and may be dead.
constexpr Duration kGuessTimeout = 1_s;
// A member that hears of no leader for this long may have been removed without knowing.
constexpr Duration kForgottenAfter = 3_s;

// Worth another try, perhaps with another leader. After a broken link the first try may have taken
// effect, which the leader finds out (controller/image/recent_changes.h).
bool is_passing(Errc code) {
  return code == Errc::kNotLeader || code == Errc::kClosed || code == Errc::kUnavailable ||
         code == Errc::kNotFound || code == Errc::kRefused || code == Errc::kBusy ||
         code == Errc::kTimedOut;
}

// What the brokers ask for themselves, and questions. No repetition of these undoes a later change.
bool is_harmless_twice(const ControllerCommand& command) {
  return std::holds_alternative<RegisterBrokerCommand>(command) ||
         std::holds_alternative<AllocateProducerIdsCommand>(command) ||
         std::holds_alternative<FinishMoveCommand>(command) ||
         std::holds_alternative<DescribeQuorumCommand>(command);
}

// Every broker must receive, decode and apply an entry before the next one.
constexpr ByteCount kDecisionMax = 8_MiB;

// The entry of a decision; empty if there is nothing to append. A client's decision that is too
// large becomes a refusal, with Kafka's code for an oversized batch. What brokers ask for
// themselves grows only with the cluster, and cannot be asked for in parts.
Slice entry_or_refusal(const ControllerCommand& command, Decision& decision) {
  if (decision.records.empty()) return {};
  Slice payload = encode_records(decision.records);
  if (payload.size() <= kDecisionMax || is_harmless_twice(command)) return payload;
  decision.records.clear();
  const std::string why = fmt::format(
      "The request would change {} bytes of metadata, and the limit is {}. Send it in parts.",
      payload.size(), kDecisionMax);
  for (ItemReply& item : decision.reply.items)
    if (item.error == protocol::ErrorCode::kNone)
      item = {.error = protocol::ErrorCode::kPolicyViolation,
              .message = why,
              .name = item.name,
              .topic = {}};
  return {};
}

}  // namespace

Controller::Controller(Runtime& runtime, RaftDriver& driver, Log& log, Peers& peers,
                       ControllerOptions options)
    : state_(std::make_unique<State>(*this, runtime, driver, log, peers, options)) {}

Controller::~Controller() {
  if (state_->anchor) *state_->anchor = nullptr;
}

Result<> Controller::start(Task& task, const Configuration& voters) {
  State& s = *state_;
  CHECK(s.group == nullptr && !s.stopping, "a controller starts once");
  s.runtime.note(kNoteOpenMetadata, [&](Note& note) {
    const std::string id = kMetadataPartition.text();
    note.names(id, "metadata")
        .says("opens its replica of {}: the log holds entries {}..{}, committed up to {}", id,
              s.log.first_index().value, s.log.last_index().value, s.log.committed().value)
        .about(subject::log(id));
  });
  TRY(s.load(task, voters));
  const bool founding = s.log.last_index() == LogIndex(0);
  s.group = TRY(s.driver.add(task, kMetadataPartition, s.log, voters, s));
  s.group->stand_by(s.image_missing);
  s.committed = s.group->commit();
  // Apply the entries known to be committed before the image is used. If they are unreadable the
  // applier retries, since peers may repair them.
  if (const Result<> replayed = s.apply_committed(task); !replayed) {
    if (replayed.error().code == Errc::kCancelled) {
      s.driver.remove(kMetadataPartition);
      s.group = nullptr;
      return replayed;
    }
    s.runtime.log().error("controller", "the metadata log cannot be read: {}",
                          replayed.error().text());
  }

  TRY(s.read_tail_addresses(task));

  s.anchor = std::make_shared<State*>(&s);
  s.peers.serve(std::string(kService),
                [anchor = s.anchor](Task& t, const PeerIdentity&, Slice body) -> Result<Chain> {
                  if (*anchor == nullptr || (*anchor)->stopping)
                    return fail(Errc::kUnavailable, "this broker is stopping");
                  return (*anchor)->serve(t, body);
                });
  s.runtime.spawn(s.scope, "controller/applier", [&s](Task& t) { s.run_applier(t); });
  s.runtime.spawn(s.scope, "controller/scrub", [&s](Task& t) { s.run_scrub(t); });
  if (s.image_missing)
    s.runtime.spawn(s.scope, "controller/image",
                    [&s, voters](Task& t) { s.fetch_image(t, voters); });
  // The first leader of a new cluster need not wait for a timeout to run out.
  if (founding && s.group != nullptr && !voters.voters.empty() &&
      voters.voters.front() == s.group->raft().self())
    s.group->campaign_soon();
  return {};
}

void Controller::stop(Task& task) {
  State& s = *state_;
  s.stopping = true;
  if (s.anchor) *s.anchor = nullptr;
  s.scope.cancel();
  s.scope.join(task);
  s.changed.notify_all();
  while (s.callers > 0) s.last_left.wait_through(task);
  s.driver.remove(kMetadataPartition);
  s.group = nullptr;
}

const ClusterImage& Controller::image() const { return state_->image; }
LogIndex Controller::applied() const { return state_->applied.index; }
std::map<BrokerId, Endpoint> Controller::addresses() const {
  std::map<BrokerId, Endpoint> all = state_->ahead;
  for (const auto& [id, broker] : state_->image.brokers()) all[id] = broker.internal;
  return all;
}

void Controller::hear_of(BrokerId id, const Endpoint& at) { state_->ahead[id] = at; }

std::string Controller::trouble() const { return find_trouble ? find_trouble() : std::string(); }

bool Controller::is_leader() const { return state_->leads(); }
BrokerId Controller::leader() const {
  return state_->group == nullptr ? kNoBroker : state_->group->leader();
}

Result<ControllerReply> Controller::submit(Task& task, const ControllerCommand& command,
                                           Instant deadline) {
  const Caller caller(*state_);
  return state_->submit(task, command, deadline);
}

Result<ControllerReply> Controller::submit_as_leader(Task& task, const ControllerCommand& command,
                                                     Term term, Instant deadline) {
  const Caller caller(*state_);
  return state_->submit(task, command, deadline, /*wait_until_applied=*/true, term);
}

Result<> Controller::save_image(Task& task) {
  const Caller caller(*state_);
  return state_->take_snapshot(task);
}

Result<ControllerReply> Controller::submit_and_go(Task& task, const ControllerCommand& command,
                                                  Instant deadline) {
  const Caller caller(*state_);
  return state_->submit(task, command, deadline, /*wait_until_applied=*/false);
}

bool Controller::State::leads() const {
  return group != nullptr && group->quarantine().empty() && group->role() == Role::kLeader;
}

void Controller::State::on_role(Role role, Term term, BrokerId) {
  // A speculative image from another term rests on entries that may be truncated.
  if (role != Role::kLeader || term != speculative_term) speculative.reset();
  changed.notify_all();
}

Result<ControllerReply> Controller::State::submit(Task& task, const ControllerCommand& command,
                                                  Instant deadline, bool wait_until_applied,
                                                  std::optional<Term> term) {
  // The leader may be of a release that cannot decode the command. The decision is a refusal.
  if (changes_access(command) && feature_level(image, kFormatVersion) < 3)
    return decide(image, command, {}).reply;
  const EarlyRemovals early(image, options.static_configs, command);
  Tries tries{applied.index, term};
  Result<ControllerReply> reply =
      keep_trying(task, early.rest(), tries, deadline, wait_until_applied);
  if (reply) early.refuse_in(*reply);
  if (reply || !tries.may_have_acted || is_harmless_twice(command)) return reply;
  if (reply.error().code == Errc::kTimedOut || reply.error().code == Errc::kCancelled) return reply;
  // Any other error would make the client send the command again, as a new one.
  return fail(Errc::kTimedOut,
              fmt::format("the request may have taken effect: {}", reply.error().text()));
}

Result<ControllerReply> Controller::State::keep_trying(Task& task, const ControllerCommand& command,
                                                       Tries& tries, Instant deadline,
                                                       bool wait_until_applied) {
  const auto timed_out = [&] {
    return leads() || (group != nullptr && group->leader() != kNoBroker)
               ? fail(Errc::kTimedOut, "the controller did not respond in time")
               : fail(Errc::kUnavailable, "no leader of the cluster's metadata is known");
  };
  const Instant forgotten = runtime.now() + kForgottenAfter;
  for (;;) {
    if (stopping || group == nullptr || !group->quarantine().empty())
      return fail(Errc::kUnavailable,
                  "this broker's replica of the metadata is stopped or in quarantine");
    if (tries.term && !(leads() && group->term() == *tries.term)) return fail(Errc::kNotLeader);
    if (runtime.now() >= deadline) return timed_out();
    BrokerId leader = group->leader();
    // No leader contacts a broker that is not yet a member, so it asks the brokers it knows in
    // turn.
    const bool no_way =
        leader == kNoBroker || (leader != group->raft().self().node && !peers.connected(leader));
    const bool is_member = group->configuration().is_member(group->raft().self());
    const bool guessing = no_way && (!is_member || runtime.now() >= forgotten);
    if (guessing) leader = next_to_ask();
    if (!leads() && (leader == kNoBroker || leader == group->raft().self().node)) {
      const Result<> waited =
          changed.wait(task, guessing ? deadline : std::min(deadline, forgotten));
      if (!waited && waited.error().code == Errc::kCancelled) return fail(Errc::kCancelled);
      continue;
    }
    Result<Decided> decided;
    if (leads()) {
      // A first try that travels nowhere cannot be late.
      const auto since = tries.may_have_acted ? std::optional(tries.since) : std::nullopt;
      decided = decide_here(task, command, since, deadline, tries.term);
      if (!decided && decided.error().code != Errc::kNotLeader) tries.may_have_acted = true;
    } else {
      decided = ask(task, leader, command, tries,
                    guessing ? std::min(deadline, runtime.now() + kGuessTimeout) : deadline);
    }
    if (decided && decided->reply) {
      tries.may_have_acted = true;
      // The leader has applied it. Wait for the local image, which the caller reads next.
      const Result<> seen =
          wait_until_applied ? wait_applied(task, decided->index, deadline) : Result<>();
      if (seen) return *std::move(decided->reply);
      return seen.error().code == Errc::kTimedOut ? timed_out() : std::unexpected(seen.error());
    }
    if (decided && tries.may_have_acted)
      return fail(Errc::kTimedOut,
                  "the controller's answer was lost, so the request may have taken effect; it was "
                  "not repeated, because that could undo a later change");
    if (decided) {
      // The change was another's, and no try of this command is still on its way.
      tries.since = decided->index;
      continue;
    }
    if (!is_passing(decided.error().code)) return std::unexpected(std::move(decided).error());
    if (runtime.now() >= deadline) return timed_out();
    TRY(runtime.sleep_until(task, std::min(deadline, runtime.now() + kPause)));
  }
}

BrokerId Controller::State::next_to_ask() {
  std::set<BrokerId> known;
  for (const auto& [id, at] : self.addresses()) known.insert(id);
  for (const ReplicaId& member : group->configuration().members()) known.insert(member.node);
  known.erase(group->raft().self().node);
  if (known.empty()) return kNoBroker;
  return *std::next(known.begin(), static_cast<std::ptrdiff_t>(guesses++ % known.size()));
}

// One try at another broker. The result has no reply if the command must not be carried out as it
// was asked.
Result<Decided> Controller::State::ask(Task& task, BrokerId leader,
                                       const ControllerCommand& command, Tries& tries,
                                       Instant deadline) {
  if (!peers.connected(leader))
    return fail(Errc::kClosed, fmt::format("no link to node {}", leader.value));
  Result<Decided> decided = forward(task, leader, command, tries.since, deadline);
  // A release before 0.3 cannot tell a retry from a new command.
  if (!decided && decided.error().code == Errc::kUnsupported) {
    if (tries.may_have_acted && !is_harmless_twice(command)) return Decided{};
    decided = forward(task, leader, command, std::nullopt, deadline);
  }
  if (!decided && decided.error().code != Errc::kNotLeader &&
      decided.error().code != Errc::kNotFound && decided.error().code != Errc::kBusy)
    tries.may_have_acted = true;
  return decided;
}

// Forwards the command and waits until it is answered or the leader changes. A dead host neither
// answers nor closes the link; only a new election reveals it.
Result<Decided> Controller::State::forward(Task& task, BrokerId leader,
                                           const ControllerCommand& command,
                                           std::optional<LogIndex> since, Instant deadline) {
  ByteWriter question;
  question.u8(since ? kControllerFormatOfSince : kControllerFormat);
  if (since) question.i64(since->value);
  // An Instant means nothing to another node; what is left of the time does.
  question.i64((deadline - runtime.now()).ms());
  question.sized(encode_command(command).view());

  const BrokerId known = group->leader();
  std::optional<Result<Slice>> answer;
  Scope asking;
  runtime.spawn(asking, "controller/ask", [&](Task& t) {
    answer = peers.call(t, leader, kService, {Slice(question.view())}, deadline);
    changed.notify_all();
  });
  while (!answer && !stopping && group != nullptr && group->leader() == known) {
    const Result<> waited = changed.wait(task, deadline);
    if (!waited) break;
  }
  asking.cancel();
  asking.join(task);
  if (task.cancelled()) return fail(Errc::kCancelled);
  if (!answer || (!*answer && answer->error().code == Errc::kCancelled))
    return fail(Errc::kUnavailable,
                fmt::format("broker {} is no longer the metadata leader", leader.value));
  if (!*answer) return std::unexpected(answer->error());

  ByteReader in(**answer);
  const uint8_t format =
      TRY(read_format(in, kControllerFormat, kControllerFormatOfSince, "controller answer"));
  Decided decided{LogIndex(in.i64()), std::nullopt};
  if (format == kControllerFormat) decided.reply = TRY(decode_reply(in.bytes(in.left())));
  if (!in.done()) return fail(Errc::kCorrupt, "the controller's response is truncated or too long");
  return decided;
}

Result<Chain> Controller::State::serve(Task& task, ByteView body) {
  const Caller caller(*this);
  ByteReader in(body);
  const uint8_t format =
      TRY(read_format(in, kControllerFormat, kControllerFormatOfSince, "controller question"));
  std::optional<LogIndex> since;
  if (format == kControllerFormatOfSince) since = LogIndex(in.i64());
  const int64_t left_ms = in.i64();
  const ByteView encoded = in.sized();
  if (!in.done())
    return fail(Errc::kCorrupt, "a request to the controller is truncated or too long");
  const ControllerCommand command = TRY(decode_command(encoded));
  if (!leads()) return fail(Errc::kNotLeader);
  Decided decided = TRY(decide_here(
      task, command, since, runtime.now() + Duration::from_ms(std::max<int64_t>(left_ms, 0))));
  // The asker waits until it has applied the index. A node that is refused for its format level
  // or its role may be no member of group 0, and would wait for ever.
  if (std::holds_alternative<RegisterBrokerCommand>(command) && decided.reply &&
      (decided.reply->items.front().error == protocol::ErrorCode::kUnsupportedVersion ||
       decided.reply->items.front().error == protocol::ErrorCode::kInvalidRegistration))
    decided.index = LogIndex(0);
  ByteWriter head;
  head.u8(decided.reply ? kControllerFormat : kControllerFormatOfSince);
  head.i64(decided.index.value);
  if (!decided.reply) return Chain{Slice(head.view())};
  return Chain{Slice(head.view()), encode_reply(*decided.reply)};
}

DecisionContext Controller::State::decision_context() {
  DecisionContext context;
  if (self.alive) {
    context.alive = self.alive();
  } else {
    for (const auto& [id, broker] : speculative->brokers()) context.alive.push_back(id);
  }
  std::sort(context.alive.begin(), context.alive.end());
  for (const BrokerId id : context.alive) context.shards[id] = peers.shape_of(id).shards;
  context.shards[driver.self().node] = runtime.shard_count();
  if (self.alive_disks) context.alive_disks = self.alive_disks();
  if (self.formats) context.formats = self.formats();
  context.next_index = log.last_index() + 1;
  context.agreed_time = self.agreed_time ? self.agreed_time() : runtime.wall_now();
  context.default_partitions = options.default_partitions;
  context.default_replicas = options.default_replicas;
  context.pack_small_topics = options.pack_small_topics;
  context.random = &runtime.random();
  context.limits = options.limits;
  context.static_configs = options.static_configs;
  context.quorum = quorum();
  context.now = runtime.wall_now();
  context.is_first_id_block = speculative->next_producer_id() == inherited_producer_id;
  context.unfit = self.unfit;
  context.owes_rewind = self.owes_rewind;
  return context;
}

// Decides, appends, and waits until what the reply depends on is committed. Errors: kNotLeader
// (nothing took effect), kUnavailable, kTimedOut (it may have), kCancelled.
Result<Decided> Controller::State::decide_here(Task& task, const ControllerCommand& command,
                                               std::optional<LogIndex> since, Instant deadline,
                                               std::optional<Term> only_in) {
  TRY(prepare(task, deadline));
  if (only_in && *only_in != group->term()) return fail(Errc::kNotLeader);
  // From here to propose() nothing waits: index, image and term belong together.
  if (log.uncommitted_bytes() >
      drawn_limit(runtime, "controller.uncommitted", options.uncommitted_max, 0))
    return fail(Errc::kUnavailable, "too many metadata changes are waiting to be committed");
  DecisionContext context = decision_context();
  const EarlyRemovals early(*speculative, options.static_configs, command);
  Decision decision = decide(*speculative, early.rest(), context);
  early.refuse_in(decision.reply);
  bool overtaken = since && is_overtaken(decision.records, *since);
  if (overtaken) {
    // A retry whose first try took effect is answered as that was, unless more has happened.
    overtaken = !changes_nothing(decision.records);
    decision.records.clear();
  }

  // A reply without records, a refusal say, rests on all that was speculated so far: if that is cut
  // off, so is the reason for refusing. The leader's own no-op, at the least, stands there.
  EntryId rests_on = log.last();
  Entry entry;
  entry.payload = entry_or_refusal(command, decision);
  runtime.note(kNoteDecide, [&](Note& note) {
    note.says("decides {} after entry {} of term {}: ", command_name(command), rests_on.index.value,
              rests_on.term.value);
    describe_records(note, *speculative, decision.records);
    if (overtaken) note.text += "; the metadata has changed since the first attempt";
    for (const ItemReply& item : decision.reply.items)
      if (item.error != protocol::ErrorCode::kNone)
        note.text += fmt::format("; {}", protocol::error_name(item.error));
    if (!entry.payload.empty())
      note.about(subject::entries(kMetadataPartition.text(), context.next_index.value,
                                  context.next_index.value));
  });
  if (!entry.payload.empty()) {
    entry.meta.kind = EntryKind::kCommand;
    entry.meta.base_offset = log.next_offset();
    rests_on = TRY(group->propose(std::span(&entry, 1)));
    // A group of one may have moved its role while it took the entry; the entry's term decides
    // then.
    if (speculative) {
      CHECK(rests_on.index == context.next_index, "I-M1 decided for the place where it stands");
      for (const MetadataRecord& record : decision.records) {
        speculative_changes.note(*speculative, record, rests_on.index);
        CHECK(speculative->apply(record, rests_on.index), "I-M2 what is decided applies");
      }
    }
  } else if (!is_harmless_twice(command)) {
    // No commit will show that this leader's image is current. A deposed leader would acknowledge a
    // change as needless although its successor has stored another value.
    TRY(confirm_leads(task, deadline));
  }

  TRY(wait_applied(task, rests_on.index, deadline));
  const std::optional<Term> term = applied_term(rests_on.index);
  // Another leader's entry stands there: ours was never committed and never will be (Raft
  // paper, 5.3).
  if (term && *term != rests_on.term)
    return fail(Errc::kNotLeader, "a new metadata leader has discarded the change");
  if (!term)
    return fail(Errc::kUnavailable,
                "the outcome is unknown, because a snapshot has replaced the entry");
  log_caveats(decision.records);
  if (overtaken) return Decided{rests_on.index, std::nullopt};
  return Decided{rests_on.index, std::move(decision.reply)};
}

// It waits in short steps, because stop() waits for this call.
Result<> Controller::State::confirm_leads(Task& task, Instant deadline) {
  const Instant asked = runtime.now();
  for (const Term term = group->term(); !stopping && leads() && group->term() == term;) {
    Result<> confirmed =
        group->confirm_leads(task, asked, std::min(deadline, runtime.now() + 100_ms));
    if (confirmed || confirmed.error().code != Errc::kTimedOut || runtime.now() >= deadline)
      return confirmed;
  }
  return fail(Errc::kNotLeader);
}

bool Controller::State::is_overtaken(const std::vector<MetadataRecord>& records,
                                     LogIndex since) const {
  return std::ranges::any_of(records, [&](const MetadataRecord& record) {
    return changes.touched(*speculative, record, since) ||
           speculative_changes.touched(*speculative, record, since);
  });
}

bool Controller::State::changes_nothing(const std::vector<MetadataRecord>& records) const {
  // A rule is only added if it is absent, and only removed if it exists.
  if (std::holds_alternative<AddRule>(records.front()) ||
      std::holds_alternative<RemoveRule>(records.front()))
    return false;
  ClusterImage after = *speculative;
  for (const MetadataRecord& record : records)
    if (!after.apply(record, log.last_index() + 1)) return false;
  return after == *speculative;
}

QuorumView Controller::State::quorum() const {
  QuorumView view;
  view.leader = group->raft().self().node;
  view.epoch = group->term().value;
  view.committed_end = group->commit().value + 1;
  const Instant now = runtime.now();
  const int64_t wall_ms = runtime.wall_now().ms;
  for (const RaftGroup::MemberView& member : group->members()) {
    QuorumView::Member& out = view.members.emplace_back();
    out.replica = member.replica;
    out.voter = member.voter;
    out.end = member.match.value + 1;
    out.contact_ms = wall_ms - (now - member.last_contact).ms();
    if (member.match >= log.last_index()) out.caught_up_ms = out.contact_ms;
  }
  std::sort(view.members.begin(), view.members.end(),
            [](const auto& a, const auto& b) { return a.replica < b.replica; });
  return view;
}

// Makes sure that `speculative` holds the image plus all that the log holds beyond it, in this
// term.
Result<> Controller::State::prepare(Task& task, Instant deadline) {
  // Held while the log is read: what two fibers read at once would be applied twice.
  const Mutex::Lock lock = TRY(preparing.lock(task, deadline));
  if (!leads()) return fail(Errc::kNotLeader);
  const Term term = group->term();
  if (speculative && speculative_term == term) return {};

  ClusterImage next = image;
  speculative_changes = {};
  LogIndex reached = applied.index;
  while (reached < log.last_index()) {
    const Result<std::vector<Entry>> entries =
        log.read_entries(task, reached + 1, 1_MiB, drawn_limit(runtime, "log.reads", 1024, 1));
    if (!entries) {
      if (entries.error().code == Errc::kCancelled) return fail(Errc::kCancelled);
      return fail(Errc::kUnavailable, fmt::format("the end of the metadata log cannot be read: {}",
                                                  entries.error().text()));
    }
    if (!leads() || group->term() != term) return fail(Errc::kNotLeader);
    for (const Entry& entry : *entries) {
      reached = entry.meta.index;
      if (entry.meta.kind != EntryKind::kCommand) continue;
      // Another leader's records: if they do not fit, the applier will find the same, once they are
      // committed, and say so.
      const Result<std::vector<MetadataRecord>> records = decode_records(entry.payload);
      const bool fits = records && std::all_of(records->begin(), records->end(),
                                               [&](const MetadataRecord& record) {
                                                 speculative_changes.note(next, record, reached);
                                                 return next.apply(record, reached);
                                               });
      if (!fits)
        return fail(Errc::kUnavailable,
                    fmt::format("entry {} contradicts the earlier metadata", reached.value));
    }
  }
  speculative = std::move(next);
  speculative_term = term;
  inherited_producer_id = speculative->next_producer_id();
  return {};
}

Result<> Controller::State::wait_applied(Task& task, LogIndex index, Instant deadline) {
  while (applied.index < index) {
    if (stopping || group == nullptr || !group->quarantine().empty())
      return fail(Errc::kUnavailable,
                  "this broker's replica of the metadata is stopped or in quarantine");
    TRY(changed.wait(task, deadline));
  }
  return {};
}

// Logs a caveat on the deciding broker when an accepted setting does less than its name suggests.
void Controller::State::log_caveats(const std::vector<MetadataRecord>& records) {
  const auto log_inactive = [this](const ConfigMap& set) {
    for (const auto& [name, value] : set)
      if (const TopicConfigKey* key = find_setting(broker_config_keys(), name);
          key != nullptr && !key->acts)
        runtime.log().info("controller", "{}={} is stored but has no effect", name, escaped(value));
  };
  for (const MetadataRecord& record : records) {
    if (const auto* created = std::get_if<CreateTopic>(&record)) {
      const TopicRecord& topic = created->topic;
      // A majority of two replicas is both. The operator should learn that before one fails.
      if (topic.partitions.front().replicas.size() == 2)
        runtime.log().warn("controller",
                           "topic {0} has 2 replicas, so one stopped broker ends reads and writes "
                           "of a partition; `taffrail topic alter {0} --replicas 3` prevents that",
                           escaped(topic.name));
    } else if (const auto* of_broker = std::get_if<SetBrokerConfigs>(&record)) {
      log_inactive(of_broker->configs);
    } else if (const auto* set = std::get_if<SetConfigs>(&record)) {
      if (set->topic.is_zero()) log_inactive(set->configs);
    }
  }
}

}  // namespace taffrail
