#include "query/support/expression_body.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "query/expressions.h"
#include "query/syntax.h"
#include "query/type_checks.h"

namespace taffrail::test {

std::string sql_of_bytes(std::string_view bytes) {
  static const std::vector<std::string_view> kWords = [] {
    std::vector<std::string_view> words;
    std::string_view rest =
        "(select |select |distinct |from |record |record r |where |group by |having |order by |"
        "limit 1 |union |all |except |intersect |(with c(a) as (|c |values (|join |left |natural |"
        "on |using (key) |as |a |r.|*|,|(|)|value |key |offset |value->>'n' |value->'s' |->>|'n' |"
        "'7' |7 |2.5 |null |true |x'00' |and |or |not |is |in |between |like |escape |=|<|!=|+|-|/|"
        "%|collate nocase |case |when |then |else |end |cast(|as decimal(4, 1))|as text)|exists |"
        "max(|sum(|nullif(|coalesce(|date(|sqrt(|json_array(|json_each(|over (|partition by |"
        "filter (where |rows |preceding |window w as |desc |nulls last |isnull |";
    for (size_t end = 0; (end = rest.find('|')) != std::string_view::npos;
         rest.remove_prefix(end + 1))
      words.push_back(rest.substr(0, end));
    words.emplace_back("||");
    return words;
  }();
  std::string sql;
  for (const char byte : bytes) {
    const auto code = static_cast<uint8_t>(byte);
    sql += code < 128 ? std::string_view(&byte, 1) : kWords[(code - 128U) % kWords.size()];
  }
  return sql;
}

std::string misreading_of(Task& task, Runtime& runtime, const std::string& text) {
  // The checks add levels, so a longer text may exceed SQLite's limits with them.
  constexpr size_t kShallowTokensMax = 24;
  const auto compiled = query::Expressions::compile(runtime, nullptr, "", {&text, 1},
                                                    {.time_max = 1_ms, .memory_max = 8_MiB});
  if (!compiled)
    return compiled.error().error.message == query::kUnknownSyntax ? "it is not parsed" : "";
  if (query::Tokens(text).size() <= kShallowTokensMax &&
      std::ranges::count((*compiled)->warnings(), query::kUncheckedWarning) > 0)
    return "its checks do not compile";
  const client::ConsumedRecord record{Offset(0), 0, "7", R"({"n":7,"s":"x"})", {}};
  (void)(*compiled)->evaluate(task, 0, record);
  return "";
}

}  // namespace taffrail::test
