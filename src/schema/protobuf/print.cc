#include "schema/protobuf/print.h"

#include <fmt/core.h>
#include <google/protobuf/descriptor.pb.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "base/text/strings.h"
#include "schema/protobuf/options.h"

namespace taffrail::schema::protobuf {
namespace {

using FieldProto = pb::FieldDescriptorProto;
using FieldProtos = std::vector<const FieldProto*>;

bool declares_group(const FieldProto& field) { return field.type() == FieldProto::TYPE_GROUP; }

std::string field_type_text(const FieldProto& field) {
  return field.has_type_name() ? field.type_name()
                               : std::string(keyword_of(static_cast<Kind>(field.type())));
}

std::string range_text(int first, int last, int most) {
  if (first == last) return std::to_string(first);
  return fmt::format("{} to {}", first, last == most ? "max" : std::to_string(last));
}

std::string default_text(const FieldProto& field) {
  std::string text = field.default_value();
  if (field.type() == FieldProto::TYPE_STRING) return literal(text);
  if (field.type() == FieldProto::TYPE_BYTES) return '"' + text + '"';  // It is already escaped.
  std::erase(text, '+');
  return text;
}

// The messages and extensions of a file or a message, and how many of them have been written.
struct PrintScope {
  std::string name;
  std::vector<const pb::DescriptorProto*> messages;
  FieldProtos extensions;
  /// The entries and groups that fields declare, by full name with a leading dot.
  std::map<std::string, const pb::DescriptorProto*> implied;
  std::set<std::string> extension_groups;
  size_t messages_done = 0;
  size_t extensions_done = 0;

  std::string type_name(const pb::DescriptorProto& type) const {
    return "." + qualified(name, type.name());
  }
};

class Printer {
 public:
  Printer(const Loaded& schema, Order order) : schema_(schema), sorts_(order == Order::kSorted) {}

  Result<std::string> file() {
    const pb::FileDescriptorProto& proto = *schema_.file;
    const std::string& package = proto.package();
    line(fmt::format("syntax = \"{}\";", is_proto3() ? "proto3" : "proto2"));
    if (!package.empty()) line("package " + package + ";");
    std::vector<std::string> kinds(static_cast<size_t>(proto.dependency_size()));
    for (const int index : proto.weak_dependency()) kinds[static_cast<size_t>(index)] = "weak ";
    for (const int index : proto.public_dependency()) kinds[static_cast<size_t>(index)] = "public ";
    Lines imports;
    for (const std::string& name : proto.dependency())
      imports.emplace(key(name), "import " + kinds[imports.size()] + literal(name) + ";");
    separate();
    lines(imports);
    separate();
    option_lines(package + ".", proto.options());
    PrintScope scope = scope_of(package, proto.message_type(), proto.extension(), {});
    finish(scope, proto.enum_type());
    for (const auto* declared : by_name(proto.service())) service(package, *declared);
    if (error_) return fail(error_->code, error_->message);
    return std::move(out_);
  }

 private:
  /// Equal keys keep the order in which they were added.
  using Key = std::pair<std::string, int>;
  using Lines = std::multimap<Key, std::string>;
  Key key(const std::string& name, int number = 0) const {
    return sorts_ ? Key{name, number} : Key{};
  }

  template <class Proto>
  std::vector<const Proto*> by_name(const pb::RepeatedPtrField<Proto>& protos) const {
    std::multimap<Key, int> order;
    for (int i = 0; i < protos.size(); ++i) order.emplace(key(protos[i].name()), i);
    std::vector<const Proto*> result;
    for (const auto& [unused, i] : order) result.push_back(&protos[i]);
    return result;
  }

  bool is_proto3() const { return schema_.file->syntax() == "proto3"; }
  void refuse(Errc code, std::string message) {
    if (!error_) error_ = Error{code, std::move(message)};
  }

  void line(std::string_view text) {
    if (error_) return;
    if (std::exchange(separates_, false)) out_ += '\n';
    out_.append(2 * depth_, ' ').append(text).push_back('\n');
    if (out_.size() > kTextSizeMax)
      refuse(Errc::kTooLarge,
             fmt::format("the schema's canonical text has more than {} bytes", kTextSizeMax));
  }
  void lines(const Lines& texts) {
    for (const auto& [unused, text] : texts) line(text);
  }
  /// At the top level, an empty line comes before the next line.
  void separate() { separates_ = depth_ == 0; }
  void begin(const std::string& head) {
    separate();
    line(head + " {");
    ++depth_;
  }
  void end() {
    --depth_;
    line("}");
  }

  std::vector<std::string> options_of(const std::string& owner, const pb::Message& options) {
    const std::string bytes = options.SerializeAsString();
    if (bytes.empty() || error_) return {};
    auto texts = print_options({*schema_.types, options.GetTypeName(), owner}, bytes);
    if (!texts) refuse(texts.error().code, texts.error().message);
    for (const std::string& text : texts.value_or(std::vector<std::string>()))
      option_bytes_ += text.size();
    if (option_bytes_ > kTextSizeMax)
      refuse(Errc::kTooLarge, fmt::format("the options take more than {} bytes", kTextSizeMax));
    return error_ ? std::vector<std::string>() : *std::move(texts);
  }
  void option_lines(const std::string& owner, const pb::Message& options) {
    for (const std::string& text : options_of(owner, options)) line("option " + text + ";");
  }
  std::string option_list(const std::string& owner, const pb::Message& options,
                          std::string list = "") {
    for (const std::string& text : options_of(owner, options)) append_item(list, text);
    return list.empty() ? "" : " [" + list + "]";
  }

  // Groups have positions, so fields among which there is a group are never reordered.
  FieldProtos ordered(const pb::RepeatedPtrField<FieldProto>& fields) const {
    const bool has_group = std::any_of(fields.begin(), fields.end(), declares_group);
    std::multimap<Key, int> order;
    for (int i = 0; i < fields.size(); ++i)
      order.emplace(has_group ? Key{} : key(fields[i].extendee(), fields[i].number()), i);
    FieldProtos result;
    for (const auto& [unused, i] : order) result.push_back(&fields[i]);
    return result;
  }

  PrintScope scope_of(const std::string& name,
                      const pb::RepeatedPtrField<pb::DescriptorProto>& messages,
                      const pb::RepeatedPtrField<FieldProto>& extensions,
                      const FieldProtos& fields) const {
    PrintScope scope;
    scope.name = name;
    scope.extensions = ordered(extensions);
    std::set<std::string> groups;
    for (const FieldProto* field : fields)
      if (declares_group(*field)) groups.insert(field->type_name());
    for (const FieldProto& field : extensions)
      if (declares_group(field)) scope.extension_groups.insert(field.type_name());
    bool message_follows = false;
    for (int i = messages.size(); i-- > 0;) {
      const std::string type = scope.type_name(messages[i]);
      const bool is_entry = messages[i].options().map_entry();
      // Java's serializer sends entries as messages, and counts only those that the text spells
      // out. They stay spelled out where that decides the position of another message. When it
      // normalizes, it does not count them.
      const bool stays =
          !sorts_ && message_follows && schema_.spelled_entries.contains(type.substr(1));
      if ((is_entry && !stays) || groups.contains(type) || scope.extension_groups.contains(type))
        scope.implied.emplace(type, &messages[i]);
      message_follows |= !is_entry;
    }
    for (const pb::DescriptorProto& type : messages) scope.messages.push_back(&type);
    return scope;
  }

  // Writes the messages that come before the next position that a field of the scope fills.
  void catch_up(PrintScope& scope) {
    while (scope.messages_done < scope.messages.size() && !error_) {
      const pb::DescriptorProto& next = *scope.messages[scope.messages_done];
      const std::string type = scope.type_name(next);
      if (!scope.implied.contains(type)) {
        ++scope.messages_done;
        begin("message " + next.name());
        body(type.substr(1), next);
      } else if (scope.extension_groups.contains(type) &&
                 scope.extensions_done < scope.extensions.size()) {
        extend_block(scope);
      } else {
        return;
      }
    }
  }

  // A block ends after a group, because a message may have to come next.
  void extend_block(PrintScope& scope) {
    const std::string& extendee = scope.extensions[scope.extensions_done]->extendee();
    begin("extend " + extendee);
    for (bool more = true; more;) {
      const FieldProto& next = *scope.extensions[scope.extensions_done++];
      field(scope, next);
      more = !declares_group(next) && scope.extensions_done < scope.extensions.size() &&
             scope.extensions[scope.extensions_done]->extendee() == extendee;
    }
    end();
  }

  void finish(PrintScope& scope, const pb::RepeatedPtrField<pb::EnumDescriptorProto>& enums) {
    catch_up(scope);
    while (scope.extensions_done < scope.extensions.size()) extend_block(scope);
    if (scope.messages_done < scope.messages.size())
      refuse(Errc::kInvalid, fmt::format("no field declares the map entry or group {} in its place",
                                         scope.type_name(*scope.messages[scope.messages_done])));
    for (const auto* declared : by_name(enums)) enumeration(scope.name, *declared);
  }

  void field(PrintScope& scope, const FieldProto& proto) {
    const std::string name = qualified(scope.name, proto.name());
    std::string list = proto.has_default_value() ? "default = " + default_text(proto) : "";
    if (proto.has_json_name() && proto.json_name() != default_json_name(proto.name()))
      append_item(list, "json_name = " + literal(proto.json_name()));
    const std::string tail =
        fmt::format(" = {}{}", proto.number(), option_list(name, proto.options(), list));
    const bool has_label = is_proto3() ? proto.proto3_optional() : !proto.has_oneof_index();
    const std::string label = proto.label() == FieldProto::LABEL_REPEATED   ? "repeated "
                              : proto.label() == FieldProto::LABEL_REQUIRED ? "required "
                              : has_label                                   ? "optional "
                                                                            : "";
    const auto implied = scope.implied.find(proto.type_name());
    const pb::DescriptorProto* type = implied == scope.implied.end() ? nullptr : implied->second;
    if (declares_group(proto)) {
      std::string lower = lower_case(type != nullptr ? type->name() : "");
      if (lower != proto.name() || scope.messages_done >= scope.messages.size() ||
          scope.messages[scope.messages_done++] != type)
        return refuse(Errc::kInvalid, fmt::format("no source can declare the group {}", name));
      begin(label + "group " + type->name() + tail);
      body(proto.type_name().substr(1), *type);
    } else if (type != nullptr && type->options().map_entry()) {
      ++scope.messages_done;  // No record is an entry, so entries may exchange their positions.
      line(fmt::format("map<{}, {}> {}{};", field_type_text(type->field(0)),
                       field_type_text(type->field(1)), proto.name(), tail));
    } else {
      line(fmt::format("{}{} {}{};", label, field_type_text(proto), proto.name(), tail));
    }
  }

  // Java's client writes oneofs after the other fields. So does this, unless there are groups.
  void fields(PrintScope& scope, const pb::DescriptorProto& proto, const FieldProtos& all) {
    std::map<int, FieldProtos> oneofs;
    std::vector<const FieldProto*> items;  // A oneof's first member stands for the oneof.
    const auto in_oneof = [](const FieldProto* member) {
      return member->has_oneof_index() && !member->proto3_optional();
    };
    const bool has_group = std::any_of(proto.field().begin(), proto.field().end(), declares_group);
    for (const FieldProto* member : all) {
      if (in_oneof(member)) oneofs[member->oneof_index()].push_back(member);
      if (!in_oneof(member) || (has_group && oneofs[member->oneof_index()].size() == 1))
        items.push_back(member);
    }
    for (const FieldProto* member : all)
      if (!has_group && in_oneof(member) && oneofs[member->oneof_index()][0] == member)
        items.push_back(member);
    for (const FieldProto* item : items) {
      const FieldProtos members = in_oneof(item) ? oneofs[item->oneof_index()] : FieldProtos{item};
      for (const FieldProto* member : members) {
        const auto implied = scope.implied.find(member->type_name());
        if (implied == scope.implied.end()) continue;
        if (declares_group(*member) || implied->second->options().map_entry()) catch_up(scope);
      }
      if (in_oneof(item)) {
        const auto& oneof = proto.oneof_decl(item->oneof_index());
        begin("oneof " + oneof.name());
        option_lines(qualified(scope.name, oneof.name()), oneof.options());
      }
      for (const FieldProto* member : members) field(scope, *member);
      if (in_oneof(item)) end();
    }
  }

  void reserved_names(const pb::RepeatedPtrField<std::string>& names) {
    Lines texts;
    for (const std::string& name : names)
      texts.emplace(key(name), "reserved " + literal(name) + ";");
    lines(texts);
  }

  // Writes the inside of a message or a group, and its closing brace.
  void body(const std::string& name, const pb::DescriptorProto& proto) {
    constexpr int kLast = pb::FieldDescriptor::kMaxNumber;
    option_lines(name, proto.options());
    Lines ranges;
    for (const auto& range : proto.reserved_range())
      ranges.emplace(key("", range.start()),
                     "reserved " + range_text(range.start(), range.end() - 1, kLast) + ";");
    for (const auto& range : proto.extension_range())
      ranges.emplace(key("", range.start()), "extensions " +
                                                 range_text(range.start(), range.end() - 1, kLast) +
                                                 option_list(name, range.options()) + ";");
    lines(ranges);
    reserved_names(proto.reserved_name());
    const FieldProtos all = ordered(proto.field());
    PrintScope scope = scope_of(name, proto.nested_type(), proto.extension(), all);
    fields(scope, proto, all);
    finish(scope, proto.enum_type());
    end();
  }

  void enumeration(const std::string& scope, const pb::EnumDescriptorProto& proto) {
    begin("enum " + proto.name());
    option_lines(qualified(scope, proto.name()), proto.options());
    Lines ranges;
    for (const auto& range : proto.reserved_range())
      ranges.emplace(key("", range.start()),
                     "reserved " + range_text(range.start(), range.end(), INT32_MAX) + ";");
    lines(ranges);
    reserved_names(proto.reserved_name());
    Lines values;
    // The first value is the default, so it stays first.
    for (const auto& value : proto.value())
      values.emplace(key("", values.empty() ? INT32_MIN : value.number()),
                     fmt::format("{} = {}{};", value.name(), value.number(),
                                 option_list(qualified(scope, value.name()), value.options())));
    lines(values);
    end();
  }

  void service(const std::string& package, const pb::ServiceDescriptorProto& proto) {
    const std::string name = qualified(package, proto.name());
    begin("service " + proto.name());
    option_lines(name, proto.options());
    for (const auto* method : by_name(proto.method())) {
      const std::string head =
          fmt::format("rpc {}({}{}) returns ({}{})", method->name(),
                      method->client_streaming() ? "stream " : "", method->input_type(),
                      method->server_streaming() ? "stream " : "", method->output_type());
      if (method->options().ByteSizeLong() == 0) {
        line(head + ";");
        continue;
      }
      begin(head);
      option_lines(qualified(name, method->name()), method->options());
      end();
    }
    end();
  }

  const Loaded& schema_;
  const bool sorts_;
  std::string out_;
  size_t depth_ = 0;
  size_t option_bytes_ = 0;
  bool separates_ = false;
  std::optional<Error> error_;  ///< After the first error, nothing more is written.
};

}  // namespace

Result<std::string> print(const Loaded& schema, Order order) {
  return Printer(schema, order).file();
}

}  // namespace taffrail::schema::protobuf
