#include "consensus/driver/send.h"

#include "consensus/driver/notes.h"
#include "consensus/driver/state.h"

namespace taffrail {

// On the link: u32 size of the envelope, the envelope, the payloads. docs/internals/formats.md,
// "Raft messages".
Chain RaftOutbox::make(const PartitionKey& group, const ReplicaId& to, const Message& message,
                       std::span<const Entry> entries) {
  note_raft_sent(driver_, group, to, message);
  if (driver_.owner.on_step) {
    const RaftSent sent{driver_.self, to, message};
    driver_.owner.on_step(group, &sent);
  }
  payload_sizes_.clear();
  for (const Entry& entry : entries)
    payload_sizes_.push_back(static_cast<uint32_t>(entry.payload.size()));
  head_.clear();
  head_.u32(0);
  write_envelope(head_, group, driver_.self, to, message, payload_sizes_);
  head_.patch_u32(0, static_cast<uint32_t>(head_.size() - 4));
  Chain parts;
  parts.reserve(2 + entries.size());
  parts.push_back(Slice(head_.view()));
  // The follower verifies batches (I-R17), so the link need not read the last run of them again.
  size_t summed = entries.size();
  while (summed > 0 && entries[summed - 1].meta.kind == EntryKind::kBatch) --summed;
  for (size_t i = 0; i < entries.size(); ++i) {
    if (i == summed) parts.emplace_back();
    if (!entries[i].payload.empty()) parts.push_back(entries[i].payload);
  }
  return parts;
}

void RaftOutbox::send(const PartitionKey& group, const ReplicaId& to, const Message& message,
                      std::span<const Entry> entries) {
  Chain parts = make(group, to, message, entries);
  if (entries.empty()) return driver_.peers.send(to.node, PeerKind::kRaft, std::move(parts));
  // Only AppendSenders sends entries, and it waits for space.
  driver_.peers.send_paced(to.node, PeerKind::kRaft, std::move(parts));
}

// Delays a commit notice. A lone record would otherwise cost each follower an extra message that it
// does not act on, and the next entries carry the commit index anyway.
void RaftOutbox::defer_commit_notice(const PartitionKey& group, const ReplicaId& to,
                                     const CommitNotice& notice) {
  const bool first = notices_.empty();
  notices_.insert_or_assign({to, group}, notice);
  if (first) wake_.notify_one();
}

void RaftOutbox::run_notices(Task& task) {
  while (!task.cancelled()) {
    if (notices_.empty()) {
      if (!wake_.wait(task)) return;
      continue;
    }
    if (!driver_.runtime.sleep_for(task, driver_.options.commit_notice_delay)) return;
    for (const auto& [where, notice] : std::exchange(notices_, {})) {
      const RaftGroupState* g = driver_.find(where.second);
      if (g == nullptr || !g->quarantine.empty()) continue;
      if (g->raft.role() == Role::kLeader && g->raft.term() == notice.term)
        send(g->key, where.first, notice);
    }
  }
}

}  // namespace taffrail
