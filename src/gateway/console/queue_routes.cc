// The routes for queues: the list of share groups, and one with its partitions, members and
// configs.
#include <fmt/core.h>

#include <algorithm>

#include "admin/queues.h"
#include "gateway/console/group_handlers.h"
#include "gateway/console/paging.h"
#include "gateway/console/routes.h"

namespace taffrail::gateway::console {
namespace queue_api {
namespace {

using admin::QueuePartition;
using admin::QueueReport;
using client::GroupListing;
using group_api::inquiry_for;
using group_api::reply_with_gaps;
using group_api::text_or_null;

constexpr Field kQueuesQuery[] = {
    kSearchField,
    sort_field("name (the default), state, or lag if at most 1000 queues match. A leading \"-\" "
               "reverses the order."),
    kOffsetField,
    kLimitField,
};
constexpr Field kQueuePartitionsQuery[] = {
    kSearchField,
    sort_field("partition (the default) or lag. A leading \"-\" reverses the order."),
    kOffsetField,
    kLimitField,
};
constexpr Field kQueueMembersQuery[] = {
    kSearchField,
    sort_field("id (the default), client_id or host. A leading \"-\" reverses the order."),
    kOffsetField,
    kLimitField,
};
constexpr Field kRedriveBody[] = {
    {"count", Field::kInteger, "Stops after this many letters. By default, there is no limit."},
    {"skip_refused", Field::kBoolean, "Passes over letters that cannot be sent back, for good."},
    {"allow_duplicates", Field::kBoolean, "Allows a queue that delivers aborted records."},
    {"allow_compacted", Field::kBoolean, "Allows compacted topics."},
};

void add_counts(json::Object& object, std::span<const QueuePartition> over, bool are_all) {
  const admin::QueueTotals totals = admin::totals_of(over);
  object.insert(object.end(), {{"lag", number_or_null(totals.lag)},
                               {"lag_complete", are_all && totals.is_complete},
                               {"new", number_or_null(totals.fresh)},
                               {"locked", number_or_null(totals.locked)},
                               {"waiting", number_or_null(totals.waiting)},
                               {"dying", number_or_null(totals.dying)},
                               {"oldest_age_ms", number_or_null(totals.oldest_age_ms)}});
}

json::Object queue_as_json(const QueueReport& queue) {
  const GroupListing& listed = queue.listing;
  const auto& described = queue.description;
  json::Object object{{"name", listed.group},
                      {"state", text_or_null(described ? described->state : listed.state)},
                      {"members", described ? described->members.size() : json::Value()},
                      {"partitions", queue.states ? queue.partitions.size() : json::Value()},
                      {"dead_letter_topic", text_or_null(queue.dead_letter_topic())},
                      {"lacks_dead_letter_topic", queue.lacks_dead_letter_topic}};
  add_counts(object, queue.partitions, queue.states.has_value());
  const std::vector<std::string> topics = queue.topics();
  object.emplace_back("topics", json::Array(topics.begin(), topics.end()));
  json::Array stalls;
  for (const admin::QueueStall& stall : admin::stalls_of(queue))
    stalls.emplace_back(json::Object{{"cause", admin::name_of(stall.cause)},
                                     {"reason", stall.reason},
                                     {"advice", stall.advice},
                                     {"partitions", stall.partitions.size()}});
  object.emplace_back("stalls", std::move(stalls));
  return object;
}

// A queue whose coordinator does not respond is returned with what is known.
Outcome<QueueReport> queue_of_path(Task& task, Call& call, admin::Inquiry& inquiry) {
  const std::string& name = call.part("queue");
  const std::string right = "Describe on group " + name;
  const GroupListing located =
      TRY(group_api::needing(right, admin::locate_group(task, inquiry, name)));
  QueueReport queue = std::move(admin::read_queues(task, inquiry, {located}).front());
  if (!queue.description && queue.description.error().code == Errc::kNotFound)
    return std::unexpected(group_api::refusal_needing(queue.description.error(), right));
  if (!queue.states && !admin::is_temporary(queue.states.error()))
    return std::unexpected(group_api::refusal_needing(queue.states.error(), right));
  const auto report_gap = [&](std::string_view what, const auto& result, std::string_view needs) {
    if (result) return;
    const bool is_refused = result.error().code == Errc::kRefused;
    inquiry.missing.insert(fmt::format(
        "The {} of the queue are unknown: {}.", what,
        is_refused ? fmt::format("this needs the right {}", needs) : result.error().message));
  };
  report_gap("partitions", queue.states, right);
  report_gap("members", queue.description, "Describe on every topic that it reads");
  report_gap("configs", queue.configs, "DescribeConfigs on group " + name);
  return queue;
}

Outcome<http::Response> list_queues(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"name", "state", "lag"}));
  admin::Inquiry inquiry = inquiry_for(call);
  std::vector<GroupListing> listed = TRY(from_brokers(admin::list_queues(task, inquiry)));
  std::erase_if(listed, [&](const GroupListing& queue) { return !paging.matches(queue.group); });
  std::vector<SortKey> keys;
  json::Array items;
  if (paging.column == "lag") {
    if (listed.size() > group_api::kMeasuredGroupsMax)
      return refuse(422, fmt::format("At most {} queues can be sorted by lag, and {} match. Narrow "
                                     "the list with a search.",
                                     group_api::kMeasuredGroupsMax, listed.size()));
    const std::vector<QueueReport> all = admin::read_queues(task, inquiry, listed);
    for (const QueueReport& queue : all) keys.emplace_back(admin::totals_of(queue.partitions).lag);
    for (const size_t index : paging.visible(keys)) items.emplace_back(queue_as_json(all[index]));
  } else {
    for (const GroupListing& queue : listed)
      keys.emplace_back(std::string_view(paging.column == "state" ? queue.state : queue.group));
    std::vector<GroupListing> shown;
    for (const size_t index : paging.visible(keys)) shown.push_back(listed[index]);
    for (const QueueReport& queue : admin::read_queues(task, inquiry, std::move(shown)))
      items.emplace_back(queue_as_json(queue));
  }
  return reply_with_gaps(call, page_of(std::move(items), listed.size()), inquiry);
}

Outcome<http::Response> get_queue(Task& task, Call& call) {
  admin::Inquiry inquiry = inquiry_for(call);
  const QueueReport queue = TRY(queue_of_path(task, call, inquiry));
  json::Object object = queue_as_json(queue);
  json::Array configs;
  if (queue.configs)
    for (const auto& [name, config] : *queue.configs)
      configs.emplace_back(json::Object{{"name", name},
                                        {"value", config.value},
                                        {"source", config.is_set ? "group" : "default"}});
  object.emplace_back("configs", queue.configs ? json::Value(std::move(configs)) : json::Value());
  return reply_with_gaps(call, std::move(object), inquiry);
}

Outcome<http::Response> list_queue_partitions(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"partition", "lag"}));
  admin::Inquiry inquiry = inquiry_for(call);
  QueueReport queue = TRY(queue_of_path(task, call, inquiry));
  std::map<client::TopicPartition, json::Object> stalls;  // The first cause of each.
  for (const admin::QueueStall& stall : admin::stalls_of(queue))
    for (const client::TopicPartition& at : stall.partitions)
      stalls.emplace(
          at, json::Object{{"cause", admin::name_of(stall.cause)}, {"reason", stall.reason}});
  std::vector<QueuePartition>& partitions = queue.partitions;
  std::erase_if(partitions, [&](const QueuePartition& p) { return !paging.matches(p.at.text()); });
  std::vector<SortKey> keys;
  for (const QueuePartition& p : partitions)
    keys.push_back(paging.column == "lag" ? SortKey(admin::totals_of({&p, 1}).lag)
                                          : SortKey(std::ssize(keys)));
  json::Array items;
  for (const size_t index : paging.visible(keys)) {
    const QueuePartition& p = partitions[index];
    const bool has_start = p.state && p.state->start != kNoOffset;
    const auto stall = stalls.find(p.at);
    json::Object item{{"topic", p.at.topic},
                      {"partition", p.at.partition},
                      {"members", queue.description ? p.members.size() : json::Value()},
                      {"start_offset", has_start ? p.state->start.value : json::Value()},
                      {"stall", stall == stalls.end() ? json::Value() : stall->second}};
    add_counts(item, {&p, 1}, /*are_all=*/true);
    items.emplace_back(std::move(item));
  }
  return reply_with_gaps(call, page_of(std::move(items), partitions.size()), inquiry);
}

Outcome<http::Response> list_queue_members(Task& task, Call& call) {
  using Member = client::GroupDescription::Member;
  const Paging paging = TRY(paging_of(call, {"id", "client_id", "host"}));
  admin::Inquiry inquiry = inquiry_for(call);
  QueueReport queue = TRY(queue_of_path(task, call, inquiry));
  std::vector<Member> members;
  if (queue.description) members = std::move(queue.description->members);
  std::erase_if(members, [&](const Member& m) {
    return !paging.matches(m.id) && !paging.matches(m.client) && !paging.matches(m.host);
  });
  std::ranges::sort(members, {}, &Member::id);
  const auto column = paging.column == "id"     ? &Member::id
                      : paging.column == "host" ? &Member::host
                                                : &Member::client;
  std::vector<SortKey> keys;
  for (const Member& m : members) keys.emplace_back(std::string_view(m.*column));
  json::Array items;
  for (const size_t index : paging.visible(keys)) {
    const Member& m = members[index];
    items.emplace_back(json::Object{{"id", m.id},
                                    {"client_id", m.client},
                                    {"host", m.host},
                                    {"assignment", group_api::assignment_as_json(m.partitions)}});
  }
  return reply_with_gaps(call, page_of(std::move(items), members.size()), inquiry);
}

}  // namespace
}  // namespace queue_api

std::vector<Route> queue_routes() {
  namespace api = queue_api;
  constexpr Dialect kOwn = Dialect::kOwn;
  const Need login(Need::kBrokers);
  return {
      {"GET", "/api/v1/queues", kOwn, login, api::list_queues,
       "Lists share groups with their records by state, and why they stand still.",
       api::kQueuesQuery},
      {"GET", "/api/v1/queues/{queue}", kOwn, login, api::get_queue,
       "Returns a share group with its records by state, its configs, and why it stands still."},
      {"GET", "/api/v1/queues/{queue}/partitions", kOwn, login, api::list_queue_partitions,
       "Lists the partitions of a share group with their records by state.",
       api::kQueuePartitionsQuery},
      {"GET", "/api/v1/queues/{queue}/members", kOwn, login, api::list_queue_members,
       "Lists the members of a share group with their assignments.", api::kQueueMembersQuery},
      {"POST",
       "/api/v1/queues/{queue}/redrive",
       kOwn,
       login,
       group_api::redrive_queue,
       "Sends dead letters back to their topics, each once. Repeat it while `more` is true.",
       {},
       api::kRedriveBody},
  };
}

}  // namespace taffrail::gateway::console
