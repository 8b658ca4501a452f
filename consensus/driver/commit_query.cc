#include "consensus/driver/commit_query.h"

#include "consensus/driver/state.h"
#include "consensus/raft/wire.h"
#include "storage/notes.h"

namespace taffrail {
namespace {

const NoteKind kNoteAskCommit("raft.ask_commit");

constexpr Duration kCommitQueryTimeout = 500_ms;

}  // namespace

void ask_for_commit(Task& task, DriverState& driver, const PartitionKey& key) {
  RaftGroupState* g = driver.find(key);
  if (g == nullptr || driver.options.unclean) return;
  for (const ReplicaId& member : g->raft.configuration().members()) {
    if (member.node == driver.self.node || !driver.peers.connected(member.node)) continue;
    const EntryId last = g->raft.log().last();
    if (g->raft.commit() >= last.index) return;
    ByteWriter question;
    write_key(question, key);
    question.i64(last.index.value);
    question.i64(last.term.value);
    const Result<Slice> answer =
        driver.peers.call(task, member.node, "commit", {Slice(question.view())},
                          driver.runtime.now() + kCommitQueryTimeout);
    g = driver.find(key);
    if (g == nullptr || !g->quarantine.empty() || g->installing_snapshot) return;
    if (!answer) continue;
    ByteReader in(*answer);
    const EntryId committed{LogIndex(in.i64()), Term(in.i64())};
    if (!in.done() || committed.index <= g->raft.commit()) continue;
    Effects effects;
    g->raft.learn_commit(committed, driver.runtime.now(), effects);
    if (effects.empty()) continue;
    driver.runtime.note(kNoteAskCommit, [&](Note& note) {
      note.says("learns from n{} that {} of {} is committed", member.node.value,
                entry_text(committed), key.text())
          .about(subject::entries(key.text(), 0, committed.index.value));
    });
    driver.carry_out(*g, effects);
  }
}

Result<Chain> serve_commit(DriverState& driver, const Slice& body) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  const EntryId last{LogIndex(in.i64()), Term(in.i64())};
  if (!in.done() || last.index < LogIndex{})
    return fail(Errc::kCorrupt, "the request for the commit index is malformed");
  const RaftGroupState* g = driver.find(key);
  if (g == nullptr || !g->quarantine.empty() || g->raft.in_doubt() || g->awaits_repair())
    return Chain{};
  const std::optional<LogIndex> shared = g->raft.log().shared_below(last);
  const LogIndex index = std::min(shared.value_or(LogIndex{}), g->raft.commit());
  const std::optional<Term> term = g->raft.log().term_at(index);
  if (!term) return Chain{};
  ByteWriter out;
  out.i64(index.value);
  out.i64(term->value);
  return Chain{Slice(out.view())};
}

}  // namespace taffrail
