// The one place where clients build a DescribeConfigs request and read its response. It is pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "protocol/messages/describe_configs.h"

namespace taffrail::client {

/// The configs of one resource, in the order of their names.
using Configs = std::vector<protocol::DescribeConfigsResponse::Config>;

/// Nothing if the config is absent or sensitive.
std::optional<std::string> value_in(const Configs& configs, std::string_view name);

/// One request about resources of one type.
class ConfigQuery {
 public:
  enum class Detail : uint8_t { kValues, kSynonyms, kSynonymsAndDocumentation };
  using Keys = std::optional<std::vector<std::string>>;  ///< Nothing stands for all.

  explicit ConfigQuery(protocol::ConfigResourceType type, Keys keys = std::nullopt,
                       Detail detail = Detail::kValues);

  /// A broker's name is its id. The empty name stands for the defaults of all brokers.
  ConfigQuery& add(std::string name);
  const protocol::DescribeConfigsRequest& request() const { return request_; }

  /// Returns the configs or an error for each call of add(), in their order.
  /// Errors: as kafka_error(); kCorrupt if the response lacks the resource.
  std::vector<Result<Configs>> configs(const protocol::DescribeConfigsResponse& response) const;
  /// The same, for a query with exactly one resource.
  Result<Configs> only(const protocol::DescribeConfigsResponse& response) const;

 private:
  protocol::ConfigResourceType type_;
  Keys keys_;
  protocol::DescribeConfigsRequest request_;
};

}  // namespace taffrail::client
