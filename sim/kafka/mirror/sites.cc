#include "sim/kafka/mirror/sites.h"

#include <algorithm>

#include "controller/configs/setting_keys.h"
#include "controller/controller.h"
#include "sim/kafka/mirror/theme.h"

namespace taffrail::sim::mirrors {
namespace {

// It edits the answer to ApiVersions, so the mirror finds no private request, fetches by name, and
// reads the offsets of one group at a time.
class KafkaDisguise final : public client::WireObserver {
 public:
  void on_request(const std::vector<Slice>&) override {}
  int16_t choose_version(protocol::ApiKey, int16_t highest) const override { return highest; }
  void on_response(const Slice& frame) override {
    constexpr size_t kCountAt = 6;
    constexpr size_t kRowBytes = 7;  // The key, two versions, and no tags.
    if (std::exchange(has_edited_, true)) return;
    const MutableBytes bytes = frame.mutable_view();
    for (size_t i = 0; i + 1 < bytes[kCountAt]; ++i) {
      const MutableBytes row = bytes.subspan(kCountAt + 1 + i * kRowBytes, kRowBytes);
      const protocol::ApiKey key{ByteReader(row).i16()};
      if (key == protocol::ApiKey::kDescribeCluster) row[0] = 1;
      if (key == protocol::ApiKey::kFetch) row[5] = 12;
      if (key == protocol::ApiKey::kOffsetFetch) row[5] = 7;
    }
  }

 private:
  bool has_edited_ = false;
};

}  // namespace

Sites::Sites(World& in, const Scenario& written, const RunSettings& set)
    : TwoSites(in, written, set, set.get<uint32_t>("mirror.brokers"), kFirstMirrorStream),
      judge(in) {
  judge.deeds.tombstones_expire =
      settings.on("mirror.tombstone_ms") || settings.on("broker.tombstone_retention_ms");
  const bool has_store = settings.on("mirror.buckets");
  build(has_store, [this](Site, ClusterOptions& shape) { configure(shape.config); });
  for (const Site site : {kEast, kWest}) {
    cluster(site).mirror_sources = [this, site](uint32_t, const std::string& name) {
      return read_source(site, name);
    };
    cluster(site).on_metadata = [this, site](uint32_t broker, const Entry*) {
      const Controller& controller = *cluster(site).node(broker)->controller();
      judge.see_metadata(site, controller.applied(), controller.image());
    };
    insides_[site]->on_entry = std::bind_front(&Judge::see_entry, &judge, site);
    losses(site).listener = &judge;
    if (!has_store) continue;
    equipped_[site].config.tier = {.object_bytes = 1'000, .block_bytes = 400, .fold_rows = 2};
    store().equip(equipped_[site], name_of(site));
  }
}

void Sites::configure(NodeConfig& config) const {
  config.groups.initial_rebalance_delay = {};
  config.groups.session_timeout_min = 1'500_ms;
  config.groups.share.heartbeat_interval = 200_ms;
  if (settings.on("mirror.memory_bytes"))
    config.mirror.memory = settings.get<uint64_t>("mirror.memory_bytes");
}

client::ClusterOptions Sites::login(Site site, std::string_view user) {
  client::ClusterOptions options = cluster(site).bootstrap();
  for (Endpoint& at : options.bootstrap) at.port = keyring_->sasl_port();
  options.connection.security = std::make_shared<client::ClientSecurity>(
      client::ClientSecurity{keyring_->client_tls(), security::Mechanism::kPlain, std::string(user),
                             Keyring::password_of(user)});
  return options;
}

Result<client::ClusterOptions> Sites::read_source(Site reader, std::string_view name) {
  const bool names_other = name.starts_with(name_of(other(reader)));
  if (!names_other && name != name_of(reader))
    return fail(Errc::kNotFound, "there is no such source");
  const Site site = names_other && !is_misdirected ? other(reader) : reader;
  client::ClusterOptions options = is_demoted               ? login(site, kFileUser)
                                   : name.ends_with(kAsApp) ? login(site, kAppUser)
                                                            : cluster(site).bootstrap();
  if (name.contains(kAsKafka))
    options.connection.observe = [](const Endpoint&, const std::string&) {
      return std::make_unique<KafkaDisguise>();
    };
  return options;
}

void Sites::seclude(Site site, const std::string& host, Duration time) {
  for (uint32_t i = 0; i < sizes_[site]; ++i)
    if (world.name(cluster(site).broker(i)) == host)
      nemesis().begin(
          {0, FaultKind::kBridge, world.now(), time, {scenario.brokers, first_broker(site) + i}});
}

}  // namespace taffrail::sim::mirrors
