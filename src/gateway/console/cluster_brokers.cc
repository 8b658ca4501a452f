// Brokers, with their disks, configs and partitions.
#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "admin/retiring.h"
#include "base/text/numbers.h"
#include "controller/configs/setting_keys.h"
#include "gateway/console/cluster_handlers.h"
#include "gateway/records/brokers.h"

namespace taffrail::gateway::console::cluster_api {
namespace {

using Directories = std::vector<admin::SurveyedDirectory>;

/// What a broker holds of the topics that the caller may describe.
struct BrokerShare {
  int64_t leaders = 0;
  int64_t replicas = 0;
  int64_t movable_leaders = 0;  ///< A drain cannot move the leadership of a single replica.
};

std::map<BrokerId, BrokerShare> shares_in(const std::vector<client::TopicView>& topics) {
  std::map<BrokerId, BrokerShare> shares;
  for (const client::TopicView& topic : topics)
    for (const client::PartitionView& p : topic.partitions) {
      for (const BrokerId id : p.replicas) ++shares[id].replicas;
      BrokerShare& leader = shares[p.leader];
      ++leader.leaders;
      if (p.replicas.size() > 1) ++leader.movable_leaders;
    }
  return shares;
}

const char* state_of_responding(const std::string& retire, const BrokerShare& share) {
  if (retire == "replicas") return "retiring";
  if (retire == "leaders") return share.movable_leaders > 0 ? "draining" : "drained";
  return "up";
}

json::Array describe_disks(const Directories& directories) {
  json::Array disks;
  for (const admin::SurveyedDirectory& directory : directories) {
    int64_t bytes = 0;
    for (const auto& [topic, sizes] : directory.replicas)
      for (const auto& [partition, size] : sizes) bytes += size;
    json::Object disk;
    put(disk, "path", directory.path);
    put(disk, "state", directory.has_failed ? "failed" : directory.is_full ? "full" : "ok");
    put(disk, "size_bytes", directory.has_failed ? json::Value() : json::Value(bytes));
    put(disk, "total_bytes", number_or_null(directory.total_bytes));
    put(disk, "free_bytes", number_or_null(directory.free_bytes));
    disks.emplace_back(std::move(disk));
  }
  return disks;
}

json::Array describe_brokers(Task& task, admin::Inquiry& inquiry, const admin::BrokerList& list,
                             std::map<BrokerId, BrokerShare> shares) {
  const auto directories = admin::survey_directories(task, inquiry, list.alive());
  auto retirements = admin::survey_retirements(task, inquiry, list.alive());
  const auto versions = admin::survey_versions(task, inquiry, list.alive());
  json::Array items;
  for (const auto& [view, alive] : list.brokers) {
    const BrokerShare& share = shares[view.id];
    const auto disks = directories.find(view.id);
    json::Object item;
    put(item, "id", view.id.value);
    put(item, "state",
        !alive                       ? "down"
        : inquiry.is_silent(view.id) ? "unreachable"
                                     : state_of_responding(retirements[view.id], share));
    put(item, "version", versions.contains(view.id) ? versions.at(view.id) : json::Value());
    put(item, "address", view.at.text());
    put(item, "rack", view.rack ? json::Value(*view.rack) : json::Value());
    put(item, "leaders", share.leaders);
    put(item, "replicas", share.replicas);
    put(item, "disks",
        disks == directories.end() ? json::Value() : json::Value(describe_disks(disks->second)));
    items.emplace_back(std::move(item));
    if (!alive)
      inquiry.missing.insert(
          fmt::format("Broker {} is down, so its disks are unknown.", view.id.value));
  }
  return items;
}

Outcome<admin::SurveyedBroker> broker_in_path(Task& task, const Call& call,
                                              admin::Inquiry& inquiry) {
  const std::optional<int64_t> id = parse_number(call.part("broker"));
  const admin::BrokerList list = TRY(from_brokers(admin::survey_brokers(task, inquiry)));
  for (const admin::SurveyedBroker& broker : list.brokers)
    if (id == broker.view.id.value) return broker;
  return refuse(404, fmt::format("The broker {} is not registered.", escaped(call.part("broker"))));
}

Outcome<std::vector<admin::SurveyedConfig>> configs_of_broker(Task& task, admin::Inquiry& inquiry,
                                                              const admin::SurveyedBroker& broker) {
  const BrokerId id = broker.view.id;
  if (!broker.alive)
    return refuse(rest::kRetriable,
                  fmt::format("Broker {} is down, and only a broker knows its configs.", id.value));
  auto configs = admin::survey_broker_configs(task, inquiry, id);
  if (!configs && inquiry.is_silent(id))
    return refuse(
        rest::kRetriable,
        fmt::format("Broker {} does not respond, and only a broker knows its configs.", id.value));
  return needing_on_cluster(security::Operation::kDescribeConfigs, std::move(configs));
}

}  // namespace

Outcome<http::Response> get_brokers(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"id", "leaders", "replicas"}));
  admin::Inquiry inquiry(call.caller->cluster());
  auto shares = shares_in(TRY(from_brokers(admin::survey_topics(task, inquiry))));
  admin::BrokerList all = TRY(from_brokers(admin::survey_brokers(task, inquiry)));
  std::erase_if(all.brokers, [&](const admin::SurveyedBroker& broker) {
    return !paging.matches(broker.view.at.text()) && !paging.matches(broker.view.rack.value_or(""));
  });
  std::vector<SortKey> keys;
  for (const admin::SurveyedBroker& broker : all.brokers) {
    const BrokerShare& share = shares[broker.view.id];
    keys.emplace_back(paging.column == "leaders"    ? share.leaders
                      : paging.column == "replicas" ? share.replicas
                                                    : int64_t{broker.view.id.value});
  }
  admin::BrokerList visible;
  for (const size_t index : paging.visible(keys)) visible.brokers.push_back(all.brokers[index]);
  json::Array items = describe_brokers(task, inquiry, visible, std::move(shares));
  return reply_surveyed(call, page_of(std::move(items), all.brokers.size()), inquiry);
}

Outcome<http::Response> get_broker(Task& task, Call& call) {
  admin::Inquiry inquiry(call.caller->cluster());
  auto shares = shares_in(TRY(from_brokers(admin::survey_topics(task, inquiry))));
  admin::BrokerList one;
  one.brokers.push_back(TRY(broker_in_path(task, call, inquiry)));
  json::Array items = describe_brokers(task, inquiry, one, std::move(shares));
  return reply_surveyed(call, std::move(*items.front().object()), inquiry);
}

Outcome<http::Response> get_broker_configs(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"name", "source"}));
  admin::Inquiry inquiry(call.caller->cluster());
  const admin::SurveyedBroker broker = TRY(broker_in_path(task, call, inquiry));
  return reply_configs(call, paging, TRY(configs_of_broker(task, inquiry, broker)));
}

Outcome<http::Response> change_drain(Task& task, Call& call) {
  admin::Inquiry inquiry(call.caller->cluster());
  const admin::SurveyedBroker broker = TRY(broker_in_path(task, call, inquiry));
  const BrokerId id = broker.view.id;
  // One config holds both states, so either change would cancel a decommission.
  for (const admin::SurveyedConfig& config : TRY(configs_of_broker(task, inquiry, broker)))
    if (config.name == kRetireConfig && config.value == "replicas")
      return refuse(409, fmt::format("Broker {0} is being decommissioned. `taffrail cluster "
                                     "decommission {0} --undo` cancels that.",
                                     id.value));
  const bool drains = call.route.method == "PUT";
  const auto change = drains ? admin::begin_drain : admin::cancel_retirement;
  Outcome<> changed = needing_on_cluster(security::Operation::kAlter,
                                         change(task, inquiry.cluster(), id, call.deadline));
  if (!changed && changed.error().code == rest::kForbidden)
    changed.error().message += " It also needs AlterConfigs there.";
  TRY(changed);
  return call.reply(json::Object{{"id", id.value}, {"drain", drains}});
}

Outcome<http::Response> get_broker_partitions(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"topic", "size_bytes"}));
  admin::Inquiry inquiry(call.caller->cluster());
  const std::vector<client::TopicView> topics =
      TRY(from_brokers(admin::survey_topics(task, inquiry)));
  const admin::SurveyedBroker broker = TRY(broker_in_path(task, call, inquiry));
  const BrokerId id = broker.view.id;
  std::vector<admin::SurveyedPartition> partitions;
  for (const client::TopicView& topic : topics)
    if (paging.matches(topic.name))
      for (const client::PartitionView& p : topic.partitions)
        if (std::ranges::count(p.replicas, id) > 0) partitions.push_back({&topic, &p});
  if (broker.alive)
    admin::add_sizes(task, inquiry, partitions, id);
  else
    inquiry.missing.insert(
        fmt::format("Broker {} is down, so the sizes of its replicas are unknown.", id.value));
  // A row without a key comes last, so users' topics precede the internal ones.
  std::vector<SortKey> keys;
  for (const admin::SurveyedPartition& p : partitions)
    keys.push_back(paging.column != "topic"                ? SortKey(p.size_bytes)
                   : is_listed_as_internal(call, *p.topic) ? SortKey()
                                                           : SortKey(p.topic->name));
  json::Array items;
  for (const size_t index : paging.visible(keys)) {
    json::Object item = describe_placement(partitions[index]);
    put(item, "size_bytes", number_or_null(partitions[index].size_bytes));
    items.emplace_back(std::move(item));
  }
  return reply_surveyed(call, page_of(std::move(items), partitions.size()), inquiry);
}

}  // namespace taffrail::gateway::console::cluster_api
