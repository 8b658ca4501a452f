#include "controller/trash_messages.h"

#include "controller/field_lister.h"
#include "controller/fields.h"

namespace taffrail {
namespace {

constexpr uint8_t kTrashFormat = 1;

constexpr auto kTrashRequestFields = [](auto& self, auto& walk) {
  walk.one_of("action", self.action, TrashRequest::Action::kList, TrashRequest::Action::kPurge);
  walk("topic", self.key.topic);
  walk("partition", self.key.partition);
  walk("from", self.from.value);
  walk("last_index", self.last.index.value);
  walk("last_term", self.last.term.value);
};

constexpr auto kClosedLogFields = [](auto& self, auto& walk) {
  walk("topic", self.key.topic);
  walk("partition", self.key.partition);
  walk("replica", self.replica);
  walk.one_of("fate", self.fate, Fate::kMoved, Fate::kStray);
  walk("name", self.name);
  walk("size_bytes", self.size_bytes);
  walk("since", self.since);
  walk("until", self.until);
  walk("last_index", self.last.index.value);
  walk("last_term", self.last.term.value);
  walk("start", self.start.value);
  walk("committed", self.committed.value);
  walk("end", self.end.value);
  walk("is_founder", self.is_founder);
  walk("clean_point", self.clean_point.value);
  walk("forgotten_below", self.forgotten_below.value);
  walk("can_vote", self.can_vote);
  walk("voters", self.voters);
  walk("old_voters", self.old_voters);
};

constexpr auto kTrashReplyFields = [](auto& self, auto& walk) {
  walk("error", self.error);
  walk.each("logs", self.logs, kClosedLogFields);
  walk.each("topics", self.topics, kDeletedTopicFields);
  walk("batches", self.batches);
  walk("damaged_until", self.damaged_until);
};

Slice encode_trash_message(const auto& message, auto fields) {
  ByteWriter out;
  out.u8(kTrashFormat);
  FieldWriter walk(out);
  fields(message, walk);
  return Slice(out.view());
}

template <class Message>
Result<Message> decode_trash_message(ByteView bytes, auto fields) {
  ByteReader in(bytes);
  TRY(read_format(in, kTrashFormat, "message about the trash"));
  Message message;
  FieldReader walk(in);
  fields(message, walk);
  if (!in.done()) return fail(Errc::kCorrupt, "the message about the trash is malformed");
  return message;
}

}  // namespace

Slice encode_trash_request(const TrashRequest& request) {
  return encode_trash_message(request, kTrashRequestFields);
}

Slice encode_trash_reply(const TrashReply& reply) {
  return encode_trash_message(reply, kTrashReplyFields);
}

Result<TrashRequest> decode_trash_request(ByteView bytes) {
  return decode_trash_message<TrashRequest>(bytes, kTrashRequestFields);
}

Result<TrashReply> decode_trash_reply(ByteView bytes) {
  return decode_trash_message<TrashReply>(bytes, kTrashReplyFields);
}

std::vector<ListedFields> list_trash_fields() {
  return {{"request", FieldLister::list<TrashRequest>(kTrashRequestFields)},
          {"reply", FieldLister::list<TrashReply>(kTrashReplyFields)},
          {"closed log", FieldLister::list<ClosedLog>(kClosedLogFields)}};
}

}  // namespace taffrail
