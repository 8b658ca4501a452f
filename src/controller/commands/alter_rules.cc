// CreateAcls and DeleteAcls.
#include <fmt/core.h>

#include <set>

#include "controller/command_table.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

// The leader decides a command without a pause. This allows for some tens of milliseconds.
constexpr size_t kFilterStepsMax = 1'000'000;

Decision decide_create_rules(const ClusterImage& image, const CreateRulesCommand& command,
                             const DecisionContext&) {
  Decision out;
  std::set<security::Rule> added;
  size_t text_bytes = image.rules().text_bytes();
  for (const security::Rule& rule : command.rules) {
    ItemReply& item = out.reply.items.emplace_back();
    if (auto refusal = refuse_below_level_3(image)) {
      refuse(item, *std::move(refusal));
    } else if (auto why = why_invalid(rule)) {
      refuse(item, ErrorCode::kInvalidRequest, *std::move(why));
    } else if (image.rules().contains(rule) || added.contains(rule)) {
      continue;
    } else if (image.rules().size() + added.size() >= kRulesMax ||
               text_bytes + text_bytes_of(rule) > kRulesTextMax) {
      refuse(item, ErrorCode::kPolicyViolation,
             fmt::format("A cluster holds at most {} ACLs, with {} bytes of names.", kRulesMax,
                         kRulesTextMax));
    } else {
      added.insert(rule);
      text_bytes += text_bytes_of(rule);
      out.records.push_back(AddRule{rule});
    }
  }
  return out;
}

// Every filter is matched against the rules as they were before the request, as in Kafka.
Decision decide_delete_rules(const ClusterImage& image, const DeleteRulesCommand& command,
                             const DecisionContext&) {
  Decision out;
  std::set<security::Rule> removed;
  size_t steps = 0;
  size_t listed = 0;
  size_t listed_bytes = 0;
  for (const security::RuleFilter& filter : command.filters) {
    ItemReply& item = out.reply.items.emplace_back();
    if (auto refusal = refuse_below_level_3(image)) {
      refuse(item, *std::move(refusal));
      continue;
    }
    if (auto why = why_invalid(filter)) {
      refuse(item, ErrorCode::kInvalidRequest, *std::move(why));
      continue;
    }
    if (steps > kFilterStepsMax) {
      refuse(item, ErrorCode::kPolicyViolation,
             "The request has too many filters without a principal or a name. Send it in parts.");
      continue;
    }
    std::vector<security::Rule> found = image.rules().matching(filter, &steps);
    size_t found_bytes = 0;
    for (const security::Rule& rule : found) found_bytes += text_bytes_of(rule);
    if (listed + found.size() > kRulesDeletedMax || listed_bytes + found_bytes > 6_MiB) {
      refuse(item, ErrorCode::kPolicyViolation,
             fmt::format("One request deletes at most {} ACLs, with 6 MiB of names. Use narrower "
                         "filters.",
                         kRulesDeletedMax));
      continue;
    }
    listed += found.size();
    listed_bytes += found_bytes;
    for (const security::Rule& rule : found)
      if (removed.insert(rule).second) out.records.push_back(RemoveRule{rule});
    item.rules = std::move(found);
  }
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const AddRule& record, LogIndex index) {
  if (!rules_.add(record.rule)) return false;
  rules_revision_ = index.value;
  return true;
}

bool ClusterImage::apply_one(const RemoveRule& record, LogIndex index) {
  if (!rules_.remove(record.rule)) return false;
  rules_revision_ = rules_.size() == 0 ? 0 : index.value;
  return true;
}

void add_alter_rules(CommandTable& table) {
  table.command<CreateRulesCommand>(17, decide_create_rules, [](auto& self, auto& walk) {
    walk.each("rules", self.rules, kRuleFields);
  });
  table.command<DeleteRulesCommand>(18, decide_delete_rules, [](auto& self, auto& walk) {
    walk.each("filters", self.filters, kRuleFields);
  });
  const auto one_rule = [](auto& self, auto& walk) { kRuleFields(self.rule, walk); };
  table.record<AddRule>(16, 5, one_rule);
  table.record<RemoveRule>(17, 5, one_rule);
}

}  // namespace taffrail
