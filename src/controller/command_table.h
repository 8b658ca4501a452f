// The commands of the controller and the records that they lead to. Each command has a file in
// commands/, with the fields of both, what is decided, and what a record does to the image; its
// `add_<command>` makes the rows.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "controller/commands.h"
#include "controller/field_lister.h"
#include "controller/fields.h"

namespace taffrail {

/// How one alternative of a variant looks in bytes.
template <class Any>
struct WireRow {
  uint8_t kind = 0;    ///< Never given to another.
  uint8_t format = 1;  ///< The first of lists of records that has it.
  std::function<bool(const Any&)> holds;
  std::function<void(ByteWriter&, const Any&)> write;
  std::function<Any(ByteReader&)> read;
  std::function<std::string()> list;  ///< Its fields in words.
};

struct CommandRow {
  WireRow<ControllerCommand> wire;
  std::function<Decision(const ClusterImage&, const ControllerCommand&, const DecisionContext&)>
      decide;
};

class CommandTable {
 public:
  /// `fields(self, walk)`: as fields.h has it. `when(command)`: which commands of this type are of
  /// this kind, where there are several.
  template <class Command, class When = bool (*)(const Command&)>
  void command(
      uint8_t kind, auto decide, auto fields, When when = [](const Command&) { return true; }) {
    commands_.push_back({wire<ControllerCommand, Command>(kind, 1, fields, when),
                         [decide](const ClusterImage& image, const ControllerCommand& any,
                                  const DecisionContext& context) {
                           return decide(image, std::get<Command>(any), context);
                         }});
  }
  template <class Record, class When = bool (*)(const Record&)>
  void record(
      uint8_t kind, uint8_t format, auto fields, When when = [](const Record&) { return true; }) {
    records_.push_back(wire<MetadataRecord, Record>(kind, format, fields, when));
  }

  const std::vector<CommandRow>& commands() const { return commands_; }
  const std::vector<WireRow<MetadataRecord>>& records() const { return records_; }

 private:
  template <class Any, class One>
  static WireRow<Any> wire(uint8_t kind, uint8_t format, auto fields, auto when) {
    return {kind,
            format,
            [when](const Any& any) {
              const One* one = std::get_if<One>(&any);
              return one != nullptr && when(*one);
            },
            [fields](ByteWriter& out, const Any& any) {
              FieldWriter walk(out);
              fields(std::get<One>(any), walk);
            },
            [fields](ByteReader& in) -> Any {
              One one{};
              FieldReader walk(in);
              fields(one, walk);
              return one;
            },
            [fields] { return FieldLister::list<One>(fields); }};
  }

  std::vector<CommandRow> commands_;
  std::vector<WireRow<MetadataRecord>> records_;
};

const CommandTable& command_table();

/// Why one item of a command is not done.
struct Refusal {
  protocol::ErrorCode error;
  std::string message;
};
inline void refuse(ItemReply& reply, Refusal refusal) {
  reply.error = refusal.error;
  reply.message = std::move(refusal.message);
}
inline void refuse(ItemReply& reply, protocol::ErrorCode error, std::string message) {
  refuse(reply, {error, std::move(message)});
}
/// Rules, users and tokens are stored only when every broker can read their records.
std::optional<Refusal> refuse_below_level_3(const ClusterImage& image);
/// Removes the delegation tokens that any of the principals owns or has requested.
void remove_tokens_of(const ClusterImage& image, const std::set<std::string>& principals,
                      Decision& out);

/// The fields of a security::Rule or a security::RuleFilter.
inline constexpr auto kRuleFields = [](auto& self, auto& walk) {
  walk.number("type", self.type);
  walk.number("pattern", self.pattern);
  walk("name", self.name);
  walk("principal", self.principal);
  walk("host", self.host);
  walk.number("operation", self.operation);
  walk.number("permission", self.permission);
};

}  // namespace taffrail
