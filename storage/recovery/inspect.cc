#include "storage/recovery/inspect.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/crc32c.h"
#include "record/batch.h"
#include "storage/promises.h"
#include "storage/read_damaged.h"
#include "storage/segment/segment.h"
#include "storage/wal/scan.h"

namespace taffrail {

namespace {

std::string_view name_of(FrameKind kind) {
  switch (kind) {
    case FrameKind::kEntry:
    case FrameKind::kPlacedEntry:
      return "entry";
    case FrameKind::kTruncate:
      return "truncate";
    case FrameKind::kHardState:
      return "hard_state";
    case FrameKind::kState:
      return "state";
    case FrameKind::kDelete:
      return "delete";
  }
  return "unknown";
}

// An entry has the same size wherever its batch lies.
Result<InspectRow> frame_row(Task& task, File& file, const ScannedFrame& found) {
  InspectRow row{.position = found.at.offset,
                 .kind = std::string(name_of(found.frame.kind)),
                 .log = found.frame.key,
                 .sequence = found.frame.sequence,
                 .original = found.frame.original,
                 .meta = found.frame.meta,
                 .size_bytes = kWalFrameHeaderSize + found.payload_size};
  if (found.frame.kind != FrameKind::kPlacedEntry) return row;
  const Slice payload =
      found.payload_in(TRY(read_damaged(task, file, row.position, found.span())).view());
  // A running node may have written the file again since the scan.
  if (const auto batch = PlacedBatch::decode(payload);
      batch && crc32c(payload) == found.frame.payload_crc) {
    row.place = batch->place;
    row.size_bytes = kWalFrameHeaderSize + batch->place.size;
  }
  return row;
}

// An entry whose batch is in a data file stands at the position of its chunk.
InspectRow entry_row(const PartitionKey& key, const ChunkDirectory& chunk, const Envelope& e) {
  const bool placed = e.data_file != 0;
  return {.position = placed ? chunk.position : e.position,
          .kind = "entry",
          .log = key,
          .sequence = {},
          .original = {},
          .meta = e.meta,
          .size_bytes = e.size,
          .place = placed ? DataPlace{e.data_file, static_cast<uint32_t>(e.position), e.size}
                          : DataPlace{}};
}

Result<> inspect_wal(Task& task, Disk& disk, const std::string& path, uint64_t number,
                     InspectReport& report) {
  const auto file = TRY(disk.open(task, path, OpenMode::kRead));
  const WalFileScan scan = TRY(scan_wal_file(task, disk, path, number, std::nullopt));
  report.format = scan.header
                      ? fmt::format("write-ahead segment {} of disk {}, shard {}", number,
                                    scan.header->owner.disk.text(), scan.header->owner.shard)
                      : fmt::format("write-ahead segment {}", number);
  if (!scan.header)
    report.damage.push_back(
        {.file = path,
         .position = 0,
         .size_bytes = kWalBlock,
         .log = std::nullopt,
         .what = "the segment's header is damaged, or is left from an earlier use of the file"});
  for (const WalGroupHeader& group : scan.groups)
    report.rows.push_back({.position = group.position,
                           .kind = group.followed_by != 0 ? "end"
                                   : group.is_mark()      ? "mark"
                                                          : "group",
                           .log = std::nullopt,
                           .sequence = group.first,
                           .original = group.durable,
                           .meta = {},
                           .size_bytes = group.size()});
  for (const ScannedFrame& found : scan.frames)
    report.rows.push_back(TRY(frame_row(task, *file, found)));
  // No two rows of a segment begin at one place.
  std::sort(report.rows.begin(), report.rows.end(),
            [](const InspectRow& a, const InspectRow& b) { return a.position < b.position; });
  report.damage.insert(report.damage.end(), scan.corrected.begin(), scan.corrected.end());
  for (const BadStretch& bad : scan.bad)
    report.damage.push_back(
        {.file = path,
         .position = bad.position,
         .size_bytes = bad.size_bytes,
         .log = bad.logs && bad.logs->size() == 1 ? std::optional(bad.logs->front()) : std::nullopt,
         .what = bad.what});
  return {};
}

Result<> inspect_segment(Task& task, Disk& disk, const std::string& path, InspectReport& report) {
  const auto file = TRY(disk.open(task, path, OpenMode::kRead));
  std::string head(kSegmentHeaderSize, '\0');
  head.resize(TRY(file->read_at(task, 0, {reinterpret_cast<uint8_t*>(head.data()), head.size()})));
  const SegmentHeader header = TRY(parse_segment_header(as_bytes(head), path));
  report.format = fmt::format("segment of {} from index {}, offset {}", header.key.text(),
                              header.first.value, header.base.value);
  if (path.ends_with(".compacted"))
    report.format = fmt::format("compacted file {} of {}", header.first.value, header.key.text());
  SegmentScan scan = TRY(scan_segment(task, *file, header.key, header.seal));
  for (const ChunkDirectory& chunk : scan.chunks) {
    report.rows.push_back({.position = chunk.position,
                           .kind = "chunk",
                           .log = header.key,
                           .sequence = {},
                           .original = {},
                           .meta = {},
                           .size_bytes = chunk.end - chunk.position});
    report.rows.back().meta.index = chunk.first_index;
    report.rows.back().meta.base_offset = chunk.base_offset;
    for (const Envelope& e : chunk.envelopes)
      report.rows.push_back(entry_row(header.key, chunk, e));
  }
  for (Damage& damage : scan.damage) {
    damage.file = path;
    report.damage.push_back(std::move(damage));
  }
  return {};
}

// Whether any page that [begin, end) touches is all zeros. `pages` begins with a page.
bool touches_blank_page(ByteView pages, uint64_t begin, uint64_t end) {
  for (uint64_t at = begin / kDataPage * kDataPage; at < end && at + kDataPage <= pages.size();
       at += kDataPage)
    if (std::ranges::all_of(pages.subspan(at, kDataPage), [](uint8_t byte) { return byte == 0; }))
      return true;
  return false;
}

// Verifies a run up to its first bad batch. Deleted batches leave blank pages, which are no damage.
Result<> verify_run(Task& task, File& file, const RunHeader& run, InspectReport& report) {
  const uint64_t base = run.batches.position / kDataPage * kDataPage;
  const Slice pages =
      TRY(read_damaged(task, file, base, round_up_to(kDataPage, run.batches.end()) - base));
  const uint64_t end = std::min<uint64_t>(run.batches.end() - base, pages.size());
  for (uint64_t at = run.batches.position - base; at < end;) {
    const Result<BatchView> batch = BatchView::parse(pages.view().subspan(at, end - at));
    const uint64_t size = batch ? batch->size_bytes() : BatchLayout::kHeaderSize;
    if (!batch || !batch->check_crc()) {
      if (!touches_blank_page(pages, at, at + size))
        report.damage.push_back(
            {report.file, base + at, size, run.key,
             batch ? "the checksum of a batch does not match" : "a batch's header is damaged"});
      break;
    }
    at += size;
  }
  return {};
}

Result<> inspect_data(Task& task, Disk& disk, uint64_t number, InspectReport& report) {
  report.format = "data file";
  const auto file = TRY(disk.open(task, report.file, OpenMode::kRead));
  const uint64_t size = TRY(file->size(task));
  for (uint64_t at = 0; at < size; at += 1_MiB) {
    const Slice bytes = TRY(read_damaged(task, *file, at, 1_MiB));
    for (const RunHeader& run : find_runs(number, at, bytes)) {
      InspectRow& row = report.rows.emplace_back();
      row.position = run.batches.position;
      row.kind = "run";
      row.log = run.key;
      row.meta.index = run.lowest;
      row.size_bytes = run.batches.size;
      if (run.batches.end() > size)
        report.damage.push_back({report.file, size, run.batches.end() - size, run.key,
                                 "the file ends inside a run of batches"});
      else
        TRY(verify_run(task, *file, run, report));
    }
  }
  return {};
}

Result<> inspect_promises(Task& task, Disk& disk, InspectReport& report) {
  if (!TRY(disk.exists(task, report.file))) return fail(Errc::kNotFound, report.file);
  report.format = "a copy of the journal of promises";
  const PromiseScan scan = TRY(scan_promises(task, disk, report.file, std::nullopt));
  for (const auto& [position, batch] : scan.batches) {
    const auto add = [&](std::string_view kind, std::optional<PartitionKey> log, EntryMeta meta) {
      report.rows.push_back({position, std::string(kind), log, batch.covered, {}, meta});
    };
    add("batch", std::nullopt, {});
    for (const auto& [key, promise] : batch.records) {
      EntryMeta term;
      if (promise) term.term = promise->hard.term;
      add(!promise ? "delete" : promise->hard.vote ? "vote" : "term", key, term);
      if (promise && promise->config) add("membership", key, promise->config->meta);
    }
  }
  if (scan.flaw) report.damage.push_back(*scan.flaw);
  return {};
}

}  // namespace

Result<InspectReport> inspect_file(Task& task, Disk& disk, std::string_view path, size_t max_rows) {
  InspectReport report;
  report.file = path;
  const std::string_view name =
      path.substr(path.rfind('/') == std::string_view::npos ? 0 : path.rfind('/') + 1);
  if (const auto number = parse_wal_file_name(name)) {
    TRY(inspect_wal(task, disk, report.file, *number, report));
  } else if (std::ranges::count(kPromiseFiles, name) > 0) {
    TRY(inspect_promises(task, disk, report));
  } else if (const auto data = parse_data_file_name(name)) {
    TRY(inspect_data(task, disk, *data, report));
  } else if (Segment::parse_file_name(name) ||
             Segment::parse_file_name(name, Segment::Kind::kCompacted)) {
    TRY(inspect_segment(task, disk, report.file, report));
  } else {
    return fail(Errc::kInvalid,
                fmt::format("{} is named neither like a write-ahead segment (16 hexadecimal digits "
                            "and .wal) nor like a segment (20 digits and .log), a data file "
                            "or a copy of the journal (promises-1, promises-2)",
                            path));
  }
  report.truncated = report.rows.size() > max_rows;
  if (report.truncated) report.rows.resize(max_rows);
  return report;
}

}  // namespace taffrail
