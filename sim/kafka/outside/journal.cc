#include "sim/kafka/outside/journal.h"

#include "base/crc32c.h"
#include "sim/kafka/outside/replay.h"
#include "sim/kafka/outside/story.h"

namespace taffrail::sim::outside {
namespace {

constexpr std::string_view kJournalMagic = "taffrail journal 1\n";
constexpr size_t kJournalFrameHeadBytes = 12;

// The length has a checksum of its own, so that damage to it is not taken for a cut.
std::string framed(std::string_view body) {
  ByteWriter out;
  out.u32(static_cast<uint32_t>(body.size()));
  out.u32(crc32c(as_bytes(body)));
  out.u32(crc32c(out.view()));
  out.bytes(as_bytes(body));
  return out.take();
}

std::unexpected<Error> damaged_at(size_t position, std::string_view flaw) {
  return fail(Errc::kCorrupt, fmt::format("the journal is damaged at byte {}: {}", position, flaw));
}

// Returns nothing if the file ends before the frame does.
Result<std::optional<std::string_view>> take_frame(std::string_view file, size_t& position) {
  const ByteView rest = as_bytes(file.substr(position));
  if (rest.size() < kJournalFrameHeadBytes) return std::nullopt;
  ByteReader in(rest);
  const uint32_t size_bytes = in.u32();
  const uint32_t checksum = in.u32();
  if (in.u32() != crc32c(rest.first(8)))
    return damaged_at(position, "the checksum of an entry's length is wrong");
  if (size_bytes > in.left()) return std::nullopt;
  const ByteView body = in.bytes(size_bytes);
  if (crc32c(body) != checksum) return damaged_at(position, "the checksum of an entry is wrong");
  position += kJournalFrameHeadBytes + size_bytes;
  return as_text(body);
}

std::optional<JournalEntry> parse_entry(std::string_view body, Duration previous) {
  using Kind = JournalEntry::Kind;
  ByteReader in(as_bytes(body));
  JournalEntry entry;
  entry.kind = static_cast<Kind>(in.u8());
  entry.at.ns = in.i64();
  entry.id = in.u64();
  entry.number = in.u32();
  entry.bytes = as_text(in.bytes(in.left()));
  if (!in.ok() || entry.kind > Kind::kEnd || entry.at < previous ||
      entry.at > previous + kCheckpointInterval * 2 ||
      (entry.kind == Kind::kOpened && entry.number >= 3 * kBrokers))
    return std::nullopt;
  return entry;
}

}  // namespace

bool is_journal(std::string_view bytes) {
  // One wrong byte must not turn a journal into a scenario with a puzzling error.
  if (bytes.size() < kJournalMagic.size()) return bytes.starts_with("taffrail j");
  size_t wrong = 0;
  for (size_t i = 0; i < kJournalMagic.size(); ++i) wrong += bytes[i] != kJournalMagic[i] ? 1 : 0;
  return wrong <= 2;
}

std::string journal_head(const RunSpec& spec) {
  return std::string(kJournalMagic) + framed(spec.build) + framed(encode(spec));
}

std::string journal_frame(const JournalEntry& entry) {
  ByteWriter out;
  out.u8(static_cast<uint8_t>(entry.kind));
  out.i64(entry.at.ns);
  out.u64(entry.id);
  out.u32(entry.number);
  out.bytes(as_bytes(entry.bytes));
  return framed(as_text(out.view()));
}

Result<Journal> read_journal(std::string_view bytes, std::string_view build) {
  if (!bytes.starts_with(kJournalMagic)) return damaged_at(0, "its first line is wrong");
  size_t position = kJournalMagic.size();
  const auto writer = TRY(take_frame(bytes, position));
  if (writer && *writer != build)
    return fail(Errc::kUnsupported,
                fmt::format("the journal was written by another build ({}), and this is {}; replay "
                            "it with that build, or run the application again",
                            shown(*writer), shown(build)));
  const auto described = TRY(take_frame(bytes, position));
  if (!described) return damaged_at(bytes.size(), "it ends before the description of its run does");
  Result<RunSpec> spec = decode_spec(*described);
  if (!spec || !check_spec(*spec)) return damaged_at(position, "it describes no valid run");
  Journal journal{*std::move(spec), {}};
  for (Duration previous; !journal.is_whole(); previous = journal.entries.back().at) {
    const size_t start = position;
    const auto body = TRY(take_frame(bytes, position));
    if (!body) return journal;
    const std::optional<JournalEntry> entry = parse_entry(*body, previous);
    if (!entry) return damaged_at(start, "an entry is invalid or out of order");
    journal.entries.push_back(*entry);
  }
  if (position != bytes.size()) return damaged_at(position, "bytes follow its last entry");
  return journal;
}

}  // namespace taffrail::sim::outside
