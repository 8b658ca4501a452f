// The handlers of group_routes.cc, and what they share.
#pragma once

#include <string>
#include <string_view>

#include "admin/group_lag.h"
#include "gateway/call.h"
#include "gateway/records/brokers.h"

namespace taffrail::gateway::console::group_api {

// group_reports.cc
Outcome<http::Response> list_groups(Task& task, Call& call);
Outcome<http::Response> get_group(Task& task, Call& call);
Outcome<http::Response> list_members(Task& task, Call& call);
Outcome<http::Response> list_partitions(Task& task, Call& call);

// group_changes.cc
Outcome<http::Response> preview_reset(Task& task, Call& call);
Outcome<http::Response> set_offsets(Task& task, Call& call);
Outcome<http::Response> delete_group(Task& task, Call& call);
Outcome<http::Response> delete_offsets(Task& task, Call& call);

// queue_redrive.cc
Outcome<http::Response> redrive_queue(Task& task, Call& call);

// transaction_handlers.cc
Outcome<http::Response> list_hidden_offsets(Task& task, Call& call);
Outcome<http::Response> list_transactions(Task& task, Call& call);
Outcome<http::Response> get_transaction(Task& task, Call& call);
Outcome<http::Response> list_transaction_partitions(Task& task, Call& call);
Outcome<http::Response> list_held_groups(Task& task, Call& call);
Outcome<http::Response> abort_transaction(Task& task, Call& call);
Outcome<http::Response> list_hanging(Task& task, Call& call);
Outcome<http::Response> abort_hanging(Task& task, Call& call);

/// Sorting by lag, and finding the groups that a transaction holds back, measure this many at most.
inline constexpr size_t kMeasuredGroupsMax = 1000;

/// An inquiry with the caller's connections, which gives each broker two seconds.
admin::Inquiry inquiry_for(Call& call);
/// Adds the member "missing" to `object`.
http::Response reply_with_gaps(Call& call, json::Object object, const admin::Inquiry& inquiry);

/// `rights` is what the caller needs, such as "Describe on group g". It is named if a right was
/// refused. The state of a group or transaction that forbids a change gives 409.
Refusal refusal_needing(const Error& error, std::string_view rights);
template <class T>
Outcome<T> needing(std::string_view rights, Result<T> result) {
  return as_outcome(std::move(result),
                    [rights](const Error& error) { return refusal_needing(error, rights); });
}

json::Value offset_or_null(std::optional<Offset> offset);
json::Value text_or_null(const std::string& text);
/// [{"topic": "orders", "partitions": [0, 1]}]
json::Array assignment_as_json(std::vector<client::TopicPartition> partitions);
/// The member `name` of a checked body. Errors: 400 unless it is from 0 to `max`.
Outcome<int64_t> count_in(const json::Value& object, std::string_view name,
                          int64_t max = INT64_MAX);

/// Changes whenever one of the offsets that were added does.
class OffsetsDigest {
 public:
  void add(const client::TopicPartition& at, Offset offset);
  std::string text() const;

 private:
  uint64_t hash_ = 0xcbf29ce484222325;
};

}  // namespace taffrail::gateway::console::group_api
