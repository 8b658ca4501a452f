#include "schema/protobuf/compare.h"

#include <fmt/core.h>

#include <deque>
#include <map>
#include <set>

namespace taffrail::schema::protobuf {
namespace {

constexpr size_t kReasonsMax = 100;

// Scalars of one group are encoded alike. The result is the group's first kind.
Kind scalar_group(Kind kind) {
  switch (kind) {
    case Kind::kInt64:
    case Kind::kUint32:
    case Kind::kUint64:
    case Kind::kBool:
    case Kind::kEnum:
      return Kind::kInt32;
    case Kind::kSint64:
      return Kind::kSint32;
    case Kind::kSfixed32:
      return Kind::kFixed32;
    case Kind::kSfixed64:
      return Kind::kFixed64;
    case Kind::kBytes:
      return Kind::kString;
    default:
      return kind;
  }
}

std::string type_text(const Field& field) {
  if (field.is_map)
    return fmt::format("map<{}, {}>", type_text(field.message->fields[0]),
                       type_text(field.message->fields[1]));
  if (field.message != nullptr)
    return (field.kind == Kind::kGroup ? "group " : "") + field.message->full_name;
  return field.enumeration != nullptr ? field.enumeration->full_name
                                      : std::string(keyword_of(field.kind));
}

std::string_view label_text(Label label) {
  return label == Label::kRepeated   ? "repeated"
         : label == Label::kRequired ? "required"
                                     : "optional";
}

const Field* declared_field(const Message& message, uint32_t number) {
  const Field* field = message.numbered(number);
  return field != nullptr && !field->is_extension() ? field : nullptr;
}

class Comparison {
 public:
  explicit Comparison(Newer newer)
      : reader_(newer == Newer::kReader ? "new" : "old"),
        writer_(newer == Newer::kReader ? "old" : "new") {}

  Result<std::vector<Incompatibility>> run(const Types& reader, const Types& writer) {
    if (reader.package != writer.package)
      add("PACKAGE_CHANGED", "package",
          fmt::format(R"(The package is "{}" in the {} schema and "{}" in the {} schema. )"
                      "Keep the package, or use another subject.",
                      writer.package, writer_, reader.package, reader_));
    match_messages(reader.top, writer.top);
    // A queue takes the place of recursion, because a chain of imported types may be long.
    for (; !pending_.empty() && reasons_.size() < kReasonsMax; pending_.pop_front()) {
      const Pair& pair = pending_.front();
      steps_ += 1 + pair.read->fields.size() + pair.written->fields.size() +
                pair.read->nested.size() + pair.written->nested.size();
      if (steps_ > kComparisonStepsMax)
        return fail(Errc::kTooLarge, fmt::format("comparing the schemas takes more than {} steps",
                                                 kComparisonStepsMax));
      compare_fields(pair);
      compare_oneofs(pair);
      match_messages(pair.read->nested, pair.written->nested);
    }
    return std::move(reasons_);
  }

 private:
  struct Pair {
    const Message* read;
    const Message* written;
    std::string path;
  };

  void add(std::string_view rule, std::string path, std::string message) {
    if (reasons_.size() < kReasonsMax)
      reasons_.push_back({std::string(rule), std::move(path), std::move(message)});
  }

  void enqueue(const Message& read, const Message& written, std::string_view path) {
    constexpr size_t kPathBytesMax = 200;
    if (seen_.emplace(read.id, written.id).second)
      pending_.push_back(
          {&read, &written, std::string(path.size() > kPathBytesMax ? read.local_name() : path)});
  }

  void match_messages(const std::vector<const Message*>& read,
                      const std::vector<const Message*>& written) {
    std::map<std::string_view, const Message*> known;
    for (const Message* message : read) known.emplace(message->local_name(), message);
    for (const Message* message : written) {
      if (message->is_map_entry) continue;  // It is compared as a part of its field.
      const std::string_view name = message->local_name();
      if (const auto found = known.find(name); found != known.end())
        enqueue(*found->second, *message, name);
      else if (!message->is_group)
        add("MESSAGE_REMOVED", std::string(name),
            fmt::format("The message {} is in the {} schema but not in the {} schema, which "
                        "cannot read records of that type.",
                        name, writer_, reader_));
    }
  }

  void compare_fields(const Pair& pair) {
    const auto required = [&](std::string_view rule, const Field& field, std::string_view in,
                              std::string_view not_in) {
      const std::string path = qualified(pair.path, field.name);
      add(rule, path,
          fmt::format("The required field {} (number {}) is in the {} schema but not in the {} "
                      "schema. Only optional and repeated fields may be added or removed.",
                      path, field.number, in, not_in));
    };
    for (const Field& written : pair.written->fields) {
      if (written.is_extension()) continue;
      if (const Field* read = declared_field(*pair.read, written.number))
        compare_types(*read, written, {qualified(pair.path, read->name), *read, written});
      else if (written.label == Label::kRequired)
        required("REQUIRED_FIELD_REMOVED", written, writer_, reader_);
    }
    for (const Field& read : pair.read->fields)
      if (read.label == Label::kRequired && declared_field(*pair.written, read.number) == nullptr)
        required("REQUIRED_FIELD_ADDED", read, reader_, writer_);
  }

  /// The field that a reason names. For the key or value of a map, this is the map.
  struct Place {
    std::string path;
    const Field& read;
    const Field& written;
  };

  void compare_types(const Field& read, const Field& written, const Place& place) {
    const auto changed = [&](std::string_view rule, std::string_view was, std::string_view is) {
      add(rule, place.path,
          fmt::format("The field {} (number {}) is {} in the {} schema and {} in the {} schema. "
                      "Keep the field as it was, or give the changed field a new number.",
                      place.path, place.read.number, was, writer_, is, reader_));
    };
    const auto type_changed = [&](std::string_view rule) {
      changed(rule, type_text(place.written), type_text(place.read));
    };
    const bool is_scalar = read.message == nullptr;
    if (read.is_map != written.is_map || is_scalar != (written.message == nullptr) ||
        (!is_scalar && read.kind != written.kind)) {
      type_changed("FIELD_KIND_CHANGED");
    } else if (read.is_map) {
      for (size_t i = 0; i < 2; ++i)
        compare_types(read.message->fields[i], written.message->fields[i], place);
    } else if (!is_scalar) {
      if (read.message->local_name() != written.message->local_name())
        type_changed("FIELD_NAMED_TYPE_CHANGED");
      else if (read.message->is_imported || written.message->is_imported)
        enqueue(*read.message, *written.message, place.path);
    } else if (scalar_group(read.kind) != scalar_group(written.kind)) {
      type_changed("FIELD_SCALAR_KIND_CHANGED");
    } else if (!read.is_text() && !place.read.is_map && read.label != written.label &&
               read.label != Label::kNone && written.label != Label::kNone) {
      // Confluent's registry compares only labels that both schemas spell out.
      changed("FIELD_NUMERIC_LABEL_CHANGED", label_text(written.label), label_text(read.label));
    }
  }

  void compare_oneofs(const Pair& pair) {
    struct Origins {
      std::set<int> oneofs;
      size_t plain_fields = 0;
      const Field* moved = nullptr;
    };
    std::map<int, Origins> origins;  // By the reader's oneof.
    std::set<int> surviving;         // The writer's oneofs of which the reader has a member.
    for (const Field& written : pair.written->fields) {
      const Field* read = declared_field(*pair.read, written.number);
      if (read == nullptr || written.is_extension()) continue;
      surviving.insert(written.oneof);
      if (read->oneof < 0) continue;
      Origins& from = origins[read->oneof];
      if (written.oneof < 0) ++from.plain_fields;
      if (written.oneof < 0 || (from.oneofs.insert(written.oneof).second && from.plain_fields == 0))
        from.moved = read;
    }
    for (const auto& [oneof, from] : origins) {
      if (from.oneofs.size() + from.plain_fields < 2) continue;
      const std::string path = qualified(pair.path, pair.read->oneofs[static_cast<size_t>(oneof)]);
      add(from.plain_fields > 1 ? "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
                                : "FIELD_MOVED_TO_EXISTING_ONEOF",
          path,
          fmt::format("In the {} schema, the oneof {} holds {} and another field that the {} "
                      "schema can set at the same time, so one of the values would be lost.",
                      reader_, path, from.moved->name, writer_));
    }
    const std::set<std::string_view> names(pair.read->oneofs.begin(), pair.read->oneofs.end());
    for (const Field& written : pair.written->fields) {
      if (written.oneof < 0 || declared_field(*pair.read, written.number) != nullptr) continue;
      const std::string& oneof = pair.written->oneofs[static_cast<size_t>(written.oneof)];
      if (!surviving.contains(written.oneof) && !names.contains(oneof)) continue;
      const std::string path = qualified(pair.path, written.name);
      add("ONEOF_FIELD_REMOVED", path,
          fmt::format("The field {} (number {}) of the oneof {} is in the {} schema but not in the "
                      "{} schema, which would read the oneof as not set.",
                      path, written.number, oneof, writer_, reader_));
    }
  }

  std::string_view reader_;
  std::string_view writer_;
  size_t steps_ = 0;
  std::set<std::pair<size_t, size_t>> seen_;
  std::deque<Pair> pending_;
  std::vector<Incompatibility> reasons_;
};

}  // namespace

Result<std::vector<Incompatibility>> compare(const Types& reader, const Types& writer,
                                             Newer newer) {
  return Comparison(newer).run(reader, writer);
}

}  // namespace taffrail::schema::protobuf
