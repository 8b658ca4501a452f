#include "tier/relay/section.h"

#include <array>

#include "crypto/cipher.h"

namespace taffrail::tier::relay {
namespace {

/// The sweep must not take the objects of others, which are often named by a hash, for its own.
constexpr std::string_view kSuffix = ".taffrail";

using crypto::OneTimeCipher;

constexpr ByteCount kMessageBytesMin = 32;
constexpr ByteCount kBytesOfTurn = 256_KiB;

bool is_message_size(size_t size, size_t left) { return size >= kMessageBytesMin && size <= left; }

void pause_if_due(ByteCount& since_pause, ByteCount bytes, const std::function<void()>& pause) {
  if ((since_pause += bytes) < kBytesOfTurn) return;
  since_pause = 0;
  pause();
}

}  // namespace

void Section::add(Chain message) {
  const size_t size = chain_size(message);
  ByteWriter head;
  head.u32(static_cast<uint32_t>(size));
  parts.emplace_back(head.view());
  for (Slice& part : message)
    if (!part.empty()) parts.push_back(std::move(part));
  size_bytes += head.size() + size;
}

std::string Section::seal(std::string_view key, uint8_t* out,
                          const std::function<void()>& pause) const {
  OneTimeCipher cipher(OneTimeCipher::Direction::kSeal, key);
  ByteCount since_pause = 0;
  for (const Slice& part : parts) {
    cipher.add(part, out);
    out += part.size();
    pause_if_due(since_pause, part.size(), pause);
  }
  return cipher.tag();
}

std::string object_key(std::string_view name) {
  return std::string(kFolder) + to_hex(as_bytes(name)) + std::string(kSuffix);
}

bool is_object_key(std::string_view key) {
  if (!key.starts_with(kFolder) || !key.ends_with(kSuffix)) return false;
  key.remove_suffix(kSuffix.size());
  return from_hex(key.substr(kFolder.size())).size() == kNameBytes;
}

// The first three fields lie as in a heartbeat, for RaftDriver::shard_for().
Slice encode_notice(const Notice& notice) {
  ByteWriter out;
  out.u8(static_cast<uint8_t>(notice.kind));
  out.u16(static_cast<uint16_t>(notice.from.value));
  out.u16(static_cast<uint16_t>(notice.to.value));
  if (notice.kind != Notice::Kind::kStored) return Slice(out.view());
  out.u64(notice.position);
  out.u32(notice.size_bytes);
  for (const std::string* field : {&notice.name, &notice.key, &notice.tag})
    out.bytes(as_bytes(*field));
  return Slice(out.view());
}

Result<Notice> decode_notice(const Slice& body) {
  ByteReader in(body);
  Notice notice{static_cast<Notice::Kind>(in.u8()), ShardId(in.u16()), ShardId(in.u16())};
  if (notice.kind == Notice::Kind::kStored) {
    notice.position = in.u64();
    notice.size_bytes = in.u32();
    notice.name = as_text(in.bytes(kNameBytes));
    notice.key = as_text(in.bytes(OneTimeCipher::kKeyBytes));
    notice.tag = as_text(in.bytes(OneTimeCipher::kTagBytes));
    if (!in.done() || notice.size_bytes == 0 || notice.size_bytes > kSectionBytesMax ||
        notice.position > UINT32_MAX)
      return fail(Errc::kCorrupt, "a notice of the relay names no possible section");
  }
  if (!in.ok() || notice.kind > Notice::Kind::kFailed)
    return fail(Errc::kCorrupt, "a notice of the relay is cut short, or of an unknown kind");
  notice.rest = body.sub(body.size() - in.left(), in.left());
  return notice;
}

Result<std::vector<Slice>> split_section(const Slice& section) {
  std::vector<Slice> messages;
  for (ByteReader in(section); in.left() > 0;) {
    const size_t size = in.u32();
    if (!in.ok() || !is_message_size(size, in.left()))
      return fail(Errc::kCorrupt, "a message of a section has an impossible size");
    messages.push_back(section.sub(section.size() - in.left(), size));
    in.bytes(size);
  }
  return messages;
}

Result<std::vector<Slice>> open_section(const Notice& notice, ByteView sealed,
                                        const std::function<void()>& pause) {
  OneTimeCipher cipher(OneTimeCipher::Direction::kOpen, notice.key);
  std::vector<Slice> messages;
  ByteCount since_pause = 0;
  for (std::array<uint8_t, 4> head{}; sealed.size() > head.size();) {
    cipher.add(sealed.first(head.size()), head.data());
    const size_t size = ByteReader(head).u32();
    if (!is_message_size(size, sealed.size() - head.size())) break;
    messages.push_back(Slice::make(size, [&](MutableBytes out) {
      cipher.add(sealed.subspan(head.size(), size), out.data());
    }));
    sealed = sealed.subspan(head.size() + size);
    pause_if_due(since_pause, size, pause);
  }
  if (sealed.empty() && cipher.has_tag(notice.tag)) return messages;
  return fail(Errc::kCorrupt, object_key(notice.name) + " does not hold what was written to it");
}

}  // namespace taffrail::tier::relay
