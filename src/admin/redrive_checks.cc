#include "admin/redrive_checks.h"

#include <fmt/core.h>

#include <algorithm>

#include "admin/survey.h"
#include "base/text/strings.h"
#include "client/admin/admin.h"
#include "controller/configs/setting_keys.h"

namespace taffrail::admin {

Result<DeadLetters> dead_letters_of(const QueueReport& queue, Duration timeout) {
  if (!queue.configs) return std::unexpected(queue.configs.error());
  DeadLetters letters{queue.listing.group, queue.dead_letter_topic(), timeout};
  if (letters.topic.empty())
    return fail(Errc::kInvalid, fmt::format("queue {} keeps no dead letters", letters.group));
  if (queue.lacks_dead_letter_topic)
    return fail(Errc::kNotFound, Cause::kUnknownTopic,
                fmt::format("the dead-letter topic {} does not exist", letters.topic));
  return letters;
}

Result<std::vector<std::string>> lasting_topics(const QueueReport& queue) {
  std::vector<std::string> topics = queue.topics();
  for (const QueuePartition& p : queue.partitions)
    if (stall_name_in(p.state) == "deleting") std::erase(topics, p.at.topic);
  if (!topics.empty() || queue.partitions.empty()) return topics;
  return fail(Errc::kInvalid, fmt::format("queue {} is being deleted", queue.listing.group));
}

Result<> check_reads_committed(const QueueReport& queue) {
  if (queue.config("share.isolation.level").contains("read_committed")) return {};
  return fail(Errc::kInvalid,
              fmt::format("queue {} delivers the records of aborted transactions, so an "
                          "interrupted redrive would deliver dead letters twice",
                          queue.listing.group));
}

Result<> check_not_compacted(Task& task, client::Cluster& cluster, const std::string& topic,
                             Instant deadline) {
  TRY(choose_current_broker(task, cluster, deadline));
  for (const auto& config : TRY(client::Admin(cluster).describe_topic(task, topic, deadline)))
    if (config.name == "cleanup.policy" && config.value.value_or("").contains("compact"))
      return fail(Errc::kInvalid, fmt::format("topic {} is compacted, so a copy would replace the "
                                              "newer records of its key",
                                              topic));
  return {};
}

std::vector<std::string> notes_on_copies(Task& task, client::Cluster& cluster,
                                         const QueueReport& queue, Instant deadline) {
  std::vector<std::string> notes;
  if (const std::string filter = queue.config(kShareFilterConfig); !filter.empty())
    notes.push_back("the queue delivers only the copies that match its filter " + filter);
  const auto obeys_headers = [](const client::ConfigEntry& config) {
    return config.name == "taffrail.share.headers" &&
           lower_case(config.value.value_or("")) == "true";
  };
  for (const std::string& topic : queue.topics()) {
    const auto configs = client::Admin(cluster).describe_topic(task, topic, deadline);
    if (configs && std::ranges::none_of(*configs, obeys_headers))
      notes.push_back(
          fmt::format("any other queue of topic {} gets the copies too, because its config "
                      "taffrail.share.headers is off",
                      topic));
  }
  return notes;
}

}  // namespace taffrail::admin
