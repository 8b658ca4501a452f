#include "tier/cold/borrowed.h"

#include <algorithm>

namespace taffrail::tier {
namespace {

const NoteKind kNoteReadBorrowed("tier.read_borrowed");
const NoteKind kNoteCopyBorrowed("tier.copy_borrowed");

/// They leave half of the uploads' memory to new records.
constexpr size_t kBorrowedCopiersMax = 2;
constexpr Duration kBorrowedRequestTime = 30_s;

}  // namespace

Partition* BorrowedCopier::borrower(const PartitionKey& key) const {
  Partition* partition = broker_.find_partition(key);
  if (partition == nullptr || !partition->leads_with_all_applied()) return nullptr;
  const auto state = partition->tiering().applied();
  if (!state || state->copied_end >= state->borrowed_end) return nullptr;
  // Until its promotion, the restore may not have set the log start.
  const TopicRecord* topic = broker_.controller().image().find_topic(key.topic);
  if (topic == nullptr || topic->mirror.is_being_recovered()) return nullptr;
  return partition;
}

void BorrowedCopier::look() {
  std::erase_if(copies_, [this](const auto& one) {
    return !one.second.is_active && borrower(one.first) == nullptr;
  });
  for (const Partition* partition : broker_.partitions()) {
    const PartitionKey& key = partition->key();
    if (borrower(key) == nullptr || std::exchange(copies_[key].is_active, true)) continue;
    queue_.push_back(key);
    if (workers_ == kBorrowedCopiersMax) continue;
    ++workers_;
    broker_.runtime().spawn(scope_, "tier/borrowed", [this](Task& task) { run(task); });
  }
}

// The partitions take turns, because the source's retention removes the oldest objects of each.
void BorrowedCopier::run(Task& task) {
  const LowPriority low_priority(task);
  while (!queue_.empty() && !task.cancelled()) {
    const PartitionKey key = queue_.front();
    queue_.pop_front();
    const Result<> copied = copy_next(task, key);
    copies_[key] = {copied.has_value(), copied ? "" : copied.error().text()};
    if (borrower(key) == nullptr)
      copies_.erase(key);
    else if (copied)
      queue_.push_back(key);
  }
  --workers_;
}

Result<> BorrowedCopier::copy_next(Task& task, const PartitionKey& key) {
  Runtime& runtime = broker_.runtime();
  Partition* partition = borrower(key);
  if (partition == nullptr) return {};
  const ColdTable table = cold_table_of(*partition);
  const ReadView view = partition->view();
  const Offset from = std::max(table.state->copied_end, view.log_start);
  Offset end = table.state->borrowed_end;
  if (from < end) {
    const FooterSource footers =
        objects_.footers(task, table, runtime.now() + kBorrowedRequestTime);
    const TierRow row = TRY(find_row(table.state->rows, from, footers));
    runtime.note(kNoteReadBorrowed, [&](Note& note) {
      note.says("copies the borrowed object of {} with offset {}", key.text(), from.value)
          .about(subject::log(key.text()));
    });
    TRY(copy_object(task, table, row.object, from));
    end = row.end;
  }
  partition = borrower(key);
  if (partition == nullptr) return {};
  runtime.note(kNoteCopyBorrowed, [&](Note& note) {
    note.says("has copied the borrowed objects of {} up to offset {} of {}", key.text(), end.value,
              table.state->borrowed_end.value)
        .about(subject::log(key.text()));
  });
  const auto raise = [end](TierState& state) -> Result<> {
    state.copied_end = std::max(state.copied_end, std::min(end, state.borrowed_end));
    return {};
  };
  const std::shared_ptr<void> held = partition->hold();
  return partition->tiering().change(task, view.epoch, raise, runtime.now() + kBorrowedRequestTime);
}

Result<> BorrowedCopier::copy_object(Task& task, const ColdTable& table, const ObjectId& id,
                                     Offset from) {
  Runtime& runtime = broker_.runtime();
  const auto deadline = [&] { return runtime.now() + kBorrowedRequestTime; };
  const auto own = TRY(shard_.buckets().own(task, runtime.now(), deadline()));
  const auto archive = archive_of(broker_.controller().image());
  if (!archive) return fail(Errc::kUnavailable, "the metadata names no archive");
  const std::string folder = folder_of(archive->name, table.key);
  const ColdObjects::Whole object = TRY(objects_.whole(task, table, id, kBorrowedRequestTime));
  // The source may have erased records that its backup no longer keeps.
  TRY(object.footer.check_holds(from));
  TRY(own->put(task, folder + object.footer.name(), object.bytes, deadline()));
  TRY(read_footer(task, *own, folder, table.state->line, id, deadline()));
  // This copy becomes the only one, so it rests on the same proofs as a local drop.
  TRY(shard_.buckets().own(task, runtime.now(), deadline()));
  return {};
}

void BorrowedCopier::report(TierReply& reply) const {
  for (const auto& [key, copy] : copies_)
    if (const Partition* partition = borrower(key); partition != nullptr && !copy.trouble.empty())
      reply.findings.push_back(
          {"upload behind", cold_subject(*partition),
           "its history cannot be copied from the backup's bucket: " + copy.trouble, true});
}

void BorrowedCopier::stop(Task& task) {
  scope_.cancel();
  scope_.join(task);
}

}  // namespace taffrail::tier
