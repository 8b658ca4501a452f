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
constexpr uint32_t kGeneralFaultOneIn = 100;
constexpr uint32_t kKafkaFaultOneIn = 500;

constexpr LeastRate kLeastRates[] = {
    {"elections", 100},
    {"recoveries", 100},
    {"truncations", 100},
    {"repairs", 100},
    {"restarts with other shards", 100},
    {"failed data directories", 100},
    {"operator's word", 1000},
    {"bytes sent from files", 100},
    {"holes punched", 100},
    {"quotas set", 100},
    {"records deleted", 100},
    {"groups", 100},
    {"counts told", 100},
    {"transactions committed", 100},
    {"transactions aborted", 100},
    {"transactions abandoned", 100},
    {"late transaction requests", 100},
    {"logs compacted", 100},
    {"tombstones forgotten", 100},
    {"sessions by hand", 100},
    {"greetings refused", 100},
    {"connections left unread", 100},
    {"joins abandoned", 100},
    {"leader epochs read back", 100},
    {"round trips timed", 100},
    {"times looked up", 100},
    {"first batches refused", 100},
    {"wrong offset deltas", 100},
    {"records expired", 100, true},
    {"offsets of a recreated topic", 100, true},
    {"outsize batches compacted", 500, true},
    {"reseed", 0},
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
