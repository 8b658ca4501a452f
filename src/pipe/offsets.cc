#include "pipe/offsets.h"

#include <fmt/core.h>

#include "client/consumer/group_offsets.h"

namespace taffrail::pipe {
namespace {

constexpr std::string_view kTopicIdPrefix = "pipe.topic.id=";
constexpr std::string_view kOutputPrefix = " pipe.output=";

std::unexpected<Error> offsets_not_read(client::CoordinatorLink& coordinator,
                                        protocol::ErrorCode code, const std::string& group) {
  (void)coordinator.moved(code);
  return fail(client::is_denial(code) ? Errc::kRefused : Errc::kUnavailable,
              client::kafka_error(code, "the offsets of group " + group));
}

Result<> check_offset_metadata(std::string_view metadata, const Options& options, TopicId topic) {
  const size_t split = metadata.find(kOutputPrefix);
  if (!metadata.starts_with(kTopicIdPrefix) || split == std::string_view::npos) return {};
  const std::string output(metadata.substr(split + kOutputPrefix.size()));
  if (metadata != offset_metadata(topic, output))
    return fail(Errc::kInvalid,
                fmt::format("topic {} was deleted and created again, and group {} has offsets of "
                            "another topic of that name; set them with `taffrail group seek`",
                            options.input, options.group));
  if (output == options.output) return {};
  return fail(Errc::kInvalid,
              fmt::format("group {} belongs to a pipe from {} to {}, so topic {} would get only "
                          "some of the records; use another group",
                          options.group, options.input, output, options.output));
}

}  // namespace

std::string offset_metadata(TopicId topic, const std::string& output) {
  return fmt::format("{}{}{}{}", kTopicIdPrefix, topic.text(), kOutputPrefix, output);
}

Result<GroupOffsets> read_offsets(Task& task, client::CoordinatorLink& coordinator,
                                  const Options& options, TopicId topic, int32_t count,
                                  Instant deadline) {
  using protocol::ErrorCode;
  std::vector<client::TopicPartition> partitions;
  for (int32_t p = 0; p < count; ++p) partitions.push_back({options.input, p});
  const auto response = TRY(
      coordinator.ask(task, client::committed_question(options.group, partitions), deadline, 9));
  if (response.groups.size() != 1) return client::mismatched_response("OffsetFetch");
  const auto& group = response.groups[0];
  if (group.error_code != ErrorCode::kNone)
    return offsets_not_read(coordinator, group.error_code, options.group);
  // A partition that the response omits must not pass for a partition without an offset.
  if (group.topics.size() != 1 || group.topics[0].partitions.size() != partitions.size())
    return client::mismatched_response("OffsetFetch");

  GroupOffsets found;
  for (const auto& p : group.topics[0].partitions) {
    if (p.error_code == ErrorCode::kUnstableOffsetCommit)
      found.pending.insert(p.partition_index);
    else if (p.error_code != ErrorCode::kNone)
      return offsets_not_read(coordinator, p.error_code, options.group);
    else if (p.committed_offset != kNoOffset)
      found.committed[p.partition_index] = p.committed_offset;
    if (p.metadata) TRY(check_offset_metadata(*p.metadata, options, topic));
  }
  return found;
}

}  // namespace taffrail::pipe
