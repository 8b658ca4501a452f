// The walks over a message's fields. Only messages_*.cc include this: each compiles the walks of
// its messages once, by TAFFRAIL_API(Request), which includes the response.
#pragma once

#include <array>
#include <concepts>
#include <type_traits>

#include "base/check.h"
#include "protocol/codec.h"
#include "protocol/frame.h"
#include "protocol/shape.h"
#include "protocol/wire.h"

namespace taffrail::protocol::walks {

/// Known tags of one struct that are about to be written.
struct TagList {
  std::array<uint32_t, 16> numbers{};
  size_t count = 0;
};

enum class Pass : uint8_t { kPlain, kCollectTags, kOneTag };

// Each walk's call operator is compiled once for a type of field, and never inlined: inlined into
// all messages, the walks were a tenth of a clean build.

/// Marks the structs of the messages that carry records. The walk over such a struct is one
/// function without calls, so the compiler knows each field's versions. The source that compiles it
/// says so.
template <class S>
inline constexpr bool kIsInlined = false;

// Encode. Counting is encoding into an Output that counts.

template <Struct S>
void encode_struct(Output& out, Shape shape, const S& self);

template <class T>
void encode_value(Output& out, Shape shape, const Spec& spec, const char* name, const T& v) {
  const bool compact = shape.compact(spec);
  if constexpr (IsOptional<T>::value) {
    using Inner = typename T::value_type;
    if constexpr (Struct<Inner>) out.u8(v ? 1 : 0xff);
    if (v) return encode_value(out, shape, spec, name, *v);
    // A count wants the smallest form there is, and a string that must not be null is at least
    // empty.
    if (shape.version < spec.null_from && !out.counting()) out.fail_null(name);
    if constexpr (std::same_as<Inner, std::string>) out.null_string(compact);
    if constexpr (std::same_as<Inner, Slice> || IsVector<Inner>::value) out.null_length(compact);
  } else if constexpr (IsVector<T>::value) {
    out.length(v.size(), compact);
    for (const auto& element : v) encode_value(out, shape, spec, name, element);
  } else if constexpr (Struct<T>) {
    encode_struct(out, shape, v);
  } else if constexpr (std::same_as<T, std::string>) {
    out.string(v, compact);
  } else if constexpr (std::same_as<T, Slice>) {
    out.bytes(v, compact);
  } else if constexpr (std::same_as<T, Records>) {
    if (!v.is_null()) return out.records(v, compact);
    if (shape.version < spec.null_from && !out.counting()) out.fail_null(name);
    out.null_length(compact);
  } else if constexpr (std::same_as<T, Uuid>) {
    out.uuid(v);
  } else if constexpr (std::same_as<T, bool>) {
    out.u8(v ? 1 : 0);
  } else if constexpr (std::same_as<T, double>) {
    out.integer(std::bit_cast<uint64_t>(v));
  } else if constexpr (Strong<T>) {
    out.integer(v.value);
  } else if constexpr (std::is_enum_v<T>) {
    out.integer(static_cast<std::underlying_type_t<T>>(v));
  } else {
    out.integer(v);
  }
}

struct EncodeFields {
  Output& out;
  Shape shape;
  Defaults defaults;
  TagList* tags = nullptr;  ///< Set after the plain pass.
  bool has_tagged = false;  ///< Whether the plain pass met a value that travels as a tag.
  Pass pass = Pass::kPlain;
  uint32_t wanted = 0;

  template <class T>
  void plain(const char* name, const T& field, const Spec& spec) {
    const bool present = spec.present(shape.version);
    if (present && !shape.tagged(spec)) return encode_value(out, shape, spec, name, field);
    if ((!present && spec.may_be_dropped) || defaults.has(field)) return;
    if (!present) return out.fail_absent(name, shape.version);
    has_tagged = true;
  }

  template <class T>
  [[gnu::noinline]] void operator()(const char* name, const T& field, Spec spec = {}) {
    if (pass == Pass::kPlain) return plain(name, field, spec);
    if (!spec.present(shape.version) || !shape.tagged(spec)) return;
    if (pass == Pass::kCollectTags) {
      if (defaults.has(field)) return;
      CHECK(tags->count < tags->numbers.size());
      tags->numbers[tags->count++] = static_cast<uint32_t>(spec.tag_number);
    } else if (static_cast<uint32_t>(spec.tag_number) == wanted) {
      // The size comes first, so the value is walked twice. Tagged values are rare and small.
      Output counted(Output::Mode::kCount);
      encode_value(counted, shape, spec, name, field);
      out.uvarint(counted.size());
      encode_value(out, shape, spec, name, field);
    }
  }
};

/// Calls `walk` for each field of the S at `self`.
template <Struct S>
[[gnu::noinline]] void encode_each(const void* self, EncodeFields& walk) {
  S::fields(*static_cast<const S*>(self), walk);
}

/// Ends the struct that `walk` was made for, after its plain fields.
void encode_tags(const EncodeFields& walk, const void* self, const UnknownTags& unknown_tags,
                 void (*each)(const void* self, EncodeFields& walk));

template <Struct S>
[[gnu::flatten]] void encode_inlined(Output& out, Shape shape, const S& self) {
  EncodeFields walk{out, shape, Defaults::of(self)};
  auto plain = [&](const char* name, const auto& field, Spec spec = {}) {
    walk.plain(name, field, spec);
  };
  S::fields(self, plain);
  encode_tags(walk, &self, self.unknown_tags, encode_each<S>);
}

template <Struct S>
[[gnu::noinline]] void encode_struct(Output& out, Shape shape, const S& self) {
  if constexpr (kIsInlined<S>) {
    encode_inlined(out, shape, self);
  } else {
    EncodeFields walk{out, shape, Defaults::of(self)};
    encode_each<S>(&self, walk);
    encode_tags(walk, &self, self.unknown_tags, encode_each<S>);
  }
}

/// Bytes that an element takes at the very least, which bounds how many of them a frame can hold:
/// an untouched one has the shortest form of everything.
template <class T>
[[gnu::noinline]] size_t min_size(Shape shape, Spec spec) {
  static const T untouched{};
  Output counted(Output::Mode::kCount);
  encode_value(counted, shape, spec, "", untouched);
  return counted.size();
}

// Decode. Each field is read at most once, into a newly constructed struct.

/// As Input::count. A few elements take little memory, and are not worth working out their size.
template <class T>
int64_t decode_count(Input& in, Shape shape, const Spec& spec) {
  constexpr int64_t kFew = 16;
  const int64_t count = in.count(shape.compact(spec));
  return count <= kFew || in.may_hold(count, min_size<T>(shape, spec)) ? count : 0;
}

template <Struct S>
void decode_struct(Input& in, Shape shape, S& self);

template <class T>
void decode_value(Input& in, Shape shape, const Spec& spec, T& v);

template <class List>
void decode_vector(Input& in, Shape shape, const Spec& spec, List& v, int64_t count) {
  using T = typename List::value_type;
  if (count < 0) return in.fail_null();
  const auto size = static_cast<size_t>(count);
  if (!in.add_items(size)) return;
  size_t element_bytes = sizeof(T);
  if constexpr (requires { T::kInlineBytes; }) element_bytes -= T::kInlineBytes;
  if (!in.charge(size * element_bytes)) return;
  if constexpr (std::same_as<List, std::vector<T>>)
    List(size).swap(v);  // resize() would compile the moves of T.
  else
    v.resize(size);
  for (size_t i = 0; i < v.size(); ++i) {
    decode_value(in, shape, spec, v[i]);
    if (in.failed()) return in.in_element(i);
  }
}

inline void decode_string(Input& in, std::string& v, int64_t size) {
  if (size < 0) return in.fail_null();
  if (!in.add_text(static_cast<size_t>(size))) return;
  // Short ones live inside the string itself, which was paid for with its struct.
  if (size > 15 && !in.charge(static_cast<size_t>(size) + 1)) return;
  v = in.text(static_cast<size_t>(size));
}

template <class T>
void decode_value(Input& in, Shape shape, const Spec& spec, T& v) {
  const bool compact = shape.compact(spec);
  const bool nullable = shape.version >= spec.null_from;
  if constexpr (IsOptional<T>::value) {
    using Inner = typename T::value_type;
    if constexpr (Struct<Inner>) {
      // Avoid emplace(): inside the enclosing message, clang does not yet consider the type
      // default-constructible.
      if (in.integer<int8_t>() >= 0) return decode_struct(in, shape, *(v = Inner{}));
      v.reset();
    } else {
      int64_t size = 0;
      if constexpr (std::same_as<Inner, std::string> || std::same_as<Inner, std::string_view>) {
        size = in.string_length(compact);
      } else if constexpr (std::same_as<Inner, Slice>) {
        size = in.length(compact);
      } else {
        static_assert(IsVector<Inner>::value);
        size = decode_count<typename Inner::value_type>(in, shape, spec);
      }
      if (in.failed()) return;
      if (size >= 0) {
        if constexpr (std::same_as<Inner, std::string>) return decode_string(in, v.emplace(), size);
        if constexpr (std::same_as<Inner, std::string_view>) {
          if (in.add_text(static_cast<size_t>(size))) v = in.text(static_cast<size_t>(size));
          return;
        }
        if constexpr (std::same_as<Inner, Slice>) {
          if (in.add_blob(static_cast<size_t>(size))) v = in.slice(static_cast<size_t>(size));
          return;
        }
        if constexpr (IsVector<Inner>::value)
          return decode_vector(in, shape, spec, v.emplace(), size);
      }
      v.reset();
    }
    if (!nullable) in.fail_null();
  } else if constexpr (IsVector<T>::value) {
    decode_vector(in, shape, spec, v, decode_count<typename T::value_type>(in, shape, spec));
  } else if constexpr (Struct<T>) {
    decode_struct(in, shape, v);
  } else if constexpr (std::same_as<T, std::string>) {
    decode_string(in, v, in.string_length(compact));
  } else if constexpr (std::same_as<T, Slice>) {
    const int64_t size = in.length(compact);
    if (size < 0) return in.fail_null();
    if (in.add_blob(static_cast<size_t>(size))) v = in.slice(static_cast<size_t>(size));
  } else if constexpr (std::same_as<T, Records>) {
    const int64_t size = in.length(compact);
    if (in.failed()) return;
    if (size < 0 && !nullable) return in.fail_null();
    if (size >= 0) v.add(in.slice(static_cast<size_t>(size)));
    if (size < 0) v = Records();
  } else if constexpr (std::same_as<T, Uuid>) {
    v = in.uuid();
  } else if constexpr (std::same_as<T, bool>) {
    v = in.integer<int8_t>() != 0;
  } else if constexpr (std::same_as<T, double>) {
    v = std::bit_cast<double>(in.integer<uint64_t>());
  } else if constexpr (Strong<T>) {
    v.value = in.integer<decltype(v.value)>();
  } else if constexpr (std::is_enum_v<T>) {
    v = static_cast<T>(in.integer<std::underlying_type_t<T>>());
  } else {
    v = in.integer<T>();
  }
}

struct DecodeFields {
  Input& in;
  Shape shape;
  Pass pass = Pass::kPlain;
  uint32_t wanted = 0;
  bool matched = false;

  template <class T>
  [[gnu::noinline]] void operator()(const char* name, T& field, Spec spec = {}) {
    if (wants(spec)) read(name, field, spec);
  }
  template <class T>
  void read(const char* name, T& field, const Spec& spec) {
    if (!in.failed()) decode_value(in, shape, spec, field);
    if (in.failed()) in.in_field(name);
  }

  /// Whether this pass reads the field, or fails at it.
  bool wants(const Spec& spec);
  bool is_plain(const Spec& spec) const {
    return spec.present(shape.version) && !shape.tagged(spec);
  }
};

/// Calls `walk` for each field of the S at `self`.
template <Struct S>
[[gnu::noinline]] void decode_each(void* self, DecodeFields& walk) {
  S::fields(*static_cast<S*>(self), walk);
}

/// Reads the end of a struct, after its plain fields.
void decode_tags(Input& in, Shape shape, void* self, UnknownTags& unknown_tags,
                 void (*each)(void* self, DecodeFields& walk));

template <Struct S>
[[gnu::flatten]] void decode_inlined(Input& in, Shape shape, S& self) {
  DecodeFields walk{in, shape};
  auto plain = [&](const char* name, auto& field, Spec spec = {}) {
    if (walk.is_plain(spec) && !in.failed()) walk.read(name, field, spec);
  };
  S::fields(self, plain);
  decode_tags(in, shape, &self, self.unknown_tags, decode_each<S>);
}

template <Struct S>
[[gnu::noinline]] void decode_struct(Input& in, Shape shape, S& self) {
  if constexpr (kIsInlined<S>) {
    decode_inlined(in, shape, self);
  } else {
    DecodeFields walk{in, shape};
    decode_each<S>(&self, walk);
    decode_tags(in, shape, &self, self.unknown_tags, decode_each<S>);
  }
}

// Whole messages. The functions below are compiled once for all types of messages.

/// A message to encode, which outlives this view.
struct AnyMessage {
  template <class M>
  explicit AnyMessage(const M& message)
      : api(M::kApi), self(&message), encode([](Output& out, int16_t version, const void* at) {
          encode_struct(out, shape_of<M>(version), *static_cast<const M*>(at));
        }) {}

  const Api& api;
  const void* self;
  void (*encode)(Output& out, int16_t version, const void* self);
};

Result<Chain> encode_body(AnyMessage message, int16_t version);
Result<Chain> frame_request(int32_t correlation_id, const std::optional<std::string>& client_id,
                            AnyMessage request, int16_t version);
Result<Chain> frame_response(int32_t correlation_id, AnyMessage response, int16_t version);
Result<AnswerBytes> frame_answer(int32_t correlation_id, AnyMessage response, int16_t version,
                                 const Pause& pause);
Result<size_t> count_bytes(AnyMessage message, int16_t version, const Pause* pause);

/// Checks the version, calls `decode`, and reports a decoding error or trailing bytes.
Result<> decode_body(Input& in, const Api& api, int16_t version, bool request, void* self,
                     void (*decode)(Input& in, int16_t version, void* self));

}  // namespace taffrail::protocol::walks

namespace taffrail::protocol {

template <class M>
Result<> decode_from(Input& in, int16_t version, M& message) {
  constexpr bool kRequest = requires { typename M::Response; };
  return walks::decode_body(
      in, M::kApi, version, kRequest, &message, [](Input& from, int16_t v, void* at) {
        walks::decode_struct(from, walks::shape_of<M>(v), *static_cast<M*>(at));
      });
}

template <class M>
Result<M> decode(const Slice& body, int16_t version, Origin origin) {
  Input in(body, origin);
  if constexpr (std::string_view(M::kApi.name).ends_with("Response")) in.limit_as_response();
  M message;
  TRY(decode_from(in, version, message));
  return message;
}

template <class M>
Result<M> decode(const Slice& body, int16_t version) {
  return decode<M>(body, version, Origin::kNew);
}

template <class M>
Result<> decode_request(const Slice& body, int16_t version, ItemCount& items, M& request) {
  Input in(body);
  in.limit_as_request(items);
  return decode_from(in, version, request);
}

template <class M>
Result<Chain> encode(const M& message, int16_t version) {
  return walks::encode_body(walks::AnyMessage(message), version);
}

template <class M>
Result<Chain> encode_request(int32_t correlation_id, const std::optional<std::string>& client_id,
                             const M& request, int16_t version) {
  return walks::frame_request(correlation_id, client_id, walks::AnyMessage(request), version);
}

template <class M>
Result<AnswerBytes> encode_answer(int32_t correlation_id, const M& response, int16_t version,
                                  const Pause& pause) {
  return walks::frame_answer(correlation_id, walks::AnyMessage(response), version, pause);
}

template <class M>
Result<Chain> encode_response(int32_t correlation_id, const M& response, int16_t version) {
  return walks::frame_response(correlation_id, walks::AnyMessage(response), version);
}

template <class M>
Result<size_t> answer_size(const M& message, int16_t version, const Pause& pause) {
  return walks::count_bytes(walks::AnyMessage(message), version, &pause);
}

template <class M>
Result<size_t> encoded_size(const M& message, int16_t version) {
  return walks::count_bytes(walks::AnyMessage(message), version, nullptr);
}

}  // namespace taffrail::protocol

/// Compiles the walks over one message, here and nowhere else. Requests and responses also get
/// their frames.
#define TAFFRAIL_API(M) \
  TAFFRAIL_REQUEST(M);  \
  TAFFRAIL_RESPONSE(M::Response)
#define TAFFRAIL_REQUEST(M)                                                                      \
  template Result<Chain> encode_request<M>(int32_t, const std::optional<std::string>&, const M&, \
                                           int16_t);                                             \
  template Result<> decode_request<M>(const Slice&, int16_t, ItemCount&, M&);                    \
  TAFFRAIL_MESSAGE(M)
#define TAFFRAIL_RESPONSE(M)                                                               \
  template Result<Chain> encode_response<M>(int32_t, const M&, int16_t);                   \
  template Result<AnswerBytes> encode_answer<M>(int32_t, const M&, int16_t, const Pause&); \
  template Result<size_t> answer_size<M>(const M&, int16_t, const Pause&);                 \
  TAFFRAIL_MESSAGE(M)
#define TAFFRAIL_MESSAGE(M)                                    \
  template Result<M> decode<M>(const Slice&, int16_t);         \
  template Result<M> decode<M>(const Slice&, int16_t, Origin); \
  template Result<Chain> encode<M>(const M&, int16_t);         \
  template Result<size_t> encoded_size<M>(const M&, int16_t)
