// Clients that draw the shape of each request: its version, its optional fields and how much it
// names. Some of their requests are wrong on purpose. They expect no particular response, because
// the audit judges all of them (sim/kafka/audit).
#pragma once

#include <initializer_list>

#include "sim/kafka/audit/audit.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {

/// The topic of the drawn writes.
inline constexpr const char* kDrawnTopic = "drawn";

struct DrawnOptions {
  int16_t replicas = 3;
  uint32_t operations = 60;  ///< An activity's clients send about this many requests that write.
  Duration length = 10_s;
};

/// The topic of make_drawn_writes().
client::NewTopic draw_topic(Stream& draws, int16_t replicas);
/// Transactional and idempotent producers, on a topic whose configs are drawn.
std::unique_ptr<Activity> make_drawn_writes(SimCluster&, Audit&, const DrawnOptions&);
/// Members of a group, and its administrator. They subscribe to `topic`, which others create.
std::unique_ptr<Activity> make_drawn_members(SimCluster&, Audit&, const DrawnOptions&,
                                             std::string topic);
/// Reads whatever the other clients of the run have written, and repeats their requests later.
std::unique_ptr<Activity> make_drawn_reads(SimCluster&, Audit&, const DrawnOptions&);

class DrawnActivity : public ClientActivity {
 public:
  /// Every client has a short second round, in the cluster that has healed.
  std::optional<Violation> finish() override;

 protected:
  DrawnActivity(SimCluster& cluster, Audit& audit, const DrawnOptions& options,
                uint32_t first_stream);

  /// Calls `step` about `steps` times while the faults strike, and some more times in finish().
  void add_client(std::string name, uint32_t steps, std::function<void(Client&)> step);

  template <class T>
  static T one_of(Client& c, std::initializer_list<T> values, const char* label) {
    return values.begin()[c.draws.draw(values.size(), label)];
  }
  template <class Request>
  static int16_t version_from(Client& c, int16_t oldest, int16_t newest = INT16_MAX) {
    newest = std::min(newest, protocol::api_of(Request::kApi.key).advertised.max);
    oldest = std::max(oldest, Request::kApi.versions.min);
    return static_cast<int16_t>(c.draws.draw_between(oldest, newest, "version"));
  }

  /// Usually the leader. Sometimes the former leader, which may not know that it was replaced.
  uint32_t broker_for(Client& c, const PartitionKey& key);
  uint32_t coordinator_for(Client& c, const std::string& key, protocol::CoordinatorType type);

  /// Nothing if no response comes in time.
  template <class Request>
  std::optional<typename Request::Response> ask(Client& c, uint32_t broker, const Request& request,
                                                int16_t version, Duration wait = {}) {
    const Result<Connection> connection = connect(c, broker);
    if (!connection) return std::nullopt;
    const auto pending = (*connection)->submit(request, version);
    CHECK(pending || pending.error().code != Errc::kInvalid, "a drawn request fits its version");
    if (!pending) return std::nullopt;
    auto response = (*connection)
                        ->template receive<typename Request::Response>(c.task, **pending,
                                                                       c.in(wait + timeout_));
    if (!response) return std::nullopt;
    return *std::move(response);
  }

  Audit& audit_;
  const DrawnOptions options_;
  const Duration timeout_;  ///< Enough for a few commits in this world.

 private:
  struct Leaders {
    uint32_t now = 0;
    uint32_t former = 0;
  };

  std::map<PartitionKey, Leaders> leaders_;
  std::vector<std::pair<std::string, std::function<void(Client&)>>> steps_;
};

}  // namespace taffrail::sim
