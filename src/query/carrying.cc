#include "query/carrying.h"

#include <set>

#include "base/text/strings.h"

namespace taffrail::query {
namespace {

class Carrier {
 public:
  Carrier(const Tokens& tokens, std::vector<Edit>& edits) : tokens_(tokens), edits_(edits) {}

  Lineage run(bool has_result) {
    if (has_result) carry({0, tokens_.size()}, true);
    // The operator ->> reads labels itself, which spares converting the rest of the record.
    for (size_t i = 0; i < tokens_.size(); ++i) {
      if (tokens_[i].is("(") && tokens_[i + 1].is_any({"select", "with"})) i = tokens_.partner(i);
      if (column_at(i) && !tokens_[i - 1].is_any({"||", "->", "->>"}) &&
          tokens_[path_end(i) - 2].is("->>"))
        columns_.insert(i);
    }
    for (const size_t i : columns_)
      edits_.push_back({tokens_[i].at, tokens_[i].end(), quoted_name("^" + *column_at(i))});
    return lineage_;
  }

 private:
  std::optional<std::string> column_at(size_t i) const {
    const std::string name = tokens_[i].is_name() ? lower_case(tokens_[i].unquoted()) : "";
    if (name == "key" || name == "value" || name == "key_json" || name == "value_json") return name;
    return std::nullopt;
  }

  // The index after the steps that follow token `i`, up to the first ->>.
  size_t path_end(size_t i) const {
    for (++i; tokens_[i].is_any({"->", "->>"}); i += 2) {
      if (tokens_[i + 1].kind != Token::kString && tokens_[i + 1].kind != Token::kNumber) break;
      if (tokens_[i].is("->>")) return i + 2;
    }
    return i;
  }

  void enclose(TokenRange range, std::string_view function) {
    const size_t begin = tokens_[range.begin].at, end = tokens_[range.end - 1].end();
    edits_.push_back({begin, begin, " " + quoted_name(function) + "("});
    edits_.push_back({end, end, ")"});
  }

  // The index after the time of SQL's own that begins at token `i`; 0 if there is none.
  size_t instant_end(size_t i) const {
    if (tokens_[i].is_any({"now", "ago", "millis", "time_bucket"}) && tokens_[i + 1].is("("))
      return tokens_.partner(i + 1) + 1;
    if (tokens_[i + 1].is(".")) i += 2;
    return tokens_[i].is_name() && lower_case(tokens_[i].unquoted()) == "timestamp" ? i + 1 : 0;
  }

  // Whether such a time reaches the result of `range` in its own unit.
  bool has_bare_millis(TokenRange range) const {
    for (size_t i = range.begin; i < range.end; ++i) {
      const size_t open = tokens_[i].is_name() ? i + 1 : i;
      const size_t end = tokens_[open].is("(") ? tokens_.partner(open) + 1 : instant_end(i);
      if (end == 0) continue;
      const auto changes_unit = [&](size_t sign) {
        return tokens_[sign].is_any({"*", "/", "||", "<", "<=", ">", ">=", "=", "is", "between"});
      };
      const bool is_kept = !changes_unit(i - 1) && !changes_unit(end);
      if (is_kept && instant_end(i) > 0) return true;
      const bool passes_on = tokens_[i].text == "\"^factor\"" || tokens_[i].text == "\"^cast\"" ||
                             tokens_[i].is_any({"(", "cast", "min", "max", "nullif", "round", "abs",
                                                "coalesce", "ifnull", "iif"});
      i = is_kept && passes_on ? open : end - 1;
    }
    return false;
  }

  // The result of `range` is the whole result if `is_whole`, and otherwise a part of its JSON.
  void carry(TokenRange range, bool is_whole) {
    const size_t first = range.begin + (tokens_[range.begin + 1].is(".") ? 2 : 0);
    if (tokens_[first].is("case")) {
      if (tokens_.case_end(first) + 1 == range.end) carry_cases(range, is_whole);
      return;
    }
    const size_t open = tokens_[first].is("(") ? first : first + 1;
    const size_t last = tokens_[open].is("(") ? tokens_.partner(open) : first;
    if (!is_whole && instant_end(first) == range.end) {
      lineage_.adds_labels = true;
      return enclose(range, "^instant");
    }
    const bool is_subquery = tokens_[open + 1].is_any({"select", "with"});
    if (last + 1 < range.end || is_subquery ||
        !tokens_[first].is_any({"(", "coalesce", "ifnull", "iif"}))
      lineage_.has_bare_millis |= has_bare_millis(range);
    if (path_end(last) != range.end) return;
    const bool has_path = last + 1 < range.end;
    const std::optional<std::string> column = column_at(first);
    const bool extracts = has_path && tokens_[range.end - 2].is("->>");
    if (extracts) edits_.push_back({tokens_[range.end - 2].at, tokens_[range.end - 2].end(), "->"});
    if (extracts || (is_whole && !has_path && column && !column->ends_with("_json")))
      enclose(range, is_whole ? "^whole" : "^part");
    if (last != first && (tokens_[first].is_any({"nullif", "min", "max"}) || is_subquery))
      enclose({first, last + 1}, "^uncarried");
    if (column) {
      columns_.insert(first);
      (column->starts_with("key") ? lineage_.carries_key : lineage_.carries_value) = true;
      lineage_.is_copy = range.size() == tokens_.size();
      lineage_.carries_whole = lineage_.carries_whole || (is_whole && !has_path);
    } else if (last != first) {
      carry_arguments(tokens_[first], tokens_.items_in(open), is_whole && !has_path, has_path);
    }
  }

  void carry_arguments(Token name, const std::vector<TokenRange>& given, bool is_whole,
                       bool has_path) {
    if (name.is("json_extract") && given.size() == 2)
      edits_.push_back(
          {name.at, name.end(), quoted_name(is_whole ? "^extract_whole" : "^extract_part")});
    const bool sets = name.is_any({"json_set", "json_insert", "json_replace"});
    for (size_t i = 0; i < given.size(); ++i) {
      if (name.is_any({"(", "coalesce", "ifnull"}) || (name.is("iif") && i > 0))
        carry(given[i], is_whole || has_path);
      else if (name.is("json_patch") ||
               (i == 0 && (sets || name.is_any({"json", "json_remove", "json_extract"}))))
        carry(given[i], true);
      else if (name.is_any({"json_array", "json_quote"}) ||
               (i % 2 == 0 ? sets : name.is("json_object")))
        carry(given[i], false);
    }
  }

  void carry_cases(TokenRange range, bool is_whole) {
    for (size_t i = range.begin + 1, begin = i; i < range.end; ++i) {
      if (tokens_[i].is("case")) {
        i = tokens_.case_end(i);
      } else if (tokens_[i].is_any({"when", "then", "else", "end"})) {
        if (tokens_[begin - 1].is_any({"then", "else"})) carry({begin, i}, is_whole);
        begin = i + 1;
      }
    }
  }

  const Tokens& tokens_;
  std::vector<Edit>& edits_;
  std::set<size_t> columns_;
  Lineage lineage_;
};

}  // namespace

Lineage carry_labels(const Tokens& tokens, bool has_result, std::vector<Edit>& edits) {
  return Carrier(tokens, edits).run(has_result);
}

bool handles_null_value(const Tokens& tokens) {
  for (size_t i = 0; i < tokens.size(); ++i) {
    if (!tokens[i].is_any({"value", "raw_value", "value_json"})) continue;
    const size_t first = tokens[i - 1].is(".") ? i - 2 : i;
    if (tokens[i + 1].is_any({"is", "isnull", "notnull"}) ||
        (tokens[i + 1].is(",") && tokens[first - 2].is_any({"coalesce", "ifnull"})))
      return true;
  }
  return false;
}

}  // namespace taffrail::query
