// Queries as requests of Confluent's REST API, and their responses as answers.
#pragma once

#include <optional>
#include <string>

#include "net/http/message.h"
#include "sim/kafka/registry/registry_model.h"

namespace taffrail::sim::schemas {

/// The query is not Query::kProduce.
http::Request request_of(const Query& query);
/// Nothing if the response says that the registry or the gateway has failed.
std::optional<Answer> answer_in(const http::Response& response, const Query& query);
/// Whether a response without an answer promises that the request has no effect.
bool denies_effect(const http::Response& response);
/// For messages: "DELETE /subjects/orders-value?permanent=true".
std::string describe(const Query& query);

}  // namespace taffrail::sim::schemas
