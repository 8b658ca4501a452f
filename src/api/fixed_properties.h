// What becomes of a request to alter a broker property that is no dynamic config. The verdict
// follows from the property's class (api/broker_properties.h), as it does at a node's start.
//
// Such a request succeeds only if it names the store that a listener already has. That is how Kafka
// is told to load a renewed certificate. Nothing of it is stored or sent to another node.
#pragma once

#include <string>
#include <string_view>

#include "api/context.h"

namespace taffrail::handlers {

/// Why the property cannot be set on a running broker, and what to do; empty if it can.
std::string why_property_is_fixed(std::string_view name);

/// Takes the changes of such properties out of a broker's `resource`. Returns whether it has asked
/// for a renewal. Errors: kInvalid, with a message that holds no value.
Result<bool> take_fixed_properties(BrokerContext& broker, AlterConfigsCommand::Resource& resource);

/// Waits until the node has looked at its files again. Errors: kInvalid if it could not use them;
/// kCancelled.
Result<> await_renewal(Task& task, BrokerContext& broker);

}  // namespace taffrail::handlers
