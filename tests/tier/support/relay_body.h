// What the relay's fuzz target and its property test do with arbitrary bytes.
#pragma once

#include "base/check.h"
#include "tier/relay/section.h"

namespace taffrail::test {

/// Reads the bytes as a notice. Those that follow a notice of a stored section are its object.
inline void read_relayed(ByteView bytes) {
  using namespace tier::relay;
  constexpr size_t kStoredNoticeBytes = 81;
  const size_t size = !bytes.empty() && bytes[0] == 1 ? kStoredNoticeBytes : bytes.size();
  const Slice head(bytes.first(std::min(size, bytes.size())));
  const Result<tier::relay::Notice> notice = decode_notice(head);
  if (!notice) return;
  CHECK(encode_notice(*notice).size() + notice->rest.size() == head.size(),
        "a notice has one encoding");
  if (notice->kind == tier::relay::Notice::Kind::kStored) {
    CHECK(is_object_key(object_key(notice->name)), "a notice names only objects of the relay");
    const auto opened = open_section(*notice, bytes.subspan(size), [] {});
    CHECK(!opened || opened->empty(), "no section can be forged");
  } else if (const auto messages = split_section(notice->rest)) {
    Section again;
    for (const Slice& message : *messages) again.add({message});
    CHECK(again.size_bytes == notice->rest.size(), "the messages fill their section");
  }
}

}  // namespace taffrail::test
