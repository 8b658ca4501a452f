#include "query/support/query_world.h"

#include "client/admin/admin.h"
#include "query/spelling.h"

namespace taffrail::test {
namespace {

struct FetchCounter final : client::WireObserver {
  explicit FetchCounter(int& into) : count(into) {}
  void on_request(const std::vector<Slice>& frame) override {
    std::string bytes;
    for (const Slice& piece : frame) bytes += as_text(piece.view()).substr(0, 6);
    if (bytes.substr(4, 2) == std::string("\0\1", 2)) ++count;
  }
  void on_response(const Slice&) override {}
  int16_t choose_version(protocol::ApiKey, int16_t highest) const override { return highest; }
  int& count;
};

}  // namespace

Result<> Collected::columns(Task&, std::span<const std::string> given) {
  names.assign(given.begin(), given.end());
  return {};
}

Result<> Collected::row(Task& task, std::span<const query::Cell> cells) {
  if (count++ > 0) text += ';';
  for (const query::Cell& cell : cells)
    query::append_json(text += &cell == cells.data() ? "" : ",", cell);
  if (count == 1 && after_first_row) after_first_row(task);
  return {};
}

QueryWorld::QueryWorld(uint32_t brokers)
    : world(1, {}, std::make_shared<StackPool>(schema::kStackBytes)) {
  sim::ClusterOptions options;
  options.brokers = brokers;
  options.config.transactions.partitions = 1;
  cluster = std::make_unique<sim::SimCluster>(world, std::move(options));
  EXPECT_TRUE(cluster->await_serving(60_s));
  world.run_for(10_s);
}

void QueryWorld::run(const std::function<void(Task&)>& body) {
  const auto with_client = [&](Task& task, Runtime& runtime) {
    client::ClusterOptions options = cluster->bootstrap();
    options.connection.observe = [this](const Endpoint&, const std::string&) {
      return std::make_unique<FetchCounter>(fetches);
    };
    client::Cluster client(runtime, options);
    kafka = &client;
    epoch_ms = runtime.wall_now().ms - 600'000;
    body(task);
    client.close(task);
  };
  EXPECT_TRUE(world.run_fiber(cluster->client(0), with_client, 600_s));
  EXPECT_FALSE(world.failure().has_value());
}

void QueryWorld::create(Task& task, const std::string& topic, int32_t partitions,
                        int16_t replicas) {
  EXPECT_TRUE(client::Admin(*kafka).create_topic(task, {topic, partitions, replicas}, soon()));
  EXPECT_TRUE(kafka->runtime().sleep_for(task, 1_s));
  EXPECT_TRUE(kafka->refresh(task, {topic}, soon()));
}

void QueryWorld::write(Task& task, const std::string& topic, std::vector<client::Record> records,
                       int32_t partition) {
  client::Producer producer(*kafka, {});
  for (client::Record& record : records)
    EXPECT_TRUE(producer.send(task, topic, partition, std::move(record)));
  EXPECT_TRUE(producer.flush(task, soon()));
  producer.close(task);
}

void QueryWorld::fill(Task& task, const std::string& topic, int32_t partitions, int count,
                      size_t size, int16_t replicas) {
  create(task, topic, partitions, replicas);
  std::vector<client::Record> records;
  for (int i = 0; i < count; ++i)
    records.push_back({std::to_string(i),
                       fmt::format(R"({{"n":{},"pad":"{}"}})", i, std::string(size, 'x')),
                       {},
                       epoch_ms + i});
  for (int32_t p = 0; p < partitions; ++p) write(task, topic, records, p);
}

std::string QueryWorld::ask(Task& task, std::string_view sql, Collected rows) {
  fetches = 0;
  const auto lookup = [this](Task&, const query::SchemaName& name) -> Result<schema::SchemaPtr> {
    if (!schemas.contains(name.id)) return fail(Errc::kNotFound, "unknown");
    return schemas.at(name.id);
  };
  const auto done = query::run(task, *kafka, lookup, sql, limits, rows);
  if (!done)
    return fmt::format("{}: {}", errc_name(done.error().error.code),
                       query::shown_in(done.error(), sql));
  progress = *done;
  return rows.text;
}

}  // namespace taffrail::test
