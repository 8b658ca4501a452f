// A consumer that has used up its quota, and asks again on a new connection.
#include "client/admin/config_admin.h"
#include "node/shard/shard.h"
#include "protocol/messages/fetch.h"
#include "protocol/messages/share_fetch.h"
#include "sim/kafka/sites/programs.h"

namespace taffrail::sim::sites {
namespace {

constexpr const char* kLimitedClient = "limited";

bool has_records_beyond_quota(const auto& response) {
  return response.throttle_time_ms > 0 && !response.responses.empty() &&
         response.responses[0].partitions.at(0).records.size_bytes() > 0;
}

constexpr int32_t kRaised = 1'000'000'000;

bool knows_quota(SimCluster& cluster, uint32_t broker, int32_t rate) {
  const auto knows = [&](BrokerShard* shard) {
    if (shard == nullptr) return false;
    const auto& quotas = shard->controller().image().settings().quotas;
    const auto found = quotas.find({{"client-id", kLimitedClient}});
    return found != quotas.end() && found->second.begin()->second == rate;
  };
  return cluster.serving(broker) && std::ranges::all_of(cluster.node(broker)->shards(), knows);
}

struct LimitedFetch {
  PartitionKey key;
  uint32_t leader = 0;
  NodeId node;  ///< That of the leader.
  uint64_t life = 0;
  protocol::FetchRequest fetch{.max_bytes = 1};
};

/// Fails unless the leader of the first partition of kOrders knows that the quota is `rate`.
Result<LimitedFetch> plan_fetch(TwoSites& sites, History& history, int32_t rate) {
  SimCluster& east = sites.cluster(kEast);
  const Topic* topic = history.find(kEast, kOrders);
  if (topic == nullptr) return fail(Errc::kNotFound);
  const PartitionKey key{topic->id, 0};
  const std::optional<uint32_t> leader = east.leader_of(key);
  if (!leader || !knows_quota(east, *leader, rate)) return fail(Errc::kUnavailable);
  const NodeId node = east.broker(*leader);
  LimitedFetch plan{key, *leader, node, sites.world.incarnation(node)};
  plan.fetch.topics.emplace_back().topic_id = key.topic;
  plan.fetch.topics[0].partitions.push_back({.fetch_offset = history.log(key).owed_from()});
  return plan;
}

}  // namespace

template <class Request>
Result<typename Request::Response> Programs::ask_as_limited(Client& c, uint32_t broker,
                                                            const Request& request) {
  client::ClusterOptions options = sites_.cluster(kEast).bootstrap();
  options.connection.client_id = kLimitedClient;
  const auto connection = TRY(client::KafkaConnection::dial(
      c.task, c.runtime, options.bootstrap.at(broker), options.connection, c.in(1_s)));
  auto answer = connection->call(c.task, request, c.in(1_s));
  connection->close(c.task);
  return answer;
}

// Any batch uses up this quota for ten seconds.
Result<> Programs::exceed_quota(Client& c) {
  const LimitedFetch to = TRY(plan_fetch(sites_, history_, 1));
  const Instant began = sites_.world.now();
  const auto first = TRY(ask_as_limited(c, to.leader, to.fetch));
  if (!has_records_beyond_quota(first)) return fail(Errc::kUnavailable);
  const auto is_served = [&](const auto& request) {
    const auto answer = ask_as_limited(c, to.leader, request);
    return answer && has_records_beyond_quota(*answer) && sites_.world.now() < began + 2_s &&
           sites_.world.incarnation(to.node) == to.life;
  };
  protocol::ShareFetchRequest take{
      .group_id = kJobs, .member_id = kLimitedClient, .max_wait_ms = 500, .max_records = 1};
  take.topics.push_back({to.key.topic, {protocol::SharePartition{}}});
  ++history_.reached["fetches beyond a quota"];
  if (sites_.settings.on("tier.queue") ? is_served(take) : is_served(to.fetch))
    history_.blame(
        history_.at(violated("quota", "{} gives records to a client that has used up its quota",
                             sites_.world.name(to.node)),
                    to.key));
  return {};
}

// What the client owed at the low rate takes no time at the high one.
Result<> Programs::use_raised_quota(Client& c) {
  const LimitedFetch to = TRY(plan_fetch(sites_, history_, kRaised));
  const int32_t throttle_ms = TRY(ask_as_limited(c, to.leader, to.fetch)).throttle_time_ms;
  if (throttle_ms > 1000 && knows_quota(sites_.cluster(kEast), to.leader, kRaised) &&
      sites_.world.incarnation(to.node) == to.life)
    history_.blame(history_.at(violated("quota", "{} throttles a client whose quota was raised",
                                        sites_.world.name(to.node)),
                               to.key));
  return {};
}

void Programs::run_limited(Client& c, Life life) {
  const client::ConfigAdmin::QuotaChange quota{{{"client-id", kLimitedClient}},
                                               {{"consumer_byte_rate", 1}}};
  while (!client::ConfigAdmin(c.at(kEast)).alter_quotas(c.task, quota, c.in(2_s)))
    if (!rest(c, life, 3)) return;
  do {
    if (!rest(c, life, 3)) return;
  } while (!exceed_quota(c));
  const client::ConfigAdmin::QuotaChange raised{quota.entity, {{"consumer_byte_rate", kRaised}}};
  while (!client::ConfigAdmin(c.at(kEast)).alter_quotas(c.task, raised, c.in(2_s)))
    if (!rest(c, life, 3)) return;
  while (rest(c, life, 3))
    if (use_raised_quota(c)) return;
}

}  // namespace taffrail::sim::sites
