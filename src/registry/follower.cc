#include "registry/follower.h"

#include <fmt/core.h>

#include <algorithm>
#include <bit>

namespace taffrail::registry {
namespace {

const NoteKind kNoteReload("registry.reload");
const NoteKind kNoteLoaded("registry.loaded");
const NoteKind kNoteSkip("registry.skip");

constexpr uint64_t kSkipsLoggedMax = 20;
constexpr Duration kFetchWait = 500_ms;

}  // namespace

Follower::Follower(Runtime& runtime, std::string topic)
    : runtime_(runtime), topic_(std::move(topic)), load_(std::make_shared<Load>()), shown_(load_) {}

Result<> Follower::catch_up(Task& task, client::Cluster& cluster, Instant deadline) {
  return follow(task, cluster, /*confirm=*/true, Duration(), deadline);
}

Result<> Follower::read_on(Task& task, client::Cluster& cluster, Duration wait, Instant deadline) {
  return follow(task, cluster, /*confirm=*/false, wait, deadline);
}

void Follower::watch(std::string token) {
  watch_ = {load_->topic_id, position(), std::move(token), Fate::kOpen};
}

Result<> Follower::follow(Task& task, client::Cluster& cluster, bool confirm, Duration wait,
                          Instant deadline) {
  const Result<TopicLeader> leader = TopicLeader::find(task, cluster, topic_, deadline);
  if (!leader) {
    if (leader.error().code != Errc::kNotFound) return std::unexpected(leader.error());
    if (!confirm && !load_->topic_id) return {};
    if (TRY(topic_exists(task, cluster, topic_, deadline)))
      return fail(Errc::kUnavailable, leader.error());
    if (load_->topic_id) start_over(std::nullopt, "the topic was deleted", /*is_loss=*/true);
    shown_ = load_;
    return {};
  }
  // Only a leader that is confirmed can show that the topic or its log is another one now.
  std::optional<Offset> end;
  if (confirm || !is_settled() || leader->topic_id() != load_->topic_id ||
      !load_->reading.follows(*leader)) {
    end = TRY(leader->confirmed_end(task, deadline));
    TRY(check_continuity(task, *leader, *end, deadline));
  }
  for (;;) {
    TRY(read_until(task, *leader, end, wait, deadline));
    if (TRY(load_->reading.resolve_doubt(task, *leader, deadline))) break;
    start_over(load_->topic_id, "compaction has removed records meanwhile", /*is_loss=*/false);
  }
  if (shown_ == load_) return {};
  runtime_.note(kNoteLoaded, [&](Note& note) {
    note.says("has read {} up to offset {}: {} ids, of which the highest ever was {}", topic_,
              position().value, load_->table.id_count(), load_->table.highest_id())
        .about(subject::topic(topic_));
  });
  shown_ = load_;
  return {};
}

Result<> Follower::check_continuity(Task& task, const TopicLeader& leader, Offset end,
                                    Instant deadline) {
  if (leader.topic_id() != load_->topic_id) {
    // ListOffsets names the topic, and Fetch its id. So this fails if the id is the stale one.
    const bool is_replaced = load_->topic_id.has_value();
    if (is_replaced) TRY(leader.fetch(task, end, Duration(), deadline));
    start_over(leader.topic_id(), is_replaced ? "the topic was deleted and created again" : "",
               is_replaced);
    return {};
  }
  const Reading::Continuity found = TRY(load_->reading.check(task, leader, end, deadline));
  if (found == Reading::Continuity::kCut) {
    TRY(leader.fetch(task, end, Duration(), deadline));
    start_over(load_->topic_id, "its log was cut, as by an unclean election", /*is_loss=*/true);
  } else if (found == Reading::Continuity::kUnprovable) {
    start_over(load_->topic_id, "its leader has changed meanwhile", /*is_loss=*/false);
  }
  return {};
}

// Without `end`, it reads to the last stable offset of the first response.
Result<> Follower::read_until(Task& task, const TopicLeader& leader, std::optional<Offset> end,
                              Duration wait, Instant deadline) {
  for (;; wait = kFetchWait) {
    const Offset from = position();
    const client::Page page = TRY(leader.fetch(task, from, wait, deadline));
    if (page.start > from) {
      if (load_->reading.has_begun())
        start_over(load_->topic_id, "records were deleted before they were read", true);
      load_->reading = Reading(page.start);
    }
    TRY(load_->reading.take(leader, page, [&](const Reading::Records& records) {
      for (const client::ConsumedRecord& record : records) apply(record);
      if (watch_.fate == Fate::kOpen && position() > watch_.offset) watch_.fate = Fate::kUnknown;
      give_way(task);
    }));
    if (!end) end = page.stable;
    if (position() >= *end) return {};
    if (position() > from) continue;
    // Another writer's transaction may stay open for minutes. Where offsets are checked, the last
    // stable offset may only lag for a moment, and the records after it have been acknowledged.
    const bool is_held_back = from >= page.stable;
    if (is_held_back && !TRY(leader.settings(task, deadline)).checks_offsets) return {};
    if (wait == kFetchWait)
      return fail(Errc::kUnavailable,
                  fmt::format("topic {} cannot be read at offset {}{}", topic_, from.value,
                              is_held_back ? ", where a transaction is open" : ""));
  }
}

void Follower::apply(const client::ConsumedRecord& record) {
  if (watch_.fate == Fate::kOpen && record.offset == watch_.offset) {
    const client::Header ours{std::string(kWriteHeader), watch_.token};
    watch_.fate =
        std::ranges::count(record.headers, ours) > 0 ? Fate::kCommitted : Fate::kOvertaken;
  }
  std::string author;
  for (const auto& [name, value] : record.headers)
    if (name == kAuthorHeader) author = value.value_or("");
  const std::optional<std::string> problem = load_->table.apply(record.key, record.value, author);
  if (!problem) return;
  runtime_.note(kNoteSkip, [&](Note& note) {
    note.says("skips the record at offset {} of {}: {}", record.offset.value, topic_, *problem)
        .about(subject::offsets(topic_ + "-0", record.offset.value, record.offset.value));
  });
  const uint64_t count = load_->table.anomalies().unreadable_records;
  if (count <= kSkipsLoggedMax || std::has_single_bit(count))
    runtime_.log().warn(
        "registry", "skipped the record at offset {} of {}, which cannot be read ({} so far): {}",
        record.offset.value, topic_, count, escaped(*problem));
}

void Follower::start_over(std::optional<TopicId> topic_id, std::string_view why, bool is_loss) {
  if (!why.empty()) {
    runtime_.note(kNoteReload, [&](Note& note) {
      note.says("drops what it has read of {} up to offset {}, because {}", topic_,
                position().value, why)
          .about(subject::topic(topic_));
    });
    if (is_loss)
      runtime_.log().warn("registry", "reading {} again, and schemas may have been lost: {}",
                          topic_, why);
  }
  if (watch_.fate == Fate::kOpen && topic_id != watch_.topic_id) watch_.fate = Fate::kUnknown;
  // Clients cache ids, so this gateway does not give out again what it has seen.
  const int32_t highest_id = load_->table.highest_id();
  load_ = std::make_shared<Load>();
  load_->topic_id = topic_id;
  load_->table.reserve_id(highest_id);
}

}  // namespace taffrail::registry
