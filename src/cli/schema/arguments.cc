#include "cli/schema/arguments.h"

#include <fmt/core.h>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/kafka/text.h"
#include "cli/records/input.h"

namespace taffrail::cli {
namespace {

std::optional<schema::Type> type_by_extension(std::string_view path) {
  const std::string lower = lower_case(path);
  if (lower.ends_with(".avsc")) return schema::Type::kAvro;
  if (lower.ends_with(".proto")) return schema::Type::kProtobuf;
  if (lower.ends_with(".json")) return schema::Type::kJson;
  return std::nullopt;
}

// A name may be a URL with "=", and a subject seldom has one.
Result<std::vector<registry::Reference>> parse_references(const std::vector<std::string>& words) {
  std::vector<registry::Reference> references;
  for (const std::string& word : words) {
    const size_t equals = word.rfind('=');
    const SchemaName to = equals == std::string::npos || equals == 0
                              ? SchemaName()
                              : TRY(parse_schema_name(std::string_view(word).substr(equals + 1)));
    if (!to.version)
      return fail(Errc::kInvalid, fmt::format("--reference takes NAME=SUBJECT:VERSION, not \"{}\"",
                                              printable(word)));
    references.push_back({word.substr(0, equals), to.subject, *to.version});
  }
  return references;
}

Result<std::string> schema_text_of(std::string_view bytes) {
  if (saved_as(bytes).utf16 || bytes.substr(0, 4).contains('\0'))
    return fail(Errc::kInvalid,
                "it is UTF-16, not UTF-8. Save it as UTF-8, or convert it with `iconv -f UTF-16 -t "
                "UTF-8`");
  if (saved_as(bytes).byte_order_mark) bytes.remove_prefix(3);
  std::string text;
  size_t line = 1;
  while (!bytes.empty()) {
    const char* begin = bytes.data();
    const std::optional<uint32_t> character = take_character(bytes);
    if (!character)
      return fail(Errc::kInvalid, fmt::format("line {} is not UTF-8. Save it as UTF-8", line));
    if (*character == '\r' && bytes.starts_with('\n')) continue;
    if (*character == '\r')
      text += '\n';
    else
      text.append(begin, bytes.data());
    if (text.back() == '\n') ++line;
  }
  // A registry would take an empty text for that of the latest version.
  if (text.find_first_not_of(" \t\n") == std::string::npos)
    return fail(Errc::kInvalid, "it is empty");
  return text;
}

// Avro schemas are often saved as .json, and no JSON Schema has one of these types.
bool has_avro_type(const std::string& text) {
  const json::Value parsed = json::parse(text).value_or(json::Value());
  const json::Value* type = parsed.find("type");
  return type != nullptr && (*type == json::Value("record") || *type == json::Value("enum") ||
                             *type == json::Value("fixed"));
}

}  // namespace

Result<SchemaName> parse_schema_name(std::string_view word) {
  SchemaName name{std::string(word)};
  if (const size_t colon = word.rfind(':'); colon != std::string_view::npos) {
    const std::string_view end = word.substr(colon + 1);
    const bool is_number = !end.empty() && end.find_first_not_of("0123456789") == end.npos;
    if (is_number && parse_java_number<int32_t>(end).value_or(0) < 1)
      return fail(Errc::kInvalid,
                  fmt::format("{}: a version is \"latest\" or a number from 1 to {}",
                              printable(word), INT32_MAX));
    if (is_number) name.version = parse_java_number<int32_t>(end);
    if (end == "latest") name.version = registry::kLatest;
    if (name.version || end == "all") name.subject.resize(colon);
  }
  if (name.subject.empty()) return fail(Errc::kInvalid, "the subject is empty");
  return name;
}

Result<std::string> parse_subject(std::string_view word) {
  SchemaName name = TRY(parse_schema_name(word));
  if (!name.version) return std::move(name.subject);
  return fail(
      Errc::kInvalid,
      fmt::format("this command takes no version; if {0} is the subject's name, write {0}:all",
                  printable(word)));
}

bool names_schema_file(std::string_view word) {
  if (word.ends_with(":latest")) return false;
  return word == "-" || word.starts_with('/') || word.starts_with("./") ||
         word.starts_with("../") || type_by_extension(word);
}

void add_schema_file_flags(Subcommand command, SchemaFileOptions& options) {
  command
      .option("--type", options.type,
              "avro, protobuf or json for JSON Schema (default: by the extension .avsc, .proto or "
              ".json)")
      .not_empty("must be avro, protobuf or json")
      .completes("avro protobuf json");
  command.option("--reference", options.references,
                 "NAME=SUBJECT:VERSION: the registered schema of a type name, import or $ref. May "
                 "be repeated");
  command.after_parsing([&options](Parsed&) -> Result<> {
    if (!options.type.empty() && !schema::parse_type(upper_case(options.type)))
      return fail(Errc::kInvalid, "--type must be avro, protobuf or json");
    TRY(parse_references(options.references));
    return {};
  });
}

Result<registry::Definition> read_schema_file(Task& task, Session& session, const std::string& path,
                                              const SchemaFileOptions& options) {
  const std::string name = path == "-" ? "standard input" : path;
  const std::optional<schema::Type> type =
      options.type.empty() ? type_by_extension(path) : schema::parse_type(upper_case(options.type));
  constexpr const char* kHowToNameType =
      "the extension .avsc means Avro, .proto Protobuf and .json JSON Schema; the commands of "
      "`taffrail schema` also take --type avro, protobuf or json";
  if (!type) {
    session.out.suggest(kHowToNameType);
    return fail(
        Errc::kInvalid,
        fmt::format("the type of the schema in {} is not known{}", name,
                    path.contains('.') || path == "-" ? "" : "; the file comes after the subject"));
  }
  if (path == "-" && session.host.is_terminal(Stream::kInput))
    TRY(session.out.note(task, "type the schema; press Ctrl-D to finish"));
  Result<std::string> bytes = path == "-"
                                  ? PieceReader(session.host, schema::kTextSizeMax).rest(task)
                                  : session.host.read_whole_file(task, path, schema::kTextSizeMax);
  if (!bytes && bytes.error().code == Errc::kNotFound) {
    if (options.may_be_subject)
      session.out.suggest(fmt::format("if that is a subject, write {}:latest", printable(path)));
    return fail(Errc::kNotFound, "there is no file " + path);
  }
  Result<std::string> text = schema_text_of(TRY(bytes));
  if (!text) return fail(text.error(), name);
  if (options.type.empty() && type == schema::Type::kJson && has_avro_type(*text)) {
    session.out.suggest(kHowToNameType);
    return fail(Errc::kInvalid, name + " holds an Avro schema, but is named as a JSON Schema");
  }
  return registry::Definition{*type, *std::move(text), TRY(parse_references(options.references))};
}

}  // namespace taffrail::cli
