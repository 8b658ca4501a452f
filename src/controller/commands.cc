// Every command, what is decided about it, and its bytes between the broker that was asked and the
// leader of group 0. Both ends check: a command that does not decode is refused, and a reply that
// does not is an error of the call.
#include "controller/commands.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "controller/command_table.h"
#include "controller/configs/features.h"

namespace taffrail {

const CommandTable& command_table() {
// Declares what commands/<name>.cc defines, and adds its rows.
#define COMMAND(name)               \
  {                                 \
    void add_##name(CommandTable&); \
    add_##name(all);                \
  }
  static const CommandTable table = [] {
    CommandTable all;
    COMMAND(create_topics);
    COMMAND(delete_topics);
    COMMAND(create_partitions);
    COMMAND(alter_configs);
    COMMAND(register_broker);
    COMMAND(allocate_producer_ids);
    COMMAND(rewind);
    COMMAND(move_partitions);
    COMMAND(finish_move);
    COMMAND(describe_quorum);
    COMMAND(unregister_broker);
    COMMAND(update_features);
    COMMAND(change_voter);
    COMMAND(alter_quotas);
    COMMAND(alter_rules);
    COMMAND(alter_credentials);
    COMMAND(alter_tokens);
    COMMAND(log_out);
    COMMAND(balance);
    COMMAND(mirrors);
    COMMAND(archive);
    return all;
  }();
#undef COMMAND
  return table;
}

namespace {

constexpr uint8_t kCommandFormat = 1;
// Format of replies that tell of the quorum.
constexpr uint8_t kCommandFormatOfQuorum = 2;
// Format of replies that list rules.
constexpr uint8_t kCommandFormatOfRules = 3;

const CommandRow& row_of(const ControllerCommand& command) {
  const auto& rows = command_table().commands();
  const auto row =
      std::ranges::find_if(rows, [&](const CommandRow& each) { return each.wire.holds(command); });
  CHECK(row != rows.end(), "every command has a row");
  return *row;
}

constexpr auto kReplyFields = [](auto& self, auto& walk) {
  walk("first_producer_id", self.first_producer_id);
  walk("producer_id_count", self.producer_id_count);
  walk.each("items", self.items, [](auto& item, auto& in_item) {
    in_item("error", item.error);
    in_item("message", item.message);
    in_item("name", item.name);
    in_item("topic", item.topic);
    in_item("partition_count", item.partition_count);
    in_item("replication_factor", item.replication_factor);
  });
};

constexpr auto kQuorumFields = [](auto& self, auto& walk) {
  walk("leader", self.leader);
  walk("epoch", self.epoch);
  walk("committed_end", self.committed_end);
  walk.each("members", self.members, [](auto& member, auto& in_member) {
    in_member("replica", member.replica);
    in_member("voter", member.voter);
    in_member("end", member.end);
    in_member("contact_ms", member.contact_ms);
    in_member("caught_up_ms", member.caught_up_ms);
  });
};

}  // namespace

bool changes_access(const ControllerCommand& command) {
  if (const auto* mirror = std::get_if<MirrorCommand>(&command)) return mirror->has_access;
  return std::holds_alternative<CreateRulesCommand>(command) ||
         std::holds_alternative<DeleteRulesCommand>(command) ||
         std::holds_alternative<AlterCredentialsCommand>(command) ||
         std::holds_alternative<CreateTokenCommand>(command) ||
         std::holds_alternative<ChangeTokenCommand>(command) ||
         std::holds_alternative<LogOutCommand>(command) ||
         std::holds_alternative<RemoveExpiredTokensCommand>(command);
}

std::optional<Refusal> refuse_below_level_3(const ClusterImage& image) {
  if (feature_level(image, kFormatVersion) >= 3) return std::nullopt;
  return Refusal{protocol::ErrorCode::kUnsupportedVersion,
                 "ACLs, users and tokens need taffrail.version 3, which the cluster reaches once "
                 "every broker runs version 0.3 or later."};
}

Decision decide(const ClusterImage& image, const ControllerCommand& command,
                const DecisionContext& context) {
  return row_of(command).decide(image, command, context);
}

Slice encode_command(const ControllerCommand& command) {
  const WireRow<ControllerCommand>& row = row_of(command).wire;
  ByteWriter out;
  out.u8(kCommandFormat);
  out.u8(row.kind);
  row.write(out, command);
  return Slice(out.view());
}

Result<ControllerCommand> decode_command(ByteView bytes) {
  ByteReader in(bytes);
  TRY(read_format(in, kCommandFormat, "controller command"));
  const uint8_t kind = in.u8();
  const auto& rows = command_table().commands();
  const auto row =
      std::ranges::find_if(rows, [&](const CommandRow& each) { return each.wire.kind == kind; });
  if (row != rows.end()) {
    ControllerCommand command = row->wire.read(in);
    if (in.done()) return command;
  }
  return fail(Errc::kCorrupt, fmt::format("controller command: {} bytes do not decode as kind {}",
                                          bytes.size(), kind));
}

Slice encode_reply(const ControllerReply& reply) {
  ByteWriter out;
  const bool rules =
      std::ranges::any_of(reply.items, [](const ItemReply& item) { return !item.rules.empty(); });
  CHECK(!rules || !reply.quorum, "no reply has both rules and a quorum");
  out.u8(rules ? kCommandFormatOfRules : reply.quorum ? kCommandFormatOfQuorum : kCommandFormat);
  FieldWriter walk(out);
  kReplyFields(reply, walk);
  if (reply.quorum) kQuorumFields(*reply.quorum, walk);
  if (rules)
    for (const ItemReply& item : reply.items) walk.each("rules", item.rules, kRuleFields);
  return Slice(out.view());
}

Result<ControllerReply> decode_reply(ByteView bytes) {
  ByteReader in(bytes);
  const uint8_t format =
      TRY(read_format(in, kCommandFormat, kCommandFormatOfRules, "controller reply"));
  ControllerReply reply;
  FieldReader walk(in);
  kReplyFields(reply, walk);
  if (format == kCommandFormatOfQuorum) kQuorumFields(reply.quorum.emplace(), walk);
  if (format == kCommandFormatOfRules)
    for (ItemReply& item : reply.items) walk.each("rules", item.rules, kRuleFields);
  if (!in.done())
    return fail(
        Errc::kCorrupt,
        fmt::format("controller reply: its {} bytes are truncated or too long", bytes.size()));
  return reply;
}

std::vector<ListedFields> list_reply_fields() {
  return {
      {"reply", FieldLister::list<ControllerReply>(kReplyFields)},
      {"quorum", FieldLister::list<decltype(ControllerReply::quorum)::value_type>(kQuorumFields)}};
}

}  // namespace taffrail
