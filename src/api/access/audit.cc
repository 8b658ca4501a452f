#include "api/access/audit.h"

#include <utility>

#include "api/context.h"

namespace taffrail {

Audit::Audit(BrokerContext& broker)
    : AuditLog(
          broker.runtime(),
          [&broker](std::function<void(Task&)> body) {
            broker.run("broker/audit", std::move(body));
          },
          [this](const std::string& line) { share_warnings(line); }),
      broker_(broker) {}

void Audit::share_warnings(const std::string& example) {
  const uint64_t more = counts().warnings - std::exchange(warnings_shared_, counts().warnings);
  if (more == 0) return;
  Runtime& runtime = broker_.runtime();
  for (uint32_t shard = 0; shard < runtime.shard_count(); ++shard)
    broker_.post(ShardId(shard), [more, example, at = runtime.wall_now()](BrokerContext& there) {
      Warnings& all = there.audit().warnings_;
      all = {all.count + more, at, example};
    });
}

}  // namespace taffrail
