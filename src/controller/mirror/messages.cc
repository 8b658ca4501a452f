#include "controller/mirror/messages.h"

#include "controller/command_table.h"
#include "controller/mirror/layouts.h"

namespace taffrail {
namespace {

constexpr uint8_t kMirrorMessageFormat = 1;
// It appends the later fields of a message, and is used only if one of them is set.
constexpr uint8_t kMirrorMessageFormatOfComparisons = 2;

constexpr auto kMirrorTopicFields = [](auto& self, auto& walk) {
  walk("name", self.name);
  walk("id", self.id);
  walk("partitions", self.partitions);
  kTopicMirrorFields(self.mirror, walk);
  walk("configs", self.configs);
  walk("replicas", self.replicas);
};

constexpr auto kMirrorAccessFields = [](auto& self, auto& walk) {
  kCopiedAccessFields(self, walk);
  walk("kept_users", self.kept_users);
  walk("salt_key", self.salt_key);
};

constexpr auto kMirrorChangeFields = [](auto& self, auto& walk) {
  walk.one_of("kind", self.kind, MirrorChange::Kind::kAdd, MirrorChange::Kind::kSync);
  kMirrorRecordFields(self.mirror, walk);
  walk.each("topics", self.topics, kMirrorTopicFields);
  walk("is_forced", self.is_forced);
  walk("accepts_gap", self.accepts_gap);
  walk("first_schema_id", self.first_schema_id);
  walk("round", self.round);
  walk("ends_start", self.ends_start);
  walk.each("groups", self.groups, [](auto& one, auto& in_one) {
    in_one("group", one.group);
    in_one("configs", one.configs);
  });
  kMirrorAccessFields(self.access, walk);
};

constexpr auto kMirrorPartitionFields = [](auto& self, auto& walk) {
  walk("topic", self.key.topic);
  walk("partition", self.key.partition);
  walk("leader", self.leader);
  walk("term", self.term.value);
  kMirrorStateFields(self.state, walk);
  walk("start", self.start.value);
  walk("last_stable", self.last_stable.value);
  walk("end", self.end.value);
  walk("open", self.open);
  walk("is_verified", self.is_verified);
  walk("source_start", self.source_start.value);
  walk("source_end", self.source_end.value);
  walk("lag_ms", self.lag_ms);
  walk("trouble", self.trouble);
  walk("time", self.time);
};

constexpr auto kMirrorRemarkFields = [](auto& self, auto& walk) {
  walk.one_of("kind", self.kind, MirrorRemark::Kind::kSourceFailed, MirrorRemark::Kind::kDiverged);
  walk("subject", self.subject);
  walk("partition", self.partition);
  walk("text", self.text);
};

constexpr auto kMirrorStatusFields = [](auto& self, auto& walk) {
  kMirrorRecordFields(self.record, walk);
  walk("round_age_ms", self.round_age_ms);
  walk.each("remarks", self.remarks, kMirrorRemarkFields);
};

constexpr auto kMirrorOffsetFields = [](auto& self, auto& walk) {
  walk("group", self.group);
  walk("is_queue", self.is_queue);
  walk("topic", self.key.topic);
  walk("partition", self.key.partition);
  walk("since", self.since);
  walk("offset", self.offset.value);
  walk("metadata", self.metadata);
};

constexpr auto kMirrorRequestHead = [](auto& self, auto& walk) {
  using Action = MirrorRequest::Action;
  walk.one_of("action", self.action, Action::kIdentify, Action::kHeldOffsets);
  walk("mirror", self.mirror);
  walk("topics", self.topics);
  walk("timeout_ms", self.timeout_ms);
  kMirrorChangeFields(self.change, walk);
  walk("round", self.round);
  walk.each("partitions", self.partitions, kMirrorPartitionFields);
  walk.each("offsets", self.offsets, kMirrorOffsetFields);
  walk("is_final_round", self.is_final_round);
};

constexpr auto kMirrorRequestFields = [](auto& self, auto& walk) {
  kMirrorRequestHead(self, walk);
  walk("batches", self.batches);
};

constexpr auto kMirrorReplyFields = [](auto& self, auto& walk) {
  walk("error", self.error);
  walk("message", self.message);
  kSourceIdentityFields(self.identity, walk);
  walk.each("mirrors", self.mirrors, kMirrorStatusFields);
  walk.each("topics", self.topics, kMirrorTopicFields);
  walk.each("partitions", self.partitions, kMirrorPartitionFields);
  walk("groups", self.groups);
  walk.each("offsets", self.offsets, kMirrorOffsetFields);
  walk.each("remarks", self.remarks, kMirrorRemarkFields);
  kMirrorAccessFields(self.access, walk);
};

constexpr auto kMirrorDifferenceFields = [](auto& self, auto& walk) {
  using Effect = MirrorDifference::Effect;
  walk.one_of("effect", self.effect, Effect::kWarns, Effect::kRefuses);
  walk("name", self.name);
  walk("text", self.text);
};

constexpr auto kHeldOffsetFields = [](auto& self, auto& walk) {
  kMirrorOffsetFields(self, walk);
  walk("round", self.round);
  walk("replaced", self.replaced);
};

constexpr auto kLaterReplyFields = [](auto& self, auto& walk) {
  walk.each("differences", self.differences, kMirrorDifferenceFields);
  walk.each("held", self.held, kHeldOffsetFields);
};

constexpr auto kLaterChangeFields = [](auto& self, auto& walk) { walk("stranded", self.stranded); };
constexpr auto kNoLaterFields = [](auto&, auto&) {};

std::string encode_mirror_message(const auto& message, auto fields, auto later, bool has_later) {
  ByteWriter out;
  out.u8(has_later ? kMirrorMessageFormatOfComparisons : kMirrorMessageFormat);
  FieldWriter walk(out);
  fields(message, walk);
  if (has_later) later(message, walk);
  return std::string(as_text(out.view()));
}

template <class Message>
Result<Message> decode_mirror_message(ByteView bytes, auto fields, auto later) {
  ByteReader in(bytes);
  const uint8_t format = TRY(read_format(
      in, kMirrorMessageFormat, kMirrorMessageFormatOfComparisons, "message about mirrors"));
  Message message;
  FieldReader walk(in);
  fields(message, walk);
  if (format == kMirrorMessageFormatOfComparisons) later(message, walk);
  if (!in.done()) return fail(Errc::kCorrupt, "the message about mirrors is malformed");
  return message;
}

}  // namespace

MirrorCommand make_mirror_command(const MirrorChange& change) {
  return {encode_mirror_message(change, kMirrorChangeFields, kLaterChangeFields,
                                change.stranded.has_value()),
          change.access.is_known};
}

std::string encode_mirror_request(const MirrorRequest& request) {
  return encode_mirror_message(request, kMirrorRequestFields, kNoLaterFields, false);
}

std::string encode_mirror_reply(const MirrorReply& reply) {
  return encode_mirror_message(reply, kMirrorReplyFields, kLaterReplyFields,
                               !reply.differences.empty() || !reply.held.empty());
}

Result<MirrorChange> decode_mirror_change(const MirrorCommand& command) {
  return decode_mirror_message<MirrorChange>(as_bytes(command.change), kMirrorChangeFields,
                                             kLaterChangeFields);
}

MirrorChange MirrorChange::creation_above_producers(const std::string& archive, int64_t used) {
  CHECK(!archive.empty(), "the archive's name marks the change");
  return {.kind = Kind::kCreate, .mirror = {.source = {.cluster = archive}, .serial = used}};
}

std::optional<int64_t> MirrorChange::used_producer_ids() const {
  if (kind != Kind::kCreate || mirror.source.cluster.empty()) return std::nullopt;
  return mirror.serial;
}

MirrorRequest::Action peek_mirror_action(ByteView bytes) {
  using Action = MirrorRequest::Action;
  return bytes.size() > 1 ? static_cast<Action>(bytes[1]) : Action::kIdentify;
}

Result<MirrorRequest> decode_mirror_request(ByteView bytes) {
  // An append may be as large as any batch. Lists of that size would take far more memory.
  if (peek_mirror_action(bytes) == MirrorRequest::Action::kAppend && bytes.size() > 4_KiB) {
    ByteReader in(bytes.subspan(1, 4_KiB));
    FieldReader walk(in);
    MirrorRequest head;
    kMirrorRequestHead(head, walk);
    if (!in.ok()) return fail(Errc::kCorrupt, "the append has too much besides its batches");
  }
  return decode_mirror_message<MirrorRequest>(bytes, kMirrorRequestFields, kNoLaterFields);
}

Result<MirrorReply> decode_mirror_reply(ByteView bytes) {
  return decode_mirror_message<MirrorReply>(bytes, kMirrorReplyFields, kLaterReplyFields);
}

std::vector<ListedFields> list_mirror_fields() {
  return {{"request", FieldLister::list<MirrorRequest>(kMirrorRequestFields)},
          {"reply", FieldLister::list<MirrorReply>(kMirrorReplyFields)},
          {"change", FieldLister::list<MirrorChange>(kMirrorChangeFields)},
          {"reply of format 2, in addition", FieldLister::list<MirrorReply>(kLaterReplyFields)},
          {"change of format 2, in addition", FieldLister::list<MirrorChange>(kLaterChangeFields)},
          {"mirror", FieldLister::list<MirrorRecord>(kMirrorRecordFields)},
          {"identity", FieldLister::list<SourceIdentity>(kSourceIdentityFields)},
          {"topic", FieldLister::list<MirrorTopic>(kMirrorTopicFields)},
          {"role", FieldLister::list<TopicMirror>(kTopicMirrorFields)},
          {"report", FieldLister::list<MirrorPartition>(kMirrorPartitionFields)},
          {"offset", FieldLister::list<MirrorOffset>(kMirrorOffsetFields)},
          {"remark", FieldLister::list<MirrorRemark>(kMirrorRemarkFields)},
          {"access", FieldLister::list<MirrorAccess>(kMirrorAccessFields)}};
}

}  // namespace taffrail
