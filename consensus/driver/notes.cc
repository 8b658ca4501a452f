#include "consensus/driver/notes.h"

#include <fmt/core.h>

#include <algorithm>

#include "consensus/driver/state.h"
#include "storage/notes.h"

namespace taffrail {
namespace {

const NoteKind kNoteRequestVote("raft.request_vote");
const NoteKind kNotePreVote("raft.pre_vote");
const NoteKind kNoteVote("raft.vote");
const NoteKind kNoteRefuseVote("raft.refuse_vote");
const NoteKind kNoteSendVote("raft.send_vote");
const NoteKind kNoteVoteReply("raft.vote_reply");
const NoteKind kNoteReplicate("raft.replicate");
const NoteKind kNoteReject("raft.reject");
const NoteKind kNoteAck("raft.ack");
const NoteKind kNoteReportHeld("raft.report_held");
const NoteKind kNoteAppendReply("raft.append_reply");
const NoteKind kNoteTransfer("raft.transfer");
const NoteKind kNoteOfferSnapshot("raft.offer_snapshot");
const NoteKind kNotePollAnswer("raft.poll_answer");

std::string_view vote_word(bool pre) { return pre ? "pre-vote" : "vote"; }

// Returns the first message of type `Reply` among the effects, or null.
template <class Reply>
const Reply* reply_in(const Effects& effects) {
  for (const Effect& e : effects.list()) {
    const Message* message = nullptr;
    if (const auto* send = std::get_if<effect::Send>(&e)) message = &send->message;
    if (const auto* send = std::get_if<effect::SendOnceDurable>(&e)) message = &send->message;
    if (const auto* reply = std::get_if<Reply>(message)) return reply;
  }
  return nullptr;
}

[[gnu::cold]] void describe_vote(Note& note, const RaftGroupState& g, const ReplicaId& from,
                                 const VoteRequest& request, bool granted) {
  const Raft& raft = g.raft;
  note.says("{} {} its {} for term {} of {}: that log ends at {}, and its own at {}",
            granted ? "gives" : "refuses", node_text(from), vote_word(request.pre),
            request.term.value, g.key.text(), entry_text(request.last),
            entry_text(raft.log().last()))
      .about(subject::log(g.key.text()))
      .value("from", from.node.value);
  number_message(note, request);
  if (raft.in_doubt())
    note.text += "; it is in doubt, and claims " + entry_text(raft.doubt()->claim);
  if (granted) return;
  note.text += fmt::format("; it is in term {}", raft.term().value);
  if (raft.leader())
    note.text += ", led by " + node_text(*raft.leader());
  else if (raft.vote())
    note.text += ", and voted for " + node_text(*raft.vote());
}

// Null if the message is not noted as it leaves.
const NoteKind* kind_of_sent(const Message& message) {
  if (const auto* request = std::get_if<AppendRequest>(&message))
    return request->entries.empty() ? nullptr : &kNoteReplicate;
  if (const auto* reply = std::get_if<AppendReply>(&message))
    return reply->ok ? &kNoteAck : nullptr;
  if (const auto* reply = std::get_if<VoteReply>(&message))
    return reply->granted && !reply->pre ? &kNoteSendVote : nullptr;
  if (std::holds_alternative<HeldReply>(message)) return &kNoteReportHeld;
  if (std::holds_alternative<SnapshotReply>(message)) return &kNoteAck;
  if (std::holds_alternative<VoteRequest>(message)) return &kNoteRequestVote;
  if (std::holds_alternative<TimeoutNow>(message)) return &kNoteTransfer;
  if (std::holds_alternative<SnapshotOffer>(message)) return &kNoteOfferSnapshot;
  return nullptr;
}

[[gnu::cold]] void describe_sent(Note& note, const RaftGroupState& g, const ReplicaId& to,
                                 const Message& message) {
  const std::string log = g.key.text();
  const std::string peer = node_text(to);
  const int64_t term = term_of(message).value;
  const auto acknowledges = [&](LogIndex match) {
    note.says("acknowledges {} up to entry {} to {} in term {}; its log is durable up to entry {}",
              log, match.value, peer, term, g.log.durable_index().value)
        .about(subject::entries(log, std::min(g.raft.commit() + 1, match).value, match.value));
  };
  note.value("to", to.node.value);
  number_message(note, message);
  if (const auto* append = std::get_if<AppendRequest>(&message)) {
    note.says("sends {} {} of {} in term {}, committed up to entry {}", peer,
              entries_text(append->prev.index + 1, append->last()), log, term,
              append->commit.value);
    about_entries(note, g.key, append->entries.front(), append->entries.back());
  } else if (const auto* reply = std::get_if<AppendReply>(&message)) {
    acknowledges(reply->match);
  } else if (const auto* held = std::get_if<HeldReply>(&message)) {
    note.says(
            "reports to {} in term {} that it holds {} up to entry {} in memory; its log is "
            "durable up to entry {}",
            peer, term, log, held->held.value, g.log.durable_index().value)
        .about(subject::entries(log, g.log.durable_index().value + 1, held->held.value));
  } else if (const auto* installed = std::get_if<SnapshotReply>(&message)) {
    acknowledges(installed->match);
  } else if (const auto* offer = std::get_if<SnapshotOffer>(&message)) {
    note.says("offers {} a snapshot of {} up to {}, because its own log begins at entry {}", peer,
              log, entry_text(offer->last), g.log.first_index().value)
        .about(subject::entries(log, 1, offer->last.index.value));
  } else {
    note.about(subject::log(log));
    if (const auto* request = std::get_if<VoteRequest>(&message))
      note.says("asks {} for a {} for term {} of {}; its log ends at {}", peer,
                vote_word(request->pre), term, log, entry_text(request->last));
    else if (std::holds_alternative<VoteReply>(message))
      note.says("sends {} its vote for term {} of {}", peer, term, log);
    else
      note.says("asks {} to take over {} after term {}; its log ends at {}", peer, log, term,
                entry_text(g.log.last()));
  }
}

[[gnu::cold]] void describe_append_reply(Note& note, const RaftGroupState& g, const ReplicaId& from,
                                         const AppendReply& reply) {
  const std::string log = g.key.text();
  note.value("from", from.node.value);
  number_message(note, reply);
  if (!reply.ok) {
    note.says("learns that {}, in term {}, rejected entries of {}; the logs may agree up to {}",
              node_text(from), reply.term.value, log, entry_text(reply.hint))
        .about(subject::log(log));
    return;
  }
  LogIndex first = reply.match;
  for (const Progress& p : g.raft.progress())
    if (p.replica == from) first = std::min(first, p.match + 1);
  note.says("learns that {} has {} up to entry {}, acknowledged in term {}; it is {} in term {}",
            node_text(from), log, reply.match.value, reply.term.value, role_name(g.raft.role()),
            g.raft.term().value)
      .about(subject::entries(log, first.value, reply.match.value));
}

[[gnu::cold]] void describe_rejection(Note& note, const RaftGroupState& g, const ReplicaId& from,
                                      const AppendRequest& request) {
  const std::string log = g.key.text();
  note.says(
          "rejects an append of {} from {} in term {}, which follows {}: it is in term {}, and "
          "its log ends at {}",
          log, node_text(from), request.term.value, entry_text(request.prev), g.raft.term().value,
          entry_text(g.raft.log().last()))
      .about(subject::entries(log, request.prev.index.value, request.last().value))
      .value("from", from.node.value);
  number_message(note, request);
}

}  // namespace

void number_message(Note& note, const Message& message) {
  int64_t place = 0;
  if (const auto* append = std::get_if<AppendRequest>(&message))
    place = append->prev.index.value;
  else if (const auto* reply = std::get_if<AppendReply>(&message))
    place = reply->ok ? reply->match.value : -1;
  else if (const auto* request = std::get_if<VoteRequest>(&message))
    place = request->term.value * 2 + (request->pre ? 1 : 0);
  else if (const auto* vote = std::get_if<VoteReply>(&message))
    place = vote->granted && !vote->pre ? vote->term.value : -1;
  else
    return;
  note.value("message", place * 16 + static_cast<int64_t>(message.index()));
}

std::string node_text(const ReplicaId& replica) { return fmt::format("n{}", replica.node.value); }

void note_raft_sent(DriverState& driver, const PartitionKey& group, const ReplicaId& to,
                    const Message& message) {
  const NoteKind* kind = kind_of_sent(message);
  if (kind == nullptr) return;
  driver.runtime.note(*kind, [&](Note& note) {
    // A group that is being removed may still hand over its leadership.
    if (const RaftGroupState* g = driver.find(group))
      describe_sent(note, *g, to, message);
    else
      note.says("sends {} a last message of {}", node_text(to), group.text());
  });
}

void note_raft_reply(const RaftGroupState& g, const ReplicaId& from, const Message& message) {
  Runtime& runtime = g.driver.runtime;
  if (const auto* reply = std::get_if<AppendReply>(&message)) {
    runtime.note(kNoteAppendReply,
                 [&](Note& note) { describe_append_reply(note, g, from, *reply); });
  } else if (const auto* vote = std::get_if<VoteReply>(&message)) {
    runtime.note(kNoteVoteReply, [&](Note& note) {
      note.says("{} the {} of {} for {} in term {}; it is {} in term {}",
                vote->granted ? "receives" : "is refused", vote_word(vote->pre), node_text(from),
                g.key.text(), vote->term.value, role_name(g.raft.role()), g.raft.term().value)
          .about(subject::log(g.key.text()))
          .value("from", from.node.value);
      number_message(note, message);
    });
  } else if (const auto* answer = std::get_if<PollAnswer>(&message)) {
    runtime.note(kNotePollAnswer, [&](Note& note) {
      note.says("learns from its poll that {} of {}, in term {}, ends at {}", g.key.text(),
                node_text(from), answer->term.value, entry_text(answer->last))
          .about(subject::log(g.key.text()))
          .value("from", from.node.value);
    });
  }
}

void note_raft_decision(const RaftGroupState& g, const ReplicaId& from, const Message& message,
                        const Effects& effects) {
  Runtime& runtime = g.driver.runtime;
  if (const auto* append = std::get_if<AppendRequest>(&message)) {
    if (const auto* reply = reply_in<AppendReply>(effects); reply != nullptr && !reply->ok)
      runtime.note(kNoteReject, [&](Note& note) { describe_rejection(note, g, from, *append); });
  } else if (const auto* request = std::get_if<VoteRequest>(&message)) {
    const auto* reply = reply_in<VoteReply>(effects);
    const bool granted = reply != nullptr && reply->granted;
    const NoteKind& kind = request->pre ? kNotePreVote : granted ? kNoteVote : kNoteRefuseVote;
    runtime.note(kind, [&](Note& note) { describe_vote(note, g, from, *request, granted); });
  }
}

}  // namespace taffrail
