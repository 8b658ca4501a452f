// The layouts that the records and the messages about mirrors share (controller/fields.h).
#pragma once

#include "controller/command_table.h"
#include "controller/mirror/records.h"

namespace taffrail {

inline constexpr auto kTopicMirrorFields = [](auto& self, auto& walk) {
  walk.one_of("role", self.role, MirrorRole::kWritable, MirrorRole::kFollowing);
  walk("serial", self.serial);
  walk("since", self.since);
  walk("mirror", self.mirror);
  walk("source_cluster", self.source_cluster);
  walk("source_topic", self.source_topic);
  walk("source_id", self.source_id);
  walk("first_offsets", self.first_offsets);
  walk("has_own_retention", self.has_own_retention);
  walk("is_paused", self.is_paused);
  walk("is_promoting", self.is_promoting);
  walk("resumed", self.resumed);
  walk("gap_accepted", self.gap_accepted);
  walk("promoted_at", self.promoted_at);
  walk("was_forced", self.was_forced);
  walk("sealed_for", self.sealed_for);
  walk("seal_token", self.seal_token);
};

inline constexpr auto kSourceIdentityFields = [](auto& self, auto& walk) {
  walk("cluster", self.cluster);
  walk("is_taffrail", self.is_taffrail);
  walk("generation", self.generation);
};

inline constexpr auto kMirrorRecordFields = [](auto& self, auto& walk) {
  walk("name", self.spec.name);
  walk("source", self.spec.source);
  walk("topics", self.spec.topics);
  walk("exclude", self.spec.exclude);
  walk("groups", self.spec.groups);
  walk("prefix", self.spec.prefix);
  walk.one_of("from", self.spec.from, MirrorFrom::kStart, MirrorFrom::kFork);
  walk("has_own_retention", self.spec.has_own_retention);
  walk("copies_access", self.spec.copies_access);
  walk("rate_bytes", self.spec.rate_bytes);
  kSourceIdentityFields(self.source, walk);
  walk("serial", self.serial);
  walk("has_begun", self.has_begun);
  walk("is_paused", self.is_paused);
  walk("was_promoted", self.was_promoted);
  walk("is_finished", self.is_finished);
};

/// The part of a MirrorAccess that a backup holds too.
inline constexpr auto kCopiedAccessFields = [](auto& self, auto& walk) {
  walk("is_known", self.is_known);
  walk("has_keys", self.has_keys);
  walk.each("rules", self.rules, kRuleFields);
  walk.each("quotas", self.quotas,
            [](auto& one, auto& in_one) { in_one.quota("quota", one.entity, one.values); });
  walk.each("users", self.users, [](auto& one, auto& in_one) {
    in_one("user", one.user);
    in_one.number("hash", one.hash);
    in_one("keys", one.keys);
  });
  walk.each("logouts", self.logouts, [](auto& one, auto& in_one) {
    in_one("principal", one.principal);
    in_one("time", one.now);
  });
};

}  // namespace taffrail
