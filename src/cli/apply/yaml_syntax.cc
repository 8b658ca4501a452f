// Converts between trees and the events of libyaml.
#include <fmt/core.h>
#include <yaml.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/apply/yaml.h"

namespace taffrail::cli {
namespace {

constexpr size_t kYamlDepthMax = 32;
constexpr size_t kYamlTreeBytesMax = 256 << 20;

const char* from_yaml(const yaml_char_t* text) { return reinterpret_cast<const char*>(text); }
const yaml_char_t* to_yaml(const char* text) { return reinterpret_cast<const yaml_char_t*>(text); }

YamlNode::Kind kind_of_unquoted(std::string_view text) {
  if (text.empty()) return YamlNode::kBlank;
  return text == "~" || equal_ignoring_case(text, "null") ? YamlNode::kNull : YamlNode::kScalar;
}

class YamlReader {
 public:
  YamlReader(std::string_view text, std::string_view name) : text_(text), name_(name) {
    yaml_parser_initialize(&parser_);
    yaml_parser_set_input_string(&parser_, to_yaml(text.empty() ? "" : text.data()), text.size());
  }
  YamlReader(const YamlReader&) = delete;
  YamlReader& operator=(const YamlReader&) = delete;
  ~YamlReader() {
    yaml_event_delete(&event_);
    yaml_parser_delete(&parser_);
  }

  Result<YamlNode> document() {
    YamlNode root = at_line(0);
    while (TRY(advance()) != YAML_STREAM_END_EVENT) {
      if (event_.type != YAML_DOCUMENT_START_EVENT) continue;
      TRY(advance());
      YamlNode next = TRY(read_node(0));
      if (next.kind == YamlNode::kBlank) continue;
      if (root) return next.mistake("a second document begins here; remove the \"---\" before it");
      root = std::move(next);
    }
    return root;
  }

 private:
  YamlNode at_line(size_t index) const { return {.place = fmt::format("{}:{}", name_, index + 1)}; }

  Result<yaml_event_type_t> advance() {
    yaml_event_delete(&event_);
    if (yaml_parser_parse(&parser_, &event_) != 0) return event_.type;
    std::string problem = parser_.problem == nullptr ? "out of memory" : parser_.problem;
    if (parser_.error == YAML_READER_ERROR) {
      const auto line = std::ranges::count(text_.substr(0, parser_.problem_offset), '\n');
      return at_line(static_cast<size_t>(line)).mistake(problem + "; save the file as UTF-8");
    }
    if (parser_.context != nullptr)
      problem += fmt::format(" {} from line {}", parser_.context, parser_.context_mark.line + 1);
    if (problem.contains("scanning an alias")) problem += "; write \"*\" in quotes";
    if (text_.contains("\n\t")) problem += "; YAML is indented with spaces, not with tabs";
    if (text_.contains("\u00a0")) problem += "; the file has no-break spaces (U+00A0)";
    if (text_.starts_with("```")) problem += "; remove the lines with ```";
    return at_line(parser_.problem_mark.line).mistake(problem);
  }

  // Aliases can multiply a small file, so each copy is counted before it is made.
  Result<> charge(const YamlNode& node, size_t depth) {
    bytes_ += sizeof(node) + node.place.size() + node.key.size() + node.scalar.size();
    if (depth > kYamlDepthMax || bytes_ > kYamlTreeBytesMax)
      return at_line(event_.start_mark.line)
          .mistake(fmt::format("the file exceeds the limit of {} levels, or of {} MiB in memory",
                               kYamlDepthMax, kYamlTreeBytesMax >> 20));
    for (const YamlNode& child : node.children) TRY(charge(child, depth + 1));
    return {};
  }

  Result<YamlNode> read_node(size_t depth) {
    YamlNode node = at_line(event_.start_mark.line);
    const auto& data = event_.data;
    if (event_.type == YAML_ALIAS_EVENT) {
      const auto found = anchors_.find(from_yaml(data.alias.anchor));
      if (found == anchors_.end())
        return node.mistake("this alias has no anchor; quote a value that begins with *");
      TRY(charge(found->second, depth));
      return found->second;
    }
    std::string anchor;
    bool has_tag = false;
    const auto begin = [&](const auto& start, YamlNode::Kind kind) {
      if (start.anchor != nullptr) anchor = from_yaml(start.anchor);
      has_tag = start.tag != nullptr;
      node.kind = kind;
    };
    if (event_.type == YAML_SEQUENCE_START_EVENT) {
      begin(data.sequence_start, YamlNode::kList);
    } else if (event_.type == YAML_MAPPING_START_EVENT) {
      begin(data.mapping_start, YamlNode::kMapping);
    } else {
      node.scalar.assign(from_yaml(data.scalar.value), data.scalar.length);
      const bool is_plain = data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
      begin(data.scalar, is_plain ? kind_of_unquoted(node.scalar) : YamlNode::kScalar);
    }
    if (has_tag) return node.mistake("tags are not supported; quote a value that begins with !");
    TRY(charge(node, depth));
    if (node.kind == YamlNode::kMapping) TRY(read_members(node, depth + 1));
    while (node.kind == YamlNode::kList && TRY(advance()) != YAML_SEQUENCE_END_EVENT)
      node.children.push_back(TRY(read_node(depth + 1)));
    if (anchor.empty()) return node;
    TRY(charge(node, depth));
    return anchors_[anchor] = node;
  }

  Result<> read_members(YamlNode& mapping, size_t depth) {
    std::set<std::string> keys;
    std::vector<YamlNode> merged;
    while (TRY(advance()) != YAML_MAPPING_END_EVENT) {
      const bool is_plain =
          event_.type == YAML_SCALAR_EVENT && event_.data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
      const YamlNode name = TRY(read_node(depth));
      if (name.scalar.empty()) return name.mistake("a key must be a name");
      if (!keys.insert(name.scalar).second)
        return name.mistake(fmt::format("the key \"{}\" occurs twice", name.scalar));
      TRY(advance());
      YamlNode value = TRY(read_node(depth));
      value.key = name.scalar;
      value.place = name.place;
      if (value.key != "<<" || !is_plain)
        mapping.children.push_back(std::move(value));
      else if (value.kind == YamlNode::kList)
        merged = std::move(value.children);
      else
        merged.push_back(std::move(value));
    }
    for (YamlNode& other : merged) {
      TRY(other.members());
      for (YamlNode& member : other.children)
        if (keys.insert(member.key).second) mapping.children.push_back(std::move(member));
    }
    return {};
  }

  std::string_view text_;
  std::string_view name_;
  yaml_parser_t parser_{};
  yaml_event_t event_{};
  std::map<std::string, YamlNode> anchors_;
  size_t bytes_ = 0;
};

// Other readers, such as Helm, would take "no" for false, and round or respell many numbers.
yaml_scalar_style_t style_of_string(const std::string& text) {
  if (text.contains('\n')) return YAML_LITERAL_SCALAR_STYLE;
  constexpr std::string_view kWords[] = {"", "~", "null", "<<", "y", "n", "yes", "no", "on", "off"};
  const bool is_ambiguous =
      std::ranges::count(kWords, lower_case(text)) > 0 ||
      (is_digit(text.front()) &&
       (text.size() > 15 || std::to_string(parse_number(text).value_or(0)) != text));
  return is_ambiguous ? YAML_DOUBLE_QUOTED_SCALAR_STYLE : YAML_ANY_SCALAR_STYLE;
}

/// Returns the number of the new node.
Result<int> add_yaml(yaml_document_t& document, const json::Value& value) {
  if (const json::Object* members = value.object()) {
    const int node = yaml_document_add_mapping(&document, nullptr, YAML_BLOCK_MAPPING_STYLE);
    for (const auto& [name, member] : *members) {
      const int key = TRY(add_yaml(document, name));
      yaml_document_append_mapping_pair(&document, node, key, TRY(add_yaml(document, member)));
    }
    return node;
  }
  if (const json::Array* items = value.array()) {
    const bool is_flat = items->empty() || items->front().string() != nullptr;
    const int node = yaml_document_add_sequence(
        &document, nullptr, is_flat ? YAML_FLOW_SEQUENCE_STYLE : YAML_BLOCK_SEQUENCE_STYLE);
    for (const json::Value& item : *items)
      yaml_document_append_sequence_item(&document, node, TRY(add_yaml(document, item)));
    return node;
  }
  const std::string text = value.string() ? *value.string() : value.text();
  const int node = yaml_document_add_scalar(
      &document, nullptr, to_yaml(text.c_str()), static_cast<int>(text.size()),
      value.string() ? style_of_string(text) : YAML_PLAIN_SCALAR_STYLE);
  if (node != 0) return node;
  return fail(Errc::kInvalid, fmt::format("YAML cannot hold \"{}\", which is not UTF-8", text));
}

}  // namespace

Result<YamlNode> parse_yaml(std::string_view text, std::string_view name) {
  return YamlReader(text, name).document();
}

Result<std::string> write_yaml(const json::Value& value) {
  yaml_document_t document;
  yaml_document_initialize(&document, nullptr, nullptr, nullptr, 1, 1);
  if (const Result<int> root = add_yaml(document, value); !root) {
    yaml_document_delete(&document);
    return std::unexpected(root.error());
  }
  std::string text;
  const auto append = [](void* to, yaml_char_t* bytes, size_t size) {
    static_cast<std::string*>(to)->append(from_yaml(bytes), size);
    return 1;
  };
  yaml_emitter_t emitter;
  yaml_emitter_initialize(&emitter);
  yaml_emitter_set_output(&emitter, append, &text);
  yaml_emitter_set_unicode(&emitter, 1);
  yaml_emitter_set_width(&emitter, -1);
  // The emitter deletes the document.
  const bool is_written = yaml_emitter_dump(&emitter, &document) != 0;
  yaml_emitter_delete(&emitter);
  if (!is_written) return fail(Errc::kIo, "the YAML could not be written");
  return text;
}

}  // namespace taffrail::cli
