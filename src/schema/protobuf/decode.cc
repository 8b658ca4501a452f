#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "base/base64.h"
#include "base/text/strings.h"
#include "base/text/utf8.h"
#include "base/varint.h"
#include "schema/labels.h"
#include "schema/protobuf/builtin.h"
#include "schema/protobuf/records.h"
#include "schema/protobuf/scalars.h"
#include "schema/protobuf/wire.h"
#include "schema/schema.h"

namespace taffrail::schema::protobuf {
namespace {

const Message* follow_indexes(const Types& types, std::span<const int64_t> indexes,
                              bool count_implied) {
  const Message* found = nullptr;
  for (int64_t index : indexes) {
    const auto& candidates = found == nullptr ? types.top : found->nested;
    found = nullptr;
    for (const Message* candidate : candidates) {
      if (!count_implied && (candidate->is_map_entry || candidate->is_group)) continue;
      if (index-- != 0) continue;
      found = candidate;
      break;
    }
    if (found == nullptr || found->is_map_entry) return nullptr;
  }
  return found;
}

// The indexes are a count and a path, all in zigzag varints. A count of zero stands for [0].
Result<const Message*> take_indexes(const Types& types, const WireReader& reader, Slot& range) {
  const auto take = [&] { return unzigzag(reader.take(range, Wire::kVarint).value_or(1)); };
  const int64_t count = take();
  if (count == 0 && !types.top.empty()) return types.top[0];
  const auto invalid = [] {
    return fail(Errc::kCorrupt, "the record has no valid message indexes at byte 0");
  };
  if (count < 0 || count > int64_t{kRecordDepthMax}) return invalid();
  std::vector<int64_t> indexes(count == 0 ? 1 : 0, 0);
  for (int64_t i = 0; i < count; ++i)
    if (indexes.emplace_back(take()) < 0) return invalid();
  // Serializers count map entries as a descriptor does, except Java's when it works from a text
  // with `map<>` or normalizes. A record is never a map entry, so such a path has Java's meaning.
  for (const bool count_implied : {true, false})
    if (const Message* found = follow_indexes(types, indexes, count_implied)) return found;
  const std::string path = joined(indexes);
  return fail(Errc::kCorrupt, fmt::format("the schema has no message with the indexes [{}]", path));
}

class Decoder {
 public:
  Decoder(const Types& types, std::string_view payload, Spelling spelling, std::string& out)
      : types_(types),
        reader_(payload),
        is_for_queries_(spelling >= Spelling::kForQueries),
        writes_defaults_(spelling != Spelling::kPlain),
        writes_labels_(spelling == Spelling::kLabelled),
        out_(out),
        end_max_(out.size() + kDecodedSizeMax) {}

  Result<> record() {
    Slot range = reader_.whole();
    const Message& type = *TRY(take_indexes(types_, reader_, range));
    slots_.reserve(32);
    slots_.push_back(range);
    auto done = message(type, {0, 1});
    if (done) done = check_size();
    if (!done) return fail_at(done.error(), type, path_);
    return {};
  }

 private:
  /// A range of `slots_`.
  struct Run {
    size_t begin = 0;
    size_t end = 0;
    bool empty() const { return begin == end; }
  };

  Result<> check_size(size_t more = 0) const {
    if (out_.size() + more <= end_max_) return {};
    return fail(Errc::kTooLarge,
                fmt::format("the record takes more than {} bytes as JSON", kDecodedSizeMax));
  }

  Slot last(Run run) const { return run.empty() ? Slot{} : slots_[run.end - 1]; }

  Run find(Run run, uint32_t number) const {
    while (!run.empty() && slots_[run.begin].number != number) ++run.begin;
    size_t end = run.begin;
    while (end < run.end && slots_[end].number == number) ++end;
    return {run.begin, end};
  }

  // Pushes the known fields of a message, sorted by number. Protobuf merges a message that occurs
  // several times, so `parts` may be any number of slots.
  Result<Run> open(const Message& type, Run parts) {
    const size_t begin = slots_.size();
    for (size_t i = parts.begin; i < parts.end; ++i) TRY(reader_.split(slots_[i], slots_));
    // The last member of a oneof counts, from the point at which it replaced another member.
    std::map<int, uint32_t> chosen;
    size_t kept = slots_.size();
    for (size_t i = slots_.size(); i-- > begin;) {
      const Slot slot = slots_[i];
      const Field* field = type.numbered(slot.number);
      if (field == nullptr) continue;
      if (!fits(*field, slot.wire)) {
        path_.push_back(field);
        return fail(Errc::kCorrupt,
                    fmt::format("the value at byte {} has wire type {}, which does not fit type {}",
                                slot.begin, static_cast<int>(slot.wire), keyword_of(field->kind)));
      }
      if (field->oneof >= 0) {
        uint32_t& member = chosen.try_emplace(field->oneof, slot.number).first->second;
        if (member != slot.number) member = 0;
        if (member == 0) continue;
      }
      slots_[--kept] = slot;
    }
    const auto at = [&](size_t i) { return slots_.begin() + static_cast<ptrdiff_t>(i); };
    slots_.erase(at(begin), at(kept));
    const auto before = [](const Slot& a, const Slot& b) {
      return a.number != b.number ? a.number < b.number : a.begin < b.begin;
    };
    if (!std::is_sorted(at(begin), slots_.end(), before))
      std::sort(at(begin), slots_.end(), before);
    return Run{begin, slots_.size()};
  }

  // If `in_any` is set, the object is already open and has its "@type".
  Result<> message(const Message& type, Run parts, bool in_any = false) {
    if (++depth_ > kRecordDepthMax)
      return fail(Errc::kTooLarge,
                  fmt::format("messages are nested more than {} deep", kRecordDepthMax));
    const Run own = TRY(open(type, parts));
    if (type.form == Form::kObject) {
      if (!in_any) out_ += '{';
      TRY(members(type, own, last(parts).end));
    } else {
      if (in_any) out_ += ",\"value\":";
      TRY(well_known(type, own, last(parts).begin));
    }
    if (type.form == Form::kObject || in_any) out_ += '}';
    slots_.resize(own.begin);
    --depth_;
    return {};
  }

  void separate() {
    if (out_.back() != '{' && out_.back() != '[') out_ += ',';
  }

  bool is_absent(const Field& field, Run run) const {
    if (field.is_repeated()) {
      if (wire_of(field.kind) == Wire::kSized || field.kind == Kind::kGroup) return false;
      for (size_t i = run.begin; i < run.end; ++i)
        if (slots_[i].begin != slots_[i].end) return false;
      return true;
    }
    if (field.has_presence) return false;
    return field.is_text() ? reader_.text(last(run)).empty()
                           : scalar_value(field.kind, reader_.bits(last(run))) == 0;
  }

  Result<> member(const Field& field, Run run) {
    separate();
    out_ += is_for_queries_ ? field.declared_key : field.json_key;
    path_.push_back(&field);
    TRY(value(field, run));
    path_.pop_back();
    return {};
  }

  // Takes the fields up to `number` from `rest`, and writes the defaults of those before `number`.
  // A single message always has presence, so this never recurses.
  Result<> defaults(std::span<const Field* const>& rest, uint32_t number) {
    for (; !rest.empty() && rest[0]->number <= number; rest = rest.subspan(1))
      if (rest[0]->number < number) TRY(member(*rest[0], {}));
    return {};
  }

  Result<> members(const Message& type, Run own, uint32_t end_byte) {
    size_t required = 0;
    std::span<const Field* const> unwritten;
    if (writes_defaults_) unwritten = type.without_presence;
    for (Run run{own.begin, own.begin}; run.end < own.end;) {
      const Field& field = *type.numbered(slots_[run.end].number);
      run = find({run.end, own.end}, field.number);
      if (field.label == Label::kRequired) ++required;
      if (is_absent(field, run)) continue;
      TRY(defaults(unwritten, field.number));
      TRY(member(field, run));
    }
    TRY(defaults(unwritten, UINT32_MAX));
    if (required == type.required_count) return {};
    std::vector<bool> present(type.fields.size());
    for (size_t i = own.begin; i < own.end; ++i)
      present[static_cast<size_t>(type.numbered(slots_[i].number) - type.fields.data())] = true;
    for (size_t i = 0; i < present.size(); ++i) {
      if (present[i] || type.fields[i].label != Label::kRequired) continue;
      path_.push_back(&type.fields[i]);
      break;
    }
    return fail(Errc::kCorrupt,
                fmt::format("the required field is missing before byte {}", end_byte));
  }

  Result<> value(const Field& field, Run run) {
    if (field.is_map) return map(*field.message, run);
    if (!field.is_repeated()) return single(field, run);
    out_ += '[';
    for (size_t i = run.begin; i < run.end; ++i) {
      if (slots_[i].wire == wire_of(field.kind)) {
        separate();
        TRY(single(field, {i, i + 1}));
        continue;
      }
      for (Slot rest = slots_[i]; rest.begin < rest.end;) {
        const auto bits = reader_.take(rest, wire_of(field.kind));
        if (!bits)
          return fail(Errc::kCorrupt,
                      fmt::format("the packed list at byte {} is incomplete", slots_[i].begin));
        separate();
        const bool has_label = writes_labels_ && field.declared.has_meaning();
        if (has_label) open_label(out_, field.declared);
        append_scalar(out_, field, *bits, is_for_queries_);
        if (has_label) out_ += ']';
        TRY(check_size());
      }
    }
    out_ += ']';
    return {};
  }

  // An empty run gives the default of the field's type.
  Result<> single(const Field& field, Run run) {
    const std::string_view text = reader_.text(last(run));
    TRY(check_size(field.is_text() ? text.size() : 0));
    if (writes_labels_ && field.declared.has_meaning()) return labelled(field.declared, field, run);
    if (writes_labels_ && (field.message != nullptr || field.kind == Kind::kBytes)) {
      const Notation notation =
          field.message != nullptr ? notation_of(*field.message) : Notation{Notation::kBase64};
      if (notation.has_meaning()) return labelled(notation, field, run);
    }
    if (field.message != nullptr) return message(*field.message, run);
    if (field.kind == Kind::kString) return string(text, last(run).begin);
    if (field.kind == Kind::kBytes)
      out_.append("\"").append(to_base64(text)).append("\"");
    else
      append_scalar(out_, field, reader_.bits(last(run)), is_for_queries_);
    return {};
  }

  Result<> labelled(Notation notation, const Field& field, Run run) {
    open_label(out_, notation);
    writes_labels_ = false;
    TRY(single(field, run));
    writes_labels_ = true;
    out_ += ']';
    return {};
  }

  Result<> string(std::string_view text, uint32_t byte) {
    if (!is_utf8(text))
      return fail(Errc::kCorrupt, fmt::format("the string at byte {} is not UTF-8", byte));
    json::write_string(out_, text);
    return {};
  }

  Result<> map(const Message& entry, Run run) {
    const Field& key = entry.fields[0];
    std::map<std::pair<uint64_t, std::string_view>, size_t> sorted;  // The last of a key counts.
    for (size_t i = run.begin; i < run.end; ++i) {
      const Run own = TRY(open(entry, {i, i + 1}));
      const Slot slot = last(find(own, 1));
      const uint64_t sign = is_signed(key.kind) ? uint64_t{1} << 63 : 0;
      if (key.is_text())
        sorted[{0, reader_.text(slot)}] = i;
      else
        sorted[{scalar_value(key.kind, reader_.bits(slot)) ^ sign, {}}] = i;
      slots_.resize(own.begin);
    }
    out_ += '{';
    for (const auto& [order, i] : sorted) {
      const Run own = TRY(open(entry, {i, i + 1}));
      separate();
      const size_t begin = out_.size();
      TRY(single(key, find(own, 1)));
      if (out_[begin] != '"') out_.insert(begin, 1, '"').push_back('"');
      out_ += ':';
      TRY(single(entry.fields[1], find(own, 2)));
      slots_.resize(own.begin);
    }
    out_ += '}';
    return {};
  }

  Result<> well_known(const Message& type, Run own, uint32_t byte) {
    if (type.form == Form::kAny) return any(type, own);
    if (type.form == Form::kOnlyField) return value(type.fields[0], find(own, 1));
    if (type.form == Form::kValue) {
      const uint32_t number = own.empty() ? 1 : last(own).number;  // Field 1 is the null.
      // Its numbers are those of JSON, so it declares no fraction.
      if (const Field& field = *type.numbered(number); field.kind != Kind::kDouble)
        return single(field, find(own, number));
      append_scalar(out_, *type.numbered(number), reader_.bits(last(own)));
      return {};
    }
    const Seconds time{static_cast<int64_t>(reader_.bits(last(find(own, 1)))),
                       static_cast<int32_t>(reader_.bits(last(find(own, 2))))};
    const auto text = type.form == Form::kTimestamp  ? timestamp_text(time)
                      : type.form == Form::kDuration ? duration_text(time)
                                                     : field_mask(find(own, 1));
    if (!text)
      return fail(Errc::kCorrupt,
                  fmt::format("the {} at byte {} is out of range", type.local_name(), byte));
    return string(*text, byte);
  }

  std::string field_mask(Run paths) const {
    std::string text;
    for (size_t i = paths.begin; i < paths.end; ++i)
      text.append(i == paths.begin ? "" : ",").append(default_json_name(reader_.text(slots_[i])));
    return text;
  }

  Result<> any(const Message& type, Run own) {
    const Run url = find(own, 1);
    Run bytes = find(own, 2);
    if (!bytes.empty()) bytes.begin = bytes.end - 1;
    out_ += '{';
    if (!reader_.text(last(url)).empty() || !reader_.text(last(bytes)).empty()) {
      out_ += "\"@type\":";
      TRY(single(type.fields[0], url));
      if (const Message* held = type_of_any(types_, reader_.text(last(url))))
        return message(*held, bytes, true);
      out_ += ",\"@value\":";
      TRY(single(type.fields[1], bytes));
    }
    out_ += '}';
    return {};
  }

  const Types& types_;
  WireReader reader_;
  const bool is_for_queries_;
  const bool writes_defaults_;
  bool writes_labels_;
  std::string& out_;
  size_t end_max_;
  size_t depth_ = 0;
  std::vector<Slot> slots_;         ///< The fields of all messages that are open, outermost first.
  std::vector<const Field*> path_;  ///< After an error, this leads to its place.
};

}  // namespace

Result<> decode_record(const Types& types, std::string_view payload, Spelling spelling,
                       std::string& out) {
  if (payload.size() > kDecodedSizeMax)
    return fail(Errc::kTooLarge, fmt::format("the record has more than {} bytes", kDecodedSizeMax));
  return Decoder(types, payload, spelling, out).record();
}

const Message* type_of_record(const Types& types, std::string_view payload) {
  const WireReader reader(payload.substr(0, kDecodedSizeMax));
  Slot range = reader.whole();
  return take_indexes(types, reader, range).value_or(nullptr);
}

Notation notation_of(const Message& type) {
  // Connect's converter keeps only the last part of the name of Debezium's type.
  if (type.full_name.ends_with(".VariableScaleDecimal") && type.fields.size() == 2 &&
      type.fields[0].name == "scale" && type.fields[1].name == "value")
    return {Notation::kScaledBase64};
  const bool is_standard = type.is_imported && (type.full_name.starts_with("google.") ||
                                                type.full_name.starts_with("confluent."));
  return is_standard ? notation_named(type.full_name) : Notation();
}

const Message* type_of_any(const Types& types, std::string_view url) {
  const std::string_view name = url.substr(url.rfind('/') + 1);
  const Message* found = types.find(name);
  return found != nullptr ? found : standard_types().find(name);
}

std::unexpected<Error> fail_at(const Error& error, const Message& root,
                               std::span<const Field* const> path) {
  constexpr size_t kShownMax = 10;
  std::string place(root.local_name());
  if (path.size() > kShownMax) {
    place += "..";
    path = path.last(kShownMax);
  }
  for (const Field* field : path) place.append(".").append(field->name);
  return fail(error, place);
}

}  // namespace taffrail::schema::protobuf
