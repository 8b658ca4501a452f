#include "api/share/turns.h"

#include "api/routing/coordinators.h"
#include "api/share/work.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "protocol/messages/share_session.h"
#include "runtime/log.h"
#include "runtime/remote.h"

namespace taffrail::handlers {
namespace {

using ShareTurn = ShareSessions::Turn;

const NoteKind kNoteShareSession("api.share_session");

void note_share_session(BrokerContext& home, std::string_view what, const ShareSessions::Key& key,
                        uint64_t owner) {
  home.runtime().note(kNoteShareSession, [&](Note& note) {
    note.says("{} share session {} of member {} in group {}", what, owner, escaped(key.member),
              escaped(key.group));
  });
}

ShardId home_of_session(const ShareSessions::Key& key, uint32_t shards) {
  return ShardId(crc32c(as_bytes(key.member), crc32c(as_bytes(key.group))) % shards);
}

void uncount_share_session(BrokerContext& home) {
  home.post(ShardId(0), [](BrokerContext& first) {
    size_t& count = first.share_sessions().on_broker;
    CHECK(count > 0, "a session is counted before it ends");
    --count;
  });
}

void release_ended(BrokerContext& home, std::string_view why, const ShareSessions::Ended& ended) {
  note_share_session(home, why, ended.key, ended.owner);
  uncount_share_session(home);
  release_share_locks(home, ended.key.group, ended.owner, *ended.partitions);
}

// The session exists while shard 0 is asked, so the end of its connection finds it. No fiber takes
// part, so nothing can be cancelled halfway.
void count_share_session(BrokerContext& home, ShareSessions::Key key, ShareTurn turn,
                         Question<ShareTurn>::Answer answer) {
  const auto refuse = [key = std::move(key), owner = turn.owner, answer](BrokerContext& back) {
    if (const auto ended = back.share_sessions().end(key, owner))
      release_ended(back, "is at its limit of sessions, and ends", *ended);
    answer.give(back.runtime(), {.refused = protocol::ErrorCode::kShareSessionLimitReached});
  };
  home.post(ShardId(0),
            [from = home.runtime().shard(), turn, answer, refuse](BrokerContext& first) {
              const auto limit = static_cast<size_t>(first.config().queues.sessions_max);
              if (++first.share_sessions().on_broker > limit) return first.post(from, refuse);
              answer.give(first.runtime(), turn);
            });
}

void begin_share_turn(BrokerContext& home, ShareSessions::Step step,
                      Question<ShareTurn>::Answer answer) {
  if (step.epoch > 0)
    return answer.give(home.runtime(), home.share_sessions().begin(std::move(step)));
  ShareSessions::Key key = step.key;
  const bool opens = step.epoch == protocol::kOpenShareSession;
  ShareTurn turn = home.share_sessions().begin(std::move(step));
  if (turn.refused == protocol::ErrorCode::kNone) {
    note_share_session(home,
                       turn.is_new ? "opens"
                       : opens     ? "replaces"
                                   : "closes",
                       key, turn.owner);
    if (turn.is_new) return count_share_session(home, std::move(key), std::move(turn), answer);
    if (!opens) uncount_share_session(home);
  }
  answer.give(home.runtime(), std::move(turn));
}

using OpenedSessions = std::vector<ShareSessions::Ended>;

bool hold_locks_on(BrokerContext& shard, const OpenedSessions& sessions) {
  for (const ShareSessions::Ended& session : sessions)
    for (const PartitionKey& key : *session.partitions)
      if (const Partition* replica = shard.find_partition(key);
          replica != nullptr &&
          replica->queues().holds_locks(session.key.group, std::to_string(session.owner)))
        return true;
  return false;
}

}  // namespace

Result<ShareTurn> take_share_turn(Task& task, BrokerContext& broker, ConnectionInfo& connection,
                                  ShareSessions::Step step) {
  Runtime& runtime = broker.runtime();
  const ShardId home = home_of_session(step.key, runtime.shard_count());
  if (step.epoch > 0 && home == runtime.shard())
    return broker.share_sessions().begin(std::move(step));
  if (step.epoch == protocol::kOpenShareSession) {
    if (!connection.lasting_id) connection.lasting_id = broker.jobs().next_id();
    step.connection = *connection.lasting_id;
  }
  Question<ShareTurn> question(runtime);
  broker.post(home,
              [step = std::move(step), answer = question.answer()](BrokerContext& there) mutable {
                begin_share_turn(there, std::move(step), std::move(answer));
              });
  return question.wait(task);
}

// Only the queues know, because a member may acquire and renew on other connections.
bool holds_share_locks(Task& task, BrokerContext& broker, const ConnectionInfo& connection) {
  if (!connection.lasting_id) return false;
  const uint32_t shards = broker.runtime().shard_count();
  const auto list = [id = *connection.lasting_id](BrokerContext& home, const auto& answer) {
    answer(home.share_sessions().opened_by(id));
  };
  OpenedSessions sessions;
  for (uint32_t shard = 0; shard < shards; ++shard)
    if (const auto found = ask_shard<OpenedSessions>(broker, ShardId(shard), list)->take(task))
      sessions.insert(sessions.end(), found->begin(), found->end());
  const auto look = [sessions](BrokerContext& there, const auto& answer) {
    answer(hold_locks_on(there, sessions));
  };
  for (uint32_t shard = 0; shard < shards; ++shard)
    if (ask_shard<bool>(broker, ShardId(shard), look)->take(task).value_or(false)) return true;
  return false;
}

void end_share_sessions(BrokerContext& broker, const ConnectionInfo& connection) {
  if (!connection.lasting_id) return;
  for (uint32_t shard = 0; shard < broker.runtime().shard_count(); ++shard)
    broker.post(ShardId(shard), [id = *connection.lasting_id](BrokerContext& home) {
      for (const ShareSessions::Ended& ended : home.share_sessions().end_opened_by(id))
        release_ended(home, "has lost the connection, and ends", ended);
    });
}

}  // namespace taffrail::handlers
