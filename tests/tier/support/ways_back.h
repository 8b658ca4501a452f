// A simulated cluster with a bucket, and what its operator and its applications do.
#pragma once

#include <gmock/gmock.h>

#include "admin/tier/tiers.h"
#include "client/admin/admin.h"
#include "client/admin/cluster_admin.h"
#include "client/consumer/consumer.h"
#include "client/producer/producer.h"
#include "tier/support/site.h"

namespace taffrail::test {

using Values = std::vector<std::string>;

/// An operator and its applications, on the client machine of one cluster.
struct Bench {
  Task& task;
  client::Cluster& at;

  Instant now() const { return at.runtime().now(); }
  Instant in(Duration wait = 100_s) const { return now() + wait; }
  void let_pass(Duration wait) const { EXPECT_TRUE(at.runtime().sleep_for(task, wait)); }
  TopicId create(const std::string& name, std::map<std::string, std::string> configs = {},
                 int32_t partitions = 1) const {
    if (!configs.contains("remote.storage.enable")) configs["taffrail.backup"] = "true";
    return client::Admin(at).create_topic(task, {name, partitions, 1, configs}, in()).value().id;
  }
  void configure(const std::string& name, const std::string& value) const {
    EXPECT_TRUE(client::ClusterAdmin(at).alter_configs(task, {}, {{name, value}}, in()));
  }
  void write(const std::string& topic, const Values& values, int32_t partitions = 1) const {
    client::Producer producer(at, {});
    for (const std::string& value : values) {
      for (int32_t p = 0; p < partitions; ++p)
        EXPECT_TRUE(producer.send(task, topic, p, {"k", value}));
      EXPECT_TRUE(producer.flush(task));
    }
    producer.close(task);
  }
  BackupRecord back_up() const { return admin::create_backup(task, at, false, in()).value(); }
  /// Returns the restore's remarks.
  Values restore(const RestoreRecord& what) const {
    const Result<TierReply> done = admin::restore_backup(task, at, what, {}, in());
    EXPECT_TRUE(done) << done.error().text();
    return done ? done->restores.at(0).remarks : Values();
  }
  Result<> alter(const std::string& topic, const std::string& name,
                 const std::string& value) const {
    return client::Admin(at).alter_topic(task, topic, {{name, value}}, in());
  }
  /// The findings of `tier status` that are problems, each as "NAME: TEXT".
  Values problems() const {
    Values all;
    const TierReply status = admin::ask_tiers(task, at, {}, in()).value();
    for (const TierFinding& one : status.findings)
      if (one.is_problem) all.push_back(one.name + ": " + one.text);
    return all;
  }
  Values read(const std::string& topic) const {
    const auto offsets = client::Admin(at).offsets(task, {topic, 0}, in());
    if (!offsets) return {offsets.error().text()};
    client::Consumer consumer(at, {.isolation = protocol::IsolationLevel::kReadCommitted});
    consumer.assign({topic, 0}, client::StartAt::start());
    Values values;
    for (int polls = 0; consumer.position({topic, 0}) < offsets->end && polls < 20; ++polls) {
      const auto polled = consumer.poll(task, in(1_s));
      for (const client::Polled& some : polled.value())
        for (const client::ConsumedRecord& one : some.records) values.push_back(*one.value);
    }
    EXPECT_EQ(consumer.position({topic, 0}), offsets->end) << topic;
    consumer.close(task);
    return values;
  }
};

/// Objects, blocks and bundles have their real sizes.
inline sim::ClusterOptions real_objects() { return {.brokers = 1, .config = {}}; }

struct WaysBack : testing::Test, Site {
  explicit WaysBack(const sim::ClusterOptions& options = tiny_objects(1)) : Site(1, options) {}
  void on(sim::SimCluster& which, const std::function<void(const Bench&)>& body) {
    run(which, [&](Task& task, client::Cluster& at) { body({task, at}); }, 5000_s);
  }
  void on(const std::function<void(const Bench&)>& body) { on(cluster, body); }
  /// The keys of the topic's objects, by offset.
  Values objects_of(const TopicId& topic) const {
    Values keys;
    for (const auto& [key, object] : store.objects)
      if (key.contains(topic.text())) keys.push_back(key);
    return keys;
  }
  /// The keys of the objects that contain this text.
  Values holders_of(std::string_view text) const {
    Values keys;
    for (const auto& [key, object] : store.objects)
      if (object.bytes.contains(text)) keys.push_back(key);
    return keys;
  }
};

}  // namespace taffrail::test
