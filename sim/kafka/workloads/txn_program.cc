#include "sim/kafka/workloads/txn_program.h"

#include "base/text/numbers.h"
#include "client/consumer/group_offsets.h"
#include "protocol/messages/end_txn.h"
#include "protocol/messages/produce.h"
#include "protocol/messages/txn_offset_commit.h"
#include "sim/kafka/workloads/client_notes.h"

namespace taffrail::sim {
namespace {

client::TransactionalOptions options_of_program(const TxnProgram& program) {
  client::TransactionalOptions options{program.name, program.timeout, program.version};
  options.producer.linger = 1_ms;
  options.producer.request_timeout = 2_s;
  options.producer.delivery_timeout = 4_s;
  options.producer.create_topics = false;
  return options;
}

Result<> send_late_batch(Task& task, client::Cluster& view, const std::string& id,
                         const TxnProgram::Ended& old, int32_t partition) {
  const Instant deadline = view.runtime().now() + 1_s;
  const client::TopicPartition to{kTxnOutputTopic, partition};
  const client::LeaderView leader = TRY(view.leader(task, to, deadline));
  view.forget_leader(to, leader.epoch);  // Nobody looks at the answer, so the next call asks anew.
  BatchBuilder batch({.producer_id = old.producer.producer,
                      .producer_epoch = old.producer.epoch,
                      .base_sequence = Sequence(0),
                      .transactional = true});
  const std::string text = print_output({old.number, -1});
  batch.add(view.runtime().wall_now().ms, text, text);
  protocol::ProduceRequest request{.transactional_id = id, .acks = -1, .timeout_ms = 1000};
  request.topic_data.emplace_back().name = to.topic;
  request.topic_data[0].partition_data.push_back({partition, batch.finish(), {}});
  const auto connection = TRY(view.connect(task, leader.broker, deadline));
  TRY(connection->call(task, request, deadline, 12));
  return {};
}

template <class Request>
Result<> send_to_coordinator(Task& task, client::Cluster& view, protocol::CoordinatorType type,
                             const Request& request) {
  client::CoordinatorLink link(view, request.transactional_id, type);
  const auto answer = link.ask(task, request, view.runtime().now() + 1_s, 5);
  link.close(task);
  if (!answer) return std::unexpected(answer.error());
  return {};
}

}  // namespace

std::string print_output(const TxnHistory::Output& output) {
  return fmt::format("{} {}", output.transaction, output.input);
}

TxnHistory::Output parse_output(std::string_view text) {
  TxnHistory::Output output{take_number<uint64_t>(text).value_or(UINT64_MAX), -1};
  if (!text.empty()) output.input = leading_number(text.substr(1)).value_or(-1);
  return output;
}

TxnSession::TxnSession(client::Cluster& view, TxnProgram& program, TxnHistory& history,
                       Stream& draws)
    : view_(view),
      program_(program),
      history_(history),
      draws_(draws),
      producer_(view, options_of_program(program)),
      group_(view, program.name) {}

void TxnSession::close(Task& task) {
  producer_.close(task);
  group_.close(task);
}

Result<> TxnSession::open(Task& task) {
  TRY(producer_.init(task, deadline()));
  next_input_ = TRY(fetch_offset(task));
  return {};
}

Result<int64_t> TxnSession::fetch_offset(Task& task) {
  const auto request = client::committed_question(
      program_.name, std::vector<client::TopicPartition>{{kTxnOutputTopic, 0}});
  for (const Instant until = deadline(); view_.runtime().now() < until;) {
    const auto answer = TRY(group_.ask(task, request, until, 9));
    const auto& group = answer.groups.at(0);
    if (group.error_code != protocol::ErrorCode::kNone)
      return fail(Errc::kUnavailable, "no coordinator of the group");
    const auto& partition = group.topics.at(0).partitions.at(0);
    if (partition.error_code == protocol::ErrorCode::kNone)
      return std::max<int64_t>(partition.committed_offset.value, 0);
    TRY(view_.runtime().sleep_for(task, 50_ms));
  }
  return fail(Errc::kTimedOut, "the offset of group " + program_.name + " stays unstable");
}

Result<> TxnSession::write(Task& task, uint64_t transaction, int64_t end) {
  for (int64_t input = next_input_; input < end; ++input) {
    const auto partition =
        static_cast<int32_t>(draws_.draw_between(0, program_.partitions - 1, "partition"));
    const std::string text = print_output({transaction, input});
    TRY(producer_.send(task, kTxnOutputTopic, partition, {text, text}, 0, deadline()));
    if (draws_.hits(1, 4, "the next record comes later"))
      TRY(view_.runtime().sleep_for(task, 20_ms));
  }
  return producer_.send_offsets(task, program_.name, {}, {{{kTxnOutputTopic, 0}, Offset(end)}},
                                deadline());
}

Result<> TxnSession::transact(Task& task, Plan plan) {
  using Outcome = TxnHistory::Outcome;
  TRY(producer_.begin());
  const txn::Identity identity{producer_.producer_id(), producer_.epoch()};
  const int64_t end = next_input_ + draws_.draw_between(1, 5, "inputs");
  const uint64_t number = history_.begin(program_.number, next_input_, end);
  Runtime& runtime = view_.runtime();
  runtime.log().debug("workload", "{}: transaction {} of inputs {} to {}, as producer {} epoch {}",
                      program_.name, number, next_input_, end - 1, identity.producer.value,
                      identity.epoch.value);
  const TxnNotes notes{runtime, program_.name, number, identity.producer.value,
                       identity.epoch.value};
  notes.begun(next_input_, end);
  const bool written = write(task, number, end).has_value();
  const bool doubled = !written || producer_.was_repeated();
  if (plan == Plan::kDie) return fail(Errc::kClosed, "the program dies");
  if (plan == Plan::kCommitLate)
    TRY(runtime.sleep_for(task, program_.timeout * draws_.draw_between(7, 12, "pause") / 10));

  bool committed = false;
  if (written && plan != Plan::kAbort) {
    history_.settle(number, Outcome::kUnknown);
    const Result<> asked = producer_.commit(task, deadline());
    if (!asked && !producer_.in_transaction()) return asked;
    committed = asked.has_value();
  }
  if (!committed) TRY(producer_.abort(task, deadline()));
  history_.settle(number, committed ? Outcome::kCommitted : Outcome::kAborted);
  notes.ended(committed);
  if (committed) next_input_ = end;
  if (program_.version >= 2) program_.ended.push_back({identity, committed, number, end});

  // With version 1 the first copy of a repeated request may still reach the next transaction. No
  // broker can prevent that, so the program takes a new epoch. One that abort() has taken may have
  // fenced a rival, whose progress this session does not know.
  const bool renewed = identity != txn::Identity{producer_.producer_id(), producer_.epoch()};
  if (program_.version < 2 && (doubled || producer_.was_repeated() || renewed)) return open(task);
  if (draws_.hits(1, 4, "it asks where it stands")) next_input_ = TRY(fetch_offset(task));
  return {};
}

Result<> send_late_request(Task& task, client::Cluster& view, const TxnProgram& program,
                           Stream& draws) {
  using protocol::CoordinatorType;
  if (program.ended.empty()) return fail(Errc::kNotFound, "no transaction has ended yet");
  const uint64_t age = draws.draw(std::min<size_t>(program.ended.size(), 3), "how old");
  const TxnProgram::Ended old = program.ended[program.ended.size() - 1 - age];
  const auto [producer, epoch] = old.producer;
  const uint64_t kind = draws.draw(3, "which request");
  constexpr const char* kRequests[] = {"EndTxn", "TxnOffsetCommit", "Produce"};
  TxnNotes{view.runtime(), program.name, old.number, producer.value, epoch.value}.late(
      kRequests[kind]);
  if (kind == 0)
    return send_to_coordinator(task, view, CoordinatorType::kTransaction,
                               protocol::EndTxnRequest{program.name, producer, epoch, old.commit});
  if (kind == 1) {
    protocol::TxnOffsetCommitRequest request{program.name, program.name, producer, epoch};
    request.topics.push_back({kTxnOutputTopic, {}, {{0, Offset(old.offset)}}});
    return send_to_coordinator(task, view, CoordinatorType::kGroup, request);
  }
  const auto partition =
      static_cast<int32_t>(draws.draw_between(0, program.partitions - 1, "partition"));
  return send_late_batch(task, view, program.name, old, partition);
}

}  // namespace taffrail::sim
