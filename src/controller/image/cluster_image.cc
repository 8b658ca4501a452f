#include "controller/image/cluster_image.h"

#include <fmt/core.h>

#include <algorithm>

#include "consensus/raft/configuration.h"
#include "controller/fields.h"
#include "controller/image/assignments.h"

namespace taffrail {
namespace {

constexpr uint8_t kFormat = 1;
// With partitions that were moved. An image without any is written as it always was.
constexpr uint8_t kFormatOfMoves = 2;
// With settings, behind a list of moves that may be empty.
constexpr uint8_t kFormatOfSettings = 3;
// Used only if a broker has several directories.
constexpr uint8_t kFormatOfDirectories = 4;
// Used only if there are rules, users or tokens.
constexpr uint8_t kFormatOfAccess = 5;
// Used only if a topic is not balanced, or a partition was last moved by the balancer.
constexpr uint8_t kFormatOfBalancing = 6;
// Used only if there is state that needs format level 5: an image of an older format, and the
// records that add that state.
constexpr uint8_t kFormatOfLaterRecords = 7;
constexpr size_t kBrokerBytes = 20 + 8 + 6 + 4 + 1;
constexpr size_t kTopicBytes = 16 + 4 + 4 + 4;
constexpr size_t kMovesBytes = 16 + 4 + 4 * 4;

bool was_moved(const PartitionRecord& partition) { return !partition.founders.empty(); }

void write_moves(ByteWriter& out, const PartitionRecord& partition) {
  FieldWriter walk(out);
  walk("founders", partition.founders);
  walk("original", partition.original);
  walk("leaving", partition.leaving);
  walk("joined", std::vector(partition.joined.begin(), partition.joined.end()));
}

// False if that cannot come of any records.
bool read_moves(ByteReader& in, PartitionRecord& partition) {
  FieldReader walk(in);
  walk("founders", partition.founders);
  walk("original", partition.original);
  walk("leaving", partition.leaving);
  std::vector<std::pair<ReplicaId, int64_t>> joined;
  walk("joined", joined);
  bool good = !partition.founders.empty() && (partition.leaving.empty() || partition.moving());
  for (const auto& [replica, revision] : joined) {
    good = good && revision > 0 &&
           (partition.joined.empty() || partition.joined.rbegin()->first < replica) &&
           (holds(partition.replicas, replica) || holds(partition.leaving, replica));
    partition.joined[replica] = revision;
  }
  for (size_t i = 0; i < partition.leaving.size(); ++i)
    good = good && !holds(partition.replicas, partition.leaving[i]) &&
           (i == 0 || partition.leaving[i - 1] < partition.leaving[i]);
  return good && in.ok();
}

// What a snapshot of format 6 adds.
struct BalancingFacts {
  std::vector<std::pair<TopicId, bool>> excluded;  ///< With whether it is kManual.
  std::vector<std::pair<TopicId, int32_t>> moved;

  static BalancingFacts of(const ClusterImage& image) {
    BalancingFacts facts;
    for (const auto& [id, topic] : image.topics()) {
      if (topic.placement != TopicPlacement::kAutomatic)
        facts.excluded.emplace_back(id, topic.placement == TopicPlacement::kManual);
      for (size_t p = 0; p < topic.partitions.size(); ++p)
        if (topic.partitions[p].by_balancer) facts.moved.emplace_back(id, static_cast<int32_t>(p));
    }
    return facts;
  }
  bool empty() const { return excluded.empty() && moved.empty(); }
  bool operator==(const BalancingFacts&) const = default;
};

}  // namespace

std::vector<ReplicaId> PartitionRecord::everywhere() const {
  std::vector<ReplicaId> all = replicas;
  all.insert(all.end(), leaving.begin(), leaving.end());
  return all;
}

int64_t PartitionRecord::joined_at(const ReplicaId& replica) const {
  const auto it = joined.find(replica);
  return it == joined.end() ? 0 : it->second;
}

bool ClusterImage::apply(const MetadataRecord& record, LogIndex index) {
  if (std::holds_alternative<CreateTopic>(record) ||
      std::holds_alternative<AddPartitions>(record) ||
      std::holds_alternative<MovePartition>(record) ||
      std::holds_alternative<RegisterBroker>(record))
    index = LogIndex(revision_at(index.value));
  return std::visit([&](const auto& r) { return apply_one(r, index); }, record);
}

bool ClusterImage::has_replicas_on(BrokerId id) const {
  const auto there = [id](const ReplicaId& replica) { return replica.node == id; };
  for (const auto& [topic_id, topic] : topics_)
    for (const PartitionRecord& partition : topic.partitions)
      if (std::any_of(partition.replicas.begin(), partition.replicas.end(), there) ||
          std::any_of(partition.leaving.begin(), partition.leaving.end(), there))
        return true;
  return false;
}

const TopicRecord* ClusterImage::find_topic(std::string_view name) const {
  const auto it = names_.find(name);
  return it == names_.end() ? nullptr : find_topic(it->second);
}

const TopicRecord* ClusterImage::find_topic(const TopicId& id) const {
  const auto it = topics_.find(id);
  return it == topics_.end() ? nullptr : &it->second;
}

const PartitionRecord* ClusterImage::find_partition(const PartitionKey& key) const {
  const TopicRecord* topic = find_topic(key.topic);
  if (topic == nullptr || key.partition < 0 ||
      static_cast<size_t>(key.partition) >= topic->partitions.size())
    return nullptr;
  return &topic->partitions[static_cast<size_t>(key.partition)];
}

PartitionRecord* ClusterImage::partition_at(const PartitionKey& key) {
  if (find_partition(key) == nullptr) return nullptr;
  return &topics_.edit(key.topic)->partitions[static_cast<size_t>(key.partition)];
}

const BrokerRecord* ClusterImage::find_broker(BrokerId id) const {
  const auto it = brokers_.find(id);
  return it == brokers_.end() ? nullptr : &it->second;
}

// Whether apply() could have produced these settings.
bool ClusterImage::settings_fit() const {
  const auto registered = [this](const auto& of) { return brokers_.contains(of.first); };
  return !settings_.empty() &&
         std::all_of(settings_.brokers.begin(), settings_.brokers.end(), registered) &&
         std::all_of(settings_.votes.begin(), settings_.votes.end(), registered) &&
         std::none_of(settings_.unregistered.begin(), settings_.unregistered.end(),
                      [this](BrokerId id) { return brokers_.contains(id); });
}

// The records that lead to the rules and accounts, in the order of a snapshot.
std::vector<MetadataRecord> ClusterImage::access_records() const {
  std::vector<MetadataRecord> records;
  for (security::Rule& rule : rules_.matching({})) records.push_back(AddRule{std::move(rule)});
  for (const auto& [user, all] : accounts_.users)
    for (const auto& [hash, keys] : all) records.push_back(SetCredential{user, hash, keys});
  if (!accounts_.salt_key.empty()) records.push_back(SetSaltKey{accounts_.salt_key});
  for (const auto& [id, token] : accounts_.tokens) records.push_back(SetToken{token});
  return records;
}

Result<> ClusterImage::read_access(ByteReader& in) {
  const LogIndex revision(in.i64());
  const std::vector<MetadataRecord> records = TRY(decode_records(in.sized()));
  const auto belongs = [&](const MetadataRecord& record) {
    return (std::holds_alternative<AddRule>(record) ||
            std::holds_alternative<SetCredential>(record) ||
            std::holds_alternative<SetSaltKey>(record) ||
            std::holds_alternative<SetToken>(record)) &&
           apply(record, revision);
  };
  if (records.empty() || !std::ranges::all_of(records, belongs) ||
      rules_revision_ != revision.value || records != access_records())
    return fail(Errc::kCorrupt, "cluster image: its rules or users are invalid or out of order");
  return {};
}

Result<> ClusterImage::read_balancing(ByteReader& in) {
  FieldReader walk(in);
  BalancingFacts facts;
  walk("excluded", facts.excluded);
  walk("moved", facts.moved);
  for (const auto& [id, is_manual] : facts.excluded)
    (void)apply(SetPlacement{id, is_manual ? TopicPlacement::kManual : TopicPlacement::kUnrecorded},
                LogIndex());
  for (const auto& [id, index] : facts.moved)
    if (PartitionRecord* partition = partition_at({id, index}))
      partition->by_balancer = was_moved(*partition);
  if (in.ok() && (facts.empty() || facts != BalancingFacts::of(*this)))
    return fail(Errc::kCorrupt,
                "cluster image: its lists for the balancer conflict with the other metadata");
  return read_flag(in) ? read_access(in) : Result<>();
}

// The records that restore what encode_core() leaves out. They are applied at index 0.
std::vector<MetadataRecord> ClusterImage::later_records() const {
  std::vector<MetadataRecord> records;
  for (const auto& [number, topic] : removals_.topics()) records.emplace_back(topic);
  for (const auto& [replica, departure] : removals_.departures()) records.emplace_back(departure);
  if (rewound_ != Rewound{}) records.push_back(rewound_);
  for (const auto& [principal, time] : accounts_.logouts)
    records.emplace_back(SetLogout{principal, time});
  for (const auto& [name, mirror] : mirrors_) records.emplace_back(mirror);
  for (const auto& [name, findings] : mirror_findings_) records.emplace_back(findings);
  if (mirror_floors_ != MirrorFloors{}) records.emplace_back(mirror_floors_);
  for (const auto& [key, value] : archive_items_) records.emplace_back(SetArchiveItem{key, value});
  for (const auto& [id, topic] : topics_)
    if (topic.mirror.serial > 0) records.emplace_back(SetTopicMirror{id, topic.mirror});
  for (const auto& [id, topic] : topics_)
    if (topic.replication_factor > 0)
      records.push_back(SetReplicationFactor{id, topic.replication_factor});
  for (const auto& [id, topic] : topics_) {
    Term last;
    for (int32_t p = 0; const PartitionRecord& partition : topic.partitions) {
      if (std::exchange(last, partition.first_term) != partition.first_term)
        records.emplace_back(SetFirstTerm{id, p, last});
      ++p;
    }
  }
  return records;
}

Slice ClusterImage::encode() const {
  const std::vector<MetadataRecord> later = later_records();
  if (later.empty()) return encode_core();
  ByteWriter out;
  out.u8(kFormatOfLaterRecords);
  out.sized(encode_core().view());
  out.sized(encode_records(later).view());
  return Slice(out.view());
}

Result<ClusterImage> ClusterImage::decode(ByteView bytes) {
  ByteReader in(bytes);
  const uint8_t format = TRY(read_format(in, kFormat, kFormatOfLaterRecords, "cluster image"));
  if (format != kFormatOfLaterRecords) return decode_core(bytes);
  ClusterImage image = TRY(decode_core(in.sized()));
  const std::vector<MetadataRecord> later = TRY(decode_records(in.sized()));
  const auto applies = [&](const auto& record) { return image.apply(record, LogIndex()); };
  if (!in.done() || later.empty() || !std::ranges::all_of(later, applies) ||
      later != image.later_records())
    return fail(Errc::kCorrupt, "cluster image: its last records are invalid or out of order");
  return image;
}

Slice ClusterImage::encode_core() const {
  std::vector<PartitionKey> moved;
  for (const auto& [id, topic] : topics_)
    for (size_t p = 0; p < topic.partitions.size(); ++p)
      if (was_moved(topic.partitions[p])) moved.push_back({id, static_cast<int32_t>(p)});
  ByteWriter out;
  const std::vector<MetadataRecord> access = access_records();
  const BalancingFacts balancing = BalancingFacts::of(*this);
  const bool disks = !balancing.empty() || !access.empty() ||
                     std::any_of(brokers_.begin(), brokers_.end(),
                                 [](const auto& b) { return !b.second.more_disks.empty(); });
  const bool plain = settings_.empty() && !disks;
  out.u8(!balancing.empty() ? kFormatOfBalancing
         : !access.empty()  ? kFormatOfAccess
         : disks            ? kFormatOfDirectories
         : !plain           ? kFormatOfSettings
         : moved.empty()    ? kFormat
                            : kFormatOfMoves);
  out.i64(next_producer_id_);
  write_configs(out, cluster_configs_);
  out.u32(static_cast<uint32_t>(brokers_.size()));
  for (const auto& [id, broker] : brokers_) {
    write_broker(out, broker);
    if (disks) write_disks(out, broker.more_disks);
  }
  out.u32(static_cast<uint32_t>(topics_.size()));
  for (const auto& [id, topic] : topics_) write_topic(out, topic);
  if (plain && moved.empty()) return Slice(out.view());
  out.u32(static_cast<uint32_t>(moved.size()));
  for (const PartitionKey& key : moved) {
    write_uuid(out, key.topic);
    out.i32(key.partition);
    write_moves(out, *find_partition(key));
  }
  if (!plain) write_settings(out, settings_);
  if (!balancing.empty()) {
    FieldWriter walk(out);
    walk("excluded", balancing.excluded);
    walk("moved", balancing.moved);
    write_flag(out, !access.empty());
  }
  if (!access.empty()) {
    out.i64(rules_revision_);
    out.sized(encode_records(access).view());
  }
  return Slice(out.view());
}

Result<ClusterImage> ClusterImage::decode_core(ByteView bytes) {
  ByteReader in(bytes);
  const uint8_t format = TRY(read_format(in, kFormat, kFormatOfBalancing, "cluster image"));
  ClusterImage image;
  image.next_producer_id_ = in.i64();
  image.cluster_configs_ = read_configs(in);

  bool has_disks = false;
  const uint32_t brokers = read_count(in, kBrokerBytes);
  for (uint32_t i = 0; i < brokers && in.ok(); ++i) {
    BrokerRecord broker = read_broker(in);
    if (format >= kFormatOfDirectories) broker.more_disks = read_disks(in);
    has_disks = has_disks || !broker.more_disks.empty();
    const BrokerId id = broker.replica.node;
    if (in.ok() && (id.value < 0 || (i > 0 && id <= image.brokers_.rbegin()->first)))
      return fail(Errc::kCorrupt,
                  fmt::format("cluster image: the record of broker {} is invalid or out of order",
                              id.value));
    image.brokers_.emplace_hint(image.brokers_.end(), id, std::move(broker));
  }
  const uint32_t topics = read_count(in, kTopicBytes);
  for (uint32_t i = 0; i < topics && in.ok(); ++i) {
    TopicRecord topic = read_topic(in);
    if (!in.ok()) break;
    // Held to what apply() holds records to: no image is reached by a snapshot that records cannot
    // reach.
    const TopicId id = topic.id;
    const bool ascends = i == 0 || id > std::prev(image.topics_.end())->first;
    if (!ascends || !well_formed(topic, image.brokers_) ||
        !image.names_.emplace(topic.name, id).second)
      return fail(
          Errc::kCorrupt,
          fmt::format("cluster image: topic {} conflicts with the other metadata", id.text()));
    image.topics_.add(std::move(topic));
  }
  const uint32_t moved = format != kFormat ? read_count(in, kMovesBytes) : 0;
  if (format == kFormatOfMoves && in.ok() && moved == 0)
    return fail(Errc::kCorrupt,
                "cluster image: its format requires a moved partition, but there is none");
  std::optional<PartitionKey> last;
  for (uint32_t i = 0; i < moved && in.ok(); ++i) {
    PartitionKey key;
    key.topic = read_uuid(in);
    key.partition = in.i32();
    PartitionRecord* partition = image.partition_at(key);
    const bool ascends = !last || *last < key;
    if (in.ok() && (!ascends || partition == nullptr || !read_moves(in, *partition)))
      return fail(Errc::kCorrupt,
                  fmt::format("cluster image: the moves of {} conflict with the other metadata",
                              key.text()));
    last = key;
  }
  if (format == kFormatOfDirectories && in.ok() && !has_disks)
    return fail(
        Errc::kCorrupt,
        "cluster image: its format requires a broker with several directories, but there is none");
  if (format >= kFormatOfSettings && in.ok()) {
    image.settings_ = read_settings(in);
    // In the later formats there may be none.
    if (in.ok() && !(image.settings_.empty() && format > kFormatOfSettings) &&
        !image.settings_fit())
      return fail(Errc::kCorrupt, "cluster image: its settings conflict with the other metadata");
  }
  if (format == kFormatOfAccess && in.ok()) TRY(image.read_access(in));
  if (format == kFormatOfBalancing && in.ok()) TRY(image.read_balancing(in));
  if (!in.done() || image.next_producer_id_ < 0)
    return fail(Errc::kCorrupt,
                fmt::format("cluster image: its {} bytes are truncated or too long", bytes.size()));
  return image;
}

}  // namespace taffrail
