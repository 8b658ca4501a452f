// Goal: no config can be added without deciding whether `apply` may change it.
// Method: every config that acts has either a rule or an excuse.
#include "cli/apply/losses.h"

#include <gtest/gtest.h>

#include <set>

#include "base/text/strings.h"
#include "controller/configs/group_configs.h"

namespace taffrail::cli::declared {
namespace {

constexpr std::string_view kConfigsWithoutLoss =
    // These only refuse requests, and the client learns of it.
    "confluent.key.schema.validation confluent.key.subject.name.strategy "
    "confluent.value.schema.validation confluent.value.subject.name.strategy max.message.bytes "
    "max.decompressed.message.bytes "
    "message.timestamp.after.max.ms message.timestamp.before.max.ms taffrail.check.offsets "
    "max.connection.creation.rate max.connections max.connections.per.ip "
    "max.connections.per.ip.overrides taffrail.max.connections.per.user "
    "taffrail.max.connections.per.user.overrides taffrail.strict taffrail.topic.limits "
    "taffrail.schemas.max.bytes taffrail.schemas.subject.max.bytes taffrail.schemas.user.max.bytes "
    // These decide how soon the records go that the topic's policy has already given up.
    "segment.bytes segment.ms min.cleanable.dirty.ratio log.cleaner.backoff.ms "
    "log.cleaner.io.max.bytes.per.second "
    // These decide how later records are stored and acknowledged.
    "compression.type flush.ms min.insync.replicas write.caching taffrail.deliver.cached "
    "taffrail.relay taffrail.relay.interval.ms "
    // A replica leaves only after its successor has all records.
    "follower.replication.throttled.replicas leader.replication.throttled.replicas "
    "follower.replication.throttled.rate leader.replication.throttled.rate taffrail.balance "
    "taffrail.balance.disk.percent taffrail.retire "
    // Jobs wait only for workers, and dead letters only for a missing topic.
    "errors.deadletterqueue.auto.create.topics.enable share.partition.max.record.locks "
    "taffrail.share.acquire.mode taffrail.share.max.waiting taffrail.share.order "
    // Only records that their producer has aborted are skipped.
    "share.isolation.level "
    // These direct clients and the members of groups.
    "replica.selector.class taffrail.client.telemetry group.share.assignment.interval.ms "
    "group.streams.assignment.interval.ms consumer.assignment.interval.ms "
    "consumer.heartbeat.interval.ms consumer.session.timeout.ms share.assignment.interval.ms "
    "share.heartbeat.interval.ms share.session.timeout.ms streams.assignment.interval.ms "
    "streams.heartbeat.interval.ms streams.initial.rebalance.delay.ms "
    "streams.num.standby.replicas streams.session.timeout.ms "
    // Offsets that are copied later only repeat more records after a failover.
    "taffrail.mirror.interval.ms "
    // These decide when records reach the bucket, and from where they are read.
    "local.retention.bytes local.retention.ms remote.log.copy.disable taffrail.backup.interval.ms "
    "follower.fetch.last.tiered.offset.enable remote.log.manager.copy.max.bytes.per.second "
    "remote.log.manager.fetch.max.bytes.per.second remote.copy.lag.bytes remote.copy.lag.ms "
    // It only permits a change of remote.storage.enable.
    "remote.log.delete.on.disable";

TEST(Losses, EveryConfigHasARuleOrAnExcuse) {
  const auto listed = split_at(kConfigsWithoutLoss, " ");
  std::set<std::string_view> excused(listed.begin(), listed.end());
  for (const auto keys : {topic_config_keys(), broker_config_keys(), group_config_keys()})
    for (const TopicConfigKey& key : keys) {
      // A stored value stays in force when its bound moves.
      if (!key.acts || bounds_group_configs(key.name)) continue;
      EXPECT_NE(find_loss(key.name) != nullptr, excused.erase(key.name) > 0) << key.name;
    }
  EXPECT_EQ(joined(excused), "");
}

}  // namespace
}  // namespace taffrail::cli::declared
