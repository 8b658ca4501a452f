// Decides whether one JSON Schema can read the records of another, by the rules of Confluent's
// registry. The rules compare keyword by keyword, so they refuse some harmless changes, and they
// overlook changes of the keywords that have no rule here.
//
// The same rules run twice. The first run only decides, and remembers each pair of nodes. The
// second run visits each incompatible pair once, and words the reasons.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "schema/json_schema/model.h"
#include "schema/json_schema/text.h"

namespace taffrail::schema::json_schema {
namespace {

constexpr size_t kCompareStepsMax = 10'000'000;
constexpr size_t kStepsPerPair = 20;  ///< This also bounds the memory for verdicts.
constexpr size_t kReasonCountMax = 100;
constexpr size_t kUnmatched = SIZE_MAX;

bool is_false(const Node* node) { return node != nullptr && node->kind == Kind::kNothing; }
bool is_true(const Node* node) { return node != nullptr && node->kind == Kind::kAnything; }

/// Whether an object or a tuple allows any value where it declares none.
bool is_open(const Node& node) {
  return node.additional == nullptr && (node.unevaluated == nullptr || is_true(node.unevaluated)) &&
         (node.members == nullptr || node.members->patterns.empty());
}

/// The words in which the rules for objects differ from those for tuples.
struct Container {
  std::string_view one, many;  ///< As in the names of rules.
  std::string_view noun, keyword;
};
constexpr Container kProperties{"PROPERTY", "PROPERTIES", "property", "Properties"};
constexpr Container kItems{"ITEM", "ITEMS", "item", "Items"};

class Comparison {
 public:
  Comparison(const Model& reader, Newer newer) : title_(reader.title), newer_(newer) {}

  Result<std::vector<Incompatibility>> run(const Node& reader, const Node& writer) {
    // A pair that is met again inside itself is assumed to be compatible. If that proves wrong, the
    // positive verdicts may rest on it, and are made again. Negative verdicts always hold.
    while (fits(reader, writer) && assumed_wrongly_ && !stopped()) {
      assumed_wrongly_ = false;
      std::erase_if(verdicts_, [](const auto& entry) { return entry.second == Verdict::kYes; });
    }
    explaining_ = true;
    visit(reader, writer);
    if (!reasons_.empty()) return std::move(reasons_);
    if (too_deep_)
      return fail(Errc::kTooLarge,
                  fmt::format("the schemas cannot be compared: their references are nested more "
                              "than {} levels deep",
                              kDepthMax));
    if (budget_.exceeded())
      return fail(Errc::kTooLarge,
                  fmt::format("comparing the schemas takes more than {} steps", kCompareStepsMax));
    return std::vector<Incompatibility>();
  }

 private:
  enum class Verdict : uint8_t { kPending, kAssumed, kYes, kNo, kExplained };
  /// Inside a `not`, the reader's node belongs to the writer's model, so the key has the direction.
  uint64_t key(const Node& reader, const Node& writer) const {
    return uint64_t{reversed_} << 63 | uint64_t{reader.id} << 32 | writer.id;
  }
  bool stopped() const { return too_deep_ || budget_.exceeded(); }
  /// Whether further rules could add nothing to the result for the current pair.
  bool settled() const {
    return stopped() || (explaining_ ? reasons_.size() >= kReasonCountMax : !compatible_);
  }

  bool fits(const Node& given_reader, const Node& given_writer) {
    const Node& reader = given_reader.resolved();
    const Node& writer = given_writer.resolved();
    if (!budget_.spend(2) || too_deep_) return false;
    if (is_true(&reader) || is_false(&writer)) return true;
    const auto [entry, is_new] = verdicts_.emplace(key(reader, writer), Verdict::kPending);
    Verdict& verdict = entry->second;
    if (!is_new) {
      if (verdict == Verdict::kPending) verdict = Verdict::kAssumed;
      return verdict < Verdict::kNo;
    }
    budget_.spend(kStepsPerPair);
    const bool was_explaining = std::exchange(explaining_, false);
    const bool compatible = apply_rules(reader, writer);
    explaining_ = was_explaining;
    if (!compatible && verdict == Verdict::kAssumed) assumed_wrongly_ = true;
    verdict = compatible ? Verdict::kYes : Verdict::kNo;
    return compatible;
  }

  /// Requires that a pair fits, and gives its reasons if it does not.
  bool visit(const Node& reader, const Node& writer) {
    if (fits(reader, writer)) return true;
    compatible_ = false;
    if (explaining_ && !settled() &&
        std::exchange(verdicts_[key(reader.resolved(), writer.resolved())], Verdict::kExplained) !=
            Verdict::kExplained)
      apply_rules(reader.resolved(), writer.resolved());
    return false;
  }

  bool apply_rules(const Node& reader, const Node& writer) {
    if (depth_ == kDepthMax) too_deep_ = true;
    if (stopped()) return false;
    ++depth_;
    const bool outer = std::exchange(compatible_, true);
    if (reader.is_combined() && writer.is_combined())
      compare_branches(reader, writer);
    else if (reader.kind != writer.kind)
      compare_kinds(reader, writer);
    else
      compare_keywords(reader, writer);
    --depth_;
    return std::exchange(compatible_, outer) && !stopped();
  }

  /// Marks the current pair as incompatible, and returns whether a reason is wanted.
  bool refuse() {
    compatible_ = false;
    return explaining_ && !settled();
  }
  /// In `message`, {0} is the path, {1} the reader, {2} the writer, and {3} and {4} are `a` and
  /// `b`.
  void report(std::string_view rule, std::string_view message, std::string_view a = {},
              std::string_view b = {}) {
    if (!refuse()) return;
    std::string path = path_text(title_, path_);
    const std::string subject = path_.empty() ? "the top level" : "'" + path + "'";
    const char* reader = newer_ == Newer::kReader ? "the new schema" : "the old schema";
    const char* writer = newer_ == Newer::kReader ? "the old schema" : "the new schema";
    reasons_.push_back(
        {std::string(rule), std::move(path),
         fmt::vformat(message, fmt::make_format_args(subject, reader, writer, a, b))});
  }

  void compare_kinds(const Node& reader, const Node& writer) {
    const Node* similar = nullptr;
    if (reader.is_combined() && (reader.parts.size() == 1 || reader.kind != Kind::kAllOf)) {
      for (const Node* branch : reader.parts) {
        if (fits(*branch, writer)) return;
        if (similar == nullptr && branch->resolved().kind == writer.kind) similar = branch;
      }
    } else if (writer.is_combined() && (writer.parts.size() == 1 || writer.kind == Kind::kAllOf)) {
      for (const Node* branch : writer.parts) {
        if (fits(reader, *branch)) return;
        if (similar == nullptr && branch->resolved().kind == reader.kind) similar = branch;
      }
    }
    // Kafka Connect once changed the type with which it describes decimals.
    if ((reader.connect_bytes && writer.connect_bytes) || !refuse()) return;
    if (similar != nullptr)
      visit(reader.is_combined() ? *similar : reader, reader.is_combined() ? writer : *similar);
    report("TYPE_CHANGED", "{0} is {3} in {1}, which does not cover {4} in {2}", describe(reader),
           describe(writer));
  }

  void compare_keywords(const Node& reader, const Node& writer) {
    if (reader.kind == Kind::kObject) compare_objects(reader, writer);
    if (reader.kind == Kind::kArray) compare_arrays(reader, writer);
    if (reader.kind == Kind::kNot) {
      reversed_ = !reversed_;
      const bool narrowed = fits(*writer.parts[0], *reader.parts[0]);
      reversed_ = !reversed_;
      if (!narrowed)
        report("NOT_TYPE_EXTENDED", "the `not` of {0} excludes more values in {1} than in {2}");
    }
    compare_scalars(reader, writer);
    compare_bounds(reader, writer);
  }

  void compare_scalars(const Node& reader, const Node& writer) {
    if (reader.integer && !writer.integer)
      report("TYPE_NARROWED", "{0} is an integer in {1}, but may be any number in {2}");
    if (const Decimal* step = reader.multiple_of.get()) {
      const Decimal* old = writer.multiple_of.get();
      if ((old == nullptr || !old->is_multiple_of(*step)) && refuse())
        report(old == nullptr               ? "MULTIPLE_OF_ADDED"
               : step->is_multiple_of(*old) ? "MULTIPLE_OF_EXPANDED"
                                            : "MULTIPLE_OF_CHANGED",
               "{0} must be a multiple of {3} in {1}, but not in {2}", step->text());
    }
    if (reader.pattern != nullptr) {
      const std::string& text = reader.pattern->text();
      budget_.spend_on_bytes(text.size());
      if ((writer.pattern == nullptr || writer.pattern->text() != text) && refuse())
        report(writer.pattern == nullptr ? "PATTERN_ADDED" : "PATTERN_CHANGED",
               "{0} must match the pattern {3} in {1}, but not in {2}", excerpt(text));
    }
    if (const std::string* lost = first_missing(writer.values, reader.values); lost && refuse()) {
      const bool narrowed = first_missing(reader.values, writer.values) == nullptr;
      report(narrowed ? "ENUM_ARRAY_NARROWED" : "ENUM_ARRAY_CHANGED",
             "{0} may be {3} in {2}, but not in {1}", excerpt(*lost));
    }
  }

  /// The first of the sorted texts in `part` that `whole` lacks.
  template <class Sorted>
  const std::string* first_missing(const Sorted& part, const Sorted& whole) {
    auto at = whole.begin();
    for (const std::string& text : part) {
      while (at != whole.end() && budget_.spend_on_bytes(at->size()) && *at < text) ++at;
      if (at == whole.end() || *at != text) return &text;
    }
    return nullptr;
  }

  void compare_bounds(const Node& reader, const Node& writer) {
    for (const auto& [rule, limit] : reader.bounds) {
      const auto old = std::ranges::find(writer.bounds, rule, &Bound::rule);
      const bool added = old == writer.bounds.end();
      if (!(added || (rule->upper ? limit < old->limit : limit > old->limit)) || !refuse())
        continue;
      report(std::string(rule->stem) + (added         ? "_ADDED"
                                        : rule->upper ? "_DECREASED"
                                                      : "_INCREASED"),
             "{0} has {3} in {1}, but {4} in {2}",
             fmt::format("{} {}", rule->keyword, excerpt(limit.text())),
             added ? "no such limit" : excerpt(old->limit.text()));
    }
  }

  void compare_objects(const Node& reader, const Node& writer) {
    const Members& read = *reader.members;
    const Members& written = *writer.members;
    for (const auto& [name, schema] : read.properties) {
      if (settled() || !budget_.spend_on_bytes(64 + 4 * name.size())) return;
      path_.push_back({Step::kProperty, name});
      const bool needed = read.required.contains(name) && !schema->has_default;
      if (const auto old = written.properties.find(name); old == written.properties.end()) {
        compare_added_property(*schema, writer, read.required.contains(name));
      } else {
        if (needed && !written.required.contains(name))
          report("REQUIRED_ATTRIBUTE_ADDED",
                 "{1} requires the property {0}, which is optional in {2}; make it optional in "
                 "both or required in both, or give it a default in {1}");
        visit(*schema, *old->second);
      }
      path_.pop_back();
    }
    for (const auto& [name, schema] : written.properties) {
      if (settled() || !budget_.spend_on_bytes(64 + 4 * name.size())) return;
      if (read.properties.contains(name)) continue;
      path_.push_back({Step::kProperty, name});
      compare_removed(reader, *schema, kProperties);
      path_.pop_back();
    }
    compare_dependencies(read, written);
    compare_undeclared(reader, writer, kProperties);
  }

  void compare_added_property(const Node& schema, const Node& writer, bool required) {
    if (!is_open(writer)) {
      compare_added(schema, writer, kProperties);
      if (required && !schema.has_default)
        report("REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL",
               "{1} requires the property {0}, which {2} lacks; in {1} it would have to be "
               "optional or have a default");
    } else if (!is_true(&schema)) {
      report(!required            ? "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"
             : schema.has_default ? "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL"
                                  : "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
             newer_ == Newer::kReader
                 ? "{1} adds the property {0}, but {2} allows additional properties, so old "
                   "records may hold any value under that name; either set the subject's "
                   "compatibility to FORWARD, or register one version with "
                   "\"additionalProperties\": false under compatibility NONE, after which optional "
                   "properties can be added"
                 : "{2} drops the property {0} and allows additional properties, so new records "
                   "may hold any value under that name; keep the property, or set "
                   "\"additionalProperties\": false");
    }
  }

  /// The schema that `node` has for the property or item at the end of the path, which it does not
  /// declare. Null if it has none, and nothing if a pattern cannot be matched.
  std::optional<const Node*> undeclared_schema(const Node& node) {
    if (node.members != nullptr) {
      for (const auto& [pattern, schema] : node.members->patterns) {
        const std::optional<bool> matches = pattern->search(path_.back().name, budget_);
        if (!matches) return std::nullopt;
        if (*matches) return schema;
      }
    }
    if (node.additional != nullptr) return is_false(node.additional) ? nullptr : node.additional;
    return is_false(node.unevaluated) || is_true(node.unevaluated) ? nullptr : node.unevaluated;
  }

  /// The reader declares a property or an item that the writer, which is not open, does not.
  void compare_added(const Node& schema, const Node& writer, const Container& words) {
    const std::optional<const Node*> other = undeclared_schema(writer);
    if ((other && (*other == nullptr || visit(schema, **other))) || !refuse()) return;
    report(fmt::format("{}_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", words.one),
           other ? "{1} declares the {3} {0}, and does not accept all that {2} allows there"
                 : "{1} declares the {3} {0}, which may match a pattern in the patternProperties "
                   "of {2} that RE2 cannot compile",
           words.noun);
  }

  /// The writer declares a property or an item that the reader does not.
  void compare_removed(const Node& reader, const Node& schema, const Container& words) {
    if (is_open(reader) || is_false(&schema)) return;
    const std::optional<const Node*> other = undeclared_schema(reader);
    if ((other && *other != nullptr && visit(**other, schema)) || !refuse()) return;
    if (other && *other == nullptr)
      return report(fmt::format("{}_REMOVED_FROM_CLOSED_CONTENT_MODEL", words.one),
                    "{2} has the {3} {0}, which {1} neither declares nor allows in addition",
                    words.noun);
    report(fmt::format("{}_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", words.one),
           other ? "{2} has the {3} {0}, which {1} does not declare, and allows only with fewer "
                   "values"
                 : "{2} has the {3} {0}, which may match a pattern in the patternProperties of {1} "
                   "that RE2 cannot compile",
           words.noun);
  }

  void compare_undeclared(const Node& reader, const Node& writer, const Container& words) {
    for (const bool additional : {true, false}) {
      const Node* read = additional ? reader.additional : reader.unevaluated;
      const Node* written = additional ? writer.additional : writer.unevaluated;
      if (read == nullptr || is_false(written)) continue;
      if (!is_false(read) && written != nullptr && (additional || !is_true(written))) {
        path_.push_back({reader.kind == Kind::kArray ? Step::kAnyItem : Step::kProperty, "*"});
        visit(*read, *written);
        path_.pop_back();
      } else if (!(is_true(read) && is_true(written)) && refuse()) {
        report(fmt::format("{}_{}_{}", additional ? "ADDITIONAL" : "UNEVALUATED", words.many,
                           is_false(read) ? "REMOVED" : "NARROWED"),
               "{1} {3} {4} in {0}, but {2} does not", is_false(read) ? "forbids" : "restricts",
               fmt::format("{}{}", additional ? "additional" : "unevaluated", words.keyword));
      }
    }
  }

  void compare_dependencies(const Members& read, const Members& written) {
    for (const auto& [name, needs] : read.dependent_names) {
      if (settled() || !budget_.spend_on_bytes(64 + 4 * name.size())) return;
      const auto old = written.dependent_names.find(name);
      const bool added = old == written.dependent_names.end();
      if ((added || first_missing(needs, old->second) != nullptr) && refuse())
        report(added                                          ? "DEPENDENCY_ARRAY_ADDED"
               : first_missing(old->second, needs) == nullptr ? "DEPENDENCY_ARRAY_EXTENDED"
                                                              : "DEPENDENCY_ARRAY_CHANGED",
               "in {0}, the property '{3}' requires other properties in {1} that it does not "
               "require in {2}",
               excerpt(name));
    }
    for (const auto& [name, schema] : read.dependent_schemas) {
      if (settled() || !budget_.spend_on_bytes(64 + 4 * name.size())) return;
      const auto old = written.dependent_schemas.find(name);
      if (old != written.dependent_schemas.end())
        visit(*schema, *old->second);
      else if (refuse())
        report("DEPENDENCY_SCHEMA_ADDED",
               "in {0}, the property '{3}' has a dependent schema in {1}, but not in {2}",
               excerpt(name));
    }
  }

  void compare_arrays(const Node& reader, const Node& writer) {
    if (reader.items != nullptr) {
      path_.push_back({Step::kAnyItem});
      if (writer.items != nullptr)
        visit(*reader.items, *writer.items);
      else
        report("SCHEMA_ADDED", "{1} has a schema for all items {0}, but {2} has none");
      path_.pop_back();
    }
    for (size_t i = 0; i < std::max(reader.parts.size(), writer.parts.size()); ++i) {
      if (settled() || !budget_.spend(1)) return;
      path_.push_back({Step::kItem, {}, i});
      if (i >= reader.parts.size())
        compare_removed(reader, *writer.parts[i], kItems);
      else if (i < writer.parts.size())
        visit(*reader.parts[i], *writer.parts[i]);
      else if (!is_open(writer))
        compare_added(*reader.parts[i], writer, kItems);
      else if (!is_true(reader.parts[i]))
        report("ITEM_ADDED_TO_OPEN_CONTENT_MODEL",
               "{1} declares the item {0}, but {2} allows any value at that position");
      path_.pop_back();
    }
    compare_undeclared(reader, writer, kItems);
    if (reader.unique && !writer.unique)
      report("UNIQUE_ITEMS_ADDED", "the items of {0} must be unique in {1}, but not in {2}");
  }

  void compare_branches(const Node& reader, const Node& writer) {
    const bool one_read = reader.parts.size() == 1;
    const bool one_written = writer.parts.size() == 1;
    if (reader.kind != writer.kind && reader.kind != Kind::kAnyOf &&
        !(one_written && (one_read || reader.kind == Kind::kOneOf)) &&
        !(one_read && writer.kind == Kind::kAllOf)) {
      const auto keyword = [](const Node& node) {
        return node.kind == Kind::kAllOf ? "allOf" : node.kind == Kind::kAnyOf ? "anyOf" : "oneOf";
      };
      return report("COMBINED_TYPE_CHANGED",
                    "{0} combines its schemas as {3} does in {1}, but as {4} does in {2}",
                    keyword(reader), keyword(writer));
    }
    const size_t read = reader.distinct.size();
    const size_t written = writer.distinct.size();
    if (read > written && reader.kind == Kind::kAllOf && refuse())
      report("PRODUCT_TYPE_EXTENDED", "{0} has more constraints in {1} ({3}) than in {2} ({4})",
             describe(reader), describe(writer));
    if (read < written && writer.kind != Kind::kAllOf && refuse())
      report("SUM_TYPE_NARROWED", "{0} has fewer alternatives in {1} ({3}) than in {2} ({4})",
             describe(reader), describe(writer));
    if (!settled() && budget_.spend(2 * (read + written))) match_branches(reader, writer);
  }

  /// Each branch of the side that has fewer needs a compatible branch of its own on the other side.
  struct Matching {
    const std::vector<Branch>& few;
    const std::vector<Branch>& many;
    bool few_are_read;
    std::vector<size_t> partner = std::vector(few.size(), kUnmatched);  ///< Positions in `many`.
    std::vector<size_t> owner = std::vector(many.size(), kUnmatched);   ///< Positions in `few`.

    const Node& reader(size_t i, size_t j) const { return *(few_are_read ? few[i] : many[j]).node; }
    const Node& writer(size_t i, size_t j) const { return *(few_are_read ? many[j] : few[i]).node; }
  };

  void match_branches(const Node& reader, const Node& writer) {
    const bool swap = reader.distinct.size() < writer.distinct.size();
    Matching m{swap ? reader.distinct : writer.distinct, swap ? writer.distinct : reader.distinct,
               swap};
    // Most branches keep their text or their position, which spares comparing each with each.
    std::map<uint64_t, size_t> by_hash;
    for (size_t j = 0; j < m.many.size(); ++j) by_hash.emplace(m.many[j].hash, j);
    for (const bool by_text : {true, false}) {
      for (size_t i = 0; i < m.few.size(); ++i) {
        const auto same = by_hash.find(m.few[i].hash);
        if (m.partner[i] != kUnmatched || (by_text && same == by_hash.end())) continue;
        const size_t j = by_text ? same->second : i;
        if (m.owner[j] != kUnmatched || !fits(m.reader(i, j), m.writer(i, j))) continue;
        m.partner[i] = j;
        m.owner[j] = i;
      }
    }
    for (size_t i = 0; i < m.few.size(); ++i) {
      if (m.partner[i] != kUnmatched || find_partner(m, i)) continue;
      if (!refuse()) return;
      // The free branch of the same kind is most likely what the author changed.
      for (size_t j = 0; j < m.many.size(); ++j)
        if (m.owner[j] == kUnmatched &&
            m.many[j].node->resolved().kind == m.few[i].node->resolved().kind &&
            !visit(m.reader(i, j), m.writer(i, j)))
          break;
      return report("COMBINED_TYPE_SUBSCHEMAS_CHANGED",
                    swap ? "a branch of {0} in {1} ({3}) has no compatible counterpart in {2}"
                         : "a branch of {0} in {2} ({3}) has no compatible counterpart in {1}",
                    describe(*m.few[i].node));
    }
  }

  /// Searches breadth first for a chain of exchanges that frees a partner for `start`.
  bool find_partner(Matching& m, size_t start) {
    std::vector<size_t> reached_from(m.many.size(), kUnmatched);
    std::vector<size_t> queue = {start};
    for (size_t next = 0; next < queue.size(); ++next) {
      if (!budget_.spend(1 + m.many.size() / 8) || too_deep_) return false;
      const size_t i = queue[next];
      for (const bool free : {true, false}) {
        for (size_t j = 0; j < m.many.size(); ++j) {
          if ((m.owner[j] == kUnmatched) != free || reached_from[j] != kUnmatched) continue;
          if (!fits(m.reader(i, j), m.writer(i, j))) continue;
          reached_from[j] = i;
          if (!free) {
            queue.push_back(m.owner[j]);
            continue;
          }
          for (size_t at = j; at != kUnmatched; at = std::exchange(m.partner[m.owner[at]], at))
            m.owner[at] = reached_from[at];
          return true;
        }
      }
    }
    return false;
  }

  std::string_view title_;
  Newer newer_;
  Budget budget_{kCompareStepsMax};
  std::map<uint64_t, Verdict> verdicts_;
  std::vector<Step> path_;
  std::vector<Incompatibility> reasons_;
  size_t depth_ = 0;
  bool compatible_ = true;  ///< The verdict so far for the current pair.
  bool explaining_ = false;
  bool reversed_ = false;
  bool assumed_wrongly_ = false;
  bool too_deep_ = false;
};

}  // namespace

Result<std::vector<Incompatibility>> compare(const Model& reader, const Model& writer,
                                             Newer newer) {
  return Comparison(reader, newer).run(*reader.root, *writer.root);
}

}  // namespace taffrail::schema::json_schema
