#include "admin/transactions.h"

#include <fmt/core.h>

#include "base/internal_topics.h"
#include "client/producer/transactional_producer.h"
#include "protocol/messages/end_txn.h"

namespace taffrail::admin {

Result<std::vector<client::TxnDescription>> list_transactions(Task& task, Inquiry& inquiry,
                                                              bool only_open) {
  const auto brokers = TRY(inquiry.coordinators(task, kTransactionsTopic, "transactions"));
  std::map<std::string, client::TxnDescription> by_id;
  const auto errors = inquiry.ask(task, brokers, [&](Task& inner, BrokerId broker) -> Result<> {
    client::TxnAdmin admin(inquiry.cluster());
    for (const auto& one : TRY(admin.list_at(inner, broker, only_open, inquiry.request_deadline())))
      by_id.emplace(one.id, one);
    return {};
  });
  for (const auto& [broker, error] : errors) {
    if (!is_temporary(error)) return std::unexpected(error);
    inquiry.missing.insert(
        fmt::format("The transactions of broker {} are missing: {}.", broker.value, error.message));
  }
  std::vector<client::TxnDescription> all;
  all.reserve(by_id.size());
  for (auto& [id, one] : by_id) all.push_back(std::move(one));
  return all;
}

std::vector<client::OpenTxn> open_transactions(Task& task, Inquiry& inquiry,
                                               const LogRanges& partitions) {
  const auto led = partitions_by_leader(partitions);
  std::vector<client::OpenTxn> all;
  (void)inquiry.ask(task, brokers_in(led), [&](Task& inner, BrokerId leader) -> Result<> {
    client::TxnAdmin admin(inquiry.cluster());
    for (const auto& open :
         TRY(admin.open_at(inner, leader, led.at(leader), inquiry.request_deadline())))
      if (const auto asked = partitions.find(open.in); asked != partitions.end() && asked->second)
        all.push_back(open);
    return {};
  });
  return all;
}

Result<> abort_by_fencing(Task& task, client::Cluster& cluster, const client::TxnDescription& found,
                          Instant deadline) {
  if (!found.open_for)
    return fail(Errc::kNotFound,
                fmt::format("{} has no open transaction: {}", found.id, found.state));
  if (found.state == "PrepareCommit")
    return fail(Errc::kInvalid, found.id +
                                    " is already committed, and its markers are still being "
                                    "written; see `taffrail cluster health`");
  client::TransactionalProducer successor(cluster, {.id = found.id, .timeout = found.timeout});
  const Result<> taken = successor.init(task, deadline);
  successor.close(task);
  return taken;
}

Result<> abort_by_epoch(Task& task, client::Cluster& cluster, const client::TxnDescription& found,
                        Instant deadline) {
  using enum protocol::ErrorCode;
  // Earlier versions keep the epoch, so the producer could commit the rest of its records alone.
  constexpr int16_t kRaisingVersion = 5;
  protocol::EndTxnRequest request;
  request.transactional_id = found.id;
  request.producer_id = found.producer;
  request.producer_epoch = found.epoch;
  request.committed = false;
  const auto connection = TRY(cluster.connect(task, found.coordinator, deadline));
  if (TRY(connection->version_of(protocol::ApiKey::kEndTxn, kRaisingVersion)) < kRaisingVersion)
    return fail(Errc::kUnsupported, "the coordinator does not support version 5 of EndTxn");
  const auto code = TRY(connection->call(task, request, deadline, kRaisingVersion)).error_code;
  if (code == kNone) return {};
  if (code == kInvalidTxnState || code == kProducerFenced || code == kInvalidProducerIdMapping)
    return fail(Errc::kFenced, fmt::format("that transaction of {} is no longer open", found.id));
  return client::retriable_error(code, found.id);
}

}  // namespace taffrail::admin
