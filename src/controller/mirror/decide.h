// The decisions about mirrors: decide.cc has those of operators, and sync.cc those of rounds.
#pragma once

#include "controller/command_table.h"
#include "controller/mirror/messages.h"

namespace taffrail {

/// The reply's first item is about the whole change. For kSync, one more follows for each refused
/// topic or group, with its name, and one without a name if the users and rules are refused.
Decision decide_mirror(const ClusterImage& image, const MirrorCommand& command,
                       const DecisionContext& context);

/// The refusal of every change below format level 5.
std::optional<Refusal> refuse_early_mirror(const ClusterImage& image);

/// One change while it is decided. A refusal discards all its records.
class MirrorDecision {
 public:
  MirrorDecision(const ClusterImage& image, const MirrorChange& change,
                 const DecisionContext& context);
  Decision run() &&;

 private:
  using Verdict = std::optional<Refusal>;

  Verdict decide_kind();
  Verdict add();
  Verdict remove();
  Verdict change_roles();
  Verdict change_role(const TopicRecord& topic, const TopicMirror& given);
  Verdict steer(const TopicRecord& topic, TopicMirror& next);
  Verdict follow(const TopicRecord& topic, const TopicMirror& given, TopicMirror& next);
  void pause_retention(const TopicRecord& topic);
  void set_schemas_writable(const TopicRecord& topic, bool is_writable);

  Verdict create();
  Verdict sync();
  void create_copies(ClusterImage& scratch);
  void update_copies(ClusterImage& scratch);
  /// Adds the records and refusals of `command` to this decision, and applies it to `scratch`.
  std::vector<ItemReply> include(ClusterImage& scratch, const ControllerCommand& command);
  void leave_out(const std::string& name, Refusal why);

  int64_t serial_after(int64_t serial) const;
  bool follows(const TopicRecord& topic) const;
  size_t count_followers() const;
  /// The role of a topic that begins to follow at `serial`.
  TopicMirror following(const TopicMirror& given, int64_t serial) const;

  const ClusterImage& image_;
  const MirrorChange& change_;
  const DecisionContext& context_;
  const MirrorRecord* const stored_;  ///< Null if the change names no existing mirror.
  MirrorRecord mirror_;               ///< It is stored at the end if it has changed.
  MirrorFloors floors_;               ///< Likewise.
  Decision out_;
};

}  // namespace taffrail
