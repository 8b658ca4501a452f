#include "admin/unclean_report.h"

#include <fmt/core.h>

#include "admin/epoch_end.h"
#include "admin/group_lag.h"
#include "base/printable.h"
#include "base/text/shell.h"

namespace taffrail::admin {
namespace {

void add_groups_ahead(Task& task, Inquiry& inquiry,
                      const std::map<client::TopicPartition, Offset>& ends,
                      std::vector<std::string>& lines) {
  std::set<std::string> topics;
  for (const auto& [at, end] : ends) topics.insert(at.topic);
  auto groups = list_groups(task, inquiry);
  if (!groups) return void(inquiry.missing.insert(groups.error().text()));
  auto readers = readers_of(task, inquiry, *std::move(groups), topics);
  for (const GroupLag& group : read_groups(task, inquiry, std::move(readers), topics)) {
    if (!group.offsets) inquiry.missing.insert(group.offsets.error().text());
    for (const PartitionLag& read : group.partitions) {
      const auto end = ends.find(read.at);
      if (end == ends.end() || !read.committed || *read.committed <= end->second) continue;
      lines.push_back(fmt::format(
          "group {0} has committed offset {1} of {2}, and may skip the new records before it. "
          "Stop its consumers, and run `taffrail group seek --topic={3} -p {4} --to {5} -- {0}`",
          printable(shell_word(group.listing.group)), read.committed->value, read.at.text(),
          read.at.topic, read.at.partition, end->second.value));
    }
  }
}

}  // namespace

void UncleanReport::add(Task& task, const client::TopicPartition& elected) {
  // Producers continue at once, so the present end of the log does not tell.
  const Result<Offset> end =
      end_of_epoch(task, cluster_, elected, std::nullopt, cluster_.runtime().now() + 5_s);
  if (end) ends_[elected] = *end;
  lines_.push_back(end ? fmt::format("{} continues at offset {}", elected.text(), end->value)
                       : fmt::format("{} could not be checked: {}", elected.text(),
                                     printable(end.error().text())));
}

std::vector<std::string> UncleanReport::finish(Task& task, Instant deadline) {
  if (ends_.empty()) return lines_;
  lines_.emplace_back(
      "if a missing replica had records from there on, they are lost, even if their transaction "
      "commits in other partitions");
  Inquiry inquiry(cluster_, deadline, 2_s);
  add_groups_ahead(task, inquiry, ends_, lines_);
  for (const std::string& why : inquiry.missing)
    lines_.push_back("some groups could not be checked: " + printable(why));
  return lines_;
}

}  // namespace taffrail::admin
