// What the files of `taffrail queue` share.
#pragma once

#include <map>
#include <string>

#include "admin/queues.h"
#include "cli/subcommand.h"

namespace taffrail::cli {

/// `queue create` and `queue alter`.
void add_queue_create(Subcommand queue);
void add_queue_alter(Subcommand queue);
void add_queue_take(Subcommand queue);
/// `queue dead` and `queue redrive`.
void add_queue_dead(Subcommand queue);
/// `queue scheduled`, `queue cancel` and `queue purge`.
void add_queue_scheduled(Subcommand queue);

void add_queue_name(Subcommand command, std::string& name);
/// Suggests the next step for an error of admin::describe_queue().
void suggest_for_queue(Session& session, const Error& error);
/// admin::read_queue() with such a suggestion.
Result<admin::QueueReport> find_queue(Task& task, Session& session, client::Cluster& cluster,
                                      const std::string& name);
/// The queue's topics, without those in which a deletion waits for dead letters. It fails if only
/// such topics are left.
Result<std::vector<std::string>> lasting_topics(Session& session, const admin::QueueReport& queue);
/// Opens the queue at the start of each partition of `topics` that `opened` lacks, and returns
/// those partitions. Call it after adding the topics to the queue: a partition that was added
/// meanwhile, or that a broker did not know yet, would otherwise open at its end when the first
/// worker joins.
Result<std::map<client::TopicPartition, Offset>> open_missed_partitions(
    Task& task, Session& session, client::Cluster& cluster, const std::string& name,
    const std::vector<std::string>& topics, const std::map<client::TopicPartition, Offset>& opened);
/// Fails if the partition cannot write its dead letters. The brokers would accept a reset or
/// removal, and carry it out only after the letters.
Result<> check_no_stuck_letters(const std::string& name, const admin::QueuePartition& partition);
/// The beginning of long bytes, for a table.
Value shown_bytes(const std::optional<std::string>& bytes);
/// Adds the whole key and value, for JSON. Bytes that are not UTF-8 are also given in Base64.
void add_key_and_value(const client::Record& record, Fields& fields);
/// "`taffrail queue VERB NAME REST`", for advice.
std::string queue_command(std::string_view verb, const std::string& name,
                          std::string_view rest = "");
/// Writes a note for each config by which one of `topics` can lose records or deliver them early.
/// It is silent about a topic whose configs cannot be read.
Result<> note_unsafe_topics(Task& task, Session& session, client::Cluster& cluster,
                            const std::vector<std::string>& topics);

}  // namespace taffrail::cli
