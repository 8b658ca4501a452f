// How a shard reaches the survey on shard 0, and what it does before it grants a clearance. The
// search for orphaned transactions starts here too, because it needs both.
#include "api/transaction_seal.h"
#include "base/check.h"
#include "controller/image/rewinds.h"
#include "controller/newcomers.h"
#include "node/exchange/raft_gate.h"
#include "node/shard/orphaned_transactions.h"
#include "node/shard/reconciler.h"
#include "node/shard/shard.h"

namespace taffrail {

void BrokerShard::start_clearances() {
  if (runtime_.shard() == ShardId(0)) {
    auto* gate = dynamic_cast<RaftGate*>(&peers_);
    auto* controller = dynamic_cast<Controller*>(cluster_);
    CHECK(gate != nullptr && controller != nullptr, "shard 0 has the links and group 0 itself");
    controller->agreed_time = [this] { return clearances_.agreed_time(); };
    Peers& peers = gate->links();
    survey_ = std::make_unique<ClusterSurvey>(runtime_, peers, *controller, *driver_);
    peers.serve(std::string(OrphanedTransactions::kService),
                [this](Task& t, const PeerIdentity&, Slice body) {
                  return OrphanedTransactions::serve(t, *this, body);
                });
    peers.serve(std::string(handlers::kSealService),
                [this](Task& t, const PeerIdentity&, const Slice& body) {
                  return handlers::serve_seal(t, *this, body);
                });
    runtime_.spawn(scope_, "node/deletions", [this](Task& t) {
      survey_->watch_deletions(t, config_.raft.heartbeat, [this](const std::set<TopicId>& topics) {
        for (const Remote<BrokerShard>& shard : shards_)
          shard.post(runtime_, [topics](BrokerShard& s) { s.topic_checks_.note_deleted(topics); });
      });
    });
  }
  clearances_.is_paused = [this] {
    return owes_rewind_ || withholds_deletion(cluster_->image()) ||
           awaits_settings(cluster_->image(), config_.id);
  };
  runtime_.spawn(scope_, "node/clearances", [this](Task& t) { clearances_.run(t); });
  runtime_.spawn(scope_, "txn/orphans",
                 [this](Task& t) { OrphanedTransactions(*this, peers_, clearances_).run(t); });
}

// Shard 0 posts the entries that it applies before it posts the answer, so they are applied here
// when the answer comes.
Result<std::optional<MajorityTime>> BrokerShard::survey(Task& task, bool and_apply) {
  Question<std::pair<Result<std::optional<MajorityTime>>, bool>> question(runtime_);
  shards_.front().post(runtime_, [and_apply, answer = question.answer()](BrokerShard& home) {
    home.run("node/survey", [&home, and_apply, answer](Task& t) {
      auto time = home.survey_->ask(t, and_apply);
      answer.give(home.runtime_,
                  std::pair(std::move(time), static_cast<Controller*>(home.cluster_)->owes_rewind));
    });
  });
  const auto [answer, owes_rewind] = TRY(question.wait(task, runtime_.now() + 3_s));
  owes_rewind_ = owes_rewind;
  // The reconciler may be busy with a partition that is slow to open.
  if (answer && and_apply) reconciler_->give_configs();
  return answer;
}

Result<std::set<TopicId>> BrokerShard::find_deleted(Task& task, const std::set<TopicId>& topics) {
  if (survey_) return survey_->find_deleted(task, topics);
  Question<Result<std::set<TopicId>>> question(runtime_);
  shards_.front().post(runtime_, [topics, answer = question.answer()](BrokerShard& home) {
    home.run("node/survey", [&home, topics, answer](Task& t) {
      answer.give(home.runtime_, home.survey_->find_deleted(t, topics));
    });
  });
  return TRY(question.wait(task, runtime_.now() + 3_s));
}

}  // namespace taffrail
