// What one request may hold, and the codec as a broker needs it to keep to that
// (docs/internals/bounds.md).
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "base/answer_bytes.h"
#include "protocol/codec.h"

namespace taffrail::protocol {

/// All strings of a request together. Ten thousand of the longest topic names fit three times.
inline constexpr size_t kRequestTextMax = 8 << 20;
/// All `bytes` fields of a request together. Record batches are not among them.
inline constexpr size_t kRequestBlobsMax = 16 << 20;
/// The tagged fields of one struct that this tree does not know.
inline constexpr size_t kUnknownTagsMax = 100;

/// The items of a request: the elements of all its lists, and its unknown tags.
struct ItemCount {
  size_t most = SIZE_MAX;
  size_t seen = 0;
};

/// As decode(), and counts the items. Errors: also kTooLarge past `items.most`, kRequestTextMax or
/// kRequestBlobsMax, before anything past the limit is copied. `request` is newly constructed.
template <class Request>
Result<> decode_request(const Slice& body, int16_t version, ItemCount& items, Request& request);

/// Where a coordinator's record comes from.
enum class Origin : uint8_t {
  /// It is about to be appended. It must fit kDecodeBudgetFactor, as releases up to 0.3 demand.
  kNew,
  /// It is in a log, so refusing it would end its coordinator. Its size still bounds its memory.
  kStored,
};
template <class M>
Result<M> decode(const Slice& body, int16_t version, Origin origin);

/// Is called after every few thousand structs of a walk, and may let other fibers run. May be null.
using Pause = std::function<void()>;

/// As encode_response() and encoded_size(), with pauses.
template <class Response>
Result<AnswerBytes> encode_answer(int32_t correlation_id, const Response& response, int16_t version,
                                  const Pause& pause);
template <class Response>
Result<size_t> answer_size(const Response& response, int16_t version, const Pause& pause);

/// A group's name and a transactional id are sent once, and then copied for each partition. Names
/// up to kOrdinaryName bytes always may be. The copies of the rest must fit kNameCopiesMax.
inline constexpr size_t kOrdinaryName = 255;
inline constexpr size_t kNameCopiesMax = 256 << 10;
constexpr bool may_be_copied(std::string_view name, size_t times) {
  return name.size() <= kOrdinaryName || times <= kNameCopiesMax / (name.size() - kOrdinaryName);
}

}  // namespace taffrail::protocol
