// Adds security to a run: the brokers' keys, the rights of the ordinary clients, and the faults,
// clients and oracles of sim/kafka/access.
#include <algorithm>

#include "sim/kafka/access/access_workload.h"
#include "sim/kafka/access/app_rules.h"
#include "sim/kafka/access/secret_watch.h"
#include "sim/kafka/access/security_faults.h"
#include "sim/kafka/run/run.h"

namespace taffrail::sim {

std::shared_ptr<Keyring> Run::make_keyring() const {
  const SecurityOptions options = draw_security(scenario_, settings_);
  if (!options.tls && !options.secret && !options.has_logins()) return nullptr;
  return std::make_shared<Keyring>(world_, options, scenario_.brokers, scenario_.clients);
}

ClusterOptions Run::cluster_options() const {
  ClusterOptions options = drawn_.options;
  if (keyring_) keyring_->equip(options);
  // The access clients send every request.
  if (keyring_) options.config.static_configs["taffrail.client.telemetry"] = "true";
  return options;
}

client::ClusterOptions Run::as_operator() const {
  client::ClusterOptions options = cluster_.bootstrap();
  // A rule that denies all users would hide topics from the ordinary clients' user.
  if (keyring_) options.connection.security = keyring_->super_user();
  options.connection.salted_password = nullptr;
  return options;
}

void Run::add_security() {
  auto owned = std::make_unique<SecretWatch>(cluster_, keyring_->options());
  SecretWatch& secrets = *owned;
  activities_.push_back(std::move(owned));
  activities_.push_back(make_security_faults(cluster_, nemesis_, *keyring_, scenario_));
  if (!settings_.on("clients.access")) return;
  const int16_t replicas = workload_.options().replication_factor;
  activities_.push_back(make_access_workload(
      cluster_, *keyring_, secrets, inside_.applied(),
      {.replicas = replicas,
       .length = scenario_.length,
       .clocks_jump = scenario_.has(FaultKind::kClockJump),
       .may_auto_create = scenario_.run == RunKind::kSurvivable && replicas == 3}));
}

// The ordinary clients expect no refusal. They run as the super user unless every shard has their
// rules before the first fault, and unless those rules may be lost or cannot be stored.
void Run::grant_rights() {
  if (!keyring_->options().has_logins() || scenario_.run == RunKind::kAny ||
      drawn_.options.config.format_limit < 3 || keyring_->options().allow_without_rules)
    return;
  Instant limit = Instant{} + std::min(scenario_.length / 2, 5_s);
  for (const Fault& fault : scenario_.faults) limit = std::min(limit, fault.at - 1_us);
  ask_for_app_rules(cluster_, limit);
  while (!rights_granted_ && world_.now() < limit && check()) {
    world_.run_to(std::min(limit, world_.now() + 20_ms));
    rights_granted_ = all_shards_have_rules(cluster_);
  }
  if (rights_granted_) keyring_->use_app_user(cluster_);
}

}  // namespace taffrail::sim
