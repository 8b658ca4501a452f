// Finds the topics that a statement names.
//
// SQLite's names ignore case, and topics' names do not. A name means the topic that is spelled
// exactly so, or else the only topic that differs from it in case.
#pragma once

#include "client/metadata.h"
#include "query/engine.h"
#include "query/rewrite.h"

namespace taffrail::query {

/// A scalar function that gives the list of topics as JSON, for topics().
inline constexpr const char* kTopicListFunction = "^topics";

struct Catalog {
  struct Entry {
    std::string table;  ///< The name that SQLite knows.
    client::TopicView topic;
  };
  std::vector<Entry> entries;
  /// The tokens that name a topic.
  std::vector<size_t> references;
  /// They replace the names in the statement.
  std::vector<Edit> edits;
  /// The result of kTopicListFunction; empty if the statement does not call topics().
  std::string topic_list;
};

/// Errors: kNotFound at the name of a topic that does not exist; those of the brokers.
Answer<Catalog> find_tables(Task& task, client::Cluster& cluster, const Tokens& tokens,
                            Instant deadline);

}  // namespace taffrail::query
