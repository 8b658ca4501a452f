#include "cli/kafka/image_variables.h"

#include <algorithm>
#include <set>

#include "api/broker_properties.h"
#include "base/text/strings.h"
#include "cli/kafka/image_table.h"

namespace taffrail::cli {
namespace {

constexpr std::string_view kShortPrefix = "KAFKA_";
constexpr std::string_view kBitnamiPrefix = "KAFKA_CFG_";

std::string property_of_variable(std::string_view name, PropertiesSyntax syntax) {
  const bool is_of_bitnami = name.starts_with(kBitnamiPrefix);
  name.remove_prefix((is_of_bitnami ? kBitnamiPrefix : kShortPrefix).size());
  if (name == "KRAFT_CLUSTER_ID") return "cluster.id";
  std::string key;
  for (size_t i = 0; i < name.size();) {
    const size_t underscores = std::min(name.find_first_not_of('_', i), name.size()) - i;
    key += underscores == 0   ? lower_case(name[i])
           : underscores == 1 ? '.'
           : underscores == 2 ? '_'
                              : '-';
    i += std::max<size_t>(underscores, 1);
  }
  if (is_of_bitnami && syntax == PropertiesSyntax::kJava)
    for (const std::string_view listener : {"sasl.ssl", "sasl.plaintext"})
      if (const size_t at = key.find(listener); at != std::string::npos)
        key[at + listener.find('.')] = '_';
  return key;
}

/// Makes those line ends part of the value that no backslash continues.
std::string escape_line_ends(std::string_view value) {
  std::string text;
  for (std::string_view line : split_at(value, "\n")) {
    if (line.ends_with('\r')) line.remove_suffix(1);
    const size_t backslashes = line.size() - (line.find_last_not_of('\\') + 1);
    text.append(line) += backslashes % 2 == 1 ? "\n" : "\\n";
  }
  return text;
}

/// For Java, a second line is another property. If Kafka has no such property, the line stays in
/// the value, as was meant for a key or a list.
void paste_variable(const std::string& key, const KafkaValue& value, KafkaProperties& into) {
  auto lines = parse_java_properties("key=" + value.text, "");
  if (lines && std::any_of(lines->begin() + 1, lines->end(), [](const JavaProperty& line) {
        return classify_broker_property(line.key) == PropertyClass::kUnknown;
      }))
    lines = parse_java_properties("key=" + escape_line_ends(value.text), "");
  if (!lines) {
    into[key] = {value.text, value.origin,
                 R"(\u needs four hexadecimal digits; write \\ for a backslash)"};
    return;
  }
  lines->front().key = key;
  for (const JavaProperty& line : *lines)
    into[line.key] = {std::string(trimmed(line.value)), value.origin};
  if (value.text.contains("_COMMAND}"))
    into[key].flaw = "commands are not run, so write the value in place of _{...}";
}

void add_variable(const std::string& name, const std::string& text, PropertiesSyntax syntax,
                  KafkaProperties& into) {
  using enum ImageVariable::Kind;
  const ImageVariable* row = find_image_variable(name);
  const ImageVariable::Kind kind = row == nullptr ? kProperty : row->kind;
  const std::string key = property_of_variable(name, syntax);
  const bool is_of_kubernetes = name == "KAFKA_PORT" && text.contains("://");
  if (key.empty() || is_of_kubernetes || kind == kJava || kind == kHarmless || kind == kRefused)
    return;
  const KafkaValue value{std::string(trimmed(text)), name};
  if (kind == kLiteral || syntax == PropertiesSyntax::kLegacy)
    into[key] = value;
  else
    paste_variable(key, value, into);
}

void apply_bitnami_synonyms(const KafkaVariables& variables, KafkaProperties& properties) {
  for (const ImageVariable& row : image_variables())
    for (const auto& [name, text] : variables) {
      if (row.kind != ImageVariable::kSynonym || row.name != name || trimmed(text).empty())
        continue;
      // Later versions have dropped the variables for a single user.
      if (row.detail.starts_with("client.") && properties.contains(row.detail)) continue;
      properties.erase(property_of_variable(name, PropertiesSyntax::kJava));
      paste_variable(std::string(row.detail), {std::string(trimmed(text)), name}, properties);
    }
}

void apply_bitnami_quorum(KafkaProperties& properties) {
  if (text_of_property(properties, "listeners").contains("CONTROLLER://") &&
      !properties.contains("zookeeper.connect"))
    properties.emplace("controller.listener.names",
                       KafkaValue{"CONTROLLER", properties["listeners"].origin});
  const auto first = properties.find("initial.controllers");
  if (first == properties.end() ||
      !text_of_property(properties, "controller.quorum.voters").empty())
    return;
  // Each item ends with the id of a directory.
  properties["controller.quorum.voters"] = {
      joined(kafka_list(first->second.text), ",",
             [](const std::string& one) { return one.substr(0, one.rfind(':')); }),
      first->second.origin};
  properties.erase(first);
}

}  // namespace

KafkaProperties kafka_properties_of(const KafkaVariables& variables, PropertiesSyntax syntax) {
  KafkaProperties properties;
  for (const bool is_long : {false, true})
    for (const auto& [name, text] : variables)
      if (name.starts_with(kShortPrefix) && name.starts_with(kBitnamiPrefix) == is_long)
        add_variable(name, text, syntax, properties);
  properties.erase("mounted.conf.dir");  // find_image_files() has read it.
  if (syntax == PropertiesSyntax::kJava && are_for_bitnami(variables, syntax)) {
    apply_bitnami_synonyms(variables, properties);
    apply_bitnami_quorum(properties);
  }
  return properties;
}

bool are_for_bitnami(const KafkaVariables& variables, PropertiesSyntax syntax) {
  const auto has = [&](std::string_view prefix) {
    return std::ranges::any_of(variables,
                               [&](const auto& one) { return one.first.starts_with(prefix); });
  };
  if (has("KAFKA_CFG_LISTENERS")) return true;
  // Files for the other images often have a stray variable of Bitnami's.
  if (syntax == PropertiesSyntax::kLegacy || has("KAFKA_SSL_KEYSTORE_")) return false;
  return has(kBitnamiPrefix) || has("KAFKA_CLIENT_USER") || has("KAFKA_BROKER_USER") ||
         has("KAFKA_INTER_BROKER_USER") || has("KAFKA_CERTIFICATE_PASSWORD") ||
         has("KAFKA_TLS_TYPE");
}

std::vector<std::string> find_ambiguous_variables(const KafkaVariables& variables) {
  using enum PropertiesSyntax;
  const KafkaProperties literal = kafka_properties_of(variables, kLegacy);
  const bool defaults_differ =
      are_for_bitnami(variables, kJava) != are_for_bitnami(variables, kLegacy);
  std::set<std::string> names;
  for (const auto& [key, value] : kafka_properties_of(variables, kJava)) {
    const std::string& text = value.text;
    const bool protects =
        key.contains("listener") && (text.contains("SSL") || text.contains("SASL"));
    if (text != text_of_property(literal, key) || !value.flaw.empty() ||
        (defaults_differ && protects) || (key.starts_with("log.dir") && text.contains("${")))
      names.insert(value.origin);
  }
  return {names.begin(), names.end()};
}

}  // namespace taffrail::cli
