#include "sim/kafka/operator/metadata_audit.h"

#include <algorithm>

#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/operator/desk_limits.h"

namespace taffrail::sim {
namespace {

using protocol::ErrorCode;

// Names the first fact in which `is` differs from `wanted`; empty if there is none.
std::string fact_difference(const MetadataFacts& wanted, const MetadataFacts& is) {
  const auto fits = [](char a, char b) { return a == b || a == '?'; };
  for (const auto& [name, value] : wanted) {
    const auto found = is.find(name);
    if (found == is.end()) return "lacks " + name;
    if (!std::ranges::equal(value, found->second, fits))
      return fmt::format("has {} = {} instead of {}", name, found->second, value);
  }
  for (const auto& [name, value] : is)
    if (!wanted.contains(name)) return fmt::format("has {} = {}", name, value);
  return {};
}

// The planner moves the partitions of any topic.
MetadataFacts operators_own(MetadataFacts facts) {
  std::erase_if(facts, [](const auto& fact) {
    const std::string& name = fact.first;
    return name.contains("/partition") ||
           !(name.contains(kDesk) || name.ends_with(kDeskTopicConfig) ||
             name.ends_with(kDeskBrokerConfig));
  });
  return facts;
}

Subject metadata_entries(LogIndex first, LogIndex last) {
  return subject::entries(kMetadataPartition.text(), first.value, last.value);
}

class OrderJudge {
 public:
  explicit OrderJudge(const MetadataStates& states) : states_(states) {
    for (const auto& [index, state] : states) facts_[index] = facts_of(state.first);
  }

  std::optional<Violation> check_response(const SentOrder& sent) const {
    const char* rule = *sent.code == ErrorCode::kNone ? "not-refused" : "wrongly-refused";
    std::string truth;
    for (LogIndex at = sent.first; at <= sent.last; at = at + 1) {
      if (!states_.contains(at)) return std::nullopt;
      const Ruling ruling = rule_on(sent.order, at);
      if (ruling.refusals.contains(*sent.code) || ruling.tolerated.contains(*sent.code))
        return std::nullopt;
      if (!ruling.refusals.empty() || *sent.code != ErrorCode::kNone) {
        if (truth.empty())
          truth = fmt::format("calls for {}", protocol::error_name(ruling.refusals.empty()
                                                                       ? ErrorCode::kNone
                                                                       : *ruling.refusals.begin()));
        continue;
      }
      if (ruling.facts == facts_.at(at) || (at < sent.last && causes(sent.order, at + 1)))
        return std::nullopt;
      if (at == sent.last && rule == std::string_view("false-ack")) break;
      rule = "false-ack";
      truth = fact_difference(ruling.facts, facts_.at(sent.last));
    }
    const std::string answer = fmt::format("answers {} to the request to {}",
                                           protocol::error_name(*sent.code), sent.order.text);
    return violated(rule, "{} {}, but the metadata {}", broker_name(sent.broker), answer, truth)
        .about(metadata_entries(sent.first, sent.last))
        .seen(fmt::format("the metadata at entry {}", sent.last.value), truth,
              states_.at(sent.last).second)
        .seen(broker_name(sent.broker), answer, sent.answered);
  }

  // A change uses up the fitting request that ends first.
  std::optional<Violation> check_changes(const std::deque<SentOrder>& orders,
                                         bool others_delete_rules) const {
    std::vector<const SentOrder*> unused;
    for (const SentOrder& sent : orders) unused.push_back(&sent);
    std::ranges::stable_sort(unused, {}, &SentOrder::last);
    MetadataFacts before;
    for (const auto& [at, facts] : facts_) {
      MetadataFacts own = operators_own(facts);
      // A broker's configs leave with it, and the access clients delete rules by wide filters.
      std::erase_if(before, [&, &all = facts](const auto& fact) {
        const std::string owner = fact.first.substr(0, fact.first.find('/'));
        // The access clients send AlterConfigs, which replaces all configs of their topics.
        if (owner.starts_with("topic zone-")) return !own.contains(fact.first);
        // Other clients delete their own topics, and the operator's configs go with them.
        if (owner.starts_with("topic "))
          return !owner.contains(kDesk) && !all.contains(owner + "/size");
        if (owner.starts_with("rule ")) return others_delete_rules && !own.contains(fact.first);
        return owner.starts_with("broker ") && owner != "broker " && !all.contains(owner + "/vote");
      });
      const std::string change = fact_difference(before, own);
      before = std::move(own);
      if (change.empty() || !facts_.contains(at - 1)) continue;
      const auto cause = std::ranges::find_if(unused, [&, index = at](const SentOrder* sent) {
        return sent->first < index && index <= sent->last && causes(sent->order, index);
      });
      if (cause == unused.end())
        return violated("unasked-change",
                        "after entry {} the metadata {}, which no open request asks for", at.value,
                        change)
            .about(metadata_entries(at, at))
            .seen("the metadata", change, states_.at(at).second);
      unused.erase(cause);
    }
    return std::nullopt;
  }

 private:
  Ruling rule_on(const Order& order, LogIndex at) const {
    Ruling ruling{states_.at(at).first, facts_.at(at)};
    order.model(ruling);
    ruling.refuse_if(breaks_desk_limits(facts_.at(at), ruling.facts), ErrorCode::kPolicyViolation);
    ruling.refuse_if(order.flaw != ErrorCode::kNone, order.flaw);
    if (order.validates_only || !ruling.refusals.empty()) ruling.facts = facts_.at(at);
    return ruling;
  }

  bool causes(const Order& order, LogIndex entry) const {
    return facts_.contains(entry) &&
           fact_difference(rule_on(order, entry - 1).facts, facts_.at(entry)).empty();
  }

  const MetadataStates& states_;
  std::map<LogIndex, MetadataFacts> facts_;
};

}  // namespace

std::optional<Violation> audit_orders(const MetadataStates& states,
                                      const std::deque<SentOrder>& orders,
                                      bool others_delete_rules) {
  if (orders.empty()) return std::nullopt;
  const OrderJudge judge(states);
  for (const SentOrder& sent : orders)
    if (auto wrong = sent.code ? judge.check_response(sent) : std::nullopt) return wrong;
  return judge.check_changes(orders, others_delete_rules);
}

}  // namespace taffrail::sim
