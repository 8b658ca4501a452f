#include "group/consumer/assignor.h"

#include <algorithm>
#include <deque>
#include <tuple>
#include <utility>

#include "base/check.h"

namespace taffrail::group {
namespace {

struct One {
  TopicId topic;
  int32_t partition = 0;
  auto operator<=>(const One&) const = default;
};

void give(PartitionSet& to, const One& one) {
  auto& list = to[one.topic];
  const auto at = std::ranges::lower_bound(list, one.partition);
  CHECK(at == list.end() || *at != one.partition, "I-G1 a partition is given once");
  list.insert(at, one.partition);
}

size_t count(const PartitionSet& set) {
  size_t all = 0;
  for (const auto& [topic, partitions] : set) all += partitions.size();
  return all;
}

bool same_topics(const AssignorMembers& members) {
  const std::set<TopicId>* first = nullptr;
  for (const auto& [id, member] : members) {
    if (first == nullptr) first = member.topics;
    if (member.topics != first && *member.topics != *first) return false;
  }
  return true;
}

/// The partitions that members keep: those that exist and are still subscribed, each with one
/// owner.
class Kept {
 public:
  Kept(const AssignorMembers& members, const AssignorTopics& topics) : topics_(topics) {
    for (const auto& [id, member] : members) {
      PartitionSet& kept = out[id];
      for (const auto& [topic, partitions] : member.had) {
        const auto it = topics.find(topic);
        if (it == topics.end() || !member.topics->contains(topic)) continue;
        for (const int32_t partition : partitions)
          if (partition >= 0 && partition < it->second && taken_.insert({topic, partition}).second)
            kept[topic].push_back(partition);
      }
    }
  }
  /// By topic, then number.
  std::deque<One> unassigned() const {
    std::deque<One> rest;
    for (const auto& [topic, partitions] : topics_)
      for (int32_t p = 0; p < partitions; ++p)
        if (!taken_.contains({topic, p})) rest.push_back({topic, p});
    return rest;
  }

  Assignment out;

 private:
  const AssignorTopics& topics_;
  std::set<One> taken_;
};

// All members have the same subscription: each gets the quota, and some get one more.
Assignment uniform_for_all(const AssignorMembers& members, const AssignorTopics& topics) {
  AssignorTopics read;
  for (const auto& [topic, partitions] : topics)
    if (members.begin()->second.topics->contains(topic)) read.emplace(topic, partitions);
  size_t total = 0;
  for (const auto& [topic, partitions] : read) total += static_cast<size_t>(partitions);
  const size_t quota = total / members.size();
  size_t extra = total % members.size();
  size_t left = members.size();

  Kept kept(members, read);
  std::deque<One> rest = kept.unassigned();
  std::vector<std::pair<std::string, size_t>> short_of;
  for (const auto& [id, member] : members) {
    size_t space = quota + (extra > 0 ? 1 : 0);
    const bool one_more = extra > 0;
    if (one_more) --extra;
    PartitionSet slim;
    for (auto& [topic, partitions] : kept.out[id]) {
      for (const int32_t partition : partitions) {
        if (space == 0) {
          rest.push_back({topic, partition});
          continue;
        }
        slim[topic].push_back(partition);
        --space;
      }
    }
    kept.out[id] = std::move(slim);
    // Leave the extra partition to members that already have one, as long as enough members remain.
    if (one_more && space > 0 && left > extra + 1) {
      --space;
      ++extra;
    }
    --left;
    if (space > 0) short_of.push_back({id, space});
  }
  for (const auto& [id, space] : short_of) {
    CHECK(space <= rest.size(), "the quotas add up to the partitions");
    for (size_t i = 0; i < space; ++i) {
      give(kept.out[id], rest.front());
      rest.pop_front();
    }
  }
  CHECK(rest.empty(), "I-G1 every partition has an owner");
  return std::move(kept.out);
}

/// For each topic that exists and is read, the places of its subscribers in `members`, in order.
using Readers = std::map<TopicId, std::vector<size_t>>;
Readers readers_of(const std::vector<const AssignorMember*>& members,
                   const AssignorTopics& topics) {
  Readers readers;
  for (size_t i = 0; i < members.size(); ++i) {
    auto next = readers.begin();
    for (const TopicId& topic : *members[i]->topics) {
      const auto place = readers.try_emplace(next, topic);
      place->second.push_back(i);
      next = std::next(place);
    }
  }
  std::erase_if(readers, [&](const auto& topic) { return !topics.contains(topic.first); });
  return readers;
}

/// What each member has, for subscriptions that differ. Members are numbered in the order of their
/// ids.
class Loads {
 public:
  explicit Loads(Assignment& assignment) {
    for (auto& [id, set] : assignment) {
      sets_.push_back(&set);
      load_.push_back(count(set));
    }
  }
  size_t of(size_t member) const { return load_[member]; }
  bool has(size_t member, const TopicId& topic) const { return sets_[member]->contains(topic); }
  void add(size_t member, const One& one) {
    give(*sets_[member], one);
    ++load_[member];
  }
  /// Moves the last partition of `topic`.
  void move(const TopicId& topic, size_t from, size_t to) {
    CHECK(of(from) > of(to) + 1, "each move narrows a difference, so that moving ends");
    std::vector<int32_t>& list = sets_[from]->at(topic);
    add(to, {topic, list.back()});
    list.pop_back();
    if (list.empty()) sets_[from]->erase(topic);
    --load_[from];
  }

 private:
  std::vector<PartitionSet*> sets_;
  std::vector<size_t> load_;
};

// Fills the least loaded members first. Members with equal load take turns.
void deal(const TopicId& topic, const std::vector<int32_t>& partitions, std::vector<size_t> readers,
          Loads& loads) {
  CHECK(!readers.empty(), "only topics that somebody reads are dealt");
  // No more members than partitions get one.
  const size_t few = std::min(readers.size(), partitions.size());
  std::ranges::partial_sort(readers, readers.begin() + static_cast<std::ptrdiff_t>(few), {},
                            [&](size_t member) { return std::pair(loads.of(member), member); });
  readers.resize(few);
  size_t level = 1;
  size_t next = 0;
  for (const int32_t partition : partitions) {
    if (next == level) next = 0;
    if (next == 0)
      while (level < readers.size() && loads.of(readers[level]) <= loads.of(readers[0])) ++level;
    loads.add(readers[next++], {topic, partition});
  }
}

// Moves one partition from the topic's most loaded subscriber to the least loaded. False if that
// would not help.
bool level_out(const TopicId& topic, const std::vector<size_t>& readers, Loads& loads) {
  const size_t least = std::ranges::min(readers, {}, [&](size_t one) { return loads.of(one); });
  std::optional<size_t> most;
  for (const size_t one : readers)
    if (loads.of(one) > (most ? loads.of(*most) : loads.of(least) + 1) && loads.has(one, topic))
      most = one;
  if (most) loads.move(topic, *most, least);
  return most.has_value();
}

Assignment uniform_for_each(const AssignorMembers& members, const AssignorTopics& topics) {
  constexpr int kRounds = 16;
  std::vector<const AssignorMember*> by_id;
  for (const auto& [id, member] : members) by_id.push_back(&member);
  const Readers readers = readers_of(by_id, topics);
  AssignorTopics read;
  for (const auto& [topic, who] : readers) read.emplace(topic, topics.at(topic));

  Kept kept(members, read);
  std::map<TopicId, std::vector<int32_t>> rest;
  for (const One& one : kept.unassigned()) rest[one.topic].push_back(one.partition);
  // The hardest first: many partitions for few readers.
  std::vector<TopicId> order;
  for (const auto& [topic, partitions] : rest) order.push_back(topic);
  std::sort(order.begin(), order.end(), [&](const TopicId& a, const TopicId& b) {
    const auto na = static_cast<uint64_t>(read.at(a)) * readers.at(b).size();
    const auto nb = static_cast<uint64_t>(read.at(b)) * readers.at(a).size();
    if (na != nb) return na > nb;
    return std::tuple(readers.at(a).size(), a) < std::tuple(readers.at(b).size(), b);
  });
  Loads loads(kept.out);
  for (const TopicId& topic : order) deal(topic, rest.at(topic), readers.at(topic), loads);
  bool moved = true;
  for (int round = 0; round < kRounds && moved; ++round) {
    moved = false;
    for (const auto& [topic, who] : readers)
      while (who.size() > 1 && level_out(topic, who, loads)) moved = true;
  }
  return std::move(kept.out);
}

}  // namespace

Assignment assign_uniform(const AssignorMembers& members, const AssignorTopics& topics) {
  if (members.empty()) return {};
  return same_topics(members) ? uniform_for_all(members, topics)
                              : uniform_for_each(members, topics);
}

Assignment assign_range(const AssignorMembers& members, const AssignorTopics& topics) {
  Assignment out;
  // Static members first, by their instances: their ids change when they come back.
  std::vector<std::tuple<bool, std::string, std::string>> order;
  for (const auto& [id, member] : members)
    order.push_back({!member.instance, member.instance.value_or(id), id});
  std::ranges::sort(order);
  std::vector<const AssignorMember*> in_order;
  std::vector<PartitionSet*> sets;
  for (const auto& [dynamic, name, id] : order) {
    in_order.push_back(&members.at(id));
    sets.push_back(&out[id]);
  }
  for (const auto& [topic, readers] : readers_of(in_order, topics)) {
    const int32_t partitions = topics.at(topic);
    const auto n = static_cast<int32_t>(readers.size());
    int32_t next = 0;
    for (int32_t i = 0; i < n; ++i) {
      const int32_t end = next + partitions / n + (i < partitions % n ? 1 : 0);
      for (; next < end; ++next) (*sets[readers[static_cast<size_t>(i)]])[topic].push_back(next);
    }
    CHECK(next == partitions, "I-G1 every partition has an owner");
  }
  return out;
}

Assignment assign(std::string_view assignor, const AssignorMembers& members,
                  const AssignorTopics& topics) {
  return assignor == "range" ? assign_range(members, topics) : assign_uniform(members, topics);
}

}  // namespace taffrail::group
