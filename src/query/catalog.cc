#include "query/catalog.h"

#include <fmt/core.h>

#include <set>

#include "base/nearest_name.h"
#include "base/text/strings.h"

namespace taffrail::query {
namespace {

constexpr size_t kTopicsPerQueryMax = 64;
constexpr size_t kTopicNameBytesMax = 249;
/// Comparing a name with those of all topics must not hold the loop.
constexpr size_t kSuggestionStepsMax = 20'000'000;

template <class T>
Answer<T> as_answer(Result<T> result) {
  if (!result) return std::unexpected(Failure{std::move(result).error()});
  if constexpr (std::is_void_v<T>)
    return {};
  else
    return *std::move(result);
}

// The names that WITH clauses define: `name [(columns)] AS [[NOT] MATERIALIZED] (`.
std::set<std::string> common_tables(const Tokens& tokens) {
  std::set<std::string> names;
  for (size_t i = 0; i < tokens.size(); ++i) {
    if (!tokens[i].is("as") || !tokens[i + 1].is_any({"(", "not", "materialized"})) continue;
    const size_t name = (tokens[i - 1].is(")") ? tokens.partner(i - 1) : i) - 1;
    names.insert(lower_case(tokens[name].unquoted()));
  }
  return names;
}

class TableFinder {
 public:
  TableFinder(Task& task, client::Cluster& cluster, const Tokens& tokens, Instant deadline)
      : task_(task), cluster_(cluster), tokens_(tokens), deadline_(deadline) {}

  Answer<Catalog> find() {
    const std::set<std::string> common = common_tables(tokens_);
    for (size_t i = 0; i < tokens_.size(); ++i) {
      const Token token = tokens_[i];
      if (token.kind != Token::kTable) continue;
      if (tokens_[i + 1].is("(")) {
        TRY(add_function(i));
      } else if (!common.contains(lower_case(token.unquoted()))) {
        catalog_.references.push_back(i);
        catalog_.edits.push_back({token.at, token.end(), quoted_name(TRY(table_for(token)))});
      }
    }
    for (size_t i = 0; i < tokens_.size(); ++i) {
      if (!tokens_[i].is_name() || !tokens_[i + 1].is(".")) continue;
      const auto known = tables_.find(tokens_[i].unquoted());
      if (known != tables_.end() && lower_case(known->second) != lower_case(known->first))
        catalog_.edits.push_back({tokens_[i].at, tokens_[i].end(), quoted_name(known->second)});
    }
    return std::move(catalog_);
  }

 private:
  Answer<> list_topics() {
    if (!all_) all_ = TRY(as_answer(cluster_.list_topics(task_, deadline_)));
    return {};
  }

  Answer<> add_function(size_t i) {
    const std::string name = lower_case(tokens_[i].unquoted());
    if (name == "json_each" || name == "json_tree") return {};
    if (name != "topics" || !tokens_[i + 2].is(")"))
      return mistake(
          "the functions that give a table are topics(), json_each(...) and json_tree(...)",
          tokens_[i].at);
    catalog_.edits.push_back(
        {tokens_[i].at, tokens_[i + 2].end(),
         fmt::format("(select value->>0 as name, value->>1 as partitions, value->>2 as replicas, "
                     "value->>3 as internal from json_each(\"{}\"()))",
                     kTopicListFunction)});
    if (!catalog_.topic_list.empty()) return {};
    TRY(list_topics());
    json::Array list;
    for (const client::TopicView& topic : *all_)
      list.emplace_back(json::Array{
          topic.name, topic.partitions.size(),
          topic.partitions.empty() ? 0 : topic.partitions[0].replicas.size(), topic.internal});
    catalog_.topic_list = json::Value(std::move(list)).text();
    return {};
  }

  Answer<client::TopicView> topic_for(const Token& token) {
    const std::string name = token.unquoted();
    if (name.empty() || name.size() > kTopicNameBytesMax)
      return mistake("this is not the name of a topic", token.at);
    TRY(as_answer(cluster_.refresh(task_, {name}, deadline_)));
    Result<client::TopicView> exact = cluster_.topic(task_, name, deadline_);
    if (exact || (exact.error().code != Errc::kNotFound && exact.error().code != Errc::kInvalid))
      return as_answer(std::move(exact));
    TRY(list_topics());
    std::vector<std::string> alike;
    std::vector<std::string> names;
    size_t steps = 0;
    for (const client::TopicView& topic : *all_) {
      if (lower_case(topic.name) == lower_case(name)) alike.push_back(topic.name);
      if ((steps += name.size() * topic.name.size()) < kSuggestionStepsMax)
        names.push_back(topic.name);
    }
    if (alike.size() == 1) return as_answer(cluster_.topic(task_, alike[0], deadline_));
    const std::string near = nearest_name(name, names);
    const std::string advice = !alike.empty()
                                   ? fmt::format("did you mean {} or {}?", alike[0], alike[1])
                               : near.empty() ? "`select * from topics()` lists the topics"
                                              : fmt::format("did you mean {}?", near);
    return std::unexpected(Failure{
        {Errc::kNotFound, fmt::format("topic {} does not exist; {}", name, advice)}, token.at});
  }

  Answer<std::string> table_for(const Token& token) {
    const std::string spelled = token.unquoted();
    if (const auto known = tables_.find(spelled); known != tables_.end()) return known->second;
    if (tables_.size() == kTopicsPerQueryMax)
      return mistake(fmt::format("a query can name at most {} topics", kTopicsPerQueryMax),
                     token.at);
    client::TopicView topic = TRY(topic_for(token));
    if (topic.partitions.empty())
      return std::unexpected(
          Failure{{Errc::kUnavailable, "topic " + topic.name + " has no partitions yet"}});
    const std::string lower = lower_case(topic.name);
    bool is_taken =
        lower.starts_with("sqlite_") || lower.starts_with("pragma_") || lower.starts_with("json_");
    for (const Catalog::Entry& entry : catalog_.entries) {
      if (entry.topic.name == topic.name) return tables_[spelled] = entry.table;
      is_taken = is_taken || lower_case(entry.table) == lower;
    }
    const std::string table =
        is_taken ? fmt::format("^{} {}", catalog_.entries.size(), topic.name) : topic.name;
    catalog_.entries.push_back({table, std::move(topic)});
    return tables_[spelled] = table;
  }

  Task& task_;
  client::Cluster& cluster_;
  const Tokens& tokens_;
  const Instant deadline_;
  Catalog catalog_;
  std::map<std::string, std::string> tables_;  ///< By the spelling in the statement.
  std::optional<std::vector<client::TopicView>> all_;
};

}  // namespace

Answer<Catalog> find_tables(Task& task, client::Cluster& cluster, const Tokens& tokens,
                            Instant deadline) {
  return TableFinder(task, cluster, tokens, deadline).find();
}

}  // namespace taffrail::query
