#include "protocol/walks.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/mirror_tags.h"

namespace taffrail::protocol::walks {
namespace {

[[gnu::noinline]] void write_tags(EncodeFields walk, const void* self,
                                  const UnknownTags& unknown_tags,
                                  void (*each)(const void* self, EncodeFields& walk)) {
  Output& out = walk.out;
  const std::span<const UnknownTags::Tag> unknown = unknown_tags.all();
  if (!walk.shape.flexible) {
    if (!unknown.empty())
      out.fail(Errc::kUnsupported,
               fmt::format("tagged fields are set, but version {} does not support them",
                           walk.shape.version));
    return;
  }
  TagList tags;
  walk.tags = &tags;
  if (walk.has_tagged) {
    walk.pass = Pass::kCollectTags;
    each(self, walk);
  }
  out.uvarint(tags.count + unknown.size());
  // Known and unknown tags share one ascending order.
  std::sort(tags.numbers.begin(), tags.numbers.begin() + tags.count);
  walk.pass = Pass::kOneTag;
  size_t next_unknown = 0;
  const auto write_unknown_below = [&](uint64_t limit) {
    for (; next_unknown < unknown.size() && unknown[next_unknown].number < limit; ++next_unknown) {
      out.uvarint(unknown[next_unknown].number);
      out.uvarint(unknown[next_unknown].data.size());
      out.raw(as_bytes(unknown[next_unknown].data));
    }
  };
  for (size_t i = 0; i < tags.count; ++i) {
    write_unknown_below(tags.numbers[i]);
    out.uvarint(tags.numbers[i]);
    walk.wanted = tags.numbers[i];
    each(self, walk);
  }
  write_unknown_below(UINT64_MAX);
}

[[gnu::noinline]] void read_tags(DecodeFields walk, uint32_t count, void* self,
                                 UnknownTags& unknown_tags,
                                 void (*each)(void* self, DecodeFields& walk)) {
  Input& in = walk.in;
  if (count > in.left() / 2)
    return in.fail(fmt::format("the message declares {} tagged fields, but only {} bytes remain",
                               count, in.left()));
  walk.pass = Pass::kOneTag;
  uint64_t seen = 0;
  // In any order, as Kafka's own reader takes them; but each only once.
  for (uint32_t i = 0; i < count && !in.failed(); ++i) {
    walk.wanted = in.uvarint();
    const uint32_t size = in.uvarint();
    const size_t end = in.narrow(size);
    if (in.failed()) return;
    walk.matched = false;
    each(self, walk);
    if (in.failed()) return;
    const uint64_t bit = walk.wanted < 64 ? uint64_t{1} << walk.wanted : 0;
    if ((seen & bit) != 0 || (!walk.matched && unknown_tags.contains(walk.wanted)))
      return in.fail(fmt::format("tagged field {} appears twice", walk.wanted));
    seen |= bit;
    if (walk.matched) {
      if (in.left() != 0)
        return in.fail(fmt::format("tagged field {} is {} bytes longer than its value", walk.wanted,
                                   in.left()));
    } else {
      if (unknown_tags.all().size() == kUnknownTagsMax)
        return in.fail(
            fmt::format("a structure has more than {} unknown tagged fields", kUnknownTagsMax),
            Errc::kTooLarge);
      // The request about mirrors may carry a batch of any size, so its handler has the limits.
      const bool is_text =
          walk.wanted != kMirrorTag || each != &decode_each<DescribeClusterRequest>;
      if (!in.add_items(1) || (is_text && !in.add_text(size))) return;
      if (!in.charge(sizeof(UnknownTags::Tag) + size)) return;
      unknown_tags.add(walk.wanted, std::string(in.text(size)));
    }
    in.restore_end(end);
  }
}

[[gnu::noinline]] std::unexpected<Error> unknown_version(const Api& api, int16_t version) {
  return fail(Errc::kUnsupported, fmt::format("{} does not support version {}", api.name, version));
}

Result<> encode_into(Output& out, AnyMessage message, int16_t version) {
  if (!message.api.versions.contains(version)) return unknown_version(message.api, version);
  message.encode(out, version, message.self);
  if (out.error()) return fail(*out.error(), fmt::format("{} v{}", message.api.name, version));
  return {};
}

}  // namespace

void encode_tags(const EncodeFields& walk, const void* self, const UnknownTags& unknown_tags,
                 void (*each)(const void* self, EncodeFields& walk)) {
  if (walk.has_tagged || !unknown_tags.empty())
    write_tags(walk, self, unknown_tags, each);
  else if (walk.shape.flexible)
    walk.out.u8(0);
  walk.out.end_struct();
}

bool DecodeFields::wants(const Spec& spec) {
  if (in.failed()) return false;
  if (pass == Pass::kPlain) return is_plain(spec);
  if (!shape.tagged(spec) || static_cast<uint32_t>(spec.tag_number) != wanted) return false;
  matched = true;
  // Like Kafka, reject a tag that this version lacks: the rest of the message is suspect too.
  if (!spec.present(shape.version))
    in.fail(fmt::format("tagged field {} does not exist in this version", wanted));
  return true;
}

void decode_tags(Input& in, Shape shape, void* self, UnknownTags& unknown_tags,
                 void (*each)(void* self, DecodeFields& walk)) {
  if (!shape.flexible || in.failed()) return;
  const uint32_t count = in.uvarint();
  if (count > 0 && !in.failed()) read_tags({in, shape}, count, self, unknown_tags, each);
}

Result<Chain> encode_body(AnyMessage message, int16_t version) {
  Output out;
  TRY(encode_into(out, message, version));
  return out.take();
}

Result<Chain> frame_request(int32_t correlation_id, const std::optional<std::string>& client_id,
                            AnyMessage request, int16_t version) {
  Output out;
  start_request(out, request.api.key, version, correlation_id, client_id);
  TRY(encode_into(out, request, version));
  return out.take(true);
}

Result<Chain> frame_response(int32_t correlation_id, AnyMessage response, int16_t version) {
  Output out;
  start_response(out, response.api.key, version, correlation_id);
  TRY(encode_into(out, response, version));
  return out.take(true);
}

Result<AnswerBytes> frame_answer(int32_t correlation_id, AnyMessage response, int16_t version,
                                 const Pause& pause) {
  Output out;
  out.pause_with(pause);
  start_response(out, response.api.key, version, correlation_id);
  TRY(encode_into(out, response, version));
  return out.take_bytes(true);
}

Result<size_t> count_bytes(AnyMessage message, int16_t version, const Pause* pause) {
  Output out(Output::Mode::kCount);
  if (pause != nullptr) out.pause_with(*pause);
  TRY(encode_into(out, message, version));
  return out.size();
}

Result<> decode_body(Input& in, const Api& api, int16_t version, bool request, void* self,
                     void (*decode)(Input& in, int16_t version, void* self)) {
  if (!api.versions.contains(version)) return unknown_version(api, version);
  decode(in, version, self);
  // Trailing bytes in a request are ignored: librdkafka 2.16's Metadata v13 for all topics is 3
  // bytes too long.
  if (!request && !in.failed() && in.left() != 0)
    in.fail(fmt::format("{} unexpected bytes follow the end of the message", in.left()));
  if (in.failed()) return fail(in.error(), fmt::format("{} v{}", api.name, version));
  return {};
}

}  // namespace taffrail::protocol::walks
