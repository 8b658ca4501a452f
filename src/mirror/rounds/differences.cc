#include "mirror/rounds/differences.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/internal_topics.h"
#include "base/text/strings.h"
#include "controller/mirror/denials.h"
#include "controller/mirror/filters.h"
#include "security/identity.h"

namespace taffrail::mirror {
namespace {

constexpr size_t kDifferencesOfKindMax = 1000;

/// The elements of `some` that `others` lacks.
template <class T>
std::vector<T> only_in(const std::set<T>& some, const std::set<T>& others) {
  std::vector<T> rest;
  std::ranges::set_difference(some, others, std::back_inserter(rest));
  return rest;
}

bool has_rule_for(const std::vector<security::Rule>& rules, const std::string& topic) {
  return std::ranges::any_of(rules, [&](const security::Rule& rule) {
    return rule.type == security::ResourceType::kTopic &&
           (rule.pattern == security::PatternType::kPrefixed
                ? topic.starts_with(rule.name)
                : rule.name == topic || rule.name == "*");
  });
}

class SiteComparison {
 public:
  SiteComparison(const MirrorRecord& mirror, const SiteDescription& source,
                 const SiteDescription& here, const std::optional<std::set<std::string>>& only)
      : mirror_(mirror), source_(source), here_(here), only_(only) {}

  std::vector<MirrorDifference> run() && {
    compare_topics();
    if (!mirror_.is_finished) {
      if (!mirror_.spec.groups.empty()) compare_groups();
      compare_access();
    }
    return sorted_and_bounded();
  }

 private:
  using Effect = MirrorDifference::Effect;
  using Topic = SiteDescription::Topic;
  using Group = SiteDescription::Group;
  using Position = SiteDescription::Position;
  using enum MirrorDifference::Effect;
  using enum SiteDescription::Position::Origin;

  template <class... Args>
  void add(Effect effect, std::string name, fmt::format_string<Args...> text, Args&&... args) {
    found_.push_back({effect, std::move(name), fmt::format(text, std::forward<Args>(args)...)});
  }
  static Effect effect_of(const Unknown& unknown) { return unknown.lasts ? kRefuses : kWaits; }
  std::string local(const std::string& topic) const { return mirror_.spec.prefix + topic; }
  std::string records_of(const std::string& topic) const {
    return topic == security::kSchemasTopic ? "schemas" : "records:" + local(topic);
  }
  bool concerns(const std::string& topic) const { return !only_ || only_->contains(topic); }
  bool is_own(const Topic& topic) const { return topic.role.mirror == mirror_.spec.name; }
  bool follows_us(const Topic& theirs) const {
    return theirs.role.role == MirrorRole::kFollowing &&
           theirs.role.source_cluster == here_.cluster;
  }
  static const Topic* find(const SiteDescription& site, const std::string& name) {
    const auto found = site.topics.find(name);
    return found == site.topics.end() ? nullptr : &found->second;
  }

  void compare_topics() {
    for (const auto& [name, ours] : here_.topics) {
      if (!concerns(name) || !is_own(ours) || ours.role.role != MirrorRole::kFollowing) continue;
      const Topic* theirs = find(source_, name);
      if (theirs != nullptr && theirs->id == ours.role.source_id)
        compare_copy(name, *theirs, ours);
      else
        add(kWaits, "",
            "The source does not list topic {0}. If it exists, grant the login Describe and Read. "
            "If it "
            "was deleted, delete the copy, or keep it with `taffrail mirror promote {1} --topics "
            "{0} --force --yes`.",
            local(name), mirror_.spec.name);
    }
    for (const auto& [name, theirs] : source_.topics) {
      if (!concerns(name)) continue;
      const Topic* ours = find(here_, name);
      if (ours == nullptr || !is_own(*ours) || ours->role.source_id != theirs.id)
        compare_uncopied(name, theirs, ours);
      else if (ours->role.role != MirrorRole::kFollowing)
        compare_promoted(name, theirs, *ours);
    }
  }

  void compare_uncopied(const std::string& name, const Topic& theirs, const Topic* ours) {
    if (!theirs.is_selected) {
      if (mirror_.is_finished || !mirror_.spec.prefix.empty()) return;
      if (name == security::kSchemasTopic)
        add(kWarns, "schemas",
            "The mirror does not copy _schemas, so only the source's registry knows the ids in the "
            "copied records.");
      else if (name.starts_with("__") && !is_internal_topic(name) && name != "__share_group_state")
        add(kWarns, records_of(name), "Topic {} is never copied, because its name begins with __.",
            name);
    } else if (mirror_.is_finished) {
      // A forgotten program may create a topic. A later mirror may have copied one of ours.
      if (theirs.role.role == MirrorRole::kSealed || theirs.role.source_cluster == here_.cluster ||
          (ours != nullptr && ours->role.source_id == theirs.id))
        return;
      add(theirs.unknown ? kWarns : kRefuses, "stranded:" + name, "Topic {} {} at the old source.",
          name,
          ours == nullptr ? "exists only"
          : is_own(*ours) ? "was created again"
                          : "has other records than its namesake here, and they are only");
    } else if (ours == nullptr && here_.refused_topics.contains(name)) {
      add(kRefuses, records_of(name), "{}", here_.refused_topics.at(name));
    } else if (ours == nullptr) {
      add(theirs.unknown ? effect_of(*theirs.unknown) : kWaits, records_of(name),
          "Topic {} has no copy yet.", local(name));
    } else {
      add(kRefuses, records_of(name),
          "Topic {} is not copied, because {} has its name here. Delete that topic, or add the "
          "mirror again with its present options, and exclude the name.",
          local(name), is_own(*ours) ? "the copy of an earlier topic" : "another topic");
    }
  }

  void compare_promoted(const std::string& name, const Topic& theirs, const Topic& ours) {
    const bool has_followed = theirs.role.source_id == ours.id;
    if (follows_us(theirs)) return;
    if (ours.role.role == MirrorRole::kSealed && !mirror_.is_finished &&
        theirs.role.role != MirrorRole::kFollowing)
      return add(kRefuses, records_of(name),
                 "Topic {} is sealed here, and does not follow the source. Save its records and "
                 "delete it, as `taffrail mirror add --rejoin` describes.",
                 local(name));
    // A planned promotion leads back to a source that has followed this topic since.
    if (has_followed && ours.role.role == MirrorRole::kSealed) return;
    promoted_.emplace(name, &ours);
    bool is_known = !theirs.unknown;
    for (size_t i = 0; i < theirs.partitions.size(); ++i) {
      const Offset fork = i < ours.partitions.size() ? ours.partitions[i].fork : Offset(0);
      const Offset end = theirs.partitions[i].end;
      is_known = is_known && fork != kNoOffset && end != kNoOffset;
      if (fork == kNoOffset || end <= fork) continue;
      return add(kRefuses, "stranded:" + local(name),
                 "Partition {}-{} was promoted at offset {}, but ends at {} in the source{}.",
                 local(name), i, fork.value, end.value,
                 has_followed && theirs.role.role == MirrorRole::kWritable
                     ? ". After a takeover, run `taffrail mirror add --rejoin` on the old primary"
                     : "");
    }
    if (!is_known)
      add(kWarns, "stranded:" + local(name),
          "It is unknown whether the source has taken records of topic {} since its promotion.",
          local(name));
  }

  void compare_copy(const std::string& name, const Topic& theirs, const Topic& ours) {
    if (ours.role.is_paused)
      return add(kRefuses, "", "Topic {} is paused; resume it first.", local(name));
    for (const SiteDescription::Partition& partition : ours.partitions)
      if (!partition.stop.empty())
        return add(kRefuses, "", "Topic {} has stopped, and only --force promotes it: {}",
                   local(name), partition.stop);
    following_.emplace(name, &theirs);
    if (theirs.unknown)
      return add(effect_of(*theirs.unknown), "", "Topic {} cannot be read from the source: {}.",
                 name, theirs.unknown->why);
    if (theirs.partitions.size() != ours.partitions.size())
      return add(kWaits, "", "Topic {} has {} partitions here, and {} at the source.", local(name),
                 ours.partitions.size(), theirs.partitions.size());
    const auto first_where = [&](auto differs) {
      size_t index = 0;
      while (index < ours.partitions.size() &&
             !differs(theirs.partitions[index], ours.partitions[index]))
        ++index;
      return index < ours.partitions.size() ? std::optional(index) : std::nullopt;
    };
    using P = const SiteDescription::Partition&;
    if (const auto i =
            first_where([](P a, P b) { return std::min(a.start, b.start) == kNoOffset; }))
      return add(kWaits, "", "Partition {}-{} has not been described {}.", local(name), *i,
                 ours.partitions[*i].start == kNoOffset ? "here" : "by the source");
    if (const auto i = first_where([](P a, P b) { return a.end > b.end; }))
      add(kWaits, "", "Partition {}-{} ends at offset {} here, and at {} in the source.",
          local(name), *i, ours.partitions[*i].end.value, theirs.partitions[*i].end.value);
    else if (const auto j = first_where([](P a, P b) { return a.end < b.end; }))
      add(kWaits, "",
          "Partition {}-{} is still being written at the source, or has lost records there.",
          local(name), *j);
    if (const auto i = first_where([](P a, P b) { return b.start < std::min(a.start, b.end); }))
      add(ours.keeps_deleted ? kWarns : kWaits, "deletions:" + local(name),
          "Partition {}-{} has records from offset {}, which the source has deleted below {}.",
          local(name), *i, ours.partitions[*i].start.value, theirs.partitions[*i].start.value);
    const bool is_registry = name == security::kSchemasTopic;
    if (const auto i = first_where([](P a, P b) { return b.missed_end > a.start; });
        i && (is_registry || mirror_.spec.from != MirrorFrom::kFork))
      add(is_registry ? kRefuses : kWarns, records_of(name),
          "Only the source has the records of {}-{} before offset {}.{}", local(name), *i,
          ours.partitions[*i].missed_end.value,
          is_registry
              ? " Their ids would be given to other schemas. Delete the copy, so that it is "
                "copied whole."
              : "");
    if (is_registry && source_.first_schema_id > here_.first_schema_id)
      add(kWaits, "schemas", "The source gives out schema ids from {}, and this cluster from {}.",
          source_.first_schema_id, here_.first_schema_id);
    if (ours.role.gap_accepted > 0)
      add(kWarns, records_of(name),
          "Topic {} has an accepted gap, so it may lack records or keep deleted keys.",
          local(name));
  }

  void compare_groups() {
    if (following_.empty() && promoted_.empty()) return;
    for (const SiteDescription* site : {&source_, &here_})
      if (const auto& unknown = site->unknown_groups)
        return add(effect_of(*unknown), "offsets", "The groups {} cannot be read: {}.",
                   site == &here_ ? "here" : "of the source", unknown->why);
    static const Group kNone;
    for (const auto& [name, theirs] : source_.groups) {
      const auto ours = here_.groups.find(name);
      compare_group(name, theirs, ours == here_.groups.end() ? kNone : ours->second);
    }
    for (const auto& [name, ours] : here_.groups)
      if (!source_.groups.contains(name)) compare_group(name, kNone, ours);
  }

  /// Adds only the gravest difference of the group.
  void compare_group(const std::string& name, const Group& theirs, const Group& ours) {
    std::optional<MirrorDifference> worst;
    const auto offer = [&](Effect effect, const std::string& text) {
      if (!worst || effect > worst->effect)
        worst = {effect, "offsets:" + name,
                 fmt::format("{} {} {}", theirs.is_queue || ours.is_queue ? "Queue" : "Group", name,
                             text)};
    };
    const auto is_copied = [&](const std::string& topic) { return following_.contains(topic); };
    if (theirs.has_members && std::ranges::any_of(theirs.topics, is_copied))
      offer(kWaits, "still has members at the source.");
    for (const auto& [topic, unknown] : theirs.unknown)
      if (topic.empty() || is_copied(topic))
        offer(effect_of(unknown), fmt::format("cannot be read from the source: {}.", unknown.why));
    const auto is_known = [&](const std::string& topic) {
      return is_copied(topic) && !theirs.unknown.contains("") && !theirs.unknown.contains(topic);
    };
    for (const auto& [at, position] : theirs.positions) {
      if (promoted_.contains(at.topic) && has_stayed_behind(at, position.offset, ours))
        offer(kRefuses, fmt::format("has gone on to offset {} of {} at the source since that topic "
                                    "was promoted. Set its offset here, or it repeats records.",
                                    position.offset.value, at.text()));
      if (!is_known(at.topic)) continue;
      const auto& partitions = following_.at(at.topic)->partitions;
      if (at.partition < 0 || at.partition >= std::ssize(partitions)) continue;
      const auto held = ours.positions.find(at);
      compare_position(at, position.offset, partitions[static_cast<size_t>(at.partition)], ours,
                       held == ours.positions.end() ? nullptr : &held->second, offer);
    }
    for (const auto& [at, position] : ours.positions) {
      if (!is_known(at.topic) || position.origin == kLocal || theirs.positions.contains(at))
        continue;
      // The queues of a topic can only be dropped together.
      const bool will_go = position.origin == kCopied && ours.is_selected && !is_in_use(ours) &&
                           !(ours.is_queue && theirs.topics.contains(at.topic));
      offer(will_go ? kWaits : kWarns,
            fmt::format("has an offset in {} here that the mirror does not find at the source.{}",
                        local(at.text()),
                        will_go ? ""
                                : " If it was deleted there, delete it here too, or the group "
                                  "skips records."));
    }
    if (worst) found_.push_back(*std::move(worst));
  }

  bool has_stayed_behind(const client::TopicPartition& at, Offset theirs, const Group& ours) const {
    const auto held = ours.positions.find(at);
    const auto& partitions = promoted_.at(at.topic)->partitions;
    return held != ours.positions.end() && held->second.origin == kCopied &&
           held->second.offset != kNoOffset && at.partition < std::ssize(partitions) &&
           held->second.offset <
               std::min(theirs, partitions[static_cast<size_t>(at.partition)].fork);
  }

  static bool is_in_use(const Group& ours) {
    return ours.has_members || std::ranges::any_of(ours.positions, [](const auto& one) {
             return one.second.origin == kLocal;
           });
  }

  void compare_position(const client::TopicPartition& at, Offset theirs,
                        const SiteDescription::Partition& log, const Group& group,
                        const Position* ours, const auto& offer) const {
    // A round lowers an offset to the end, and none counts below the start.
    const auto within_log = [&](Offset offset) {
      return std::max(std::min(offset, log.end), std::min(log.start, log.end));
    };
    const bool is_local = ours != nullptr && ours->origin == kLocal;
    const bool is_known = ours != nullptr && ours->offset != kNoOffset;
    if (is_known && within_log(ours->offset) == within_log(theirs)) return;
    if (ours != nullptr && ours->origin == kCopied && group.is_queue && !group.has_members &&
        group.refusal.empty())
      return;
    const std::string both =
        fmt::format("is at offset {} of {} in the source, and {} here", theirs.value, at.text(),
                    is_known ? fmt::format("at {}", ours->offset.value) : "at none");
    if (is_local && !is_known) return offer(kWaits, "has not reported its start here.");
    // A group has moved correctly if it went on here from where it still stands at the source.
    const Offset replaced = is_local && ours->replaced ? Offset(*ours->replaced) : theirs;
    if (is_local && ours->offset > theirs && replaced != kNoOffset &&
        within_log(replaced) == within_log(theirs))
      return offer(kWarns, both + ". That is right if it has moved here, but not after a trial.");
    if (is_local || (group.has_members && group.refusal.empty()))
      return offer(
          kRefuses,
          fmt::format(
              "{}. It has been used in both clusters, and keeps its offsets here. "
              "If the source's are right, stop it here, and run `taffrail {} rm NAME --yes` "
              "against this cluster. Otherwise delete it at the source.",
              both, group.is_queue ? "queue" : "group"));
    if (group.refusal.empty()) return offer(kWaits, both + ".");
    offer(kRefuses, fmt::format("{}. {}", both, group.refusal));
  }

  void compare_access() {
    const bool is_meant = mirror_.spec.copies_access;
    if (const auto& unknown = source_.unknown_access)
      return add(is_meant ? effect_of(*unknown) : kWarns, "rights",
                 "The users and rules cannot be read from the source: {}.", unknown->why);
    const MirrorAccess& theirs = source_.access;
    if (!theirs.is_known) return;
    if (!here_.enforces_rules && !theirs.rules.empty())
      add(kWarns, "rights:effect",
          "The source has access rules, but this cluster does not enforce any.");
    // Once the copying has ended, either side may have revoked what only the other has.
    const Effect effect = !is_meant ? kWarns : mirror_.was_promoted ? kRefuses : kWaits;
    const std::string advice =
        effect == kRefuses ? " They have not been copied since the first promotion." : "";
    const std::set<security::Rule> there(theirs.rules.begin(), theirs.rules.end());
    const std::set<security::Rule> here(here_.access.rules.begin(), here_.access.rules.end());
    if (const auto rules = only_in(here, there); !rules.empty())
      add(effect, "rights", "Only this cluster has these rules: {}.{}", text_of_rules(rules),
          advice);
    if (const auto rules = only_in(there, here); !rules.empty())
      add(effect, "rights", "Only the source has these rules: {}.{}", text_of_rules(rules), advice);
    compare_users(theirs.has_keys ? effect : kWarns, theirs.has_keys ? advice : "");
    compare_effects(theirs.rules, here);
    find_unlisted_topics(theirs.rules);
  }

  void compare_users(Effect effect, const std::string& advice) {
    const MirrorAccess& theirs = source_.access;
    const auto users_of = [&](const MirrorAccess& access) {
      security::Users users;
      for (const SetCredential& one : access.users)
        users[one.user][one.hash] = one.keys.value_or(security::ScramKeys());
      for (const std::string& kept : theirs.kept_users) users.erase(kept);
      return users;
    };
    const security::Users there = users_of(theirs);
    const security::Users here = users_of(here_.access);
    std::vector<std::string> only_here;
    std::vector<std::string> only_there;
    std::vector<std::string> changed;
    for (const auto& [name, keys] : here)
      if (!there.contains(name)) only_here.push_back(name);
    for (const auto& [name, keys] : there)
      if (!here.contains(name))
        only_there.push_back(name);
      else if (theirs.has_keys && here.at(name) != keys)
        changed.push_back(name);
    std::map<std::string, WallTime> logouts;
    for (const LogOutCommand& one : here_.access.logouts) logouts[one.principal] = one.now;
    std::vector<std::string> logged_out;
    for (const LogOutCommand& one : theirs.logouts)
      if (logouts[one.principal] < one.now) logged_out.push_back(one.principal);
    const auto report = [&](const char* what, const std::vector<std::string>& names) {
      if (!names.empty()) add(effect, "rights", "{}: {}.{}", what, joined_up_to(10, names), advice);
    };
    report("Only this cluster has these users", only_here);
    report("Only the source has these users", only_there);
    report("These users may have other passwords at the source", changed);
    report("Only the source has logged these users out", logged_out);
  }

  /// A source hides the topics that the login may not describe, but their rules may show them.
  void find_unlisted_topics(const std::vector<security::Rule>& rules) {
    std::set<std::string> unlisted;
    for (const security::Rule& rule : rules)
      if (rule.type == security::ResourceType::kTopic && rule.name != "*" && !only_ &&
          rule.pattern == security::PatternType::kLiteral && unlisted.size() <= 100 &&
          !source_.topics.contains(rule.name))
        unlisted.insert(rule.name);
    std::vector<std::string> selected;
    for (const std::string& name : unlisted)
      if (passes_filters(mirror_.spec, name)) selected.push_back(name);
    if (!selected.empty())
      add(kWarns, "records",
          "The source has rules for topics that it does not list: {}. If they exist, the login may "
          "not describe them, and they are not copied.",
          joined_up_to(10, selected));
  }

  /// Equal rules may still decide differently.
  void compare_effects(const std::vector<security::Rule>& there,
                       const std::set<security::Rule>& here) {
    std::vector<security::Rule> wider;
    for (const security::Rule& rule : there)
      if (!mirror_.source.is_taffrail && here.contains(rule) &&
          (rule.host.contains('/') || rule.principal.starts_with("Group:")))
        wider.push_back(rule);
    if (!wider.empty())
      add(kWarns, "rights:effect",
          "These rules act here, but in Apache Kafka a group matches nobody, and before version "
          "4.4 "
          "so does a range of addresses: {}.",
          text_of_rules(wider));
    if (!here_.enforces_rules || source_.may_allow_without_rules == here_.may_allow_without_rules)
      return;
    std::vector<std::string> open;
    for (const auto& [name, topic] : following_)
      if (open.size() <= 10 && !has_rule_for(there, name)) open.push_back(name);
    const bool is_open_here = here_.may_allow_without_rules;
    add(kWarns, "rights:effect",
        "Only {} sets allow.everyone.if.no.acl.found, so users may {} each topic and group that no "
        "rule covers{}{}. The setting here is security.allow_without_rules.",
        is_open_here ? "this cluster" : "the source", is_open_here ? "gain" : "lose",
        open.empty() ? "" : ", such as ", joined(open, ", "));
  }

  std::vector<MirrorDifference> sorted_and_bounded() {
    std::ranges::stable_sort(found_, std::greater(), &MirrorDifference::effect);
    std::map<std::string, std::pair<size_t, Effect>> counts;
    std::vector<MirrorDifference> shown;
    for (MirrorDifference& one : found_) {
      auto& [count, gravest_omitted] = counts[std::string(one.kind())];
      if (count == kDifferencesOfKindMax) gravest_omitted = one.effect;
      if (count++ < kDifferencesOfKindMax) shown.push_back(std::move(one));
    }
    for (const auto& [kind, omitted] : counts)
      if (omitted.first > kDifferencesOfKindMax)
        shown.push_back({omitted.second, kind,
                         fmt::format("{} similar differences are omitted.",
                                     omitted.first - kDifferencesOfKindMax)});
    return shown;
  }

  const MirrorRecord& mirror_;
  const SiteDescription& source_;
  const SiteDescription& here_;
  const std::optional<std::set<std::string>>& only_;
  std::map<std::string, const Topic*> following_;  ///< The source's topics that are being copied.
  std::map<std::string, const Topic*> promoted_;   ///< This cluster's topics that were.
  std::vector<MirrorDifference> found_;
};

}  // namespace

std::vector<MirrorDifference> compare_sites(const MirrorRecord& mirror,
                                            const SiteDescription& source,
                                            const SiteDescription& here,
                                            const std::optional<std::set<std::string>>& only) {
  return SiteComparison(mirror, source, here, only).run();
}

}  // namespace taffrail::mirror
