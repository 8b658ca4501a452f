#include <fmt/core.h>

#include <algorithm>

#include "controller/command_table.h"
#include "controller/configs/setting_keys.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

Decision decide_change_voter(const ClusterImage& image, const ChangeVoterCommand& command,
                             const DecisionContext& context) {
  Decision out;
  ItemReply& reply = out.reply.items.emplace_back();
  const BrokerId id = command.replica.node;
  const auto& members = context.quorum.members;
  const BrokerRecord* broker = image.find_broker(id);
  const auto& votes = image.settings().votes;
  if (!command.vote) {
    const bool is_voter =
        std::any_of(members.begin(), members.end(), [&](const QuorumView::Member& member) {
          return member.voter && member.replica == command.replica;
        });
    // Do not count voters whose removal is pending.
    const auto others =
        std::count_if(members.begin(), members.end(), [&](const QuorumView::Member& member) {
          const auto told = votes.find(member.replica.node);
          return member.voter && member.replica.node != id && (told == votes.end() || told->second);
        });
    if (!is_voter || broker == nullptr)
      refuse(reply, ErrorCode::kVoterNotFound,
             fmt::format("Cannot remove voter {} from the set of voters: it is not among them.",
                         id.value));
    else if (others == 0)
      refuse(
          reply, ErrorCode::kInvalidRequest,
          fmt::format("Cannot remove voter {} from the set of voters: it is the last.", id.value));
    else if (const auto told = votes.find(id); told == votes.end() || told->second)
      out.records.push_back(SetMetadataVote{id, false});
    return out;
  }
  if (broker == nullptr) {
    refuse(reply, ErrorCode::kBrokerIdNotRegistered,
           fmt::format("Broker {} is not registered: it cannot be given a vote.", id.value));
  } else if (const auto told = votes.find(id);
             context.quorum.is_voter(id) && (told == votes.end() || told->second)) {
    refuse(reply, ErrorCode::kDuplicateVoter,
           fmt::format("The voter id for {} is already part of the set of voters.", id.value));
  } else if (broker->replica != command.replica) {
    refuse(
        reply, ErrorCode::kInvalidVoterKey,
        fmt::format("Broker {} has the directory id {}.", id.value, broker->replica.disk.text()));
  } else if (retirement_of(image, id) == Retirement::kReplicas) {
    refuse(reply, ErrorCode::kInvalidRequest,
           fmt::format("Broker {} is being decommissioned.", id.value));
  } else if (told == votes.end() || !told->second) {
    out.records.push_back(SetMetadataVote{id, true});
  }
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const SetMetadataVote& record, LogIndex) {
  if (!brokers_.contains(record.broker)) return false;
  if (record.vote)
    settings_.votes[record.broker] = *record.vote;
  else
    settings_.votes.erase(record.broker);
  return true;
}

void add_change_voter(CommandTable& table) {
  table.command<ChangeVoterCommand>(12, decide_change_voter, [](auto& self, auto& walk) {
    walk("replica", self.replica);
    walk("vote", self.vote);
  });
  table.record<SetMetadataVote>(10, 3, [](auto& self, auto& walk) {
    walk("broker", self.broker);
    walk("vote", self.vote);
  });
}

}  // namespace taffrail
