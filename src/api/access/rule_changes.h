// What the handlers of the ACL requests share.
#pragma once

#include "api/common.h"

namespace taffrail::handlers {

inline bool has_authorizer(const BrokerContext& broker) {
  return broker.config().security.acls != security::AclMode::kOff;
}

/// The filter of DescribeAcls or DeleteAcls, whose enumerations may hold any number.
security::RuleFilter rule_filter_of(const auto& asked) {
  return {static_cast<security::ResourceType>(asked.resource_type_filter),
          static_cast<security::PatternType>(asked.pattern_type_filter),
          asked.resource_name_filter,
          asked.principal_filter,
          asked.host_filter,
          static_cast<security::Operation>(asked.operation),
          static_cast<security::Permission>(asked.permission_type)};
}

/// Waits until every shard of this broker has applied the metadata that the caller's shard has.
/// Errors: kTimedOut, kCancelled.
Result<> await_all_shards(Task& task, BrokerContext& broker);

/// Submits a command with `count` items, and waits until it is in force on all of this broker.
std::vector<ItemReply> change_rules(Task& task, BrokerContext& broker,
                                    const ControllerCommand& command, size_t count);

}  // namespace taffrail::handlers
