// Whether brokers give back the space of data files (I-S16).

#include "node/shard/shard.h"
#include "sim/kafka/checkers/white_box.h"
#include "storage/log/parts.h"
#include "storage/store.h"

namespace taffrail::sim {
namespace {

// By the disk's own list, so that a file which the store has forgotten counts too.
std::set<std::string> unnamed_data_files(SimCluster& cluster, uint32_t broker) {
  std::set<std::string> unnamed;
  if (!cluster.serving(broker)) return unnamed;
  for (BrokerShard* shard : cluster.node(broker)->shards()) {
    Store* store = shard->store();
    // With the default times, a run ends long before.
    if (store == nullptr || store->failed() || store->options().holes_after > 5_s) continue;
    const std::string directory = store->options().directory + "/data";
    DiskImage& image =
        cluster.world().disk(cluster.broker(broker), shard->runtime().directory()).image();
    for (const std::string& name : image.list(directory).value_or(std::vector<std::string>{})) {
      std::vector<DataPlace> places;
      for (const Log* log : store->logs())
        log->store().parts_of(*log).tail.add_places_in(parse_data_file_name(name).value_or(0),
                                                       places);
      if (places.empty()) unnamed.insert(directory + "/" + name);
    }
  }
  return unnamed;
}

}  // namespace

std::optional<Violation> WhiteBox::check_reclaimed(const std::vector<bool>& damaged) {
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (damaged[i]) continue;
    std::set<std::string> left = unnamed_data_files(cluster_, i);
    for (int tries = 0; tries < 60 && !left.empty(); ++tries) {
      cluster_.world().run_for(1_s);
      const std::set<std::string> now = unnamed_data_files(cluster_, i);
      std::erase_if(left, [&](const std::string& path) { return !now.contains(path); });
    }
    if (!left.empty() && !cluster_.world().failure())
      return violated("I-S16 space", "broker {} keeps {}, which nothing has named for a minute",
                      i + 1, *left.begin());
  }
  return std::nullopt;
}

}  // namespace taffrail::sim
