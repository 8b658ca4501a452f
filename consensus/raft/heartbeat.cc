#include "consensus/raft/heartbeat.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "consensus/raft/wire.h"

namespace taffrail {

namespace {

constexpr uint8_t kHeartbeatFormat = 1;
// A heartbeat that carries a difference. No other message uses this format.
constexpr uint8_t kDifferenceFormat = 2;
constexpr size_t kKeyBytes = 16 + 4;
constexpr size_t kListingBytes = kKeyBytes + 8 + 20;
// The number of heartbeats whose send time is kept. Responses to older ones are useless.
constexpr size_t kMaxUnanswered = 64;

uint64_t digest_of(const Listing& listing) {
  uint64_t h = mix64(listing.group.topic.high, listing.group.topic.low);
  h = mix64(h, static_cast<uint64_t>(listing.group.partition));
  h = mix64(h, static_cast<uint64_t>(listing.term.value));
  h = mix64(h, static_cast<uint64_t>(listing.leader.node.value));
  h = mix64(h, listing.leader.disk.high);
  return mix64(h, listing.leader.disk.low);
}

void write_digest(ByteWriter& out, const ListDigest& digest) {
  out.u64(digest.count);
  out.u64(digest.sum);
}

ListDigest read_digest(ByteReader& in) {
  ListDigest digest;
  digest.count = in.u64();
  digest.sum = in.u64();
  return digest;
}

Result<size_t> read_count(ByteReader& in, size_t element_bytes) {
  const size_t count = in.u32();
  if (count > kMaxListings) {
    return fail(Errc::kTooLarge, fmt::format("heartbeat: a list of {} groups is too long", count));
  }
  if (in.left() < count * element_bytes) return fail(Errc::kCorrupt, "heartbeat: truncated");
  return count;
}

Result<uint8_t> read_format(ByteReader& in, uint8_t newest) {
  const uint8_t format = in.u8();
  if (!in.ok()) return fail(Errc::kCorrupt, "heartbeat: empty");
  if (format < kHeartbeatFormat || format > newest) {
    return fail(Errc::kUnsupported, fmt::format("heartbeat format {} is not supported", format));
  }
  return format;
}

void write_listings(ByteWriter& out, const std::vector<Listing>& list) {
  out.reserve(out.size() + 4 + list.size() * kListingBytes);
  out.u32(static_cast<uint32_t>(list.size()));
  for (const Listing& listing : list) {
    write_key(out, listing.group);
    out.i64(listing.term.value);
    write_replica(out, listing.leader);
  }
}

Result<std::vector<Listing>> read_listings(ByteReader& in) {
  const size_t count = TRY(read_count(in, kListingBytes));
  std::vector<Listing> list;
  list.reserve(count);
  for (size_t i = 0; i < count; ++i) {
    Listing listing;
    listing.group = read_key(in);
    listing.term = Term(in.i64());
    listing.leader = read_replica(in);
    if (listing.term < Term(0) || listing.term > Term(INT32_MAX))
      return fail(Errc::kCorrupt, "heartbeat: a term is out of range");
    if (i > 0 && !(list.back().group < listing.group))
      return fail(Errc::kCorrupt, "heartbeat: the list is not sorted");
    list.push_back(listing);
  }
  return list;
}

void write_groups(ByteWriter& out, const std::vector<PartitionKey>& groups) {
  out.u32(static_cast<uint32_t>(groups.size()));
  for (const PartitionKey& group : groups) write_key(out, group);
}

Result<std::vector<PartitionKey>> read_groups(ByteReader& in) {
  const size_t count = TRY(read_count(in, kKeyBytes));
  std::vector<PartitionKey> groups;
  groups.reserve(count);
  for (size_t i = 0; i < count; ++i) groups.push_back(read_key(in));
  return groups;
}

// A group that appeared twice would be taken out of the receiver's digest twice.
Result<ListDifference> read_difference(ByteReader& in) {
  ListDifference difference;
  difference.listed = TRY(read_listings(in));
  difference.dropped = TRY(read_groups(in));
  for (size_t i = 0; i < difference.dropped.size(); ++i) {
    const PartitionKey& group = difference.dropped[i];
    if (i > 0 && !(difference.dropped[i - 1] < group))
      return fail(Errc::kCorrupt, "heartbeat: the dropped groups are not sorted");
    if (std::ranges::binary_search(difference.listed, group, std::less<>(), &Listing::group))
      return fail(Errc::kCorrupt, "heartbeat: a group is both listed and dropped");
  }
  return difference;
}

}  // namespace

void ListDigest::add(const Listing& listing) {
  ++count;
  sum += digest_of(listing);
}

void ListDigest::remove(const Listing& listing) {
  --count;
  sum -= digest_of(listing);
}

bool HeartbeatSender::lead(const Listing& listing) {
  const auto [at, is_new] = listings_.try_emplace(listing.group, listing);
  if (!is_new && at->second == listing) return false;
  if (!is_new) digest_.remove(std::exchange(at->second, listing));
  digest_.add(listing);
  note_change(listing.group);
  return true;
}

bool HeartbeatSender::drop(const PartitionKey& group) {
  const auto at = listings_.find(group);
  if (at == listings_.end()) return false;
  digest_.remove(at->second);
  listings_.erase(at);
  note_change(group);
  return true;
}

// The whole list is shorter than so many changes. This also bounds them while a peer is silent.
void HeartbeatSender::note_change(const PartitionKey& group) {
  changes_[group] = sequence_ + 1;
  if (changes_.size() > listings_.size()) start_over();
}

void HeartbeatSender::start_over() {
  whole_from_ = sequence_ + 1;
  changes_.clear();
}

Heartbeat HeartbeatSender::next(Instant now, bool differences) {
  Heartbeat heartbeat{.sequence = ++sequence_, .digest = digest_, .list = std::nullopt};
  if (whole_from_ || (!changes_.empty() && !differences)) {
    auto& list = heartbeat.list.emplace();
    list.reserve(listings_.size());
    for (const auto& [group, listing] : listings_) list.push_back(listing);
  } else if (!changes_.empty()) {
    ListDifference& difference = heartbeat.difference.emplace();
    for (const auto& [group, first_sent] : changes_) {
      const auto at = listings_.find(group);
      at == listings_.end() ? difference.dropped.push_back(group)
                            : difference.listed.push_back(at->second);
    }
  }
  sent_.emplace(sequence_, now);
  if (sent_.size() > kMaxUnanswered) sent_.erase(sent_.begin());
  return heartbeat;
}

std::optional<Instant> HeartbeatSender::on_answer(const HeartbeatAnswer& answer) {
  const auto at = sent_.find(answer.sequence);
  if (at == sent_.end()) return std::nullopt;
  const Instant sent = at->second;
  sent_.erase(sent_.begin(), std::next(at));
  if (answer.need_list) {
    start_over();
    return sent;
  }
  // The peer has the list as it was at that heartbeat.
  if (whole_from_ && answer.sequence >= *whole_from_) whole_from_.reset();
  std::erase_if(changes_, [&](const auto& change) { return change.second <= answer.sequence; });
  return sent;
}

// A list that does not match its digest is ignored. The old one stays and ages.
void HeartbeatReceiver::take_list(const std::vector<Listing>& list, const ListDigest& expected,
                                  Heard& heard) {
  ListDigest digest;
  for (const Listing& listing : list) digest.add(listing);
  if (digest != expected) return;
  // Both are sorted, and mostly equal.
  auto old = listings_.begin();
  const auto drop_old = [&] {
    refused_.erase(old->first);
    old = listings_.erase(old);
  };
  for (const Listing& listing : list) {
    while (old != listings_.end() && old->first < listing.group) drop_old();
    const bool known = old != listings_.end() && old->first == listing.group;
    if (!known || old->second != listing) {
      old = listings_.insert_or_assign(old, listing.group, listing);
      heard.fresh.push_back(listing);
      refused_.erase(listing.group);
    }
    ++old;
  }
  while (old != listings_.end()) drop_old();
  digest_ = digest;
}

// The digest proves that the result is the sender's list, whatever was lost or repeated before.
void HeartbeatReceiver::take_difference(const ListDifference& difference,
                                        const ListDigest& expected, Heard& heard) {
  ListDigest digest = digest_;
  for (const PartitionKey& group : difference.dropped)
    if (const Listing* old = find(group)) digest.remove(*old);
  for (const Listing& listing : difference.listed) {
    if (const Listing* old = find(listing.group)) digest.remove(*old);
    digest.add(listing);
  }
  if (digest != expected) return;
  for (const PartitionKey& group : difference.dropped) {
    listings_.erase(group);
    refused_.erase(group);
  }
  for (const Listing& listing : difference.listed) {
    if (const Listing* old = find(listing.group); old != nullptr && *old == listing) continue;
    listings_.insert_or_assign(listing.group, listing);
    heard.fresh.push_back(listing);
    refused_.erase(listing.group);
  }
  digest_ = expected;
}

HeartbeatReceiver::Heard HeartbeatReceiver::on_heartbeat(const Heartbeat& heartbeat, Instant now) {
  Heard heard;
  heard.answer.sequence = heartbeat.sequence;
  const bool late = last_sequence_ && heartbeat.sequence <= *last_sequence_;
  if (!late) last_sequence_ = heartbeat.sequence;
  if (heartbeat.list && !late) take_list(*heartbeat.list, heartbeat.digest, heard);
  if (heartbeat.difference && !late)
    take_difference(*heartbeat.difference, heartbeat.digest, heard);
  heard.answer.digest = digest_;
  heard.answer.need_list = digest_ != heartbeat.digest;
  if (!heard.answer.need_list && !late) heard_ = now;
  heard.answer.refused = refused();
  return heard;
}

std::vector<PartitionKey> HeartbeatReceiver::refused() const {
  std::vector<PartitionKey> groups;
  groups.reserve(refused_.size());
  for (const auto& [group, refused] : refused_) groups.push_back(group);
  return groups;
}

std::optional<Instant> HeartbeatReceiver::heard(const PartitionKey& group, Term term) const {
  const Listing* listing = find(group);
  if (!listing || listing->term != term) return std::nullopt;
  return heard_;
}

const Listing* HeartbeatReceiver::find(const PartitionKey& group) const {
  const auto at = listings_.find(group);
  return at == listings_.end() ? nullptr : &at->second;
}

void HeartbeatReceiver::refuse(const PartitionKey& group) {
  if (listings_.contains(group)) refused_[group] = true;
}

std::string encode_heartbeat(const Heartbeat& heartbeat) {
  ByteWriter out;
  out.u8(heartbeat.difference ? kDifferenceFormat : kHeartbeatFormat);
  out.u64(heartbeat.sequence);
  write_digest(out, heartbeat.digest);
  if (heartbeat.difference) {
    write_listings(out, heartbeat.difference->listed);
    write_groups(out, heartbeat.difference->dropped);
    return out.take();
  }
  out.u8(heartbeat.list ? 1 : 0);
  if (heartbeat.list) write_listings(out, *heartbeat.list);
  return out.take();
}

Result<Heartbeat> decode_heartbeat(ByteView bytes) {
  ByteReader in(bytes);
  const uint8_t format = TRY(read_format(in, kDifferenceFormat));
  Heartbeat heartbeat;
  heartbeat.sequence = in.u64();
  heartbeat.digest = read_digest(in);
  if (format == kDifferenceFormat) {
    heartbeat.difference = TRY(read_difference(in));
  } else {
    const uint8_t has_list = in.u8();
    if (has_list > 1) return fail(Errc::kCorrupt, "heartbeat: a flag is neither 0 nor 1");
    if (has_list == 1) heartbeat.list = TRY(read_listings(in));
  }
  if (!in.done()) return fail(Errc::kCorrupt, "heartbeat: the message has the wrong length");
  return heartbeat;
}

std::string encode_heartbeat_answer(const HeartbeatAnswer& answer) {
  ByteWriter out;
  out.u8(kHeartbeatFormat);
  out.u64(answer.sequence);
  write_digest(out, answer.digest);
  out.u8(answer.need_list ? 1 : 0);
  write_groups(out, answer.refused);
  return out.take();
}

Result<HeartbeatAnswer> decode_heartbeat_answer(ByteView bytes) {
  ByteReader in(bytes);
  TRY(read_format(in, kHeartbeatFormat));
  HeartbeatAnswer answer;
  answer.sequence = in.u64();
  answer.digest = read_digest(in);
  const uint8_t need_list = in.u8();
  if (need_list > 1) return fail(Errc::kCorrupt, "heartbeat: a flag is neither 0 nor 1");
  answer.need_list = need_list == 1;
  answer.refused = TRY(read_groups(in));
  if (!in.done()) return fail(Errc::kCorrupt, "heartbeat: the response has the wrong length");
  return answer;
}

}  // namespace taffrail
