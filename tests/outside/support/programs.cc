#include "outside/support/programs.h"

#include <gtest/gtest.h>

#include "client/consumer/group_member.h"
#include "client/producer/transactional_producer.h"

namespace taffrail::sim::outside {
namespace {

std::string order_line(int number) { return fmt::format(R"({{"order":{}}})", number); }

Result<> write_one(const Process& p, client::Producer& producer, const std::string& topic,
                   const client::Record& record) {
  TRY(TRY(producer.send(p.task, topic, 0, record)).wait(p.task));
  return {};
}

using BatchHandler = std::function<Result<>(client::GroupMember&, const client::Polled&)>;

Result<> consume_orders(const Process& p, bool begins_at_end, const BatchHandler& handle) {
  client::GroupMember member(p.cluster,
                             {.group = "billing", .topics = {"orders"}, .session_timeout = 45_s});
  const Result<> result = [&]() -> Result<> {
    TRY(member.stay_joined(p.task));
    if (begins_at_end)
      for (const auto& at : member.owned()) member.consumer().assign(at, client::StartAt::end());
    while (!p.is_terminated) {
      const std::vector<client::Polled> batches = TRY(member.poll(p.task, p.after(100_ms)));
      for (const client::Polled& batch : batches) TRY(handle(member, batch));
    }
    return {};
  }();
  member.close(p.task);
  return result;
}

}  // namespace

Main billing(Billing habits) {
  return [habits, has_hung = false](const Process& p) mutable {
    client::Producer producer(p.cluster, {});
    const auto handle = [&](client::GroupMember& member, const client::Polled& batch) -> Result<> {
      const auto commit = [&] {
        return member.commit(p.task, {{batch.from, batch.position}}, p.after(60_s));
      };
      if (habits.commits_first) TRY(commit());
      for (const client::ConsumedRecord& order : batch.records) {
        if (habits.abandons_batch && p.is_terminated) break;
        if (habits.hangs_once && order.value == order_line(kOrders - 1) &&
            !std::exchange(has_hung, true))
          p.pause(60_s);
        const client::Record invoice =
            habits.invoice ? habits.invoice(*order.value) : client::Record{{}, order.value};
        Result<> written = write_one(p, producer, "invoices", invoice);
        if (!written && habits.writes_dead_letters)
          written = write_one(p, producer, "dead", invoice);
        if (!written && !habits.ignores_errors) return written;
      }
      return habits.commits_first ? Result<>() : commit();
    };
    const Result<> result = consume_orders(p, habits.begins_at_end, handle);
    producer.close(p.task);
    return result;
  };
}

Main transactional_billing(bool goes_on) {
  return [goes_on](const Process& p) {
    client::TransactionalProducer producer(p.cluster, {.id = "billing", .timeout = 5_s});
    const auto transact = [&](client::GroupMember& member,
                              const client::Polled& batch) -> Result<> {
      TRY(producer.begin());
      for (const client::ConsumedRecord& order : batch.records)
        TRY(TRY(producer.send(p.task, "invoices", 0, {{}, order.value})).wait(p.task));
      TRY(producer.send_offsets(p.task, "billing", member.place(), {{batch.from, batch.position}},
                                p.after(30_s)));
      return producer.commit(p.task, p.after(30_s));
    };
    Result<> result = producer.init(p.task, p.after(30_s));
    if (result)
      result =
          consume_orders(p, false, [&](client::GroupMember& member, const client::Polled& batch) {
            const Result<> done = transact(member, batch);
            return done || !goes_on ? done : producer.abort(p.task, p.after(30_s));
          });
    producer.close(p.task);
    return result;
  };
}

Main uploader(client::ProducerOptions options, std::string topic) {
  return [options, topic](const Process& p) {
    client::Producer producer(p.cluster, options);
    Result<> result;
    for (int i = 0; result && i < kOrders; ++i)
      result = write_one(p, producer, topic, {{}, order_line(i)});
    producer.close(p.task);
    return result;
  };
}

RunSpec billing_test(Promise promise) {
  RunSpec spec;
  spec.is_test = true;
  spec.inputs = {{"orders", {}}};
  for (int i = 0; i < kOrders; ++i) spec.inputs[0].lines.push_back(order_line(i));
  spec.expectations = {{"invoices", promise}};
  return spec;
}

RunSpec calibrated(RunSpec spec, const Main& application) {
  const Outcome calm = FakeHost(spec, application).pump_to_end();
  EXPECT_EQ(calm.status, Status::kOk) << calm.summary << "\n" << print_explanation(calm);
  spec.calm = calm.behaviour;
  return spec;
}

Outcome run_with(RunSpec spec, const Main& application, const std::string& fault, uint64_t seed) {
  spec.faults = {fault};
  return FakeHost(spec, application, seed).pump_to_end();
}

}  // namespace taffrail::sim::outside
