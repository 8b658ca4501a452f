// Quotas of clients. Errors and texts as Kafka's controller has them.
#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include "base/ip_address.h"
#include "base/text/strings.h"
#include "controller/command_table.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

struct QuotaKey {
  std::string_view name;
  int64_t most;  ///< Without fractions; 0: anything.
  bool of_ip;
};
constexpr int64_t kLongMost = INT64_MAX;  ///< Kafka's word for "no limit".
constexpr QuotaKey kQuotaKeys[] = {
    {"producer_byte_rate", kLongMost, false},
    {"consumer_byte_rate", kLongMost, false},
    {"request_percentage", 0, false},
    {"controller_mutation_rate", 0, false},
    {"connection_creation_rate", INT32_MAX, true},
};

/// Host names are not resolved.
bool may_be_address(std::string_view name) { return is_alphanumeric(name, ".:-%_"); }

/// Nothing, and a refusal, if there is no such entity.
std::optional<QuotaEntity> entity_of(const AlterQuotasCommand::Entry& entry, ItemReply& reply) {
  const auto refused = [&](std::string message) {
    refuse(reply, ErrorCode::kInvalidRequest, std::move(message));
    return std::nullopt;
  };
  if (entry.entity.empty()) return refused("Invalid empty client quota entity");
  QuotaEntity entity;
  for (const auto& [type, name] : entry.entity) {
    if (type != "user" && type != "client-id" && type != "ip")
      return refused(fmt::format("Unhandled client quota entity type: {}", type));
    if (name && name->empty()) return refused(fmt::format("Empty {} not supported", type));
    if (type == "ip" && name && !may_be_address(*name))
      return refused(fmt::format("{} is not a valid IP or resolvable host.", *name));
    if (!entity.emplace(type, name).second)
      return refused(fmt::format("Duplicate {} quota entity", type));
  }
  if (!well_formed(entity))
    return refused(
        "Invalid quota entity combination, IP entity should not be used with User or ClientId "
        "entities");
  // Kafka also takes names, and each of its brokers looks for itself what addresses they have at
  // its start.
  if (const auto ip = entity.find("ip"); ip != entity.end() && ip->second && !parse_ip(*ip->second))
    return refused(fmt::format("{} is not a valid IP or resolvable host.", *ip->second));
  return entity;
}

void alter_quotas(const ClusterImage& image, const AlterQuotasCommand::Entry& entry,
                  ItemReply& reply, std::vector<MetadataRecord>& records) {
  const std::optional<QuotaEntity> entity = entity_of(entry, reply);
  if (!entity) return;
  const auto& all = image.settings().quotas;
  const auto known = all.find(*entity);
  const QuotaValues before = known == all.end() ? QuotaValues() : known->second;
  QuotaValues values = before;
  std::set<std::string_view> keys;
  for (const auto& change : entry.changes) {
    if (!keys.insert(change.key).second)
      return refuse(reply, ErrorCode::kInvalidRequest,
                    fmt::format("Duplicate quota key {}", change.key));
    if (change.remove) {
      values.erase(change.key);
      continue;
    }
    const auto* key = std::ranges::find(kQuotaKeys, std::string_view(change.key), &QuotaKey::name);
    if (key == std::end(kQuotaKeys) || key->of_ip != entity->contains("ip"))
      return refuse(reply, ErrorCode::kInvalidRequest,
                    fmt::format("Invalid configuration key {}", change.key));
    // Written so that NaN is refused.
    if (!(change.value > 0) || !std::isfinite(change.value))
      return refuse(reply, ErrorCode::kInvalidRequest,
                    fmt::format("Quota {} must be greater than 0", change.key));
    if (key->most > 0 && change.value > static_cast<decltype(change.value)>(key->most))
      return refuse(reply, ErrorCode::kInvalidRequest,
                    fmt::format("Proposed value for {} is too large for {}.", change.key,
                                key->of_ip ? "an INT" : "a LONG"));
    if (key->most > 0 && change.value != std::floor(change.value))
      return refuse(reply, ErrorCode::kInvalidRequest,
                    fmt::format("{} cannot be a fractional value.", change.key));
    values[change.key] = change.value;
  }
  if (values != before) records.push_back(SetQuotas{*entity, std::move(values)});
}

Decision decide_alter_quotas(const ClusterImage& image, const AlterQuotasCommand& command,
                             const DecisionContext&) {
  Decision out;
  const auto entity = [](const AlterQuotasCommand::Entry& entry) {
    return QuotaEntity(entry.entity.begin(), entry.entity.end());
  };
  std::map<QuotaEntity, int> mentions;
  for (const auto& entry : command.entries) ++mentions[entity(entry)];
  for (const auto& entry : command.entries) {
    ItemReply& reply = out.reply.items.emplace_back();
    if (mentions[entity(entry)] > 1) {
      refuse(reply, ErrorCode::kInvalidRequest,
             "Each client quota entity must appear at most once.");
      continue;
    }
    alter_quotas(image, entry, reply, out.records);
  }
  if (command.validate_only) out.records.clear();
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const SetQuotas& record, LogIndex index) {
  if (!well_formed(record.entity)) return false;
  if (record.values.empty())
    settings_.quotas.erase(record.entity);
  else
    settings_.quotas[record.entity] = record.values;
  settings_.quotas_revision = index.value;
  return true;
}

void add_alter_quotas(CommandTable& table) {
  const auto change = [](auto& self, auto& walk) {
    walk("key", self.key);
    walk("value", self.value);
    walk("remove", self.remove);
  };
  const auto entry = [change](auto& self, auto& walk) {
    walk("entity", self.entity);
    walk.each("changes", self.changes, change);
  };
  table.command<AlterQuotasCommand>(13, decide_alter_quotas, [entry](auto& self, auto& walk) {
    walk("validate_only", self.validate_only);
    walk.each("entries", self.entries, entry);
  });
  table.record<SetQuotas>(
      14, 3, [](auto& self, auto& walk) { walk.quota("quota", self.entity, self.values); });
}

}  // namespace taffrail
