#include "node/startup/first_users.h"

#include <algorithm>

#include "base/printable.h"
#include "controller/configs/features.h"
#include "security/credentials.h"

namespace taffrail {

bool store_first_users(Task& task, BrokerContext& broker, Instant deadline) {
  Runtime& runtime = broker.runtime();
  AlterCredentialsCommand command;
  for (const auto& [name, passwords] : broker.credentials()->first_users)
    for (const auto& [hash, keys] : passwords) command.changes.push_back({name, hash, keys});
  if (command.changes.empty()) return true;
  command.is_first = true;
  command.salt_key = runtime.entropy().bytes(32);
  do {
    if (feature_level(broker.controller().image(), kFormatVersion) < kOperationsFormatLevel)
      continue;
    const Result<ControllerReply> reply =
        broker.controller().submit(task, command, std::min(deadline, runtime.now() + 10_s));
    if (reply && !reply->items.empty()) {
      runtime.log().error("node", "the first users are not stored: {}: {}",
                          printable(reply->items.front().name), reply->items.front().message);
      return true;
    }
    if (!broker.controller().image().accounts().salt_key.empty()) return true;
  } while (runtime.now() < deadline && runtime.sleep_for(task, 100_ms));
  return false;
}

}  // namespace taffrail
