// Avro's schema resolution, as a question about pairs of a reader's type and a writer's type.
//
// Types are recursive, and chains of named types can be far longer than a stack allows. So the
// comparison has three loops and no recursion. The first finds all pairs that matter, each once,
// and the faults that a pair has by itself. The second spreads failure to the pairs that depend on
// a failed pair. The third follows the failed pairs from the top, and puts their faults into words.
//
// Avro's Java library instead assumes that an open pair is compatible, and remembers results that
// rest on the assumption even if it proves wrong. So it accepts a few recursive schemas that cannot
// read the writer's data. We refuse them.
#include <fmt/core.h>

#include <utility>

#include "base/text/strings.h"
#include "schema/avro/avro.h"

namespace taffrail::schema::avro {
namespace {

constexpr size_t kComparisonStepsMax = 4'000'000;
constexpr size_t kStepsOfNewPair = 16;  // This bounds the memory too.
constexpr size_t kReasonsMax = 100;

/// Whether types that are not unions match, apart from their names and members.
bool kinds_match(Kind reader, Kind writer) {
  const auto is_text = [](Kind kind) { return kind == Kind::kString || kind == Kind::kBytes; };
  return reader == writer || (is_text(reader) && is_text(writer)) ||
         (Kind::kInt <= writer && writer < reader && reader <= Kind::kDouble);
}

enum class Rule : uint8_t { kType, kName, kSize, kSymbols, kDefault, kAmbiguous, kBranch };

/// Java has no name for kAmbiguous: it throws an exception, and Confluent's registry refuses.
constexpr std::string_view kRuleNames[] = {"TYPE_MISMATCH",
                                           "NAME_MISMATCH",
                                           "FIXED_SIZE_MISMATCH",
                                           "MISSING_ENUM_SYMBOLS",
                                           "READER_FIELD_MISSING_DEFAULT_VALUE",
                                           "AMBIGUOUS_FIELD_ALIAS",
                                           "MISSING_UNION_BRANCH"};

struct Fault {
  Rule rule;
  const Field* field = nullptr;
};

struct Pair {
  struct Need {
    uint32_t pair;
    const Field* field;
  };

  const Node* reader = nullptr;
  const Node* writer = nullptr;
  std::vector<Fault> faults;
  std::string missing_symbols;
  /// All of these must be compatible, or one of them if is_choice().
  std::vector<Need> needs;
  std::vector<uint32_t> needed_by;
  size_t failed_needs = 0;
  bool failed = false;
  bool reported = false;

  bool is_choice() const { return reader->kind == Kind::kUnion && writer->kind != Kind::kUnion; }
};

/// A failed pair, and how it was reached from the top.
struct Place {
  uint32_t pair;
  uint32_t parent;
  const Field* field;
  bool in_union;
};

class Comparison {
 public:
  explicit Comparison(Newer newer)
      : readers_(newer == Newer::kReader ? "new" : "old"),
        writers_(newer == Newer::kReader ? "old" : "new"),
        reader_is_new_(newer == Newer::kReader) {}

  Result<std::vector<Incompatibility>> run(const Node& reader, const Node& writer) {
    find_pair(reader, writer);
    for (uint32_t i = 0; i < pairs_.size(); ++i) {
      examine(i);
      if (steps_ > kComparisonStepsMax)
        return fail(Errc::kTooLarge, fmt::format("comparing the schemas takes more than {} steps",
                                                 kComparisonStepsMax));
    }
    spread_failures();
    report();
    return std::move(reasons_);
  }

 private:
  void charge(std::string_view name) { steps_ += 1 + name.size() / 64; }

  uint32_t find_pair(const Node& reader, const Node& writer) {
    const auto [found, is_new] = numbers_.try_emplace({reader.id, writer.id}, pairs_.size());
    steps_ += is_new ? kStepsOfNewPair : 2;
    if (is_new) {
      pairs_.emplace_back().reader = &reader;
      pairs_.back().writer = &writer;
    }
    return found->second;
  }

  void need(uint32_t at, const Node& reader, const Node& writer, const Field* field = nullptr) {
    const uint32_t needed = find_pair(reader, writer);
    pairs_[at].needs.push_back({needed, field});
    pairs_[needed].needed_by.push_back(at);
  }

  void examine(uint32_t at) {
    Pair& pair = pairs_[at];
    const Node &reader = *pair.reader, &writer = *pair.writer;
    if (writer.kind == Kind::kUnion) {
      for (const Node* branch : writer.branches) need(at, reader, *branch);
    } else if (reader.kind == Kind::kUnion) {
      examine_choice(at, reader, writer);
    } else if (!kinds_match(reader.kind, writer.kind)) {
      pair.faults.push_back({Rule::kType});
    } else if (reader.element != nullptr) {
      need(at, *reader.element, *writer.element);
    } else if (is_named(reader.kind)) {
      if (!names_match(reader, writer)) pair.faults.push_back({Rule::kName});
      if (reader.size_bytes != writer.size_bytes) pair.faults.push_back({Rule::kSize});
      if (!reader.default_symbol) pair.missing_symbols = missing_symbols(reader, writer);
      if (!pair.missing_symbols.empty()) pair.faults.push_back({Rule::kSymbols});
      for (const Field& field : reader.fields) examine_field(at, field, writer);
      steps_ += 2 * pair.faults.size() + pair.missing_symbols.size() / 16;
    }
  }

  bool names_match(const Node& reader, const Node& writer) {
    charge(reader.name);
    if (simple_name_of(reader.name) == simple_name_of(writer.name)) return true;
    for (const std::string& alias : reader.aliases) {
      charge(alias);
      if (alias == writer.name) return true;
    }
    return false;
  }

  /// The first few, for a message; empty if none is missing.
  std::string missing_symbols(const Node& reader, const Node& writer) {
    std::string list;
    size_t count = 0;
    for (const std::string& symbol : writer.symbols) {
      charge(symbol);
      if (reader.position_of(symbol)) continue;
      if (++count > 8) return list + ", ...";
      append_item(list, excerpt(symbol));
    }
    return list;
  }

  void examine_field(uint32_t at, const Field& field, const Node& writer) {
    charge(field.name);
    std::optional<uint32_t> match = writer.position_of(field.name);
    for (const std::string& alias : field.aliases) {
      charge(alias);
      const std::optional<uint32_t> other = writer.position_of(alias);
      if (!other || other == match) continue;
      if (match) return pairs_[at].faults.push_back({Rule::kAmbiguous, &field});
      match = other;
    }
    if (match)
      need(at, *field.type, *writer.fields[*match].type, &field);
    else if (!field.default_value)
      pairs_[at].faults.push_back({Rule::kDefault, &field});
  }

  /// An index keeps the comparison of two wide unions from being quadratic.
  void examine_choice(uint32_t at, const Node& reader, const Node& writer) {
    const auto [entry, is_new] = branches_by_name_.try_emplace(reader.id);
    auto& index = entry->second;
    for (size_t i = 0; is_new && i < reader.branches.size(); ++i) {
      const Node* branch = reader.branches[i];
      steps_ += 4 * (1 + branch->aliases.size());
      if (steps_ > kComparisonStepsMax) return;
      index.emplace(is_named(branch->kind) ? simple_name_of(branch->name) : "", branch);
      for (const std::string& alias : branch->aliases) index.emplace(simple_name_of(alias), branch);
    }
    charge(writer.name);
    const bool named = is_named(writer.kind);
    const Node* previous = nullptr;  // The entries of one branch are adjacent.
    for (auto [it, end] = index.equal_range(named ? simple_name_of(writer.name) : "");
         it != end && steps_ <= kComparisonStepsMax; ++it) {
      const Node* branch = it->second;
      ++steps_;
      if (std::exchange(previous, branch) != branch && kinds_match(branch->kind, writer.kind) &&
          (!named || names_match(*branch, writer)))
        need(at, *branch, writer);
    }
    if (pairs_[at].needs.empty()) pairs_[at].faults.push_back({Rule::kBranch});
  }

  void spread_failures() {
    std::vector<uint32_t> pending;
    for (uint32_t i = 0; i < pairs_.size(); ++i) {
      pairs_[i].failed = !pairs_[i].faults.empty();
      if (pairs_[i].failed) pending.push_back(i);
    }
    while (!pending.empty()) {
      const Pair& failed = pairs_[pending.back()];
      pending.pop_back();
      for (const uint32_t at : failed.needed_by) {
        Pair& pair = pairs_[at];
        if (pair.failed || (pair.is_choice() && ++pair.failed_needs < pair.needs.size())) continue;
        pair.failed = true;
        pending.push_back(at);
      }
    }
  }

  /// Goes breadth first, so that a record's faults are reported once, under its shortest path.
  void report() {
    if (pairs_[0].failed) places_.push_back({0, 0, nullptr, false});
    for (uint32_t i = 0; i < places_.size() && reasons_.size() < kReasonsMax; ++i) {
      Pair& pair = pairs_[places_[i].pair];
      const bool in_union = places_[i].in_union;
      if (pair.reported) continue;
      // Other pairs are reported for each field that has them, unless they lead to further pairs.
      pair.reported = !pair.needs.empty() ||
                      (pair.reader->kind == Kind::kRecord && pair.writer->kind == Kind::kRecord);
      for (const Fault& fault : pair.faults) add_reason(i, fault);
      // Java reports only the outermost union. We report the causes inside its branch too.
      if (pair.is_choice() && pair.faults.empty() && !in_union) add_reason(i, {Rule::kBranch});
      for (const Pair::Need& needed : pair.needs) {
        if (pairs_[needed.pair].failed && !pairs_[needed.pair].reported)
          places_.push_back({needed.pair, i, needed.field, in_union || pair.is_choice()});
        if (pair.is_choice()) break;
      }
    }
  }

  void add_reason(uint32_t place, const Fault& fault) {
    if (reasons_.size() == kReasonsMax) return;
    Path path;
    if (fault.field != nullptr) path.prepend_field(fault.field->name);
    for (uint32_t i = place; i != 0; i = places_[i].parent) {
      const Pair& parent = pairs_[places_[places_[i].parent].pair];
      if (places_[i].field != nullptr)
        path.prepend_field(places_[i].field->name);
      else if (parent.reader->element != nullptr && parent.writer->element != nullptr)
        path.prepend_item("");
    }
    const std::string where = path.text(*pairs_[0].reader);
    reasons_.push_back({std::string(kRuleNames[static_cast<size_t>(fault.rule)]), where,
                        explain(pairs_[places_[place].pair], fault.rule, where)});
  }

  std::string explain(const Pair& pair, Rule rule, const std::string& where) const {
    const Node &reader = *pair.reader, &writer = *pair.writer;
    switch (rule) {
      case Rule::kType:
        return fmt::format("{} is {} in the {} schema, which cannot read the {} of the {} schema",
                           where, describe(reader), readers_, describe(writer), writers_);
      case Rule::kName:
        return fmt::format(
            "{} is {} in the {} schema and {} in the {} schema; keep the name{}", where,
            describe(reader), readers_, describe(writer), writers_,
            reader_is_new_ ? ", or add the old full name to the type's \"aliases\"" : "");
      case Rule::kSize:
        return fmt::format(
            "{} has {} bytes in the {} schema and {} in the {} schema; keep the size", where,
            reader.size_bytes, readers_, writer.size_bytes, writers_);
      case Rule::kSymbols:
        return fmt::format("{} lacks symbols in the {} schema that the {} schema can write: {}; {}",
                           where, readers_, writers_, pair.missing_symbols,
                           reader_is_new_
                               ? "keep them, or give the enum a \"default\""
                               : "first register a version whose enum has a \"default\"");
      case Rule::kDefault:
        return where + (reader_is_new_
                            ? " is a new field without a default; give it a \"default\", or if it "
                              "was renamed, add its old name to its \"aliases\""
                            : " was removed, but has no default in the old schema; keep it, or "
                              "first register a version that gives it a \"default\"");
      case Rule::kAmbiguous:
        return fmt::format(
            "the name and aliases of {} in the {} schema match several fields of the {} schema",
            where, readers_, writers_);
      case Rule::kBranch:
        break;
    }
    return fmt::format("{} is {} in the {} schema, and no branch can read the {} of the {} schema",
                       where, describe(reader), readers_, describe(writer), writers_);
  }

  const std::string_view readers_, writers_;  ///< "new" and "old", in either order.
  const bool reader_is_new_;
  size_t steps_ = 0;
  std::deque<Pair> pairs_;  ///< The first is the pair of the two schemas.
  std::map<std::pair<uint32_t, uint32_t>, uint32_t> numbers_;
  /// For each union of the reader: its branches by simple name and alias, or by "" if unnamed.
  std::map<uint32_t, std::multimap<std::string_view, const Node*>> branches_by_name_;
  std::vector<Place> places_;
  std::vector<Incompatibility> reasons_;
};

}  // namespace

Result<std::vector<Incompatibility>> compare(const Node& reader, const Node& writer, Newer newer) {
  return Comparison(newer).run(reader, writer);
}

}  // namespace taffrail::schema::avro
