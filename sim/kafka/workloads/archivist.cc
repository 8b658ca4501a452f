#include "sim/kafka/workloads/archivist.h"

#include "record/builder.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

class Archivist final : public ClientActivity {
 public:
  Archivist(SimCluster& cluster, uint32_t keepers)
      : ClientActivity(cluster, kFirstArchivistStream, 86'400_s), keepers_(keepers) {}

  void start() override {
    spawn("archivist", [this](Client& c) { work(c); });
  }
  std::optional<Violation> look() override;
  std::optional<Violation> finish() override { return await_clients(); }

 private:
  void work(Client& c);
  Result<> write(Client& c, int key);

  const uint32_t keepers_;
  const client::TopicPartition archive_{"archive", 0};
  TopicId topic_;
};

// The topic begins on broker 1, which is therefore registered before any record exists.
void Archivist::work(Client& c) {
  if (!create(c, {.name = archive_.topic,
                  .configs = {{"segment.ms", "100"}},
                  .replicas = {{BrokerId(1)}}}))
    return;
  for (int key = 0; (key < 4 || topic_.is_zero()) && rest(c, 30_ms);) {
    if (write(c, key)) ++key;
    topic_ = id_of_topic(archive_.topic);
  }
  client::Admin admin(c.view);
  for (uint32_t heir = keepers_; heir < cluster_.broker_count(); ++heir) {
    std::vector<BrokerId> replicas{id_of_broker(heir)};
    if (c.draws.hits(1, 2, "the first replica stays")) replicas.emplace_back(1);
    while (cluster_.leader_of({topic_, 0}) != heir && !cluster_.left(heir)) {
      if (!rest(c, 150_ms)) return;
      if (admin.move_partition(c.task, archive_, replicas, c.in(1_s)))
        (void)admin.elect_preferred(c.task, archive_, c.in(1_s));
    }
    ++reached_["old records handed over"];
    if (!c.runtime.sleep_for(c.task, 1500_ms)) return;
  }
}

// The keys differ, so compaction removes nothing.
Result<> Archivist::write(Client& c, int key) {
  constexpr int64_t kAgeMs = int64_t{30} * 86'400'000;
  BatchBuilder builder;
  builder.add(c.runtime.wall_now().ms - kAgeMs, std::to_string(key), "value");
  const Connection connection = TRY(connect(c, archive_));
  const auto answer =
      TRY(connection->call(c.task, produce_request(archive_, builder.finish()), c.in(2_s), 12));
  if (answer.responses.at(0).partition_responses.at(0).error_code != protocol::ErrorCode::kNone)
    return fail(Errc::kUnavailable);
  return {};
}

std::optional<Violation> Archivist::look() {
  for (uint32_t i = 0; i < cluster_.broker_count() && !topic_.is_zero(); ++i)
    if (const RaftGroup* replica = cluster_.replica(i, {topic_, 0});
        replica != nullptr && replica->log().start_offset() > Offset(0))
      return violated("early-delete",
                      "{} starts at offset {} on broker {}, although the file of broker 1 keeps "
                      "all its records",
                      archive_.text(), replica->log().start_offset().value, i + 1)
          .about(subject::log(replica->key().text()));
  return std::nullopt;
}

}  // namespace

void configure_archive(Differs in, bool keeps, NodeConfig& config) {
  auto& file = config.static_configs;
  if (in == Differs::kBytes || (in == Differs::kRetention && keeps))
    file["log.retention.ms"] = "-1";
  if (in == Differs::kBytes && !keeps) file["log.retention.bytes"] = "1";
  if (in == Differs::kPolicy && keeps) file["log.cleanup.policy"] = "compact";
}

std::unique_ptr<Activity> make_archivist(SimCluster& cluster, uint32_t keepers) {
  return std::make_unique<Archivist>(cluster, keepers);
}

}  // namespace taffrail::sim
