// Small applications on Taffrail's own client, with and without the usual mistakes.
#pragma once

#include "client/producer/producer.h"
#include "outside/support/host.h"

namespace taffrail::sim::outside {

inline constexpr int kOrders = 30;

struct Billing {
  bool commits_first = false;
  bool ignores_errors = false;
  bool abandons_batch = false;  ///< At SIGTERM it commits its batch without finishing it.
  bool writes_dead_letters = false;
  bool begins_at_end = false;
  bool hangs_once = false;  ///< It takes a minute for the last order, while its client runs on.
  /// Turns an order into an invoice. By default it is copied.
  std::function<client::Record(const std::string&)> invoice = nullptr;
};
/// Reads "orders" in the group "billing", and writes "invoices".
Main billing(Billing habits = {});
/// The same in transactions. After an abort it exits, or else goes on with later orders.
Main transactional_billing(bool goes_on = false);
/// Writes the orders to `topic` one by one, and exits.
Main uploader(client::ProducerOptions options, std::string topic = "invoices");

/// A test of billing(), with the input and the promise.
RunSpec billing_test(Promise promise = Promise::kAtLeastOnce);
/// Makes a calm run, and returns the test with its result.
RunSpec calibrated(RunSpec spec, const Main& application);
Outcome run_with(RunSpec spec, const Main& application, const std::string& fault,
                 uint64_t seed = 2);

}  // namespace taffrail::sim::outside
