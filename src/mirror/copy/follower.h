// One mirror on one shard. It finds the source's leader of each partition, and runs a Fetcher for
// each such broker. It also decides that the source, or one of its topics, is gone.
#pragma once

#include "client/metadata.h"
#include "mirror/copy/broker_source.h"
#include "mirror/copy/fetcher.h"
#include "mirror/service.h"

namespace taffrail::mirror {

class SourceFollower {
 public:
  SourceFollower(Service& service, FetchMemory& memory, std::string mirror);
  void stop(Task& task);

  /// Replaces any earlier copy of the partition.
  void put(PartitionCopy copy);
  void erase(const PartitionKey& key);
  const std::map<PartitionKey, CopyPtr>& copies() const { return copies_; }
  uint64_t copied_bytes() const { return copied_bytes_; }

 private:
  /// What the source's brokers have said about a partition in one search.
  struct Sought {
    CopyPtr copy;
    MirrorStop reason = MirrorStop::kNone;
    bool is_settled = false;  ///< A broker has given no new reason to stop.
  };
  const MirrorRecord& record();
  bool has(const CopyPtr& copy) const;
  void take_back(const CopyPtr& copy, const std::string& why);
  void seek_soon(const PartitionCopy& copy);

  void run(Task& task);
  void search(Task& task, std::vector<Sought>& sought);
  Result<> ask(Task& task, const Endpoint& at, const client::ConnectionOptions& options,
               std::vector<Sought>& sought);
  void hear(Sought& sought, const protocol::MetadataResponse::Topic* topic);
  void suspect(Sought& sought, MirrorStop reason, std::string text);
  void conclude(const Sought& sought);

  Fetcher& fetcher_at(const Endpoint& at);
  Result<> run_fetcher(Task& task, const Endpoint& at, Fetcher& fetcher);
  ByteCount size_max(bool is_idle);
  Result<> pace(Task& task, ByteCount bytes);

  Service& service_;
  BrokerContext& broker_;
  Runtime& runtime_;
  FetchMemory& memory_;
  MirrorRecord record_;
  std::map<PartitionKey, CopyPtr> copies_;
  std::map<Endpoint, Fetcher> fetchers_;
  uint64_t copied_bytes_ = 0;

  std::vector<Endpoint> bootstrap_;  ///< The addresses from which `brokers_` was learned.
  std::map<BrokerId, Endpoint> brokers_;
  uint64_t next_broker_;  ///< Searches take turns, because a broker's metadata may be stale.
  Instant search_at_ = Instant::never();
  WaitQueue woken_;
  Scope scope_;
};

}  // namespace taffrail::mirror
