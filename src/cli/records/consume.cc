// taffrail consume TOPIC...: prints records as they come, values only, with keys, or in the
// layout of --format. With -o json each line is an object with all fields of a record. Records
// with a schema are decoded on a terminal, and with --decode.
#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/text/strings.h"
#include "cli/access/refusals.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/node/until_stopped.h"
#include "cli/queue/queue.h"
#include "cli/records/place.h"
#include "cli/records/record_format.h"
#include "cli/schema/record_coding.h"
#include "cli/waiting.h"
#include "cli/with_cluster.h"
#include "cli/words.h"
#include "client/admin/admin.h"
#include "client/consumer/consumer.h"
#include "client/consumer/group_member.h"
#include "client/consumer/topic_watch.h"
#include "client/fetch_query.h"

namespace taffrail::cli {
namespace {

struct Consume {
  std::vector<std::string> topics;
  std::string from = "start";  ///< A place (place.h).
  std::string to;              ///< Stop before this place; empty: never.
  std::optional<int32_t> partition;
  uint64_t count = 0;      ///< 0: no limit.
  bool until_end = false;  ///< Stop at the end offsets from the start of the command.
  bool committed_only = false;
  std::string key_separator;  ///< Print keys before values; empty: values only.
  std::string format;         ///< See record_format.h. Empty: a line each.
  bool where = false;         ///< Print topic, partition and offset before each record.
  std::string group;          ///< Empty: read without a group.
  DecodeOptions decoding;
};

/// How this command shows a record. Nothing: as JSON.
using Shown = std::optional<RecordFormat>;

Result<Shown> shown_as(const Consume& options, Format format) {
  if (!options.format.empty()) return TRY(parse_record_format(options.format));
  if (format == Format::kJson) return std::nullopt;
  RecordFormat parts;
  if (options.where) parts = TRY(parse_record_format("%t-%p@%o\\t"));
  if (!options.key_separator.empty()) {
    parts.push_back({'k', FormatPart::kPlain, ""});
    parts.push_back({0, FormatPart::kPlain, unescaped(options.key_separator)});
  }
  parts.push_back({'v', FormatPart::kPlain, ""});
  parts.push_back({0, FormatPart::kPlain, "\n"});
  return parts;
}

/// Collects the text of records, and writes it.
class RecordPrinter {
 public:
  RecordPrinter(Session& session, client::Cluster& cluster, const Consume& options, const Shown& as)
      : session_(session), as_(as) {
    if (options.decoding.always || is_terminal_)
      decoder_ = make_record_decoder(session, cluster, options.decoding, as ? &*as : nullptr);
  }

  /// After an error the record has not been printed; flush() still prints those before it.
  Result<> add(Task& task, const client::TopicPartition& at, const client::ConsumedRecord& record) {
    if (decoder_ == nullptr) return append(at, record, {});
    // A record may grow a great deal when it is decoded.
    if (text_.size() > 1_MiB) TRY(flush(task));
    return append(at, record, TRY(decoder_->decode(task, at, record)));
  }
  /// It fails if any write has failed.
  Result<> flush(Task& task) {
    if (written_ && !text_.empty()) written_ = session_.out.raw(task, text_);
    text_.clear();
    return written_;
  }

 private:
  Result<> append(const client::TopicPartition& at, const client::ConsumedRecord& record,
                  const DecodedRecord& decoded) {
    if (as_)
      print_record(*as_, at, record, decoded, session_.host, is_terminal_, text_);
    else
      text_ += record_as_json(at, record, decoded);
    return {};
  }

  Session& session_;
  const Shown& as_;
  const bool is_terminal_ = session_.host.is_terminal(Stream::kOutput);
  std::unique_ptr<RecordDecoder> decoder_;
  std::string text_;
  Result<> written_;
};

protocol::IsolationLevel isolation_of(const Consume& options) {
  return options.committed_only ? protocol::IsolationLevel::kReadCommitted
                                : protocol::IsolationLevel::kReadUncommitted;
}

/// The offset at which reading stops, for each partition that has such a limit.
using Ends = std::map<client::TopicPartition, Offset>;

/// Reports the partitions for which --from is out of range.
Result<> report_out_of_range(Task& task, Session& session, const std::string& from,
                             const std::vector<std::string>& moved) {
  if (moved.empty()) return {};
  const std::string all = joined_up_to(3, moved) + (moved.size() > 3 ? " partitions" : "");
  return session.out.note(
      task, fmt::format("note: offset {} is out of range: {}; reading from there", from, all));
}

struct Assigned {
  bool ends = false;  ///< Whether reading comes to an end by itself.
  Ends at;
};

Result<Assigned> assign_all(Task& task, Session& session, client::Cluster& cluster,
                            client::Consumer& consumer, const Consume& options, Instant deadline) {
  const Place from = TRY(parse_place(options.from, "--from", session));
  std::optional<Place> to;
  if (!options.to.empty()) to = TRY(parse_place(options.to, "--to", session));
  const bool from_a_place = from.kind != Place::kStart && from.kind != Place::kEnd;
  client::Admin admin(cluster, isolation_of(options));
  Assigned assigned;
  assigned.ends = options.until_end || to;
  std::vector<std::string> moved;
  for (const std::string& name : options.topics) {
    const client::TopicView topic = TRY(cluster.topic(task, name, deadline));
    if (options.partition && topic.find(*options.partition) == nullptr)
      return fail(Errc::kNotFound, Cause::kUnknownPartition,
                  fmt::format("topic {} has {}, so partition {} does not exist", name,
                              count_of(topic.partitions.size(), "partition"), *options.partition));
    for (const auto& p : topic.partitions) {
      if (options.partition && p.index != *options.partition) continue;
      const client::TopicPartition at{name, p.index};
      client::StartAt start =
          from.kind == Place::kEnd ? client::StartAt::end() : client::StartAt::start();
      if (from_a_place || assigned.ends) {
        const FoundPlace found = TRY(find_place(task, admin, at, from, deadline));
        if (from_a_place) start = client::StartAt::offset(found.offset);
        if (found.moved && from.value > 0)
          moved.push_back(fmt::format("{} {} at {}", at.text(),
                                      found.offset == found.range.end ? "ends" : "begins",
                                      found.offset.value));
        Offset end = found.range.end;
        if (to) {
          const FoundPlace last = TRY(find_place(task, admin, at, *to, deadline));
          // Wait for offsets that do not exist yet, unless reading stops at the current end.
          end = last.moved && !options.until_end && last.offset == last.range.end
                    ? Offset(to->value)
                    : last.offset;
        }
        if (assigned.ends && found.offset >= end) continue;
        if (assigned.ends) assigned.at[at] = end;
      }
      consumer.assign(at, start);
    }
  }
  TRY(report_out_of_range(task, session, options.from, moved));
  return assigned;
}

/// When no records arrive, reports once whether a leader or a first record is awaited.
class Silence {
 public:
  Result<> report_once(Task& task, Session& session, const client::Cluster& cluster,
                       const Consume& options, bool any_records) {
    if (reported_) return {};
    for (const std::string& name : options.topics) {
      const client::TopicView* topic = cluster.find_topic(name);
      if (topic == nullptr) continue;
      for (const auto& p : topic->partitions) {
        if (options.partition && p.index != *options.partition) continue;
        const std::string why = why_silent(cluster, {name, p.index});
        if (why.empty()) continue;
        reported_ = true;
        TRY(session.out.note(task, why + "; waiting for a leader"));
      }
    }
    if (reported_ || any_records || !session.host.is_terminal(Stream::kOutput)) return {};
    reported_ = true;
    return session.out.note(task, options.from == "end"
                                      ? "waiting for new records; press Ctrl-C to stop"
                                      : "no records yet; waiting, press Ctrl-C to stop");
  }

 private:
  bool reported_ = false;
};

/// A consumer retries in silence, so this asks the leader why a partition does not advance.
class Obstacles {
 public:
  Obstacles(Session& session, client::Cluster& cluster) : session_(session), cluster_(cluster) {}

  /// `reads` says whether the consumer is to read a partition of `topics`.
  Result<> report(Task& task, const client::Consumer& consumer,
                  const std::vector<std::string>& topics, const auto& reads) {
    if (session_.runtime.now() < due_) return {};
    due_ = session_.runtime.now() + 3_s;
    const auto before = std::exchange(behind_, {});
    for (const std::string& name : topics)
      if (const client::TopicView* topic = cluster_.find_topic(name))
        for (const auto& p : topic->partitions) {
          const client::TopicPartition at{name, p.index};
          const Offset end = consumer.high_watermark(at);
          if (p.leader != kNoBroker && reads(at) &&
              (end == kNoOffset || consumer.position(at) < end))
            behind_.emplace(at, consumer.position(at));
        }
    std::erase_if(explained_, [&](const auto& place) { return !behind_.contains(place); });
    const Instant deadline = session_.runtime.now() + 1500_ms;
    for (const auto& place : behind_) {
      if (session_.runtime.now() >= deadline) break;
      if (!before.contains(place) || explained_.contains(place)) continue;
      const Result<std::string> why = ask(task, place.first, place.second, deadline);
      if (why) explained_.insert(place);
      if (why && !why->empty()) TRY(session_.out.note(task, *why));
    }
    return {};
  }

 private:
  Result<std::string> ask(Task& task, const client::TopicPartition& at, Offset from,
                          Instant deadline) {
    const client::LeaderView leader = TRY(cluster_.leader(task, at, deadline));
    client::FetchQuery query({});
    query.add({.at = at, .topic_id = leader.topic_id, .offset = from, .max = 1});
    const Result<client::Page> page = client::in_range(
        query.pages(TRY(cluster_.call(task, leader.broker, query.request(), deadline))).front(),
        at);
    const auto code = page ? protocol::ErrorCode::kNone : client::kafka_code(page.error());
    if (code == protocol::ErrorCode::kKafkaStorageError)
      return fmt::format(
          "waiting for {}: its leader cannot read offset {} from its disk or the bucket; run "
          "`taffrail cluster health`",
          at.text(), from.value);
    if (code == protocol::ErrorCode::kNotLeaderOrFollower)
      return fmt::format("waiting for {}: its leader is changing, or it is being restored",
                         at.text());
    // An open transaction is no obstacle.
    if (page && page->state != client::Page::State::kThrottled && page->stable <= from)
      return std::string();
    return fail(Errc::kBusy);
  }

  Session& session_;
  client::Cluster& cluster_;
  Instant due_ = session_.runtime.now();
  std::set<std::pair<client::TopicPartition, Offset>> behind_;
  std::set<std::pair<client::TopicPartition, Offset>> explained_;
};

/// Ends --until-end once no unfinished partition has advanced for --timeout. Only the time in polls
/// counts, because a slow reader of the output may hold the command up for any time.
class ReadStall {
 public:
  explicit ReadStall(const Session& session) : limit_(session.timeout()) {}

  /// `reader` is a consumer or a member, whose last poll took `waited`.
  Result<> check(const auto& reader, const Ends& ends, Duration waited) {
    std::map<client::TopicPartition, Offset> unfinished;
    for (const auto& [at, end] : ends)
      if (reader.position(at) < end) unfinished[at] = reader.position(at);
    waited_ = unfinished == unfinished_ ? waited_ + waited : Duration{};
    unfinished_ = std::move(unfinished);
    if (unfinished_.empty() || waited_ < limit_) return {};
    const auto& [at, position] = *unfinished_.begin();
    return fail(
        Errc::kTimedOut,
        fmt::format(
            "{} ends at offset {}, but no records arrive{}", at.text(), ends.at(at).value,
            position == kNoOffset ? "" : fmt::format(" from offset {} on", position.value)));
  }

 private:
  Duration limit_;
  Duration waited_{};
  std::map<client::TopicPartition, Offset> unfinished_;
};

/// Reports a topic that was deleted and created again. That is an error if reading was to stop at
/// an offset of the old topic.
Result<> report_recreated(Task& task, Session& session, const std::string& topic, bool has_end) {
  const std::string what = fmt::format("topic {} was deleted and created again", topic);
  if (has_end) return fail(Errc::kNotFound, what + " before it was read to its end");
  return session.out.note(task, "note: " + what + "; reading the new topic from its start");
}

/// Reads the partitions that were added to the topics, too, unless reading has an end.
Result<> follow_topics(Task& task, Session& session, const Consume& options, bool has_end,
                       client::TopicWatch& watch, client::Consumer& consumer) {
  for (const client::TopicWatch::Change& change : watch.poll(task)) {
    if (change.is_another_topic()) TRY(report_recreated(task, session, change.topic, has_end));
    if (has_end || options.partition) continue;
    for (int32_t p = change.before.partitions; p < change.after.partitions; ++p)
      consumer.assign({change.topic, p}, client::StartAt::start());
    for (int32_t p = change.after.partitions; p < change.before.partitions; ++p)
      consumer.unassign({change.topic, p});
  }
  return {};
}

/// Lets reading without an end outlive a deleted topic, for as long as another topic is left.
class DeletedTopics {
 public:
  DeletedTopics(Session& session, const client::Cluster& cluster, const Consume& options,
                bool has_end)
      : session_(session), cluster_(cluster), topics_(options.topics), has_end_(has_end) {}

  Result<std::vector<client::Polled>> pass(Task& task, Result<std::vector<client::Polled>> polled) {
    if (polled || polled.error().code != Errc::kNotFound || has_end_) return polled;
    std::vector<std::string> deleted;
    for (const std::string& name : topics_)
      if (const client::TopicView* topic = cluster_.find_topic(name);
          topic != nullptr && topic->error == protocol::ErrorCode::kUnknownTopicOrPartition)
        deleted.push_back(name);
    if (deleted.empty() || deleted.size() == topics_.size()) return polled;
    for (const std::string& name : deleted)
      if (std::ranges::count(reported_, name) == 0)
        TRY(session_.out.note(task, "note: topic " + name + " was deleted; reading the others"));
    reported_ = std::move(deleted);
    return std::vector<client::Polled>();
  }

 private:
  Session& session_;
  const client::Cluster& cluster_;
  const std::vector<std::string>& topics_;
  bool has_end_;
  std::vector<std::string> reported_;
};

Result<ExitCode> read_on(Task& task, Session& session, client::Cluster& cluster,
                         const Consume& options, const Shown& shown, client::Consumer& consumer,
                         Assigned assigned) {
  const uint64_t wanted = options.count == 0 ? UINT64_MAX : options.count;
  uint64_t left = wanted;
  Ends& ends = assigned.at;
  const auto drop_finished = [&] {
    std::erase_if(ends,
                  [&](const auto& end) { return consumer.position(end.first) >= end.second; });
  };
  const auto reads = [&](const client::TopicPartition& at) {
    return assigned.ends ? ends.contains(at)
                         : options.partition.value_or(at.partition) == at.partition;
  };
  Silence silence;
  Obstacles obstacles(session, cluster);
  ReadStall stall(session);
  RecordPrinter printer(session, cluster, options, shown);
  client::TopicWatch watch(cluster);
  watch.watch(options.topics);
  DeletedTopics deleted(session, cluster, options, assigned.ends);
  while (left > 0 && (!assigned.ends || !ends.empty())) {
    const Instant began = session.runtime.now();
    const auto polled = TRY(deleted.pass(task, consumer.poll(task, began + 1_s)));
    const Duration waited = session.runtime.now() - began;
    TRY(follow_topics(task, session, options, assigned.ends, watch, consumer));
    for (const client::Polled& part : polled) {
      for (const auto& record : part.records) {
        if (left == 0) break;
        const auto end = ends.find(part.from);
        if (assigned.ends && (end == ends.end() || record.offset >= end->second)) continue;
        if (Result<> added = printer.add(task, part.from, record); !added) {
          TRY(printer.flush(task));
          return std::unexpected(std::move(added).error());
        }
        --left;
      }
    }
    drop_finished();
    if (polled.empty()) TRY(silence.report_once(task, session, cluster, options, left < wanted));
    TRY(printer.flush(task));
    TRY(obstacles.report(task, consumer, options.topics, reads));
    if (options.until_end) TRY(stall.check(consumer, ends, waited));
  }
  return ExitCode::kOk;
}

/// The current end offsets of all partitions; empty without --until-end.
Result<Ends> ends_of(Task& task, client::Cluster& cluster, const Consume& options,
                     Instant deadline) {
  client::Admin admin(cluster, isolation_of(options));
  Ends ends;
  for (const std::string& name : options.topics) {
    const client::TopicView topic = TRY(cluster.topic(task, name, deadline));
    if (!options.until_end) continue;
    for (const auto& p : topic.partitions)
      ends[{name, p.index}] = TRY(admin.offsets(task, {name, p.index}, deadline)).end;
  }
  return ends;
}

/// Commits how far a member has printed, in every partition that it owns. A quiet partition needs
/// that too, or the next run would again begin at its end and skip what came in between.
class Progress {
 public:
  explicit Progress(client::GroupMember& member) : member_(member) {}

  /// The record at `offset` was read, but will not be printed.
  void hold_at(const client::TopicPartition& at, Offset offset) { unprinted_.emplace(at, offset); }
  /// What was committed may have been replaced or deleted since.
  void forget() { committed_.clear(); }
  /// A commit that fails is repeated by the next call.
  void commit(Task& task, Instant deadline) {
    std::map<client::TopicPartition, Offset> moved;
    for (const client::TopicPartition& at : member_.owned()) {
      const auto held = unprinted_.find(at);
      const Offset next = held == unprinted_.end() ? member_.position(at) : held->second;
      const auto last = committed_.find(at);
      if (next != kNoOffset && (last == committed_.end() || last->second != next)) moved[at] = next;
    }
    const Result<> stored = member_.commit(task, moved, deadline);
    if (!moved.empty()) last_commit_ = stored;
    if (!stored) return;
    for (const auto& [at, offset] : moved) committed_[at] = offset;
  }
  const Result<>& last_commit() const { return last_commit_; }

 private:
  client::GroupMember& member_;
  std::map<client::TopicPartition, Offset> unprinted_;
  std::map<client::TopicPartition, Offset> committed_;
  Result<> last_commit_;
};

Ends ends_owned_by(const client::GroupMember& member, const Ends& ends) {
  Ends owned;
  for (const auto& at : member.owned())
    if (const auto end = ends.find(at); end != ends.end()) owned.insert(*end);
  return owned;
}

// Commits after each fetch and before partitions are revoked.
Result<> read_as_member(Task& task, Session& session, client::Cluster& cluster,
                        const Consume& options, const Shown& shown, client::GroupMember& member,
                        const Ends& ends) {
  uint64_t left = options.count == 0 ? UINT64_MAX : options.count;
  Progress progress(member);
  member.before_giving_back = [&](Task& t) {
    progress.commit(t, session.runtime.now() + 5_s);
    progress.forget();
  };
  client::TopicWatch watch(cluster);
  watch.watch(options.topics);
  const auto is_over = [&] {
    if (left == 0 || session.stop.is_set()) return true;
    if (!options.until_end || member.place().generation < 0) return false;
    for (const auto& [at, end] : ends_owned_by(member, ends))
      if (member.position(at) < end) return false;
    return true;
  };
  RecordPrinter printer(session, cluster, options, shown);
  Result<> done;
  Result<> decoded;
  Obstacles obstacles(session, cluster);
  const auto owns = [&](const client::TopicPartition& at) { return member.owned().contains(at); };
  ReadStall stall(session);
  DeletedTopics deleted(session, cluster, options, options.until_end);
  while (done && decoded && !is_over()) {
    constexpr Duration kMemberPoll = 300_ms;
    const Instant began = session.runtime.now();
    const auto polled = TRY(deleted.pass(task, member.poll(task, began + kMemberPoll)));
    // A longer poll has waited for the group, and not for records.
    const Duration waited = std::min(session.runtime.now() - began, kMemberPoll);
    for (const client::Polled& part : polled)
      for (const auto& record : part.records) {
        if (left > 0 && decoded) decoded = printer.add(task, part.from, record);
        if (left == 0 || !decoded) {
          progress.hold_at(part.from, record.offset);
          break;
        }
        --left;
      }
    done = printer.flush(task);
    if (!done) break;
    progress.commit(task, session.runtime.now() + 5_s);
    done = obstacles.report(task, member.consumer(), options.topics, owns);
    for (const client::TopicWatch::Change& change : watch.poll(task)) {
      if (!done || !change.is_another_topic()) continue;
      progress.forget();
      done = report_recreated(task, session, change.topic, options.until_end);
    }
    if (done && member.place().generation >= 0)
      done = stall.check(member, ends_owned_by(member, ends), waited);
  }
  // The last records may not have been printed.
  if (!done) member.before_giving_back = nullptr;
  (void)member.leave(task, session.runtime.now() + 5_s);
  if (!done) return done;
  if (!progress.last_commit())
    TRY(session.out.note(
        task,
        fmt::format("warning: the last commit failed, so the group may read records again: {}",
                    progress.last_commit().error().text())));
  return decoded;
}

/// Why the member cannot read yet; empty if it can.
std::string waits_for(const client::GroupMember& member, const std::string& group) {
  if (member.trouble())
    return fmt::format(
        "waiting for group {}: {}. Run `taffrail cluster health` to find the cause, such as a full "
        "disk or brokers that are down. Reading without --group needs no coordinator",
        printable(group), printable(member.trouble()->text()));
  if (member.place().generation < 0)
    return fmt::format("waiting for the other members of group {}", printable(group));
  return {};
}

// Brokers give the same error for every group that a consumer cannot join.
void suggest_if_queue(Task& task, Session& session, client::Cluster& cluster,
                      const std::string& group, const Error& error) {
  if (client::kafka_code(error) == protocol::ErrorCode::kInconsistentGroupProtocol &&
      admin::describe_queue(task, cluster, group, session.deadline()))
    session.out.suggest("this group is a queue; read it with " + queue_command("take", group) +
                        ", or name another group");
}

Result<ExitCode> consume_in_group(Task& task, Session& session, const Consume& options,
                                  const Shown& shown) {
  if (options.from != "start" && options.from != "end")
    return fail(Errc::kInvalid,
                "with --group, --from must be start or end, and applies only where the group has "
                "no committed offset; use `taffrail group seek` to change committed offsets");
  return with_cluster(task, session,
                      needs_on_topics(security::Operation::kRead, options.topics) +
                          needs_on_groups(security::Operation::kRead, {options.group}),
                      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
                        client::GroupMemberOptions member_options;
                        member_options.group = options.group;
                        member_options.topics = options.topics;
                        if (options.from == "end")
                          member_options.consumer.reset = client::ResetTo::kEnd;
                        member_options.consumer.isolation = isolation_of(options);
                        client::GroupMember member(cluster, member_options);
                        const Result<> read = until_stopped(
                            task, session,
                            [&](Task& t) -> Result<> {
                              const Ends ends = TRY(ends_of(t, cluster, options, deadline));
                              return read_as_member(t, session, cluster, options, shown, member,
                                                    ends);
                            },
                            [&] { return waits_for(member, options.group); });
                        // The member has already left, unless its reading was cut short.
                        member.before_giving_back = nullptr;
                        (void)member.leave(task, session.runtime.now() + 1_s);
                        member.close(task);
                        if (read) return ExitCode::kOk;
                        suggest_if_queue(task, session, cluster, options.group, read.error());
                        return std::unexpected(read.error());
                      });
}

Result<ExitCode> consume(Task& task, Session& session, const Consume& options) {
  const Shown shown = TRY(shown_as(options, session.out.format()));
  if (!options.group.empty()) return consume_in_group(task, session, options, shown);
  return with_cluster(
      task, session, needs_on_topics(security::Operation::kRead, options.topics),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        client::ConsumerOptions consumer_options;
        consumer_options.isolation = isolation_of(options);
        client::Consumer consumer(cluster, consumer_options);
        auto assigned = assign_all(task, session, cluster, consumer, options, deadline);
        Result<ExitCode> code = ExitCode::kOk;
        if (assigned)
          code = read_on(task, session, cluster, options, shown, consumer, *std::move(assigned));
        else
          code = std::unexpected(assigned.error());
        consumer.close(task);
        return code;
      });
}

}  // namespace

void add_consume(Subcommand root) {
  const Subcommand c = root.add("consume", "Print records as they arrive");
  Consume& o = c.runs(&consume);
  c.option("TOPIC", o.topics, "The topics to read").required().completes(kTopicNames);
  c.option("--from", o.from, "Where to start: " + std::string(kPositionHelp)).shows_default();
  c.option("--to", o.to, "Stop before this position, which is written as for --from");
  c.option("-p,--partition", o.partition, "Read only this partition");
  c.option("-n,--count", o.count, "Stop after this many records; 0 means no limit").shows_default();
  c.flag("-e,--until-end", o.until_end,
         "Stop at the current end, instead of waiting for new records");
  c.flag("--read-committed", o.committed_only, "Hide the records of open and aborted transactions");
  c.option("-K,--key-separator", o.key_separator,
           "Print the key and this separator, such as : or \\t, before each value");
  c.flag("-w,--where", o.where, "Print TOPIC-PARTITION@OFFSET and a tab before each record");
  c.option("-f,--format", o.format,
           "Format of each record, such as '%k %v\\n': " + std::string(kFormatWords))
      .excludes("--key-separator")
      .excludes("--where");
  c.option("-g,--group", o.group,
           "Join this consumer group, and commit the offsets of printed records")
      .excludes("--partition")
      .excludes("--to")
      .completes(kGroupNames);
  add_decode_flags(c, o.decoding);
  c.after_parsing([&o](Parsed& parsed) -> Result<> {
    // After Ctrl-C a member still has to leave its group.
    parsed.invocation.winds_down = !o.group.empty();
    return {};
  });
}

}  // namespace taffrail::cli
