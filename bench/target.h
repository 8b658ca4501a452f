// What is measured: brokers of Taffrail, or the ceiling, fresh for each run; and what a stretch of
// time costs them.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "machine.h"
#include "report.h"

namespace taffrail::bench {

struct Setup {
  std::string broker;   ///< The program `taffrail`.
  std::string ceiling;  ///< The program `taffrail-ceiling`.
  std::string scratch;
  uint16_t beside = 0;          ///< The port of a broker that runs already; 0: none.
  std::string kafka_libs = {};  ///< The directory of Kafka's jars; empty: none.
  int64_t records = 1'000'000;  ///< For each run of Kafka's tools, and of queue-drain.
  /// The program that kills and starts the brokers at `beside`; empty: none.
  std::string beside_control = {};
  /// Another program `taffrail`, which takes the ceiling's place; empty: none.
  std::string baseline = {};
  int64_t rate = 0;  ///< Records a second in the tail workloads; 0: they choose.
};

/// Waits for at most 20 s until the brokers at `setup.beside` use less than a tenth of a core for
/// each, and writes the page cache out. A run then does not pay for the writes of the run before
/// it, nor for a JVM that is still compiling.
void wait_until_idle(const Setup& setup);

class Cluster {
 public:
  /// Started, and not yet asked anything.
  static Cluster taffrail(const Setup& setup, int nodes,
                          const std::vector<std::string>& settings = {}, bool on_all_cores = false);
  /// With a shard for each core, on all cores. Only the first rebalance of a group is not delayed.
  static Cluster with_defaults(const Setup& setup, int nodes,
                               std::vector<std::string> settings = {});
  /// Only the leader is in ports(). With followers, the servers share all cores.
  static Cluster ceiling(const Setup& setup, const std::vector<std::string>& options = {},
                         int followers = 0);
  /// The brokers at `setup.beside`, which go on running. Only topic() is removed in the end.
  static Cluster beside(const Setup& setup, bool tls = false);
  ~Cluster();
  Cluster(Cluster&&) = default;

  bool is_ceiling() const { return ceiling_; }
  bool is_beside() const { return !beside_.empty(); }
  const std::vector<uint16_t>& ports() const { return ports_; }
  /// A name that no topic of these brokers has.
  const std::string& topic() const { return topic_; }
  double cpu() const;
  double compiling() const { return sum(compiling_of); }
  double rss() const;
  double rss_peak() const;
  double written() const;
  double started() const { return started_; }

  /// Waits until segment files have stopped growing, and syncs them. Others' brokers have none.
  void wait_in_segments() const;

  /// Starts one more broker of Taffrail, which joins the others.
  void add_node();
  /// For others' brokers these run Setup::beside_control, and cpu() and rss() must not follow.
  void kill(uint16_t port);
  void start_again(uint16_t port);

 private:
  Cluster() = default;
  static Cluster found(const Setup& setup, int nodes, const std::vector<std::string>& settings,
                       bool pinned);
  void add_node(uint16_t internal_port);
  void start(size_t node);
  void control(const std::string& verb, uint16_t port) const;
  double sum(double (*of)(pid_t)) const;
  struct Node {
    std::vector<std::string> arguments;
    std::string log;
    std::unique_ptr<Child> process;
  };
  bool ceiling_ = false;
  bool pinned_ = true;
  std::string directory_;
  std::vector<std::string> shared_arguments_;  ///< The beginning of each broker's command line.
  std::vector<uint16_t> ports_;
  std::vector<Node> nodes_;
  std::vector<pid_t> beside_;
  std::string control_;
  std::string topic_ = "bench";
  double started_ = 0;
};

/// Measures the usage of the brokers, the kernel on their behalf, and other programs, from
/// construction to end().
class Stretch {
 public:
  explicit Stretch(const Cluster& cluster);
  struct Cost {
    double seconds = 0;
    double cpu = 0;      ///< The brokers and the kernel's own threads.
    double brokers = 0;  ///< The brokers alone.
    /// Everything that ran, less this program: `cpu` and `others`, if nobody else is here.
    double machine = 0;
    double others = 0;  ///< Cores.
    double flushes = 0;
  };
  Cost end() const;
  double brokers_so_far() const { return cluster_.cpu() - brokers_; }

 private:
  const Cluster& cluster_;
  Counters before_;
  double own_;
  double brokers_;
  double begin_;
};

}  // namespace taffrail::bench
