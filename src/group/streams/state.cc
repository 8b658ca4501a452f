#include "group/streams/state.h"

#include <algorithm>

namespace taffrail::group {
namespace {

// The field of the state, or of a member, that a record sets.
auto& streams_field(auto& state, const StreamsEpochRecord&) { return state.epoch; }
auto& streams_field(auto& state, const StreamsTopologyRecord&) { return state.topology; }
auto& streams_field(auto& state, const StreamsTargetEpochRecord&) { return state.target_epoch; }
auto& streams_member_field(auto& member, const StreamsMemberRecord&) { return member.meta; }
auto& streams_member_field(auto& member, const StreamsTargetRecord&) { return member.target; }
auto& streams_member_field(auto& member, const StreamsCurrentRecord&) { return member.current; }

template <class R>
concept OfStreamsGroup = requires(StreamsState& state, R r) { streams_field(state, r); };
template <class R>
concept OfStreamsMember = requires(StreamsState::Member& m, R r) { streams_member_field(m, r); };

}  // namespace

void StreamsState::apply(const Record& record) {
  std::visit(
      [this]<class R>(const R& r) {
        if constexpr (OfStreamsGroup<R>) {
          streams_field(*this, r) = r.value;
        } else if constexpr (OfStreamsMember<R>) {
          Member& member = members[r.name];
          streams_member_field(member, r) = r.value;
          if (!member.meta && !member.target && !member.current) members.erase(r.name);
        }
      },
      record);
}

Record StreamsState::before(const Record& record) const {
  return std::visit(
      [this]<class R>(const R& r) -> Record {
        if constexpr (OfStreamsGroup<R>) {
          return R{r.group, streams_field(*this, r)};
        } else if constexpr (OfStreamsMember<R>) {
          const auto it = members.find(r.name);
          if (it == members.end()) return R{r.group, r.name, {}};
          return R{r.group, r.name, streams_member_field(it->second, r)};
        } else {
          return r;
        }
      },
      record);
}

std::vector<Record> StreamsState::records(const std::string& group) const {
  std::vector<Record> out;
  if (topology) out.push_back(StreamsTopologyRecord{group, topology});
  if (epoch) out.push_back(StreamsEpochRecord{group, epoch});
  for (const auto& [id, member] : members)
    if (member.meta) out.push_back(StreamsMemberRecord{group, id, member.meta});
  if (target_epoch) out.push_back(StreamsTargetEpochRecord{group, target_epoch});
  for (const auto& [id, member] : members) {
    if (member.target) out.push_back(StreamsTargetRecord{group, id, member.target});
    if (member.current) out.push_back(StreamsCurrentRecord{group, id, member.current});
  }
  return out;
}

std::vector<Record> StreamsState::tombstones(const std::string& group) const {
  std::vector<Record> out = records(group);
  // The epoch goes last, because it says since when the group has been empty.
  if (topology && epoch) std::swap(out[0], out[1]);
  std::ranges::reverse(out);
  for (Record& record : out) record = StreamsState().before(record);
  return out;
}

}  // namespace taffrail::group
