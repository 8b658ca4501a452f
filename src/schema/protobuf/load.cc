#include "schema/protobuf/load.h"

#include <fmt/core.h>
#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/io/zero_copy_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>
#include <functional>
#include <map>

#include "base/base64.h"
#include "schema/protobuf/builtin.h"
#include "schema/protobuf/disguise.h"
#include "schema/protobuf/library.h"
#include "schema/protobuf/limits.h"
#include "schema/protobuf/options.h"

namespace taffrail::schema::protobuf {
namespace {

// Confluent's clients give the schema's own file this name.
constexpr const char* kRootName = "default";
constexpr int kConfluentMetaOption = 1088;

using VisitOptions = std::function<Result<>(const std::string& owner, pb::Message& options)>;

// Visits the options of all declarations, in an order that building a file does not change.
struct OptionWalk {
  template <class Proto>
  Result<> own(const std::string& name, Proto& proto) const {
    return proto.has_options() ? visit(name, *proto.mutable_options()) : Result<>();
  }
  template <class Proto>
  Result<> each(const std::string& scope, pb::RepeatedPtrField<Proto>* protos) const {
    for (Proto& proto : *protos) TRY(own(qualified(scope, proto.name()), proto));
    return {};
  }
  Result<> enums(const std::string& scope,
                 pb::RepeatedPtrField<pb::EnumDescriptorProto>* types) const {
    for (auto& type : *types) TRY(each(scope, type.mutable_value()));
    return each(scope, types);
  }
  Result<> messages(const std::string& scope,
                    pb::RepeatedPtrField<pb::DescriptorProto>* types) const {
    for (auto& type : *types) {
      const std::string name = qualified(scope, type.name());
      TRY(each(name, type.mutable_field()));
      TRY(each(name, type.mutable_extension()));
      TRY(each(name, type.mutable_oneof_decl()));
      for (auto& range : *type.mutable_extension_range()) TRY(own(name, range));
      TRY(enums(name, type.mutable_enum_type()));
      TRY(messages(name, type.mutable_nested_type()));
    }
    return each(scope, types);
  }
  Result<> file(pb::FileDescriptorProto& proto) const {
    const std::string& package = proto.package();
    TRY(own(package + ".", proto));
    TRY(messages(package, proto.mutable_message_type()));
    TRY(enums(package, proto.mutable_enum_type()));
    TRY(each(package, proto.mutable_extension()));
    for (auto& service : *proto.mutable_service())
      TRY(each(qualified(package, service.name()), service.mutable_method()));
    return each(package, proto.mutable_service());
  }

  VisitOptions visit;
};

OptionText option_text(const pb::UninterpretedOption& option) {
  OptionText text;
  for (const auto& part : option.name())
    text.name.push_back(part.is_extension() ? "(" + part.name_part() + ")" : part.name_part());
  text.value = option.has_identifier_value()     ? option.identifier_value()
               : option.has_positive_int_value() ? std::to_string(option.positive_int_value())
               : option.has_negative_int_value() ? std::to_string(option.negative_int_value())
               : option.has_double_value()       ? fmt::format("{}", option.double_value())
               : option.has_string_value()       ? literal(option.string_value())
                                                 : "{ " + option.aggregate_value() + " }";
  // This undoes wrap_lists().
  if (option.aggregate_value().starts_with("= [")) text.value = option.aggregate_value().substr(2);
  return text;
}

// The parser reports them later.
struct DeferredErrors final : SyntaxErrors {
  void on_syntax_error(int, int, std::string_view) override {}
};

// Confluent's registry writes a repeated option as `tags = ["a", "b"]`, which the parser refuses.
// It passes on anything in braces, so the list becomes `{=["a", "b"]}`.
std::string wrap_lists(std::string_view text) {
  if (!text.contains('[')) return std::string(text);
  DeferredErrors errors;
  // With blocks of one byte, the stream is one byte past each token but the last.
  pb::io::ArrayInputStream input(text.data(), static_cast<int>(text.size()), 1);
  pb::io::Tokenizer tokens(&input, &errors);
  std::string wrapped;
  size_t copied = 0;
  const auto insert = [&](int64_t at, std::string_view added) {
    const size_t end = std::max(copied, static_cast<size_t>(at));
    wrapped.append(text.substr(copied, end - copied)).append(added);
    copied = end;
  };
  for (size_t depth = 0; tokens.Next();) {
    const std::string& token = tokens.current().text;
    if (token == "[" && (depth > 0 || tokens.previous().text == "=")) {
      if (depth++ == 0) insert(input.ByteCount() - 2, "{=");
    } else if (token == "]" && depth > 0) {
      if (--depth == 0) insert(input.ByteCount() - 1, "}");
    }
  }
  return wrapped.append(text.substr(copied));
}

// Java's clients write `option map_entry`, which the parser refuses in later versions of the
// library. It gets another name instead, of the same length so that errors keep their columns.
constexpr std::string_view kMapEntry = "map_entry";
constexpr std::string_view kHiddenMapEntry = "_MaPeNtRy";

std::string hide_map_entries(std::string_view text) {
  std::string hidden(text);
  if (!text.contains(kMapEntry)) return hidden;
  DeferredErrors errors;
  // With blocks of one byte, the stream is at most one byte past the current token.
  pb::io::ArrayInputStream input(text.data(), static_cast<int>(text.size()), 1);
  pb::io::Tokenizer tokens(&input, &errors);
  for (bool names_option = false; tokens.Next();) {
    if (names_option && tokens.current().text == kMapEntry) {
      const std::string_view read = text.substr(0, static_cast<size_t>(input.ByteCount()));
      hidden.replace(read.rfind(kMapEntry), kMapEntry.size(), kHiddenMapEntry);
    }
    const std::string& before = tokens.previous().text;
    names_option =
        tokens.current().text == "option" && (before == "{" || before == "}" || before == ";");
  }
  return hidden;
}

// Ends soon after the first error. To go on, the parser would skip brackets, and so would read
// the rest of the text differently from Budget::check_source().
class InputUntilError final : public pb::io::ZeroCopyInputStream {
 public:
  InputUntilError(std::string_view text, const std::string& error) : text_(text), error_(error) {}

  bool Next(const void** data, int* size) override {
    constexpr size_t kBlockBytes = 128;
    const std::string_view block = text_.substr(position_, error_.empty() ? kBlockBytes : 0);
    position_ += block.size();
    *data = block.data();
    *size = static_cast<int>(block.size());
    return !block.empty();
  }
  void BackUp(int count) override { position_ -= static_cast<size_t>(count); }
  bool Skip(int) override { return false; }
  int64_t ByteCount() const override { return static_cast<int64_t>(position_); }

 private:
  std::string_view text_;
  const std::string& error_;
  size_t position_ = 0;
};

// One file on its way into a pool. It keeps the first error that the library reports.
class Draft final : SyntaxErrors, BuildErrors {
 public:
  Result<> parse(std::string_view text, Budget& budget) {
    TRY(budget.add_file(text.size()));
    if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
    const size_t size = text.find_last_not_of(" \t\r\n") + 1;
    if (size == 0) return fail(Errc::kInvalid, "the schema is empty");
    // Every statement has a character that base64 lacks.
    if (const auto bytes = from_base64(text.substr(0, size))) {
      TRY(budget.check_descriptor(*bytes));
      if (!proto.ParseFromString(*bytes))
        return fail(Errc::kInvalid, "the text is base64, but not a file's descriptor");
    } else {
      TRY(budget.check_source(text));
      const std::string wrapped = wrap_lists(text);
      const std::string source = hide_map_entries(wrapped);
      hides_map_entries_ = source != wrapped;
      InputUntilError input(source, error_);
      pb::io::Tokenizer tokens(&input, this);
      pb::compiler::Parser parser;
      parser.RecordErrorsTo(this);
      parser.RecordSourceLocationsTo(&places_);
      if (!parser.Parse(&tokens, &proto) || !error_.empty()) return fail(Errc::kInvalid, error_);
    }
    delete proto.release_source_code_info();  // Clearing it would keep its memory.
    // Version 3.21 of the library ignores these fields of editions, and later ones would obey them.
    for (const char* name : {"edition", "option_dependency"})
      if (const pb::FieldDescriptor* field = proto.GetDescriptor()->FindFieldByName(name))
        proto.GetReflection()->ClearField(&proto, field);
    TRY(budget.check_declarations(proto));
    return OptionWalk{
        [&](const auto& owner, auto& options) { return take_options(owner, options); }}
        .file(proto);
  }

  Result<const pb::FileDescriptor*> build(pb::DescriptorPool& pool, const std::string& name) {
    proto.set_name(name);
    disguise(proto);
    if (const pb::FileDescriptor* file = pool.BuildFileCollectingErrors(proto, this)) return file;
    return fail(Errc::kInvalid, error_);
  }

  /// Adds the options that parse() has set aside to `built`, which is a copy of the built file.
  Result<> restore_options(const Types& types, pb::FileDescriptorProto& built) const {
    size_t index = 0;
    return OptionWalk{[&](const std::string& owner, pb::Message& options) -> Result<> {
             const std::string type(options.GetTypeName());
             std::string bytes;
             for (const PlacedOption& option : set_aside_.at(index++))
               TRY(encode_at({types, type, owner}, option, bytes));
             pb::UnknownFieldSet fields;
             if (!fields.ParseFromString(bytes))
               return fail(Errc::kInvalid, "an option is malformed");
             options.GetReflection()->MutableUnknownFields(&options)->MergeFrom(fields);
             return {};
           }}
        .file(built);
  }

  std::string place_of_import(const std::string& name) const {
    int line = -1;
    int column = 0;
    places_.FindImport(&proto, name, &line, &column);
    return position_text(line, column);
  }

  pb::FileDescriptorProto proto;
  std::set<std::string> spelled_entries;
  bool uses_confluent_meta = false;

 private:
  struct PlacedOption {
    OptionText text;
    std::string place;
  };

  static Result<> encode_at(const OptionOwner& owner, const PlacedOption& option,
                            std::string& out) {
    const auto done = encode_option(owner, option.text, out);
    return done ? done : fail(done.error().code, option.place + done.error().message);
  }

  std::string place_of(const pb::Message* proto_part, ErrorLocation part) const {
    int line = -1;
    int column = 0;
    if (!places_.Find(proto_part, part, &line, &column))
      places_.Find(proto_part, NAME, &line, &column);
    return position_text(line, column);
  }

  // Sets the options that the library needs to build the file. The others are set aside, because
  // their types are not known before the file is built.
  Result<> take_options(const std::string& owner, pb::Message& options) {
    const pb::Descriptor& type = *options.GetDescriptor();
    const pb::Reflection& reflection = *options.GetReflection();
    const pb::FieldDescriptor* list = type.FindFieldByName("uninterpreted_option");
    std::vector<PlacedOption>& later = set_aside_.emplace_back();
    std::set<std::string> seen;
    std::string bytes;
    for (int i = 0; i < reflection.FieldSize(options, list); ++i) {
      const auto& given = static_cast<const pb::UninterpretedOption&>(
          reflection.GetRepeatedMessage(options, list, i));
      PlacedOption option{option_text(given), place_of(&given, OPTION_NAME)};
      if (hides_map_entries_ && option.text.name.at(0) == kHiddenMapEntry)
        option.text.name[0] = kMapEntry;
      const std::string name = option.text.name.empty() ? "" : option.text.name[0];
      const pb::FieldDescriptor* known = type.FindFieldByName(name);
      if (known == nullptr || (known != list && known->is_repeated())) {
        uses_confluent_meta |= name.contains("confluent.") && name.ends_with("_meta)");
        later.push_back(std::move(option));
        continue;
      }
      if (!seen.insert(name).second)
        return fail(Errc::kInvalid, fmt::format("{}option {} is set twice", option.place, name));
      TRY(encode_at({standard_types(), type.full_name(), owner}, option, bytes));
    }
    reflection.ClearField(&options, list);
    if (!options.MergeFromString(bytes)) return fail(Errc::kInvalid, "an option is malformed");
    const pb::UnknownFieldSet& unknown = reflection.GetUnknownFields(options);
    for (int i = 0; i < unknown.field_count(); ++i)
      uses_confluent_meta |= unknown.field(i).number() == kConfluentMetaOption;
    if (const auto* message = dynamic_cast<const pb::MessageOptions*>(&options)) {
      if (message->message_set_wire_format())
        return fail(Errc::kUnsupported, owner + ": message_set_wire_format is not supported");
      if (message->map_entry() && seen.contains("map_entry")) spelled_entries.insert(owner);
    }
    return {};
  }

  void record(const std::string& place, std::string_view message) {
    if (message.ends_with('.')) message.remove_suffix(1);
    error_ = place + excerpt(message, 1000);
  }
  void on_syntax_error(int line, int column, std::string_view message) override {
    if (error_.empty()) record(position_text(line, column), message);
  }
  void on_build_error(std::string_view element, const pb::Message* proto_part, ErrorLocation part,
                      std::string_view message) override {
    if (!error_.empty()) return;
    const std::string place =
        part == IMPORT ? place_of_import(std::string(element)) : place_of(proto_part, part);
    record(place.empty() ? excerpt(with_declared_names(element)) + ": " : place,
           with_declared_names(message));
  }

  pb::compiler::SourceLocationTable places_;
  std::vector<std::vector<PlacedOption>> set_aside_;  ///< In the order of OptionWalk.
  std::string error_;
  bool hides_map_entries_ = false;
};

std::vector<std::string> nested_fields(const std::string& message, int number) {
  std::vector<std::string> found;
  pb::UnknownFieldSet fields;
  if (!fields.ParseFromString(message)) return found;
  for (int i = 0; i < fields.field_count(); ++i)
    if (const pb::UnknownField& field = fields.field(i);
        field.number() == number && field.type() == pb::UnknownField::TYPE_LENGTH_DELIMITED)
      found.emplace_back(field.length_delimited());
  return found;
}

Notation time_in_options(const pb::FieldOptions& options) {
  constexpr int kParams = 2, kKey = 1, kValue = 2;
  for (const std::string& meta : nested_fields(options.SerializeAsString(), kConfluentMetaOption))
    for (const std::string& entry : nested_fields(meta, kParams))
      if (nested_fields(entry, kKey) == std::vector<std::string>{"connect.name"})
        for (const std::string& name : nested_fields(entry, kValue))
          if (notation_named(name).is_time()) return notation_named(name);
  return {};
}

void declare_times(Types& types, const std::string& scope, const pb::DescriptorProto& proto) {
  const std::string name = qualified(scope, proto.name());
  for (const pb::DescriptorProto& nested : proto.nested_type()) declare_times(types, name, nested);
  const Message* type = types.find(name);
  if (type == nullptr || type->is_map_entry) return;
  for (const pb::FieldDescriptorProto& each : proto.field()) {
    const Field* field = type->numbered(static_cast<uint32_t>(each.number()));
    if (field != nullptr && (field->message == nullptr || field->message->form == Form::kOnlyField))
      const_cast<Field*>(field)->declared = time_in_options(each.options());
  }
}

class Loader {
 public:
  Result<Loaded> run(std::string_view text, std::span<const Dependency> dependencies) {
    for (const Dependency& dependency : dependencies)
      if (given_.emplace(dependency.name, dependency.text).first->second != dependency.text)
        return fail(Errc::kInvalid, fmt::format("the references hold two different files named {}",
                                                excerpt(dependency.name)));
    Draft draft;
    TRY(draft.parse(text, budget_));
    const pb::FileDescriptorProto declared = draft.proto;
    const pb::FileDescriptor& root = *TRY(build(draft, kRootName));
    // Kafka Connect's converter writes these options without importing their file.
    if (draft.uses_confluent_meta && pool_.FindMessageTypeByName("confluent.Meta") == nullptr)
      TRY(import_file("confluent/meta.proto", ""));
    auto types = types_of(files_, root);
    auto file = std::make_shared<pb::FileDescriptorProto>();
    root.CopyTo(file.get());
    undisguise(declared, *file);
    TRY(draft.restore_options(*types, *file));
    if (draft.uses_confluent_meta)
      for (const pb::DescriptorProto& message : file->message_type())
        declare_times(*types, types->package, message);
    return Loaded{std::move(file), std::move(types), std::move(draft.spelled_entries)};
  }

 private:
  Result<const pb::FileDescriptor*> build(Draft& draft, const std::string& name) {
    importing_.insert(name);
    for (const std::string& needed : draft.proto.dependency())
      TRY(import_file(needed, draft.place_of_import(needed)));
    importing_.erase(name);
    return files_.emplace_back(TRY(draft.build(pool_, name)));
  }

  // The recursion ends after kFilesMax files.
  Result<> import_file(const std::string& name, const std::string& place) {
    if (pool_.FindFileByName(name) != nullptr) return {};
    if (importing_.contains(name) || name.size() > kNameBytesMax || name.contains('\0'))
      return fail(Errc::kInvalid, fmt::format("{}the import \"{}\" is circular or its name is "
                                              "not valid",
                                              place, excerpt(name)));
    const auto draft = std::make_unique<Draft>();
    Result<> done;
    if (!copy_standard_file(name, draft->proto)) {
      const std::string common = common_source(name);
      const auto given = given_.find(name);
      if (given == given_.end() && common.empty())
        return fail(Errc::kInvalid, fmt::format("{}the import \"{}\" is neither built in nor among "
                                                "the schema's references",
                                                place, excerpt(name)));
      done = draft->parse(given != given_.end() ? given->second : common, budget_);
    }
    if (done) {
      const auto built = build(*draft, name);
      if (built) return {};
      done = fail(built.error().code, built.error().message);
    }
    // The innermost file is the only file that the error names.
    if (std::exchange(named_file_, true)) return done;
    return fail(done.error(), "in " + excerpt(name));
  }

  std::map<std::string_view, std::string_view> given_;
  Budget budget_;
  pb::DescriptorPool pool_;
  std::vector<const pb::FileDescriptor*> files_;
  std::set<std::string> importing_;
  bool named_file_ = false;
};

}  // namespace

Result<Loaded> load(std::string_view text, std::span<const Dependency> dependencies) {
  silence_library();
  try {
    return Loader().run(text, dependencies);
  } catch (const std::exception& error) {
    // The checks of libprotobuf 3.21 fail by an exception. The pool that they spoil is discarded.
    return fail(Errc::kInvalid, "libprotobuf cannot read the schema: " + excerpt(error.what()));
  }
}

}  // namespace taffrail::schema::protobuf
