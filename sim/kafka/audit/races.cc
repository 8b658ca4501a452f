// How often clients and timers have met. A campaign requires each meeting in some of its runs.
#include "sim/kafka/audit/group_story.h"
#include "sim/kafka/audit/items.h"

namespace taffrail::sim {
namespace {

// A request without a response would overlap all later entries.
bool is_under_way(const Exchange& call, const Applied& entry) {
  return call.answered != Instant::never() && call.may_cause(entry, /*succeeded=*/true);
}

bool is_writing(const Evidence& evidence, ProducerId producer, const Applied& entry) {
  for (const auto& call : evidence.calls<protocol::ProduceRequest>()) {
    if (!is_under_way(call, entry)) continue;
    for (const auto& item : items_of(call.request.topic_data)) {
      const Slice bytes = item.fields->records.flat();
      if (const auto batch = BatchView::parse(bytes); batch && batch->producer_id() == producer)
        return true;
    }
  }
  return false;
}

// The abort of a transaction that its producer has not asked for.
bool races_with_timeout(const Evidence& evidence, const LedgerBatch& marker) {
  bool wants_commit = false;
  for (const auto& call : evidence.calls<protocol::EndTxnRequest>()) {
    if (call.request.producer_id != marker.producer || !is_under_way(call, marker)) continue;
    if (!call.request.committed) return false;
    wants_commit = true;
  }
  return wants_commit || is_writing(evidence, marker.producer, marker);
}

uint64_t races_with_sessions(const GroupStory& story) {
  uint64_t count = 0;
  for (size_t at = 1; at < story.rosters.size(); ++at)
    count += std::ranges::count_if(story.contacts, [&](const Contact& contact) {
      const bool stays = contact.kind == Contact::Kind::kHeartbeat ||
                         contact.kind == Contact::Kind::kCommit ||
                         (contact.kind == Contact::Kind::kConsumerHeartbeat && contact.epoch > 0);
      return stays && is_under_way(*contact.call, story.rosters[at]) &&
             story.rosters[at - 1].find(contact.member) != nullptr &&
             story.rosters[at].find(contact.member) == nullptr;
    });
  return count;
}

}  // namespace

void count_races(const Evidence& evidence, std::map<std::string, uint64_t>& reached) {
  for (const auto& [key, log] : evidence.logs) {
    for (const LedgerCommand& command : log.commands)
      if (command.kind == LedgerCommand::Kind::kExpire &&
          is_writing(evidence, command.producer, command))
        ++reached["races with a producer's expiry"];
    for (const LedgerBatch& batch : log.batches)
      if (batch.marker && !batch.marker->commit && races_with_timeout(evidence, batch))
        ++reached["races with a transaction's timeout"];
  }
  for (const auto& [id, story] : tell_stories(evidence))
    reached["races with a session's end"] += races_with_sessions(story);
}

}  // namespace taffrail::sim
