// A client's request about the bucket (controller/tier/messages.h). Its rights depend on its
// contents, so they are checked here and not by a guard.
#pragma once

#include "api/handler.h"
#include "protocol/fields.h"

namespace taffrail::handlers {

bool asks_about_tiers(const protocol::UnknownTags& tags);
/// Answers kTierTag of `asked` in `answer`. A refusal is an error in the reply.
void serve_tier_request(Task& task, const Request& request, const protocol::UnknownTags& asked,
                        protocol::UnknownTags& answer);
/// Adds an empty kTierTag if `cluster health` has a reason to ask about the bucket.
void announce_tiers(BrokerContext& broker, protocol::UnknownTags& answer);

}  // namespace taffrail::handlers
