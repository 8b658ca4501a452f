// Keeps the schema ids of all shards up to date while a topic asks for validation. Every shard has
// a SchemaFollower for its cache, but only the follower of shard 0 reads the registry.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "api/context.h"
#include "partition/schema_id_cache.h"

namespace taffrail {

class SubjectIdsReader;

class SchemaFollower {
 public:
  using OpenReader = std::function<std::unique_ptr<SubjectIdsReader>()>;

  /// `broker` is a BrokerShard.
  explicit SchemaFollower(BrokerContext& broker);
  /// On shard 0. `open` is called each time the node begins to follow the registry.
  void set_source(OpenReader open) { open_ = std::move(open); }
  /// The node reads the registry as its own client, so it waits for this call.
  void on_accepting_clients() { accepting_.set(); }
  SchemaIdCache& cache() { return cache_; }

 private:
  void send_request(uint64_t number);
  void on_request(ShardId from, uint64_t number);
  void run(Task& task);
  /// Makes one attempt to catch up, and sends its result to all shards. Returns whether it worked.
  bool catch_up(Task& task, SubjectIdsReader* reader);
  void send_updates(const std::shared_ptr<const SubjectIds>& ids,
                    const std::vector<uint64_t>& requests);
  bool is_needed();

  BrokerContext& broker_;
  SchemaIdCache cache_;
  OpenReader open_;
  std::vector<uint64_t> requests_;  ///< The last request of each shard.
  bool requested_ = false;          ///< A request has come since the last attempt began.
  bool running_ = false;
  std::string failure_;  ///< Why the last attempt failed.
  Event accepting_;
  WaitQueue wake_;
};

}  // namespace taffrail
