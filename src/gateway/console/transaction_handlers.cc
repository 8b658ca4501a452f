// Transactions, the groups that they hold back, and their abort.
#include <fmt/core.h>

#include <algorithm>

#include "admin/survey.h"
#include "admin/transactions.h"
#include "base/internal_topics.h"
#include "base/subject.h"
#include "gateway/console/group_handlers.h"
#include "gateway/console/paging.h"
#include "gateway/records/brokers.h"

namespace taffrail::gateway::console::group_api {
namespace {

using client::TopicPartition;
using client::TxnDescription;

const NoteKind kNoteAbort("gateway.abort");

constexpr Duration kTransactionCallTime = 8_s;
constexpr std::string_view kRightsForHanging =
    "Describe on all transactional ids and on __transaction_state, and Read on every other topic "
    "that you may describe";

std::optional<int64_t> open_ms_of(const TxnDescription& t) {
  return t.open_for ? std::optional(t.open_for->ms()) : std::nullopt;
}

json::Object transaction_as_json(const TxnDescription& t) {
  return {{"id", t.id},
          {"state", t.state},
          {"producer_id", t.producer.value},
          {"producer_epoch", t.epoch.value},
          {"coordinator", t.coordinator.value},
          {"timeout_ms", t.timeout.ms()},
          {"start_timestamp", t.started ? t.started->ms : json::Value()},
          {"age_ms", number_or_null(open_ms_of(t))},
          {"partitions", t.partitions.size()}};
}

Outcome<TxnDescription> transaction_of_path(Task& task, Call& call, admin::Inquiry& inquiry) {
  const std::string& id = call.part("id");
  client::TxnAdmin admin(inquiry.cluster());
  Result<TxnDescription> found = admin.describe(task, id, inquiry.request_deadline());
  // A silent broker has lost its connection by now, so another broker is asked.
  if (!found && admin::is_temporary(found.error()))
    found = admin.describe(task, id, inquiry.request_deadline());
  return needing("Describe on transactional id " + id, std::move(found));
}

// Where the transaction's first record is, in those of `ranges` whose leaders report it.
std::map<TopicPartition, Offset> first_offsets_of(Task& task, admin::Inquiry& inquiry,
                                                  const TxnDescription& t,
                                                  admin::LogRanges ranges) {
  // Reading the internal topic needs a right that few have, and its refusal would hide the rest.
  std::erase_if(ranges, [](const auto& each) { return each.first.topic == kOffsetsTopic; });
  std::map<TopicPartition, Offset> firsts;
  for (const client::OpenTxn& open : admin::open_transactions(task, inquiry, ranges))
    if (open.producer == t.producer) firsts[open.in] = open.first;
  return firsts;
}

struct HeldGroup {
  const admin::GroupLag* group;
  size_t partitions = 0;
  size_t waiting = 0;  ///< The partitions in which no record is left before the transaction.
  int64_t offsets = 0;
};

// A reader that has passed the last stable offset reads uncommitted records, and is not held back.
HeldGroup hold_on(const admin::GroupLag& group, const std::map<TopicPartition, Offset>& firsts) {
  HeldGroup held{&group};
  for (const admin::PartitionLag& p : group.partitions) {
    if (!p.log || p.log->stable == p.log->end || p.position() > p.log->stable) continue;
    const auto known = firsts.find(p.at);
    const Offset first = known == firsts.end() ? p.log->stable : known->second;
    ++held.partitions;
    held.offsets += std::max<int64_t>(p.log->end - first, 0);
    if (p.position() >= first ||
        (p.unread.state == admin::FirstRecord::kFound && p.unread.offset >= first))
      ++held.waiting;
  }
  return held;
}

Outcome<std::vector<client::OpenTxn>> hanging_transactions(Task& task, Call& call) {
  client::TxnAdmin admin(call.caller->cluster());
  return needing(kRightsForHanging,
                 admin.hanging(task, call.services.runtime.now() + kTransactionCallTime));
}

void note_abort(Call& call, ProducerId producer, const Result<>& outcome) {
  call.services.runtime.note(kNoteAbort, [&](Note& note) {
    note.says("aborts the transaction of producer {}: {}", producer.value,
              outcome ? "done" : outcome.error().message)
        .about(subject::producer(producer.value));
  });
}

}  // namespace

Outcome<http::Response> list_transactions(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"-age", "id", "state"}));
  admin::Inquiry inquiry = inquiry_for(call);
  auto all = TRY(from_brokers(admin::list_transactions(task, inquiry, call.flag("open"))));
  std::erase_if(all, [&](const TxnDescription& t) { return !paging.matches(t.id); });
  std::vector<SortKey> keys;
  for (const TxnDescription& t : all)
    keys.push_back(paging.column == "age"
                       ? SortKey(open_ms_of(t))
                       : SortKey(std::string_view(paging.column == "id" ? t.id : t.state)));
  json::Array items;
  for (const size_t index : paging.visible(keys))
    items.emplace_back(transaction_as_json(all[index]));
  return reply_with_gaps(call, page_of(std::move(items), all.size()), inquiry);
}

Outcome<http::Response> list_hidden_offsets(Task& task, Call& call) {
  admin::Inquiry inquiry = inquiry_for(call);
  const auto topic = TRY(current_topic(task, inquiry.cluster(), call.part("topic"), call.deadline));
  std::set<TopicPartition> partitions;
  for (const client::PartitionView& p : topic.partitions) partitions.insert({topic.name, p.index});
  admin::LogRanges held = TRY(from_brokers(inquiry.ranges(task, partitions)));
  for (const auto& [at, log] : held)
    if (!log)
      inquiry.missing.insert(fmt::format("Some offsets are unknown: {}.", log.error().message));
  std::erase_if(held, [](const auto& each) {
    return !each.second || each.second->stable >= each.second->end;
  });
  if (held.empty()) return reply_with_gaps(call, page_of({}, 0), inquiry);

  std::map<TopicPartition, ProducerId> producers;
  for (const client::OpenTxn& open : admin::open_transactions(task, inquiry, held))
    if (open.first <= held.at(open.in)->stable) producers[open.in] = open.producer;
  std::map<ProducerId, std::string> ids;
  if (const auto all = admin::list_transactions(task, inquiry, /*only_open=*/true))
    for (const TxnDescription& t : *all) ids[t.producer] = t.id;
  json::Array items;
  for (const auto& [at, log] : held) {
    const bool is_known = producers.contains(at);
    items.emplace_back(json::Object{
        {"partition", at.partition},
        {"first_offset", log->stable.value},
        {"last_offset", log->end.value - 1},
        {"producer_id", is_known ? producers[at].value : json::Value()},
        {"transactional_id", is_known ? text_or_null(ids[producers[at]]) : json::Value()}});
  }
  return reply_with_gaps(call, page_of(std::move(items), held.size()), inquiry);
}

Outcome<http::Response> get_transaction(Task& task, Call& call) {
  admin::Inquiry inquiry = inquiry_for(call);
  return call.reply(transaction_as_json(TRY(transaction_of_path(task, call, inquiry))));
}

Outcome<http::Response> list_transaction_partitions(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"partition"}));
  admin::Inquiry inquiry = inquiry_for(call);
  TxnDescription t = TRY(transaction_of_path(task, call, inquiry));
  std::erase_if(t.partitions, [&](const TopicPartition& at) { return !paging.matches(at.text()); });
  std::ranges::sort(t.partitions);
  std::vector<SortKey> keys;
  while (keys.size() < t.partitions.size()) keys.emplace_back(std::ssize(keys));
  const std::vector<size_t> shown = paging.visible(keys);
  std::set<TopicPartition> wanted;
  for (const size_t index : shown) wanted.insert(t.partitions[index]);
  const admin::LogRanges ranges = TRY(from_brokers(inquiry.ranges(task, wanted)));
  const auto firsts = first_offsets_of(task, inquiry, t, ranges);
  json::Array items;
  for (const size_t index : shown) {
    const TopicPartition& at = t.partitions[index];
    const Result<admin::LogRange>& log = ranges.at(at);
    const auto first = firsts.find(at);
    if (!log)
      inquiry.missing.insert(fmt::format("Some offsets are unknown: {}.", log.error().message));
    items.emplace_back(
        json::Object{{"topic", at.topic},
                     {"partition", at.partition},
                     {"first_offset", first == firsts.end() ? json::Value() : first->second.value},
                     {"last_stable_offset", log ? log->stable.value : json::Value()},
                     {"end_offset", log ? log->end.value : json::Value()}});
  }
  return reply_with_gaps(call, page_of(std::move(items), t.partitions.size()), inquiry);
}

Outcome<http::Response> list_held_groups(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"-waiting", "name"}));
  admin::Inquiry inquiry = inquiry_for(call);
  const TxnDescription t = TRY(transaction_of_path(task, call, inquiry));
  const std::set<TopicPartition> written(t.partitions.begin(), t.partitions.end());
  std::set<std::string> topics;
  for (const TopicPartition& at : written) topics.insert(at.topic);
  if (topics.empty()) return reply_with_gaps(call, page_of({}, 0), inquiry);

  auto listed = TRY(from_brokers(admin::list_groups(task, inquiry)));
  std::erase_if(listed, [&](const auto& group) { return !paging.matches(group.group); });
  listed = admin::readers_of(task, inquiry, std::move(listed), topics);
  if (listed.size() > kMeasuredGroupsMax) {
    inquiry.missing.insert(fmt::format(
        "Only the first {} of the {} groups that read these topics were examined. Use the search.",
        kMeasuredGroupsMax, listed.size()));
    listed.resize(kMeasuredGroupsMax);
  }
  auto groups = admin::read_groups(task, inquiry, std::move(listed), topics);
  for (admin::GroupLag& group : groups)
    std::erase_if(group.partitions, [&](const auto& p) { return !written.contains(p.at); });
  admin::measure_offsets(task, inquiry, groups);
  admin::measure_times(task, inquiry, groups);
  admin::LogRanges ranges;
  for (const admin::GroupLag& group : groups) {
    const admin::LagTotals totals = admin::totals_of(group, group.partitions);
    if (!totals.is_lag_complete) inquiry.missing.insert(totals.why_incomplete);
    for (const admin::PartitionLag& p : group.partitions) ranges.emplace(p.at, p.log);
  }
  const auto firsts = first_offsets_of(task, inquiry, t, std::move(ranges));
  std::vector<HeldGroup> held;
  std::vector<SortKey> keys;
  for (const admin::GroupLag& group : groups) {
    const HeldGroup one = hold_on(group, firsts);
    if (one.partitions == 0) continue;
    held.push_back(one);
    keys.push_back(paging.column == "name" ? SortKey(std::string_view(group.listing.group))
                                           : SortKey(static_cast<int64_t>(one.waiting)));
  }
  json::Array items;
  for (const size_t index : paging.visible(keys))
    items.emplace_back(json::Object{{"name", held[index].group->listing.group},
                                    {"state", held[index].group->listing.state},
                                    {"partitions", held[index].partitions},
                                    {"waiting_partitions", held[index].waiting},
                                    {"held_offsets", held[index].offsets}});
  return reply_with_gaps(call, page_of(std::move(items), held.size()), inquiry);
}

Outcome<http::Response> abort_transaction(Task& task, Call& call) {
  admin::Inquiry inquiry = inquiry_for(call);
  const TxnDescription t = TRY(transaction_of_path(task, call, inquiry));
  const auto given = [&](std::string_view name) { return call.body.find(name)->integer(); };
  if (t.state != "Ongoing" || given("producer_id") != t.producer.value ||
      given("producer_epoch") != t.epoch.value || given("start_timestamp") != t.started->ms)
    return refuse(409, fmt::format("Nothing was aborted, because that transaction of {} is no "
                                   "longer open.",
                                   t.id));
  const Result<> aborted = admin::abort_by_epoch(
      task, inquiry.cluster(), t, call.services.runtime.now() + kTransactionCallTime);
  note_abort(call, t.producer, aborted);
  TRY(needing("Write on transactional id " + t.id, aborted));
  return call.reply(json::Object{{"id", t.id}, {"producer_id", t.producer.value}});
}

Outcome<http::Response> list_hanging(Task& task, Call& call) {
  json::Array items;
  for (const client::OpenTxn& open : TRY(hanging_transactions(task, call)))
    items.emplace_back(json::Object{{"topic", open.in.topic},
                                    {"partition", open.in.partition},
                                    {"first_offset", open.first.value},
                                    {"producer_id", open.producer.value},
                                    {"producer_epoch", open.epoch.value}});
  const size_t total = items.size();
  return call.reply(page_of(std::move(items), total));
}

Outcome<http::Response> abort_hanging(Task& task, Call& call) {
  const TopicPartition at{*call.body.find("topic")->string(),
                          static_cast<int32_t>(TRY(count_in(call.body, "partition", INT32_MAX)))};
  const ProducerId producer(TRY(count_in(call.body, "producer_id")));
  const Offset first(TRY(count_in(call.body, "first_offset")));
  TRY(needing(kRightsForHanging,
              admin::choose_current_broker(task, call.caller->cluster(),
                                           call.services.runtime.now() + kTransactionCallTime)));
  for (const client::OpenTxn& open : TRY(hanging_transactions(task, call))) {
    if (open.in != at || open.producer != producer || open.first != first) continue;
    const Result<> aborted =
        client::TxnAdmin(call.caller->cluster())
            .abort_hanging(task, open, call.services.runtime.now() + kTransactionCallTime);
    note_abort(call, producer, aborted);
    TRY(needing("Alter on the cluster", aborted));
    return call.reply(json::Object{{"producer_id", producer.value}});
  }
  return refuse(409, fmt::format("Nothing was aborted, because no transaction of producer {} hangs "
                                 "at offset {} of partition {}.",
                                 producer.value, first.value, at.text()));
}

}  // namespace taffrail::gateway::console::group_api
