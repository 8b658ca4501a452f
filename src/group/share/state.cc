#include "group/share/state.h"

#include <utility>

#include "base/check.h"

namespace taffrail::group {

bool is_share_record(const Record& record) {
  return std::holds_alternative<ShareEpochRecord>(record) ||
         std::holds_alternative<ShareTargetEpochRecord>(record) ||
         std::holds_alternative<ShareQueuesRecord>(record) ||
         std::holds_alternative<ShareMemberRecord>(record) ||
         std::holds_alternative<ShareTargetRecord>(record) ||
         std::holds_alternative<ShareCurrentRecord>(record);
}

Record ShareState::apply(Record record) {
  CHECK(is_share_record(record), "a share group applies only its own types of record");
  const auto swap_of_member = [this](auto& of_member, auto slot) {
    Member& member = members[of_member.name];
    std::swap(member.*slot, of_member.value);
    if (!member.meta && !member.target && !member.current) members.erase(of_member.name);
  };
  if (auto* r = std::get_if<ShareEpochRecord>(&record)) std::swap(epoch, r->value);
  if (auto* r = std::get_if<ShareTargetEpochRecord>(&record)) std::swap(target_epoch, r->value);
  if (auto* r = std::get_if<ShareQueuesRecord>(&record)) std::swap(queues, r->value);
  if (auto* r = std::get_if<ShareMemberRecord>(&record)) swap_of_member(*r, &Member::meta);
  if (auto* r = std::get_if<ShareTargetRecord>(&record)) swap_of_member(*r, &Member::target);
  if (auto* r = std::get_if<ShareCurrentRecord>(&record)) swap_of_member(*r, &Member::current);
  return record;
}

std::vector<Record> ShareState::records(const std::string& group) const {
  std::vector<Record> out;
  if (epoch) out.push_back(ShareEpochRecord{group, epoch});
  if (target_epoch) out.push_back(ShareTargetEpochRecord{group, target_epoch});
  if (queues) out.push_back(ShareQueuesRecord{group, queues});
  for (const auto& [id, member] : members) {
    if (member.meta) out.push_back(ShareMemberRecord{group, id, member.meta});
    if (member.target) out.push_back(ShareTargetRecord{group, id, member.target});
    if (member.current) out.push_back(ShareCurrentRecord{group, id, member.current});
  }
  return out;
}

}  // namespace taffrail::group
