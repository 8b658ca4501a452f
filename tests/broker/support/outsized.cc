#include "broker/support/outsized.h"

#include <fmt/core.h>

#include <algorithm>
#include <vector>

#include "broker/support/broker_world.h"
#include "protocol/messages.h"
#include "protocol/shape.h"
#include "protocol/wire.h"

namespace taffrail::test {
namespace {

namespace walks = protocol::walks;

/// A field of a message without its C++ type. Tagged fields are left out.
struct Part {
  enum class Kind : uint8_t { kNumber, kUuid, kString, kBytes, kRecords, kList, kStruct, kAbsent };
  Kind kind = Kind::kNumber;
  std::string name;
  std::string path;
  bool nullable = false;
  size_t width = 0;         ///< A number's bytes.
  int64_t untouched = 0;    ///< A number's default.
  std::vector<Part> inner;  ///< A struct's fields, or a list's one element.

  bool holds(const Part* other) const {
    return this == other ||
           std::ranges::any_of(inner, [&](const Part& p) { return p.holds(other); });
  }
};

struct PartsWalk {
  walks::Shape shape;
  Part& of;

  template <class T>
  void describe(Part& part, const T& value) {
    if constexpr (walks::IsOptional<T>::value) {
      if constexpr (walks::Struct<typename T::value_type>)
        part.kind = Part::Kind::kAbsent;
      else
        describe(part, typename T::value_type{});
    } else if constexpr (walks::IsVector<T>::value) {
      part.kind = Part::Kind::kList;
      Part& element = part.inner.emplace_back();
      element.name = part.name;
      element.path = part.path;
      describe(element, typename T::value_type{});
    } else if constexpr (walks::Struct<T>) {
      part.kind = Part::Kind::kStruct;
      PartsWalk fields{shape, part};
      T::fields(value, fields);
    } else if constexpr (std::same_as<T, std::string>) {
      part.kind = Part::Kind::kString;
    } else if constexpr (std::same_as<T, Slice>) {
      part.kind = Part::Kind::kBytes;
    } else if constexpr (std::same_as<T, protocol::Records>) {
      part.kind = Part::Kind::kRecords;
    } else if constexpr (std::same_as<T, Uuid>) {
      part.kind = Part::Kind::kUuid;
    } else if constexpr (walks::Strong<T>) {
      describe(part, value.value);
    } else {
      part.width = sizeof(T);
      part.untouched = static_cast<int64_t>(value);
    }
  }

  template <class T>
  [[gnu::noinline]] void operator()(const char* name, const T& field, protocol::Spec spec = {}) {
    if (Part* part = add(name, spec, walks::IsOptional<T>::value)) describe(*part, field);
  }

  Part* add(const char* name, const protocol::Spec& spec, bool optional) {
    if (!spec.present(shape.version) || shape.tagged(spec)) return nullptr;
    Part& part = of.inner.emplace_back();
    part.name = name;
    part.path = of.path.empty() ? part.name : of.path + "." + part.name;
    part.nullable = optional && shape.version >= spec.null_from;
    return &part;
  }
};

/// Which list and which string of a request are out of the ordinary. Other lists have one item.
struct Stretch {
  const Part* list = nullptr;
  size_t count = 0;
  bool distinct = true;
  const Part* string = nullptr;
  size_t length = 0;
};

// Values with which a request gets as far into its handler as it can. `index` makes items differ.

int64_t usual_number(const Part& part, size_t index) {
  const std::string& name = part.name;
  if (name.contains("timeout")) return 10'000;
  if (name.contains("max_bytes")) return 1 << 20;
  if (name == "acks" || name == "num_partitions" || name == "replication_factor") return -1;
  if (name.starts_with("generation_id")) return -1;
  if (name == "resource_type") return 2;
  if (name == "validate_only") return 1;
  if (name == "session_epoch") return 0;
  if (name == "count") return 100;
  if (name.starts_with("partition") || name == "index") return static_cast<int64_t>(index);
  return part.untouched;
}

std::optional<std::string> usual_string(const Part& part, size_t index) {
  const std::string& name = part.name;
  const std::string suffix = index == 0 ? "" : std::to_string(index);
  if (name == "protocol_type") return "consumer";
  if (name.contains("transactional_id") && !name.contains("pattern")) return "tx" + suffix;
  if (name.ends_with("name")) return "t" + suffix;
  if (part.nullable) return std::nullopt;
  if (name.contains("group")) return "g" + suffix;
  return name == "member_id" ? suffix : "t" + suffix;
}

struct StretchWriter {
  const Stretch& stretch;
  bool flexible;
  TopicId topic;
  Slice batch = batch_of({"v"});
  protocol::Output out{};

  void write_number(const Part& part, size_t index) {
    const auto value = static_cast<uint64_t>(usual_number(part, index));
    for (size_t left = part.width; left > 0; --left)
      out.u8(static_cast<uint8_t>(value >> (8 * left - 8)));
  }

  void write_string(const Part& part, size_t index) {
    std::optional<std::string> text = usual_string(part, index);
    if (&part == stretch.string) {
      text = text.value_or("");
      text->resize(stretch.length, 'x');
    }
    if (text) return out.string(*text, flexible);
    out.null_string(flexible);
  }

  void write_list(const Part& part, size_t index) {
    const bool is_long = &part == stretch.list;
    // An assignment by hand would replace the usual way through a handler.
    const bool is_empty =
        part.name == "assignments" && !part.holds(stretch.list) && !part.holds(stretch.string);
    const size_t count = is_long ? stretch.count : is_empty ? 0 : 1;
    out.length(count, flexible);
    for (size_t i = 0; i < count; ++i)
      write(part.inner.front(), is_long && stretch.distinct ? i : index);
  }

  void write(const Part& part, size_t index) {
    switch (part.kind) {
      case Part::Kind::kNumber:
        return write_number(part, index);
      case Part::Kind::kUuid:
        return out.uuid({topic.high, topic.low + index});
      case Part::Kind::kString:
        return write_string(part, index);
      case Part::Kind::kBytes:
        return out.bytes(as_bytes("data"), flexible);
      case Part::Kind::kRecords:
        return out.bytes(batch, flexible);
      case Part::Kind::kList:
        return write_list(part, index);
      case Part::Kind::kAbsent:
        return out.u8(0xff);
      case Part::Kind::kStruct:
        for (const Part& field : part.inner) write(field, index);
        if (flexible) out.u8(0);
    }
  }
};

/// Collects the stretches of `part`. `above` are the strings of the structs around it, and `list`
/// is the innermost list.
void find_stretches(const Part& part, std::vector<const Part*> above, const Part* list,
                    size_t items_max, std::vector<Stretch>& all) {
  constexpr size_t kLongestTopic = 249;
  constexpr size_t kLong = 32'000;
  // Ten times what a large client sends, and few enough for lists within each item.
  const size_t many = std::min<size_t>(20'000, items_max / 4);
  if (part.kind == Part::Kind::kString) {
    all.push_back({.string = &part, .length = protocol::kMaxString});
    if (list != nullptr) all.push_back({list, 50, true, &part, kLong});
  }
  if (part.kind == Part::Kind::kList) {
    list = &part;
    all.push_back({list, items_max + 1, false});
    for (const bool distinct : {false, true}) {
      all.push_back({list, many, distinct});
      for (const Part* string : above) all.push_back({list, many / 10, distinct, string, kLong});
    }
    for (const Part* string : above) all.push_back({list, many / 2, true, string, kLongestTopic});
  }
  if (part.kind == Part::Kind::kStruct)
    for (const Part& field : part.inner)
      if (field.kind == Part::Kind::kString) above.push_back(&field);
  for (const Part& inner : part.inner) find_stretches(inner, above, list, items_max, all);
}

std::string text_of(const Stretch& stretch) {
  std::string text;
  if (stretch.list != nullptr)
    text = fmt::format("{}: {} {}; ", stretch.list->path, stretch.count,
                       stretch.distinct ? "distinct" : "repeated");
  if (stretch.string != nullptr)
    text += fmt::format("{}: {} bytes", stretch.string->path, stretch.length);
  return text;
}

}  // namespace

void for_each_outsized(protocol::ApiKey key, int16_t version, const TopicId& topic,
                       size_t items_max, const std::function<void(const Outsized&)>& visit) {
  Part message;
  walks::Shape shape;
  protocol::for_each_message([&]<class M>() {
    if constexpr (requires { typename M::Response; }) {
      if (M::kApi.key != key) return;
      shape = walks::shape_of<M>(version);
      PartsWalk{shape, message}.describe(message, M{});
    }
  });
  std::vector<Stretch> all(1);
  find_stretches(message, {}, nullptr, items_max, all);
  for (const Stretch& stretch : all) {
    StretchWriter writer{stretch, shape.flexible, topic};
    writer.write(message, 0);
    visit({text_of(stretch), writer.out.take().flat(), stretch.count > items_max});
  }
}

}  // namespace taffrail::test
