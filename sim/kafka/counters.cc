// What a campaign of Kafka's model has to reach: each counter, in at least one run of so many. Set
// a number to about three times the measured distance between runs that raise the counter, so that
// it reports a workload or fault that has stopped working, and not a small change of the draws.
#include <algorithm>

#include "sim/kafka/model.h"

namespace taffrail::sim {
namespace {

struct LeastRate {
  std::string_view counter;
  uint32_t one_in;      ///< 0: the counter is only reported.
  bool themed = false;  ///< The rate depends on themes, which --groups leaves out.
};

// Each kind of fault is a counter, too. These rates hold for the kinds that the table leaves out.
constexpr uint32_t kGeneralFaultOneIn = 150;
constexpr uint32_t kKafkaFaultOneIn = 500;

constexpr LeastRate kLeastRates[] = {
    {"elections", 3},
    {"recoveries", 5},
    {"truncations", 20},
    {"repairs", 20},
    {"restarts with other shards", 50},
    {"failed data directories", 100},
    {"operator's word", 150, true},
    {"bytes sent from files", 30},
    {"holes punched", 10},
    {"quotas set", 10},
    {"records deleted", 30},
    {"groups", 50},
    {"counts told", 50},
    {"transactions committed", 30},
    {"transactions aborted", 50},
    {"transactions abandoned", 50},
    {"late transaction requests", 50},
    {"requests audited", 6},
    {"requests repeated", 10},
    {"pipeline transactions", 40},
    {"logs compacted", 30},
    {"tombstones forgotten", 50},
    {"sessions by hand", 20},
    {"greetings refused", 20},
    {"connections left unread", 20},
    {"joins abandoned", 200},
    {"leader epochs read back", 150},
    {"round trips timed", 50},
    {"times looked up", 20},
    {"first batches refused", 50},
    {"wrong offset deltas", 50},
    {"records expired", 100, true},
    {"offsets of a recreated topic", 100, true},
    {"outsize batches compacted", 500, true},
    // Only scenario files have these faults.
    {"reseed", 0},
    {"hold", 0},
    {"lend", 0},
    {"upgrade", 0},
};

}  // namespace

std::vector<DeclaredCounter> KafkaModel::counters(const Choices& choices) const {
  std::vector<LeastRate> rates(std::begin(kLeastRates), std::end(kLeastRates));
  for (const FaultSyntax& fault : fault_kinds())
    if (std::ranges::count(kLeastRates, fault.name, &LeastRate::counter) == 0)
      rates.push_back(is_of_model(fault.kind) ? LeastRate{fault.name, kKafkaFaultOneIn, true}
                                              : LeastRate{fault.name, kGeneralFaultOneIn});
  std::vector<DeclaredCounter> counters;
  for (const LeastRate& rate : rates)
    counters.push_back(
        {std::string(rate.counter), rate.themed && choices.contains("--groups") ? 0 : rate.one_in});
  return counters;
}

}  // namespace taffrail::sim
