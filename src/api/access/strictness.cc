#include "api/access/strictness.h"

#include "api/context.h"
#include "controller/configs/strictness.h"

namespace taffrail {

bool refuses_if_strict(BrokerContext& broker, const Audit::Client& client, std::string_view request,
                       std::string_view needs) {
  if (is_strict(broker.controller().image())) return true;
  broker.audit().refusal(client, request, needs, "it is allowed until taffrail.strict is true",
                         /*enforced=*/false);
  return false;
}

}  // namespace taffrail
