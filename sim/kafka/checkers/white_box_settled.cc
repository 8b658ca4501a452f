// What a cluster has to look like once it has settled: places, identities, epochs, and every log
// and state beside those of the other replicas.
#include <fmt/core.h>

#include <algorithm>

#include "base/crc32c.h"
#include "consensus/driver/driver.h"
#include "controller/controller.h"
#include "node/shard/shard.h"
#include "node/startup/identity.h"
#include "partition/command.h"
#include "partition/producers/producers.h"
#include "partition/tier/tiering.h"
#include "record/batch.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/checkers/inspect.h"
#include "sim/kafka/checkers/white_box.h"
#include "storage/compaction/compacted_file.h"

namespace taffrail::sim {
namespace {

bool could_not_restore(const SimDisk& disk) {
  const DiskFaultStats& faults = disk.faults();
  return faults.taken_files > 0 && faults.failed_syncs + faults.failed_writes + faults.full > 0;
}

std::string producer_text(const ProducerTable& table, ProducerId id) {
  const auto found = table.applied().find(id);
  if (found == table.applied().end()) return fmt::format("no producer {}", id.value);
  const ProducerState& state = found->second;
  return fmt::format("producer {} in epoch {} with {} remembered batches up to entry {}, and {}",
                     id.value, state.epoch.value, state.count(), state.last_entry.index.value,
                     state.open == kNoOffset
                         ? "no open transaction"
                         : fmt::format("a transaction open since offset {}", state.open.value));
}

// A cut forgets transactions that committed after the log's prefix, so AbortedRange::stable may be
// higher on that replica. Ranges below `start` concern no record.
Slice comparable_producers(ProducerTable table, Offset start) {
  ByteWriter out;
  table.apply_start(start);
  for (const AbortedRange& range : table.aborted().all())
    for (const int64_t field : {range.producer.value, range.first.value, range.marker.value})
      out.i64(field);
  table.apply_start(Offset(INT64_MAX));
  out.bytes(table.encode().view());
  return Slice(out.view());
}

// A compacted file has no aborted records, so a range counts from its first batch after the file.
// A replica that took its state from one which had compacted further knows no more than that.
Slice comparable_after_file(ProducerTable table, Offset end, const AppliedLog& history) {
  ByteWriter out;
  for (const AbortedRange& range : table.aborted().all())
    for (const auto& [index, entry] : history) {
      if (entry.meta.kind != EntryKind::kBatch) continue;
      const BatchView batch = *BatchView::of(entry.payload);
      if (batch.base_offset() >= range.marker) break;
      if (batch.base_offset() < std::max(end, range.first) || batch.is_control() ||
          batch.producer_id() != range.producer)
        continue;
      for (const int64_t field :
           {range.producer.value, batch.base_offset().value, range.marker.value})
        out.i64(field);
      break;
    }
  out.bytes(comparable_producers(std::move(table), Offset(INT64_MAX)).view());
  return Slice(out.view());
}

// A topic's policy may have changed since some of its replicas compacted their logs.
bool was_compacted(const SimCluster& cluster, const Partition& partition) {
  for (uint32_t i = 0; i < cluster.broker_count(); ++i)
    if (const RaftGroup* replica = cluster.replica(i, partition.key());
        replica && replica->log().compacted())
      return true;
  return partition.config().compacted;
}

// A state that was cut is exact again only when the replay has caught up. After a loss, the audit
// judges a replica's producers by its responses.
bool has_exact_state(const LossJudge& losses, const Partition& partition,
                     const AppliedLog& history) {
  const bool may_be_replaying = partition.log().prefix().index > LogIndex(0) && !history.empty() &&
                                partition.applied().index < history.rbegin()->first &&
                                !partition.log_start_is_current();
  return !may_be_replaying && !losses.has_lost(partition.key());
}

void replay_for_producers(const Entry& entry, ProducerTable& table) {
  table.apply_possible_loss(entry);
  if (entry.meta.kind == EntryKind::kBatch)
    table.apply(BatchView::parse(entry.payload).value(), entry.meta.id());
  if (entry.meta.kind != EntryKind::kCommand) return;
  const auto command = PartitionCommand::decode(entry.payload);
  if (!command) return;
  if (command->forgets_producers) table.forget_all();
  for (const auto& [id, newest] : command->producers) table.apply_expiry(id, newest);
  if (command->kind == PartitionCommand::Kind::kBeginTransaction)
    table.apply_begin(command->producer, {command->transaction, entry.meta.index});
}

ProducerTable producers_of_history(const AppliedLog& history, LogIndex last) {
  ProducerTable table;
  for (const auto& [index, entry] : history)
    if (index <= last) replay_for_producers(entry, table);
  return table;
}

// I-S5: names the first difference between a replica's producers and those of a replay.
Violation other_producers(uint32_t broker, const ProducerTable& live,
                          const ProducerTable& replayed) {
  Violation wrong("I-S5 replay", "a replica's producer state differs from a replay of its log");
  for (const ProducerTable* table : {&replayed, &live})
    for (const auto& [id, state] : table->applied())
      if (!live.applied().contains(id) || !replayed.applied().contains(id) ||
          live.applied().at(id) != replayed.applied().at(id))
        return std::move(wrong)
            .about(subject::producer(id.value))
            .about(entry_at(state.last_entry.index.value))
            .seen("a replay", "gives " + producer_text(replayed, id))
            .seen(broker_name(broker), "has " + producer_text(live, id));
  const auto rest_of = [](const ProducerTable& table) {
    std::string text = "the aborted offsets";
    for (const AbortedRange& range : table.aborted().all())
      text += fmt::format(" {}..{}", range.first.value, range.marker.value);
    return text;
  };
  return std::move(wrong)
      .seen("a replay", "gives " + rest_of(replayed))
      .seen(broker_name(broker), "has " + rest_of(live));
}

}  // namespace

// I-S9: a log is where its owner looks for it, however often the number of shards has changed.
std::optional<Violation> WhiteBox::check_places(uint32_t broker) const {
  const std::vector<BrokerShard*> shards = cluster_.node(broker)->shards();
  for (uint32_t i = 0; i < shards.size(); ++i) {
    if (shards[i]->store() == nullptr) continue;
    for (const Log* log : shards[i]->store()->logs())
      if (shard_of(log->key(), shards[i]->runtime().shape()) != ShardId(i))
        return violated("I-S9 a log's place", "broker {} has {} on shard {} of {}", broker + 1,
                        log->key().text(), i, shards.size());
  }
  return std::nullopt;
}

// I-S13: each of a node's directories holds its identity twice.
std::optional<Violation> WhiteBox::check_identity(uint32_t broker) const {
  World& world = cluster_.world();
  const NodeId node = cluster_.broker(broker);
  for (BrokerShard* shard : cluster_.node(broker)->shards())
    if (!shard->directory_failure().empty()) return std::nullopt;
  for (uint32_t d = 0; d < world.disk_count(node); ++d) {
    std::optional<std::string> said;
    for (const std::string_view name : {kIdentityFile, kIdentityCopyFile}) {
      const Result<InodeRef> file = world.disk(node, d).image().find(name);
      const std::string text = file ? (*file)->read_durable(0, (*file)->size()) : "";
      // The start that missed the copy, or its end, may have found no way to write it. That broker
      // goes on, and its next start tries again.
      const bool is_taken = said && text.size() < said->size() && said->starts_with(text);
      if (is_taken && could_not_restore(world.disk(node, d))) break;
      if (!file)
        return violated("I-S13 identity", "broker {} has no {} in its directory {}", broker + 1,
                        name, d + 1);
      if ((*file)->harmed(0, (*file)->size())) break;
      if (said && *said != text)
        return violated("I-S13 identity",
                        "{} of broker {} in its directory {} says something else than {}", name,
                        broker + 1, d + 1, kIdentityFile);
      said = text;
    }
  }
  return std::nullopt;
}

// I-D2 and I-R3: the same bytes at the same place on every replica. I-S8: what damage took is back.
// I-S1: what is read back is what its envelope says. I-S2: offsets dense. I-S5: live producers are
// what a replay of the log gives.
std::vector<Violation> WhiteBox::check_settled(const std::vector<bool>& damaged,
                                               const std::function<bool(uint32_t)>& refuses) {
  std::vector<Violation> out;
  Logs logs;
  States states;
  World& world = cluster_.world();
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (!cluster_.serving(i)) continue;
    if (auto wrong = check_places(i)) out.push_back(std::move(*wrong));
    // A broker that leaves the cluster writes the copy first, and then the file.
    (void)world.run_until([&] { return !cluster_.serving(i) || !check_identity(i); }, 10_s);
    if (!cluster_.serving(i)) continue;
    if (auto wrong = check_identity(i)) out.push_back(std::move(*wrong));
    std::string unreadable;
    bool whole = read_logs(i, logs, states, out, unreadable);
    for (int tries = 0; tries < 60 && !whole && damaged[i] && out.empty() && !world.failure();
         ++tries) {
      world.run_for(500_ms);
      if (cluster_.serving(i)) whole = read_logs(i, logs, states, out, unreadable);
    }
    if (!whole && damaged[i] && !cluster_.serving(i) && refuses(i)) continue;
    if (!whole) out.push_back(violated("unrepaired", "{} (I-S8)", unreadable));
  }
  return out;
}

namespace {

// I-D6: an epoch ends where the first entry of a later one begins; one without entries, where the
// one before it does.
std::optional<Violation> check_epochs(const Log& log, const std::vector<EntryMeta>& walked) {
  // Retention may have moved its start meanwhile.
  if (walked.empty() || log.first_stored() > walked.front().index) return std::nullopt;
  for (size_t i = 1; i < walked.size(); ++i)
    if (walked[i].term < walked[i - 1].term)
      return violated("I-D6 epochs", "entry {} is of an older term than the one before it",
                      walked[i].index.value)
          .about(entry_at(walked[i].index.value));
  size_t next = 0;
  for (Term term = walked.front().term; term < walked.back().term; term = term + 1) {
    while (walked[next].term <= term) ++next;
    // A restore skips very many terms.
    if (term > walked[next - 1].term + 1) term = walked[next].term - 1;
    const auto said = log.epoch_end_offset(term);
    const std::pair true_end(walked[next - 1].term, walked[next].base_offset);
    if (!said || *said != true_end)
      return violated("I-D6 epochs", "epoch {} ends at offset {}, but the log's lookup returns {}",
                      term.value, true_end.second.value, said ? said->second.value : -1)
          .about(entry_at(walked[next].index.value));
  }
  return std::nullopt;
}

// I-S3: by time, the first batch that reaches it; asked for the times of some batches, and for just
// after them.
std::optional<Violation> check_times(Task& task, Log& log, const std::vector<EntryMeta>& walked) {
  const Offset end = walked.empty() ? Offset(0) : walked.back().next_offset();
  const size_t stride = walked.size() / 5 + 1;
  for (size_t i = 0; i < walked.size(); i += stride) {
    if (walked[i].kind != EntryKind::kBatch) continue;
    for (const int64_t time : {walked[i].max_timestamp, walked[i].max_timestamp + 1}) {
      const Offset start = log.start_offset();
      const auto found = log.find_batch_by_time(task, time, end);
      if (!found) return std::nullopt;  // Unreadable: told elsewhere, or cancelled.
      if (log.start_offset() != start) return std::nullopt;  // Retention moved it meanwhile.
      const auto first = std::find_if(walked.begin(), walked.end(), [&](const EntryMeta& meta) {
        return meta.kind == EntryKind::kBatch && meta.max_timestamp >= time &&
               meta.next_offset() > log.start_offset();
      });
      const LogIndex is = *found ? (*found)->meta.index : LogIndex(0);
      const LogIndex should = first == walked.end() ? LogIndex(0) : first->index;
      if (is != should)
        return violated("I-S3 time lookup",
                        "the first batch that reaches time {} is entry {}, but the log's lookup "
                        "returns entry {}; the newest record of the former has the time {}",
                        time, should.value, is.value,
                        first == walked.end() ? -1 : first->max_timestamp)
            .about(entry_at(should.value));
    }
  }
  return std::nullopt;
}

}  // namespace

// I-R5: replicas that applied the same entries have the same state.
void WhiteBox::compare_state(States& states, const PartitionKey& key, LogIndex at, uint32_t broker,
                             Slice state, std::vector<Violation>& out) const {
  const auto [it, fresh] = states.try_emplace({key, at}, broker, state);
  if (!fresh && it->second.second != state)
    out.push_back(
        violated("I-R5 state machine safety",
                 "brokers {} and {} have applied {} up to entry {}, "
                 "and their states differ",
                 it->second.first + 1, broker + 1, key.text(), at.value)
            .seen(broker_name(it->second.first),
                  fmt::format("has a state of {} bytes", it->second.second.size()))
            .seen(broker_name(broker), fmt::format("has a state of {} bytes", state.size())));
}

// I-R5 of group 0: the same image everywhere, and what the log gives.
void WhiteBox::check_image(Task& task, uint32_t broker, States& states,
                           std::vector<Violation>& out) {
  const Controller* controller = cluster_.node(broker)->controller();
  if (controller == nullptr) return;
  const LogIndex at = controller->applied();
  compare_state(states, kMetadataPartition, at, broker, controller->image().encode(), out);
  if (const auto replayed = controller->replay(task);
      replayed && !(*replayed == controller->image()))
    out.push_back(violated("I-R5 state machine safety",
                           "the metadata of broker {} at entry {} is not what "
                           "its log gives",
                           broker + 1, at.value)
                      .about(subject::log(kMetadataPartition.text())));
}

// Holds the compacted file and the producers against all that was ever applied. `walked` gets the
// file's entries. Errors: the file cannot be read.
Result<std::optional<Violation>> WhiteBox::check_compacted(Task& task, uint32_t broker,
                                                           const Partition& partition,
                                                           std::vector<EntryMeta>& walked) {
  const std::shared_ptr<CompactedFile> file = partition.log().compacted();
  if (!file) return std::nullopt;
  const std::vector<Entry> entries = TRY(read_whole(task, file));
  for (const Entry& entry : entries) walked.push_back(entry.meta);
  if (losses_.has_gaps(partition.key())) return std::nullopt;
  const AppliedLog& history = (*applied_)[partition.key()];
  const Offset start = partition.view().log_start;
  const KeyedLog keyed(history, losses_.cut_off(partition.key()));
  if (auto wrong = keyed.check_file(entries, start, file->state().next_offset)) return wrong;
  // It neither leads nor serves until another replica has sent the table.
  if (partition.awaits_producer_table() || !has_exact_state(losses_, partition, history))
    return std::nullopt;
  ProducerTable replayed = producers_of_history(history, partition.applied().index);
  const ProducerTable& live = partition.producer_table();
  for (Offset stable; const AbortedRange& range : live.aborted().all()) {
    if (range.first < stable)
      return violated("I-S5 replay", "a search for aborted transactions ends before the one at {}",
                      range.first.value);
    stable = std::max(stable, range.stable);
  }
  const Offset from = std::max(start, partition.log().prefix_offset());
  if (comparable_producers(replayed, from) == comparable_producers(live, from) ||
      comparable_after_file(replayed, from, history) == comparable_after_file(live, from, history))
    return std::nullopt;
  return other_producers(broker, live, replayed);
}

// False, and why, if something could not be read; what was read and is wrong goes to `out`.
bool WhiteBox::read_logs(uint32_t i, Logs& logs, States& states, std::vector<Violation>& out,
                         std::string& unreadable) {
  unreadable = fmt::format("the logs of broker {} could not be read", i + 1);
  bool whole = true;
  const bool ended = cluster_.world().try_fiber(
      cluster_.broker(i),
      [&](Task& task, Runtime&) {
        taffrail::Node* node = cluster_.node(i);
        if (node == nullptr) return;
        check_image(task, i, states, out);
        // In a run that did not settle some may be on their way to other brokers.
        const std::vector<Partition*> partitions = node->partitions();
        std::vector<std::shared_ptr<void>> held;
        for (Partition* partition : partitions) held.push_back(partition->hold());
        for (Partition* partition : partitions) {
          Log& log = partition->log();
          const auto where = fmt::format("{}-{} on broker {}", partition->topic_name(),
                                         partition->key().partition, i + 1);
          const auto report = [&](Violation wrong) {
            wrong.place = where;
            out.push_back(in_partition(std::move(wrong), partition->key().text()));
          };
          ProducerTable replayed;
          std::optional<Offset> next_offset;
          std::vector<EntryMeta> walked;
          const std::shared_ptr<CompactedFile> compacted = log.compacted();
          const auto front = check_compacted(task, i, *partition, walked);
          if (!front) {
            unreadable = fmt::format("{}: {}", where, front.error().text());
            whole = false;
            return;
          }
          if (*front) report(**front);
          for (LogIndex next = log.first_index(); next <= log.committed();) {
            const auto entries = log.read_entries(task, next, 1_MiB, 1000);
            // Retention took what was to be read next: from the beginning that there is now.
            if (!entries && entries.error().code == Errc::kOutOfRange && next < log.first_index()) {
              next = log.first_index();
              replayed = {};
              next_offset.reset();
              walked.clear();
              continue;
            }
            if (!entries) {
              unreadable =
                  fmt::format("{}: entry {}: {}", where, next.value, entries.error().text());
              whole = false;
              return;
            }
            for (const Entry& entry : *entries) {
              next = entry.meta.index + 1;
              if (entry.meta.index > log.committed()) break;
              if (next_offset && entry.meta.base_offset != *next_offset)
                report(violated("I-S2 dense offsets", "entry {} begins at offset {} instead of {}",
                                entry.meta.index.value, entry.meta.base_offset.value,
                                next_offset->value)
                           .about(entry_at(entry.meta.index.value)));
              next_offset = entry.meta.next_offset();
              walked.push_back(entry.meta);
              if (entry.meta.kind == EntryKind::kBatch) {
                const auto batch = BatchView::parse(entry.payload);
                if (!batch || !batch->check_crc() ||
                    batch->base_offset() != entry.meta.base_offset) {
                  report(violated("I-S1 read-back", "entry {} is not the batch that was written",
                                  entry.meta.index.value)
                             .about(entry_at(entry.meta.index.value)));
                  continue;
                }
                if (batch->leader_epoch() != entry.meta.term.value)
                  report(violated("I-D6 epochs",
                                  "the batch at offset {} has epoch {}, but its entry has term {}",
                                  entry.meta.base_offset.value, batch->leader_epoch(),
                                  entry.meta.term.value)
                             .about(entry_at(entry.meta.index.value)));
              }
              replay_for_producers(entry, replayed);
              const Stored mine{entry.meta, crc32c(entry.payload), i};
              const auto [it, fresh] = logs[partition->key()].emplace(entry.meta.index, mine);
              if (!fresh && (!(it->second.meta == mine.meta) || it->second.crc != mine.crc))
                report(violated("I-D2 one value",
                                "entry {} differs between broker {} and broker {}",
                                entry.meta.index.value, it->second.broker + 1, i + 1)
                           .about(entry_at(entry.meta.index.value)));
            }
          }
          if (auto wrong = check_epochs(log, walked); wrong && log.compacted() == compacted)
            report(*wrong);
          if (auto wrong = check_times(task, log, walked); wrong && log.compacted() == compacted)
            report(*wrong);
          const AppliedLog& history = (*applied_)[partition->key()];
          if (!has_exact_state(losses_, *partition, history)) continue;
          // It may have gone on while something was read.
          const bool comparable =
              log.first_index() == LogIndex(1) && partition->applied().index == log.committed() &&
              (walked.empty() ? LogIndex{} : walked.back().index) == log.committed();
          replayed.apply_start(partition->tiering().local_start());
          const ProducerTable& live = partition->producer_table();
          if (comparable &&
              (replayed.applied() != live.applied() || !(replayed.aborted() == live.aborted())))
            report(other_producers(i, live, replayed));
          const LogIndex at = partition->applied().index;
          // Each replica drops aborted ranges when it has compacted their records.
          const Offset from = was_compacted(cluster_, *partition)
                                  ? Offset(INT64_MAX)
                                  : partition->tiering().local_start();
          const Slice state = comparable_producers(live, from);
          compare_state(states, partition->key(), at, i, state, out);
          if (comparable) continue;
          replayed = producers_of_history(history, at);
          if (comparable_producers(replayed, from) != state)
            report(other_producers(i, live, replayed));
        }
      },
      30_s);
  return ended && whole;
}

std::optional<Violation> WhiteBox::check_scrubbed(const std::vector<bool>& of) {
  std::optional<Violation> found;
  for (uint32_t i = 0; i < cluster_.broker_count() && !found; ++i) {
    if (!of[i] || !cluster_.serving(i)) continue;
    inspect_on(cluster_.world(), cluster_.broker(i), [&](Task& task, Runtime&) {
      for (BrokerShard* shard : cluster_.node(i)->shards()) {
        if (shard->store() == nullptr) continue;
        for (Log* log : shard->store()->logs())
          if (log->snapshot().id() && !found && shard->driver()->find(log->key()) != nullptr)
            if (const auto read = log->snapshot().read(task);
                !read && read.error().code == Errc::kCorrupt)
              found = violated("I-S12 a scrub", "broker {} does not know that {}", i + 1,
                               read.error().text());
      }
      for (Partition* partition : cluster_.node(i)->partitions()) {
        const auto held = partition->hold();
        Log& log = partition->log();
        // What is known to be bad is passed over.
        const auto seen = log.scrub(task, log.first_stored(), UINT32_MAX);
        if (seen && seen->bad > 0 && !found)
          found = violated("I-S12 a scrub",
                           "broker {} holds damaged records of {} that it does not know of", i + 1,
                           partition->key().text());
      }
    });
  }
  return found;
}

}  // namespace taffrail::sim
