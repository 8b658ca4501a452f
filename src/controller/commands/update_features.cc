#include <fmt/core.h>

#include <set>

#include "controller/command_table.h"
#include "controller/configs/features.h"
#include "controller/configs/strictness.h"
#include "controller/image/rewinds.h"
#include "controller/newcomers.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

/// A broker that may be unable to read the formats of `level` (I-M7); kNoBroker if all can.
BrokerId find_outdated_broker(const ClusterImage& image, const DecisionContext& context,
                              int16_t level) {
  const auto supports = [&](BrokerId id) {
    const auto said = context.formats.find(id);
    if (said == context.formats.end() || said->second.level < level) return false;
    // Another run of the broker may be another release.
    const BrokerRecord* registered = image.find_broker(id);
    return registered == nullptr || registered->incarnation == said->second.incarnation;
  };
  for (const auto& [id, broker] : image.brokers())
    if (!supports(id)) return id;
  // Founders are members before they register.
  for (const QuorumView::Member& member : context.quorum.members)
    if (!supports(member.replica.node)) return member.replica.node;
  return kNoBroker;
}

Decision decide_update_features(const ClusterImage& image, const UpdateFeaturesCommand& command,
                                const DecisionContext& context) {
  using Type = UpdateFeaturesCommand::Type;
  Decision out;
  std::set<std::string_view> names;
  for (const auto& update : command.updates) {
    ItemReply item;
    item.name = update.name;
    const auto invalid = [&](std::string why) {
      refuse(item, ErrorCode::kInvalidUpdateVersion,
             fmt::format("Invalid update version {} for feature {}. {}", update.level, update.name,
                         why));
    };
    const Feature* feature = find_feature(update.name);
    const int16_t now = feature_level(image, update.name);
    const bool is_format = update.name == kFormatVersion;
    const BrokerId outdated = is_format && update.level > now
                                  ? find_outdated_broker(image, context, update.level)
                                  : kNoBroker;
    // Until then these features read as 0, so a change would seem to have no effect.
    const auto too_early = update.name == kShareVersion || update.name == kStreamsVersion
                               ? why_queue_level_is_missing(image, update.name)
                               : std::nullopt;
    if (!names.insert(update.name).second) {
      refuse(item, ErrorCode::kInvalidRequest,
             fmt::format("Feature {} appears more than once.", update.name));
    } else if (update.level < 0) {
      invalid("A feature version cannot be less than 0.");
    } else if (feature == nullptr) {
      invalid("The controller does not support this feature.");
    } else if (update.level < feature->min || update.level > feature->max) {
      invalid(
          fmt::format("The controller only supports versions {}-{}", feature->min, feature->max));
    } else if (too_early) {
      invalid(*too_early);
    } else if (is_format && update.level < now) {
      invalid("Brokers may have stored data in the newer formats.");
    } else if (outdated != kNoBroker) {
      invalid(fmt::format("Broker {} is not known to support it.", outdated.value));
    } else if (update.level < now && update.type == Type::kUpgrade) {
      invalid(
          "Can't downgrade the version of this feature without setting the upgrade type to either "
          "safe or unsafe "
          "downgrade.");
    } else if (update.level > now && update.type != Type::kUpgrade) {
      invalid("Can't downgrade to a newer version.");
    } else if (update.level != now) {
      if (is_format && update.level >= kOperationsFormatLevel && is_upgrading(image)) {
        ConfigMap configs = image.cluster_configs();
        configs.emplace(kStrictConfig, "false");
        if (has_lost_settings(image)) configs[std::string(kRetentionPausedConfig)] = "true";
        out.records.push_back(SetConfigs{{}, std::move(configs)});
      }
      out.records.push_back(SetFeature{update.name, update.level});
    }
    if (item.error != ErrorCode::kNone) {
      out.records.clear();
      item.message =
          "The update failed for all features since the following feature had an error: " +
          item.message;
      out.reply.items = {std::move(item)};
      return out;
    }
    out.reply.items.push_back(std::move(item));
  }
  if (command.validate_only) out.records.clear();
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const SetFeature& record, LogIndex index) {
  if (record.name.empty() || record.level < 0) return false;
  // The lower levels did not record which topics were placed manually.
  if (record.name == kFormatVersion && record.level >= 3 &&
      feature_level(*this, kFormatVersion) < 3)
    for (const auto& [name, id] : names_) topics_.edit(id)->placement = TopicPlacement::kUnrecorded;
  settings_.features[record.name] = record.level;
  settings_.features_revision = index.value;
  return true;
}

void add_update_features(CommandTable& table) {
  const auto update = [](auto& self, auto& walk) {
    using Type = UpdateFeaturesCommand::Type;
    walk("name", self.name);
    walk("level", self.level);
    walk.one_of("type", self.type, Type::kUpgrade, Type::kUnsafeDowngrade);
  };
  table.command<UpdateFeaturesCommand>(11, decide_update_features,
                                       [update](auto& self, auto& walk) {
                                         walk("validate_only", self.validate_only);
                                         walk.each("updates", self.updates, update);
                                       });
  table.record<SetFeature>(11, 3, [](auto& self, auto& walk) {
    walk("name", self.name);
    walk("level", self.level);
  });
}

}  // namespace taffrail
