#include "cli/kafka/counterparts.h"

#include <array>
#include <utility>

namespace taffrail::cli {

std::string_view counterpart_of(std::string_view tool) {
  constexpr std::string_view kOriginal = "run the original from Apache Kafka against this cluster";
  constexpr std::string_view kBench =
      "`taffrail bench` measures this machine, and Apache Kafka's original a running cluster";
  constexpr std::string_view kTake = "`taffrail queue take` reads as a member of a share group";
  constexpr auto kCounterparts = std::to_array<std::pair<std::string_view, std::string_view>>({
      {"connect-distributed", kOriginal},
      {"connect-mirror-maker", kOriginal},
      {"connect-plugin-path", "run the original where Kafka Connect is installed"},
      {"connect-standalone", kOriginal},
      {"kafka-client-metrics", kOriginal},
      {"kafka-console-share-consumer", kTake},
      {"kafka-consumer-perf-test", kBench},
      {"kafka-delete-records", "`taffrail topic trim` removes the oldest records"},
      {"kafka-dump-log", "`taffrail inspect` prints the files of a data directory"},
      {"kafka-e2e-latency", kBench},
      {"kafka-features",
       "a cluster enables its features itself, and `taffrail cluster show` lists the versions"},
      {"kafka-groups", "`taffrail group ls` and `taffrail queue ls` list the groups"},
      {"kafka-jmx", "a node serves its metrics over HTTP, at /metrics"},
      {"kafka-leader-election", "`taffrail topic elect` elects a partition's preferred leader"},
      {"kafka-log-dirs", "`taffrail cluster show` reports the disk usage of each broker"},
      {"kafka-metadata-shell", "`taffrail export` prints the topics, configs, users and rules"},
      {"kafka-mirror-maker", kOriginal},
      {"kafka-producer-perf-test", kBench},
      {"kafka-reassign-partitions", "`taffrail topic move` moves a partition to other brokers"},
      {"kafka-replica-verification", "`taffrail topic raft` shows the state of each replica"},
      {"kafka-run-class", "call a tool by its name, such as kafka-get-offsets for GetOffsetShell"},
      {"kafka-share-consumer-perf-test", kBench},
      {"kafka-share-groups", "`taffrail queue` lists, shows, resets and deletes share groups"},
      {"kafka-streams-application-reset",
       "`taffrail group seek` resets the offsets, and `taffrail topic rm` deletes internal topics"},
      {"kafka-streams-groups", "`taffrail group` lists, shows, resets and deletes streams groups"},
      {"kafka-transactions", "`taffrail txn` lists, shows and aborts transactions"},
      {"kafka-verifiable-consumer", "`taffrail consume` reads records"},
      {"kafka-verifiable-producer", "`taffrail produce` writes records"},
      {"kafka-verifiable-share-consumer", kTake},
      {"trogdor", "`taffrail sim` tests clusters under faults"},
      {"zookeeper-shell", "there is no ZooKeeper, and `taffrail cluster show` lists the brokers"},
  });
  for (const auto& [name, counterpart] : kCounterparts)
    if (name == tool) return counterpart;
  return "";
}

}  // namespace taffrail::cli
