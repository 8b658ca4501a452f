// A simulated cluster with a client that writes records and runs queries.
#pragma once

#include <gtest/gtest.h>

#include <map>

#include "client/producer/producer.h"
#include "query/database.h"
#include "sim/kafka/cluster.h"

namespace taffrail::test {

/// The rows of a query as JSON: cells are joined by commas, and rows by semicolons.
struct Collected : query::Rows {
  Result<> columns(Task&, std::span<const std::string> given) override;
  Result<> row(Task& task, std::span<const query::Cell> cells) override;

  std::vector<std::string> names;
  std::string text;
  int64_t count = 0;
  /// Called once, in the query's fiber.
  std::function<void(Task&)> after_first_row;
};

class QueryWorld {
 public:
  explicit QueryWorld(uint32_t brokers = 1);

  /// Runs `body` in a fiber, in which the other functions may be called.
  void run(const std::function<void(Task&)>& body);

  void create(Task& task, const std::string& topic, int32_t partitions = 1, int16_t replicas = 1);
  void write(Task& task, const std::string& topic, std::vector<client::Record> records,
             int32_t partition = 0);
  /// Creates a topic with `count` records of `size` bytes in each partition. Record i has the key
  /// "i", the value {"n":i,"pad":"..."}, and the timestamp `epoch_ms` plus i.
  void fill(Task& task, const std::string& topic, int32_t partitions, int count, size_t size = 0,
            int16_t replicas = 1);
  /// The rows, or the error's code and message with a caret. It sets `progress` and `fetches`.
  std::string ask(Task& task, std::string_view sql, Collected rows = {});
  Instant soon() { return kafka->runtime().now() + 60_s; }

  /// Not old enough for retention.
  int64_t epoch_ms = 0;
  query::Limits limits;
  std::map<int32_t, Result<schema::SchemaPtr>> schemas;
  query::Progress progress;
  int fetches = 0;
  client::Cluster* kafka = nullptr;
  sim::World world;
  std::unique_ptr<sim::SimCluster> cluster;
};

}  // namespace taffrail::test
