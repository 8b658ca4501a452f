// The routes for groups and transactions. group_handlers.h lists their handlers.
#include "gateway/console/group_handlers.h"
#include "gateway/console/paging.h"
#include "gateway/console/routes.h"

namespace taffrail::gateway::console {
namespace group_api {
namespace {

using enum Field::Kind;
using enum Field::Presence;

constexpr Field kGroupsQuery[] = {
    kSearchField,
    {"state", kString, "Lists only the groups in this state, such as Stable or Empty."},
    {"topic", kString,
     "Lists only the groups that read this topic, and counts only their lag in this topic."},
    sort_field("name (the default), state, type, or lag if at most 1000 groups match. A leading "
               "\"-\" reverses the order."),
    kOffsetField,
    kLimitField,
};
constexpr Field kMembersQuery[] = {
    kSearchField,
    sort_field("id (the default), client_id, host, partitions or lag. A leading \"-\" reverses the "
               "order."),
    kOffsetField,
    kLimitField,
};
constexpr Field kGroupPartitionsQuery[] = {
    kSearchField,
    {"topic", kString, "Lists only the partitions of this topic."},
    sort_field("partition (the default), lag or member. A leading \"-\" reverses the order."),
    kOffsetField,
    kLimitField,
};
constexpr Field kDigestQuery[] = {
    {"offsets_digest", kString,
     "The digest that was reported for the group, or for its topic. If the offsets have changed "
     "since, nothing is deleted."},
};

constexpr Field kResetTopic[] = {
    {"topic", kString, "The name of the topic.", kRequired},
    {"partitions", kArray, "The numbers of its partitions. The default is all."},
};
constexpr Field kResetPreview[] = {
    {"to", kString, "start, end, time, offset or shift.", kRequired},
    {"time", kString, "A time such as 2026-12-18T10:30:00Z. Its first record is read next."},
    {"offset", kInteger, "The new offset. Outside the log, it means the log's nearer end."},
    {"shift", kInteger, "The number that is added to each committed offset. It may be negative."},
    {"topics", kArray, "The default is every partition in which the group has an offset.",
     kOptional, kResetTopic},
};
constexpr Field kOffsetChange[] = {
    {"topic", kString, "The name of the topic.", kRequired},
    {"topic_id", kString, "The id of the topic.", kRequired},
    {"partition", kInteger, "The number of the partition.", kRequired},
    {"old_offset", kInteger, "The offset that the group must still have. Null if it has none."},
    {"new_offset", kInteger, "The offset to commit.", kRequired},
};
constexpr Field kOffsetChanges[] = {
    {"offsets", kArray, "The changes, as the preview reported them.", kRequired, kOffsetChange},
};

constexpr Field kTransactionsQuery[] = {
    kSearchField,
    {"open", kBoolean, "Lists only the ids that have an open transaction."},
    sort_field("age, id or state. A leading \"-\" reverses the order. The default is -age."),
    kOffsetField,
    kLimitField,
};
constexpr Field kTransactionPartitionsQuery[] = {
    kSearchField,
    sort_field("partition (the default). A leading \"-\" reverses the order."),
    kOffsetField,
    kLimitField,
};
constexpr Field kHeldGroupsQuery[] = {
    kSearchField,
    sort_field("waiting or name. A leading \"-\" reverses the order. The default is -waiting."),
    kOffsetField,
    kLimitField,
};
constexpr Field kAbort[] = {
    {"producer_id", kInteger, "As reported for the transaction.", kRequired},
    {"producer_epoch", kInteger, "As reported for the transaction.", kRequired},
    {"start_timestamp", kInteger, "As reported for the transaction.", kRequired},
};
constexpr Field kAbortHanging[] = {
    {"topic", kString, "The name of the topic.", kRequired},
    {"partition", kInteger, "The number of the partition.", kRequired},
    {"producer_id", kInteger, "The producer of the transaction.", kRequired},
    {"first_offset", kInteger, "The offset of the transaction's first record.", kRequired},
};

}  // namespace
}  // namespace group_api

std::vector<Route> group_routes() {
  namespace api = group_api;
  constexpr Dialect kOwn = Dialect::kOwn;
  const Need login(Need::kBrokers);
  return {
      {"GET", "/api/v1/groups", kOwn, login, api::list_groups,
       "Lists groups with their lag, and why they stand still.", api::kGroupsQuery},
      {"GET", "/api/v1/groups/{group}", kOwn, login, api::get_group,
       "Returns a group with its lag in each topic, and why it stands still."},
      {"DELETE", "/api/v1/groups/{group}", kOwn, login, api::delete_group,
       "Deletes a group without members, and its offsets.", api::kDigestQuery},
      {"GET", "/api/v1/groups/{group}/members", kOwn, login, api::list_members,
       "Lists the members of a group with their assignments and their lag.", api::kMembersQuery},
      {"GET", "/api/v1/groups/{group}/partitions", kOwn, login, api::list_partitions,
       "Lists the partitions of a group with their offsets and their lag.",
       api::kGroupPartitionsQuery},
      changing_nothing({"POST",
                        "/api/v1/groups/{group}/reset-preview",
                        kOwn,
                        login,
                        api::preview_reset,
                        "Returns the offsets that a reset would commit, and changes nothing.",
                        {},
                        api::kResetPreview}),
      {"POST",
       "/api/v1/groups/{group}/offsets",
       kOwn,
       login,
       api::set_offsets,
       "Commits the offsets of a preview, unless the group or its topics have changed since.",
       {},
       api::kOffsetChanges},
      {"DELETE", "/api/v1/groups/{group}/offsets/{topic}", kOwn, login, api::delete_offsets,
       "Deletes a group's offsets of a topic to which no member subscribes.", api::kDigestQuery},
      {"GET", "/api/v1/transactions", kOwn, login, api::list_transactions,
       "Lists transactional ids.", api::kTransactionsQuery},
      {"GET", "/api/v1/transactions/{id}", kOwn, login, api::get_transaction,
       "Returns the state of a transactional id."},
      {"GET", "/api/v1/transactions/{id}/partitions", kOwn, login, api::list_transaction_partitions,
       "Lists the partitions of an open transaction.", api::kTransactionPartitionsQuery},
      {"GET", "/api/v1/transactions/{id}/groups", kOwn, login, api::list_held_groups,
       "Lists the groups that an open transaction holds back if they read committed records.",
       api::kHeldGroupsQuery},
      {"POST",
       "/api/v1/transactions/{id}/abort",
       kOwn,
       login,
       api::abort_transaction,
       "Aborts a transaction as its timeout would, if it is still the one that was reported.",
       {},
       api::kAbort},
      {"GET", "/api/v1/topics/{topic}/hidden-offsets", kOwn, login, api::list_hidden_offsets,
       "Lists the offsets that open transactions hide from readers of committed records."},
      {"GET", "/api/v1/hanging-transactions", kOwn, login, api::list_hanging,
       "Searches all partitions for open transactions that no coordinator will end."},
      {"POST",
       "/api/v1/hanging-transactions/abort",
       kOwn,
       login,
       api::abort_hanging,
       "Aborts a hanging transaction in one partition.",
       {},
       api::kAbortHanging},
  };
}

}  // namespace taffrail::gateway::console
