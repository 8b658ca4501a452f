#include "sim/kafka/aimed/damage.h"

#include <algorithm>

#include "storage/promises.h"
#include "storage/store.h"
#include "storage/wal/format.h"
#include "storage/wal/scan.h"

namespace taffrail::sim {
namespace {

std::vector<DamageSite> entry_site(const Log& log, bool last) {
  const int64_t count = log.durable_index() - log.first_index() + 1;
  for (int64_t i = 0; i < count; ++i) {
    const auto place = log.place_of(last ? log.durable_index() - i : log.first_index() + i);
    if (place && place->segment != 0) return {{place->file, place->offset}};
  }
  return {};
}

// A drawn place in each of the files that are `meant`. The newest page is the likeliest.
template <class Meant>
std::vector<DamageSite> site_in_each(SimDisk& disk, Stream& draws, Meant meant) {
  std::vector<DamageSite> sites;
  for (const auto& [path, file] : disk.image().files()) {
    if (!meant(path)) continue;
    const std::vector<uint64_t> pages = DiskImage::pages_at_rest(*file);
    if (pages.empty()) continue;
    const bool newest = draws.hits(1, 2, "the last page");
    const uint64_t page = newest ? pages.back() : pages[draws.draw(pages.size(), "which page")];
    const uint64_t position = page * kPageBytes + DiskImage::beginning(*file, page).value_or(0);
    sites.push_back({path, std::min(position, file->size() - 1)});
  }
  return sites;
}

std::vector<DamageSite> vote_sites(const Log& log) {
  const auto [own, state] = log.places_of_hard_state();
  std::vector<DamageSite> sites;
  if (own.segment != 0) sites.push_back({own.file, own.offset});
  if (std::pair(state.segment, state.offset) > std::pair(own.segment, own.offset))
    sites.push_back({state.file, state.offset});
  return sites;
}

// In each copy, the first batch with the log's term and vote, and every batch behind it.
void add_journal_sites(SimDisk& disk, const std::string& directory, const Log& log,
                       std::vector<DamageSite>& sites) {
  const auto has_vote = [&](const PromiseRecord& record) {
    return record.key == log.key() && record.promise &&
           record.promise->hard == log.promise().hard_state();
  };
  for (const std::string_view name : kPromiseFiles) {
    const std::string path = fmt::format("{}/{}", directory, name);
    const Result<InodeRef> file = disk.image().find(path);
    if (!file) continue;
    const PromiseScan scan =
        parse_promises(as_bytes((*file)->read_durable(0, (*file)->size())), path, std::nullopt)
            .value_or(PromiseScan{});
    bool reached = false;
    for (const PromiseScan::Found& found : scan.batches) {
      reached = reached || std::ranges::any_of(found.batch.records, has_vote);
      if (reached) sites.push_back({path, found.position});
    }
  }
}

std::vector<DamageSite> one_site_of(const std::vector<DamageSite>& sites, Stream& draws) {
  if (sites.empty()) return {};
  return {sites[draws.draw(sites.size(), "which file")]};
}

}  // namespace

DiskPast remember(SimDisk& disk) {
  DiskPast past;
  for (const auto& [path, file] : disk.image().files())
    past[path] = DiskImage::durable_pages(*file);
  return past;
}

std::vector<DamageSite> find_sites(SimDisk& disk, const std::string& directory, const Log& log,
                                   Aim::In in, Stream& draws) {
  const auto is_journal = [&](const std::string& path) {
    return path.starts_with(directory + "/promises");
  };
  switch (in) {
    case Aim::In::kEnd:
    case Aim::In::kEarly:
      return entry_site(log, in == Aim::In::kEnd);
    case Aim::In::kJournal:
      return one_site_of(site_in_each(disk, draws, is_journal), draws);
    case Aim::In::kJournals:
      return site_in_each(disk, draws, is_journal);
    case Aim::In::kVote:
      return vote_sites(log);
    case Aim::In::kVotes: {
      std::vector<DamageSite> sites = vote_sites(log);
      add_journal_sites(disk, directory, log, sites);
      return sites;
    }
    case Aim::In::kSnapshot:
      return site_in_each(disk, draws, [&](const std::string& path) {
        return path.ends_with(log.key().text() + "/snapshot");
      });
    case Aim::In::kAnywhere:
      return one_site_of(site_in_each(disk, draws, [](const std::string&) { return true; }), draws);
    case Aim::In::kDisk:
      break;
  }
  return {};
}

std::vector<DamageSite> find_frames(SimDisk& disk, const StoreOptions& store,
                                    const std::function<bool(const WalFrame&)>& meant) {
  std::vector<DamageSite> sites;
  const std::string directory = store.directory + "/wal/";
  for (const auto& [path, file] : disk.image().files()) {
    if (!path.starts_with(directory)) continue;
    const std::optional<uint64_t> number = parse_wal_file_name(path.substr(directory.size()));
    const std::string content = file->read_durable(0, file->size());
    for (uint64_t at = kWalBlock; number && at < content.size(); at += kWalBlock) {
      const ByteView rest = as_bytes(content).subspan(at);
      const auto group = parse_wal_group_header(store.owner, *number, at, rest);
      if (!group || group->extent() > rest.size()) continue;
      const Slice body = unstamp_wal(rest.first(group->extent()), at);
      for (uint64_t in = group->frames_at(); in < group->size();) {
        const auto header = parse_wal_frame_header(store.owner, *number, body.view().subspan(in));
        if (!header) break;
        if (meant(header->frame)) sites.push_back({path, group->position_of(in)});
        in += kWalFrameHeaderSize + header->payload_size;
      }
    }
  }
  return sites;
}

bool damage(SimDisk& disk, const DamageSite& site, Aim::How how, const DiskPast& past,
            Stream& draws) {
  const Result<InodeRef> file = disk.image().find(site.path);
  if (!file || site.position >= (*file)->size()) return false;
  if (how == Aim::How::kFlip) return disk.rot_at(site.path, site.position, 40, 1, draws);
  const std::vector<PageRef> now = DiskImage::durable_pages(**file);
  std::vector<PageRef> then = now;
  if (how == Aim::How::kRevert) {
    const auto earlier = past.find(site.path);
    then = earlier == past.end() ? std::vector<PageRef>() : earlier->second;
    then.resize(now.size());
  } else {
    // Nothing that follows the zeros reveals them if they reach to the end.
    const auto first = then.begin() + static_cast<int64_t>(site.position / kPageBytes);
    std::fill(first, draws.hits(1, 2, "to the end") ? then.end() : first + 1, PageRef());
    // Zeros that begin with a group of the write-ahead log leave none of it to be missed.
    const PageRef& old = now[site.position / kPageBytes];
    if (!old.is_zero() && draws.hits(2, 3, "from its sector on"))
      std::copy_n(old.bytes(), site.position % kPageBytes / kTearBytes * kTearBytes, first->own());
  }
  bool changed = false;
  for (uint64_t page = 0; page < now.size(); ++page) {
    if (now[page].same_as(then[page])) continue;
    disk.replace_page(**file, page, then[page]);
    changed = true;
  }
  return changed;
}

}  // namespace taffrail::sim
