// The list of groups, and one group with its members and partitions.
#include <fmt/core.h>

#include <algorithm>

#include "admin/stalls.h"
#include "base/internal_topics.h"
#include "gateway/console/console.h"
#include "gateway/console/group_handlers.h"
#include "gateway/console/paging.h"
#include "gateway/records/brokers.h"

namespace taffrail::gateway::console::group_api {
namespace {

using admin::GroupLag;
using admin::PartitionLag;
using client::GroupListing;

json::Object stall_as_json(const admin::Stall& stall) {
  return {{"cause", admin::name_of(stall.cause)},
          {"reason", stall.reason},
          {"advice", stall.advice},
          {"transactional_id", text_or_null(stall.transactional_id)},
          {"age_ms", number_or_null(stall.age_ms)}};
}

void add_totals(json::Object& object, const GroupLag& group, std::span<const PartitionLag> over) {
  const admin::LagTotals totals = admin::totals_of(group, over);
  object.insert(object.end(), {{"partitions", group.offsets ? over.size() : json::Value()},
                               {"lag", number_or_null(totals.lag)},
                               {"lag_complete", totals.is_lag_complete},
                               {"lag_ms", number_or_null(totals.lag_ms)},
                               {"lag_ms_complete", totals.is_lag_ms_complete},
                               {"why_incomplete", text_or_null(totals.why_incomplete)}});
}

std::vector<std::span<const PartitionLag>> runs_by_topic(std::span<const PartitionLag> all) {
  std::vector<std::span<const PartitionLag>> runs;
  while (!all.empty()) {
    size_t count = 1;
    while (count < all.size() && all[count].at.topic == all.front().at.topic) ++count;
    runs.push_back(all.first(count));
    all = all.subspan(count);
  }
  return runs;
}

json::Object group_as_json(const GroupLag& group) {
  const GroupListing& listed = group.listing;
  const auto& described = group.description;
  json::Object object{
      {"name", listed.group},
      {"type", text_or_null(described ? described->type : listed.type)},
      {"state", text_or_null(described ? described->state : listed.state)},
      {"protocol_type", text_or_null(described ? described->protocol_type : listed.protocol_type)},
      {"coordinator", listed.coordinator == kNoBroker ? json::Value() : listed.coordinator.value},
      {"members", described ? described->members.size() : json::Value()}};
  add_totals(object, group, group.partitions);
  json::Array stalls;
  for (const auto& [stall, partitions] : admin::stalls_of(group)) {
    json::Object one = stall_as_json(stall);
    one.emplace_back("partitions", partitions);
    stalls.emplace_back(std::move(one));
  }
  object.emplace_back("stalls", std::move(stalls));
  return object;
}

json::Value digest_as_json(const GroupLag& group, std::span<const PartitionLag> partitions) {
  OffsetsDigest digest;
  for (const PartitionLag& p : partitions)
    if (p.committed) digest.add(p.at, *p.committed);
  return group.offsets ? digest.text() : json::Value();
}

json::Object partition_lag_as_json(const PartitionLag& p) {
  const auto of_log = [&](Offset admin::LogRange::* which) {
    return p.log ? json::Value(((*p.log).*which).value) : json::Value();
  };
  const bool has_record = p.unread.state == admin::FirstRecord::kFound;
  return {{"topic", p.at.topic},
          {"partition", p.at.partition},
          {"member", text_or_null(p.member)},
          {"committed_offset", offset_or_null(p.committed)},
          {"commit_age_ms", number_or_null(p.commit_age_ms)},
          {"start_offset", of_log(&admin::LogRange::begin)},
          {"last_stable_offset", of_log(&admin::LogRange::stable)},
          {"end_offset", of_log(&admin::LogRange::end)},
          {"first_unread_offset", has_record ? p.unread.offset.value : json::Value()},
          {"lag", number_or_null(p.lag())},
          {"lag_ms", number_or_null(p.lag_ms)},
          {"why_incomplete", text_or_null(p.why_unknown())},
          {"stall", p.stall ? stall_as_json(*p.stall) : json::Value()}};
}

// A group whose coordinator is away is returned with what is known, which is the reason.
Outcome<std::vector<GroupLag>> group_of_path(Task& task, Call& call, admin::Inquiry& inquiry,
                                             const std::set<std::string>& topics = {}) {
  const std::string& name = call.part("group");
  const std::string right = "Describe on group " + name;
  std::vector<GroupLag> groups;
  if (const Result<GroupListing> located = admin::locate_group(task, inquiry, name))
    groups = admin::read_groups(task, inquiry, {*located}, topics);
  else
    groups.push_back({{name, "", "", ""},
                      std::unexpected(located.error()),
                      std::unexpected(located.error()),
                      {}});
  const GroupLag& group = groups.front();
  if (!group.offsets && !admin::is_temporary(group.offsets.error()))
    return std::unexpected(refusal_needing(group.offsets.error(), right));
  if (!group.offsets)
    inquiry.missing.insert(
        fmt::format("The offsets of the group are unknown: {}.", group.offsets.error().message));
  if (!group.description) {
    const Error& error = group.description.error();
    if (error.code == Errc::kNotFound) return std::unexpected(refusal_needing(error, right));
    inquiry.missing.insert(fmt::format(
        "The members of the group are unknown: {}.",
        error.code == Errc::kRefused ? "this needs the right Describe on every topic that it reads"
                                     : error.message));
  }
  admin::measure_offsets(task, inquiry, groups);
  return groups;
}

// Measures the offsets of the rows of the page, and returns them in order.
Outcome<std::vector<GroupLag>> visible_groups(Task& task, admin::Inquiry& inquiry,
                                              const Paging& paging,
                                              const std::vector<GroupListing>& listed,
                                              const std::set<std::string>& topics) {
  std::vector<SortKey> keys;
  std::vector<GroupLag> groups;
  if (paging.column == "lag") {
    if (listed.size() > kMeasuredGroupsMax)
      return refuse(422, fmt::format("At most {} groups can be sorted by lag, and {} match. Narrow "
                                     "the list with a search or a state.",
                                     kMeasuredGroupsMax, listed.size()));
    std::vector<GroupLag> all = admin::read_groups(task, inquiry, listed, topics);
    admin::measure_offsets(task, inquiry, all);
    for (const GroupLag& group : all)
      keys.emplace_back(admin::totals_of(group, group.partitions).lag);
    for (const size_t index : paging.visible(keys)) groups.push_back(std::move(all[index]));
    return groups;
  }
  const auto column = paging.column == "state"  ? &GroupListing::state
                      : paging.column == "type" ? &GroupListing::type
                                                : &GroupListing::group;
  for (const GroupListing& group : listed) keys.emplace_back(std::string_view(group.*column));
  std::vector<GroupListing> shown;
  for (const size_t index : paging.visible(keys)) shown.push_back(listed[index]);
  groups = admin::read_groups(task, inquiry, std::move(shown), topics);
  admin::measure_offsets(task, inquiry, groups);
  return groups;
}

std::set<std::string> topic_filter(const Call& call) {
  const std::optional<std::string> topic = call.text("topic");
  return topic ? std::set{*topic} : std::set<std::string>();
}

}  // namespace

Outcome<http::Response> list_groups(Task& task, Call& call) {
  constexpr size_t kTopicsNamed = 5;
  const Paging paging = TRY(paging_of(call, {"name", "state", "type", "lag"}));
  admin::Inquiry inquiry = inquiry_for(call);
  const std::set<std::string> topics = topic_filter(call);
  for (const std::string& topic : topics) {
    TRY(check_topic_name(topic));
    TRY(from_brokers(inquiry.load_topics(task, {topic, std::string(kOffsetsTopic)})));
    TRY(needing("Describe on topic " + topic, inquiry.topic(topic)));
  }
  std::vector<GroupListing> listed = TRY(from_brokers(admin::list_groups(task, inquiry)));
  std::erase_if(listed, [&](const GroupListing& group) { return !paging.matches(group.group); });
  if (!topics.empty()) listed = admin::readers_of(task, inquiry, std::move(listed), topics);
  std::map<std::string, size_t> states;
  for (const GroupListing& group : listed) ++states[group.state];
  if (const auto state = call.text("state"))
    std::erase_if(listed, [&](const GroupListing& group) { return group.state != *state; });

  std::vector<GroupLag> groups = TRY(visible_groups(task, inquiry, paging, listed, topics));
  admin::measure_times(task, inquiry, groups);
  admin::find_stalls(task, inquiry, groups, call.services.console.member_sightings);
  json::Array items;
  for (const GroupLag& group : groups) {
    json::Object item = group_as_json(group);
    const auto runs = runs_by_topic(group.partitions);
    json::Array names;
    for (size_t i = 0; i < std::min(runs.size(), kTopicsNamed); ++i)
      names.emplace_back(runs[i].front().at.topic);
    item.emplace_back("topic_count", group.offsets ? runs.size() : json::Value());
    item.emplace_back("first_topics", std::move(names));
    items.emplace_back(std::move(item));
  }
  json::Object page = page_of(std::move(items), listed.size());
  page.emplace_back("states", json::Object(states.begin(), states.end()));
  return reply_with_gaps(call, std::move(page), inquiry);
}

Outcome<http::Response> get_group(Task& task, Call& call) {
  admin::Inquiry inquiry = inquiry_for(call);
  std::vector<GroupLag> groups = TRY(group_of_path(task, call, inquiry));
  admin::measure_times(task, inquiry, groups);
  admin::find_stalls(task, inquiry, groups, call.services.console.member_sightings);
  const GroupLag& group = groups.front();
  json::Array topics;
  for (const auto run : runs_by_topic(group.partitions)) {
    json::Object topic{{"name", run.front().at.topic},
                       {"offsets_digest", digest_as_json(group, run)}};
    add_totals(topic, group, run);
    topics.emplace_back(std::move(topic));
  }
  json::Object object = group_as_json(group);
  const auto& described = group.description;
  object.insert(object.end(),
                {{"assignor", text_or_null(described ? described->protocol : "")},
                 {"epoch", described && described->epoch >= 0 ? described->epoch : json::Value()},
                 {"offsets_digest", digest_as_json(group, group.partitions)}});
  object.emplace_back("topics", std::move(topics));
  return reply_with_gaps(call, std::move(object), inquiry);
}

Outcome<http::Response> list_members(Task& task, Call& call) {
  using Member = client::GroupDescription::Member;
  const Paging paging = TRY(paging_of(call, {"id", "client_id", "host", "partitions", "lag"}));
  admin::Inquiry inquiry = inquiry_for(call);
  std::vector<GroupLag> groups = TRY(group_of_path(task, call, inquiry));
  GroupLag& group = groups.front();
  std::map<std::string, const Member*> by_id;
  if (group.description)
    for (const Member& m : group.description->members)
      if (paging.matches(m.id) || paging.matches(m.client) || paging.matches(m.host) ||
          paging.matches(m.instance.value_or("")))
        by_id[m.id] = &m;
  std::map<std::string, std::vector<PartitionLag>> owned;
  for (PartitionLag& p : group.partitions) owned[p.member].push_back(std::move(p));
  std::vector<const Member*> members;
  std::vector<SortKey> keys;
  for (const auto& [id, m] : by_id) {
    members.push_back(m);
    if (paging.column == "lag")
      keys.emplace_back(admin::totals_of(group, owned[id]).lag);
    else if (paging.column == "partitions")
      keys.emplace_back(std::ssize(m->partitions));
    else
      keys.emplace_back(std::string_view(paging.column == "id"     ? m->id
                                         : paging.column == "host" ? m->host
                                                                   : m->client));
  }
  const std::vector<size_t> shown = paging.visible(keys);
  std::vector<PartitionLag*> measured;
  for (const size_t index : shown)
    for (PartitionLag& p : owned[members[index]->id]) measured.push_back(&p);
  admin::measure_times(task, inquiry, measured);
  json::Array items;
  for (const size_t index : shown) {
    const Member& m = *members[index];
    json::Object item{
        {"id", m.id},
        {"instance_id", text_or_null(m.instance.value_or(""))},
        {"client_id", m.client},
        {"host", m.host},
        {"epoch", m.epoch >= 0 ? m.epoch : json::Value()},
        {"assignment", assignment_as_json(m.partitions)},
        {"target_assignment", m.epoch >= 0 ? assignment_as_json(m.target) : json::Value()}};
    add_totals(item, group, owned[m.id]);
    items.emplace_back(std::move(item));
  }
  return reply_with_gaps(call, page_of(std::move(items), members.size()), inquiry);
}

Outcome<http::Response> list_partitions(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"partition", "lag", "member"}));
  admin::Inquiry inquiry = inquiry_for(call);
  std::vector<GroupLag> groups = TRY(group_of_path(task, call, inquiry, topic_filter(call)));
  std::vector<PartitionLag>& partitions = groups.front().partitions;
  std::erase_if(partitions, [&](const PartitionLag& p) {
    return !paging.matches(p.at.text()) && !paging.matches(p.member);
  });
  std::vector<SortKey> keys;
  for (const PartitionLag& p : partitions)
    keys.push_back(paging.column == "lag"      ? SortKey(p.lag())
                   : paging.column == "member" ? SortKey(std::string_view(p.member))
                                               : SortKey(std::ssize(keys)));
  std::vector<PartitionLag> shown;
  for (const size_t index : paging.visible(keys)) shown.push_back(partitions[index]);
  const size_t total = std::exchange(partitions, std::move(shown)).size();
  admin::measure_times(task, inquiry, groups);
  admin::find_stalls(task, inquiry, groups, call.services.console.member_sightings);
  json::Array items;
  for (const PartitionLag& p : partitions) items.emplace_back(partition_lag_as_json(p));
  return reply_with_gaps(call, page_of(std::move(items), total), inquiry);
}

}  // namespace taffrail::gateway::console::group_api
