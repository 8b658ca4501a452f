// The mirrors, and how far their partitions are.
#include "admin/mirror/mirrors.h"
#include "admin/mirror/report.h"
#include "gateway/console/access.h"
#include "gateway/console/cluster_handlers.h"

namespace taffrail::gateway::console::cluster_api {
namespace {

Outcome<MirrorReply> read_mirrors(Task& task, Call& call, const std::string& name) {
  TRY(access::reach_brokers(task, call));
  Result<MirrorReply> reply =
      admin::describe_mirrors(task, call.caller->cluster(), name, call.deadline);
  if (!reply && (reply.error().code == Errc::kUnsupported || reply.error().code == Errc::kNotFound))
    return MirrorReply();
  return needing_on_cluster(security::Operation::kDescribe, std::move(reply));
}

json::Object describe_mirror_progress(const admin::MirrorProgress& progress) {
  json::Object object;
  put(object, "state", progress.word());
  put(object, "lag", number_or_null(progress.lag));
  put(object, "lag_ms", number_or_null(progress.lag_ms));
  put(object, "reason", progress.reason);
  return object;
}

json::Object describe_mirror(const MirrorStatus& status, const admin::MirroredTopics& topics) {
  const MirrorSpec& spec = status.record.spec;
  json::Object object = describe_mirror_progress(admin::mirror_progress(status, topics));
  put(object, "name", spec.name);
  put(object, "source", spec.source);
  put(object, "source_cluster", status.record.source.cluster);
  put(object, "topics", static_cast<int64_t>(topics.size()));
  put(object, "round_age_ms", number_or_null(admin::if_known(status.round_age_ms)));
  json::Array remarks;
  for (const MirrorRemark& remark : status.remarks) remarks.emplace_back(remark.text);
  put(object, "remarks", std::move(remarks));
  return object;
}

}  // namespace

Outcome<http::Response> get_mirrors(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"name"}));
  MirrorReply reply = TRY(read_mirrors(task, call, ""));
  std::erase_if(reply.mirrors, [&](auto& one) { return !paging.matches(one.record.spec.name); });
  std::vector<SortKey> keys;
  for (const MirrorStatus& status : reply.mirrors) keys.emplace_back(status.record.spec.name);
  json::Array items;
  for (const size_t index : paging.visible(keys)) {
    const MirrorStatus& one = reply.mirrors[index];
    items.emplace_back(describe_mirror(one, admin::mirrored_topics(reply, one.record.spec.name)));
  }
  return call.reply(page_of(std::move(items), keys.size()));
}

Outcome<http::Response> get_mirror(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"topic", "state", "lag"}));
  const std::string& name = call.part("mirror");
  const MirrorReply reply =
      check_topic_name(name) ? TRY(read_mirrors(task, call, name)) : MirrorReply();
  if (reply.mirrors.empty()) return refuse(rest::kNotFound, "The mirror does not exist.");
  const admin::MirroredTopics topics = admin::mirrored_topics(reply);
  std::vector<std::pair<const admin::MirroredTopic*, const MirrorPartition*>> rows;
  std::vector<SortKey> keys;
  for (const admin::MirroredTopic& topic : topics) {
    if (!paging.matches(topic.name)) continue;
    for (const MirrorPartition& p : topic.reports) {
      rows.emplace_back(&topic, &p);
      const admin::MirrorProgress progress = admin::mirror_progress(topic, p);
      if (paging.column == "topic") keys.emplace_back(topic.name);
      if (paging.column == "state") keys.emplace_back(-static_cast<int64_t>(progress.state));
      if (paging.column == "lag") keys.emplace_back(progress.lag);
    }
  }
  json::Array items;
  for (const size_t index : paging.visible(keys)) {
    const auto& [topic, p] = rows[index];
    json::Object item = describe_mirror_progress(admin::mirror_progress(*topic, *p));
    put(item, "topic", topic->name);
    put(item, "partition", p->key.partition);
    put(item, "end", p->leader == kNoBroker ? json::Value() : json::Value(p->end.value));
    put(item, "fork", number_or_null(admin::if_known(p->state.fork.value)));
    items.emplace_back(std::move(item));
  }
  json::Object page = page_of(std::move(items), rows.size());
  put(page, "mirror", describe_mirror(reply.mirrors.front(), topics));
  return call.reply(std::move(page));
}

}  // namespace taffrail::gateway::console::cluster_api
