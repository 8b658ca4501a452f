#include "api/controller_reports.h"

#include <algorithm>

#include "api/access/security_notices.h"
#include "consensus/driver/driver.h"
#include "controller/configs/setting_keys.h"
#include "controller/roles.h"
#include "protocol/codec.h"
#include "storage/store.h"

namespace taffrail {
namespace {

// A report is a response of this version, with one controller and nothing else.
using ControllerReport = protocol::DescribeClusterResponse;
constexpr int16_t kControllerReportVersion = 2;
constexpr Duration kControllerReportTimeout = 500_ms;

void add_report(Task& task, BrokerContext& broker, ControllerReport::Controller& to) {
  const Result<Slice> answer =
      broker.channel().call(task, to.node_id, kControllerReportService, {},
                            broker.runtime().now() + kControllerReportTimeout);
  if (!answer) return;
  auto report = protocol::decode<ControllerReport>(*answer, kControllerReportVersion);
  if (!report || report->controllers.size() != 1) return;
  ControllerReport::Controller& own = report->controllers.front();
  to.heard = std::move(own.heard);
  to.trouble = std::move(own.trouble);
  to.notices = std::move(own.notices);
}

}  // namespace

std::vector<BrokerId> nodes_heard_by(BrokerContext& first_shard) {
  std::vector<BrokerId> nodes;
  const Duration lately = first_shard.config().raft.election_max;
  for (const auto& [id, record] : first_shard.controller().image().brokers())
    if (const auto heard = first_shard.driver()->last_heard(id);
        id == first_shard.id() || (heard && first_shard.runtime().now() - *heard < lately))
      nodes.push_back(id);
  return nodes;
}

Result<Chain> controller_report(BrokerContext& first_shard) {
  ControllerReport report;
  ControllerReport::Controller& own = report.controllers.emplace_back();
  own.heard = nodes_heard_by(first_shard);
  if (const RaftGroup* metadata = first_shard.driver()->find(kMetadataPartition))
    own.trouble = metadata->trouble();
  if (own.trouble.empty()) own.trouble = first_shard.controller().trouble();
  for (const auto& notice : security_notices(first_shard))
    own.notices.push_back({notice.what, notice.why, notice.is_problem});
  for (const auto& [what, notice] : first_shard.notices())
    own.notices.push_back({what, notice.why, notice.is_problem});
  for (const std::string& error : first_shard.config().config_errors)
    own.notices.push_back({"config error", error, false});
  if (first_shard.store()->wal().disk_full())
    own.notices.push_back({"disk full", "free space in its first data directory", true});
  return Chain{TRY(protocol::encode(report, kControllerReportVersion)).flat()};
}

std::vector<ControllerReport::Controller> describe_controllers(Task& task, BrokerContext& broker,
                                                               const std::vector<BrokerId>& asked) {
  std::vector<ControllerReport::Controller> controllers;
  const ClusterImage& image = broker.controller().image();
  for (const BrokerId id : controller_only_nodes(image))
    controllers.push_back(
        {id, image.find_broker(id)->rack, retirement_of(image, id) == Retirement::kReplicas});
  Scope asking;
  for (ControllerReport::Controller& controller : controllers)
    if (std::ranges::count(asked, controller.node_id) > 0)
      broker.runtime().spawn(asking, "broker/controller-report", [&broker, &controller](Task& t) {
        add_report(t, broker, controller);
      });
  asking.join(task);
  return controllers;
}

}  // namespace taffrail
