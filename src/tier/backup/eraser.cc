#include "tier/backup/eraser.h"

#include <algorithm>

#include "tier/object/writer.h"

namespace taffrail::tier::backup {
namespace {

const NoteKind kNoteRemainder("tier.put_remainder");

/// A pass reads so many new footers of a line, and the next goes on.
constexpr int kReadsOfLineMax = 8;
constexpr size_t kErasedAtOnce = 16;
constexpr Duration kWholeObjectTime = 5_min;

}  // namespace

void Eraser::see(Task& task, const s3::Listed& listed) {
  const std::optional<ObjectKey> key = parse_key(listed.key);
  if (!key) return;
  if (const std::pair generation(LineKey(key->partition, key->line), key->id.generation);
      generation != line_.generation)
    line_ = {generation};
  const Offset start = rule_.unneeded_below(*key, listed.modified, nullptr);
  if (start == Offset(0) || start >= key->id.end || rule_.goes_soon(*key)) return;
  // Tails and uncommitted uploads overlap the table's objects, so several may hold the start. But
  // such an object would hold all that lies between the start and its own end.
  // One that ends no later may come from a history that a rewind has abandoned.
  if (listed.size_bytes <= line_.live_bytes && key->id.end > line_.live_end) return;
  const std::pair name(key->id.random, key->remainder);
  if (!figures_.outlines.contains(name)) {
    if (line_.reads++ >= kReadsOfLineMax) return;
    pause_();
    const Result<Footer> footer =
        read_footer_at(task, *steward_.bucket, listed.key, steward_.soon());
    if (!footer) return;  // The next pass tries again.
    const Block& last = footer->blocks.back();
    figures_.outlines[name] = {footer->first(), last.position + last.size_bytes};
  }
  const ObjectOutline outline = outlines_[name] = figures_.outlines[name];
  if (outline.first < start) {
    found_.push_back({listed, *key});
  } else if (outline.first >= line_.live_end) {
    line_.live_bytes += outline.batch_bytes;
    line_.live_end = key->id.end;
  }
}

std::vector<Offset> Eraser::ask_starts(Task& task, std::span<const Found> objects) const {
  std::set<TopicId> topics;
  for (const Found& one : objects) topics.insert(one.key.partition.topic);
  const Reports present = steward_.ask_confirmed(task, topics);
  std::vector<Offset> starts;
  for (const Found& one : objects)
    starts.push_back(
        rule_.unneeded_below(one.key, one.listed.modified, report_of(present, one.key.partition)));
  return starts;
}

Result<> Eraser::store_remainder(Task& task, Found& object, Offset start) {
  Runtime& runtime = steward_.runtime();
  s3::Bucket& bucket = *steward_.bucket;
  const ObjectKey& key = object.key;
  const auto memory = TRY(steward_.shard.reserve(task, 2 * object.listed.size_bytes));
  const Instant deadline = runtime.now() + kWholeObjectTime;
  const Slice bytes =
      TRY(bucket.get(task, object.listed.key, ByteCount{0}, object.listed.size_bytes, deadline))
          .bytes;
  Result<Footer> footer;
  std::optional<Remainder> rest;
  runtime.compute(task, [&] {
    footer = parse_object(bytes, start);  // No verification reports damage below the start.
    if (footer && (footer->line != key.line || footer->id != key.id)) footer = fail(Errc::kCorrupt);
    if (footer) rest = make_remainder(bytes, *footer, start);
  });
  if (!footer) return std::unexpected(footer.error());
  // The batch that holds the start stays, as in the log.
  figures_.outlines[{key.id.random, rest ? rest->first : key.remainder}] = {start};
  if (!rest) return {};
  const std::string name =
      folder_of(steward_.archive.name, key.partition) + name_of(key.line, key.id, rest->first);
  runtime.note(kNoteRemainder, [&](Note& note) {
    note.says("stores {}, which lacks the deleted records of its object", name)
        .about(subject::log(key.partition.text()));
  });
  TRY(bucket.put(task, name, rest->bytes, deadline));
  TRY(read_footer_at(task, bucket, name, deadline));
  object.remainder = rest->first;
  return {};
}

Result<> Eraser::erase(Task& task, Refusals& refusals,
                       const std::function<Result<>(const std::vector<std::string>&)>& remove) {
  figures_.outlines = std::move(outlines_);
  for (std::span<Found> left(found_); !left.empty();) {
    const std::span<Found> some = left.first(std::min(left.size(), kErasedAtOnce));
    left = left.subspan(some.size());
    std::vector<Offset> starts = ask_starts(task, some);
    for (size_t i = 0; i < some.size(); ++i) {
      pause_();
      TRY(steward_.check_current());
      if (starts[i] == Offset(0)) continue;
      // A damaged object stays as it is, for an operator to put back.
      const Result<> stored = store_remainder(task, some[i], starts[i]);
      if (stored || !is_lost(stored.error())) TRY(refusals.pass(stored));
    }
    // The copies may have taken minutes, and a removal must follow its leader's answer at once.
    starts = ask_starts(task, some);
    std::vector<std::string> keys;
    for (size_t i = 0; i < some.size(); ++i)
      if (some[i].remainder > some[i].key.remainder && some[i].remainder <= starts[i])
        keys.push_back(some[i].listed.key);
    TRY(remove(keys));
  }
  return {};
}

}  // namespace taffrail::tier::backup
