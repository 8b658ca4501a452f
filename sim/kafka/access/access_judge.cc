#include "sim/kafka/access/access_judge.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/strings.h"
#include "sim/kafka/checkers/facts.h"

namespace taffrail::sim {
namespace {

using protocol::ErrorCode;

const NoteKind kNoteClientAccess("client.access");

// As a retention in milliseconds, a mark is 28 years.
constexpr std::string_view kMarkBegin = "909046";
constexpr size_t kMarkBytes = 12;

bool is_refusal(ErrorCode code) {
  using enum ErrorCode;
  constexpr ErrorCode kRefusals[] = {
      kTopicAuthorizationFailed,          kGroupAuthorizationFailed,
      kClusterAuthorizationFailed,        kTransactionalIdAuthorizationFailed,
      kDelegationTokenOwnerMismatch,      kDelegationTokenRequestNotAllowed,
      kDelegationTokenAuthorizationFailed};
  return std::ranges::count(kRefusals, code) > 0;
}

std::vector<std::string_view> marks_in(ByteView bytes) {
  std::vector<std::string_view> marks;
  const std::string_view text = as_text(bytes);
  for (size_t at = text.find(kMarkBegin); at != text.npos; at = text.find(kMarkBegin, at + 1))
    marks.push_back(text.substr(at, kMarkBytes));
  return marks;
}

std::string lacks_text(const std::vector<Right>& any_of) {
  if (any_of.empty()) return "no right permits that";
  return "the rules do not give " + joined(any_of, " or ", &Right::text);
}

std::string answer_text(const AccessItem& item, ErrorCode code) {
  return fmt::format("gets {}{}{}", code == ErrorCode::kNone ? "no error" : error_name(code),
                     item.name.empty() ? "" : " for ", item.name);
}

std::vector<Right> rights_of(const AccessItem& item) {
  std::vector<Right> rights;
  for (const Need& need : item.needs)
    rights.insert(rights.end(), need.any_of.begin(), need.any_of.end());
  return rights;
}

std::vector<Subject> subjects_of_access(const AccessCall& call, const std::vector<Right>& rights) {
  using enum security::ResourceType;
  std::vector<Subject> subjects{{"principal", call.asker.principal}};
  for (const Right& right : rights) {
    if (right.name.empty()) continue;
    if (right.type == kTopic) subjects.push_back(subject::topic(right.name));
    if (right.type == kGroup) subjects.push_back(subject::group(right.name));
    if (right.type == kTransactionalId) subjects.push_back(subject::transactional_id(right.name));
  }
  return subjects;
}

}  // namespace

std::string AccessJudge::new_mark() {
  std::string mark = fmt::format("{}{:06}", kMarkBegin, writes_.size());
  writes_[mark].floors = log_.floors();
  return mark;
}

LogIndex AccessJudge::floor_at_marks(ByteView bytes, uint32_t broker) const {
  LogIndex floor(0);
  for (const std::string_view mark : marks_in(bytes))
    if (const auto write = writes_.find(mark); write != writes_.end())
      floor = std::max(floor, write->second.floors[broker]);
  return floor;
}

bool AccessJudge::at_some_entry(const AccessCall& call, const std::vector<Right>& any_of,
                                bool held) const {
  const auto states = log_.states(call.window);
  const auto has_once = [&](const Right& right) {
    return std::ranges::any_of(states, [&](const AccessState& state) {
      Asker asker = call.asker;
      asker.allow_without_rules = asker.allow_without_rules && state.losses.empty();
      return has_right(state.rules, asker, right) == held;
    });
  };
  return held ? std::ranges::any_of(any_of, has_once) : std::ranges::all_of(any_of, has_once);
}

void AccessJudge::sent(const AccessCall& call, const std::vector<AccessItem>& items) {
  for (const AccessItem& item : items) {
    if (item.mark.empty()) continue;
    Write& write = writes_.at(item.mark);
    write.call = call;
    write.needs = item.needs;
  }
}

// The errors of an item are all but those in the parts of other items.
void AccessJudge::collect_errors(const ReplyPart& part, const AccessItem& item,
                                 const std::vector<AccessItem>& all,
                                 std::vector<ErrorCode>& errors) const {
  const auto is_named = [&](const AccessItem& other) {
    return &other != &item && (std::ranges::count(part.texts, other.name) > 0 ||
                               std::ranges::count(part.ids, log_.topic_id(other.name)) > 0);
  };
  if (std::ranges::any_of(all, is_named)) return;
  errors.insert(errors.end(), part.errors.begin(), part.errors.end());
  for (const ReplyPart& inner : part.parts) collect_errors(inner, item, all, errors);
}

void AccessJudge::answered(const AccessCall& call, const std::vector<AccessItem>& items,
                           const ReplyPart& reply) {
  for (const AccessItem& item : items) {
    std::vector<ErrorCode> errors;
    collect_errors(reply, item, items, errors);
    world_.note(kNoteClientAccess, std::nullopt, [&](Note& note) {
      note.says("as {} sends {} to {}, and {}", call.asker.principal, call.request,
                broker_name(call.window.broker),
                answer_text(item, errors.empty() ? ErrorCode::kNone : errors[0]));
      for (Subject& subject : subjects_of_access(call, rights_of(item))) note.about(subject);
    });
    const Write::Outcome outcome = judge_item(call, item, errors);
    if (item.mark.empty()) continue;
    Write& write = writes_.at(item.mark);
    write.call = call;
    write.outcome = outcome;
  }
}

AccessJudge::Write::Outcome AccessJudge::judge_item(const AccessCall& call, const AccessItem& item,
                                                    const std::vector<ErrorCode>& errors) {
  const auto states = log_.states(call.window);
  for (const ErrorCode code : errors) {
    const auto is_due = [&](const Need& need) {
      if (need.only_if_strict && std::ranges::all_of(states, &AccessState::is_lenient))
        return false;
      return need.refusal == code && at_some_entry(call, need.any_of, false);
    };
    if (is_refusal(code) && std::ranges::none_of(item.needs, is_due))
      wrongly_refused(call, answer_text(item, code), "it lacks no right with that error",
                      rights_of(item));
  }
  if (std::ranges::any_of(errors, is_refusal)) {
    ++refused_;
    return Write::Outcome::kRefused;
  }
  // A broker cannot ask about a topic whose id it does not know. Another item may have been
  // refused. Below the format level of a request, no right is looked at.
  for (const ErrorCode code : {ErrorCode::kUnknownTopicId, ErrorCode::kOperationNotAttempted,
                               ErrorCode::kUnsupportedVersion})
    if (std::ranges::count(errors, code) > 0) return Write::Outcome::kUnknown;
  for (const Need& need : item.needs) {
    if (need.only_if_strict && !std::ranges::all_of(states, &AccessState::is_strict)) continue;
    const bool needed = need.needed_for == Need::For::kAnyAnswer ||
                        (need.needed_for == Need::For::kSuccess && errors.empty());
    if (needed && !at_some_entry(call, need.any_of, true))
      wrongly_served(call, answer_text(item, errors.empty() ? ErrorCode::kNone : errors[0]),
                     lacks_text(need.any_of), need.any_of);
  }
  if (!call.asker.is_super_user && !item.needs.empty()) ++allowed_;
  return errors.empty() ? Write::Outcome::kServed : Write::Outcome::kUnknown;
}

void AccessJudge::shown(const AccessCall& call, std::vector<Right> any_of, std::string_view what) {
  if (!at_some_entry(call, any_of, true))
    wrongly_served(call, fmt::format("is shown {}", what), lacks_text(any_of), any_of);
}

void AccessJudge::hidden(const AccessCall& call, const Right& right, std::string_view what) {
  if (!at_some_entry(call, {right}, false))
    wrongly_refused(call, fmt::format("is not shown {}", what), "the rules give " + right.text(),
                    {right});
}

void AccessJudge::wrongly_served(const AccessCall& call, std::string_view answer,
                                 std::string_view truth, const std::vector<Right>& about) {
  blame("I-A1 nothing without a right", call, answer, truth, about);
}

void AccessJudge::wrongly_refused(const AccessCall& call, std::string_view answer,
                                  std::string_view truth, const std::vector<Right>& about) {
  blame("I-A2 refusals are due", call, answer, truth, about);
}

void AccessJudge::blame(std::string_view invariant, const AccessCall& call, std::string_view answer,
                        std::string_view truth, const std::vector<Right>& about) {
  if (violation_) return;
  const AccessWindow& window = call.window;
  const AccessState& state = log_.states(window).back();
  const std::string entries = fmt::format("entries {} to {} of the metadata", window.first.value,
                                          std::max(window.first, window.last).value);
  violation_ =
      violated(invariant, "{} sends {} to broker {} and {}, although at {} {}",
               call.asker.principal, call.request, window.broker + 1, answer, entries, truth)
          .about(subject::entries(kMetadataPartition.text(), state.index.value, state.index.value))
          .seen(broker_name(window.broker), fmt::format("goes by {}, at which {}", entries, truth),
                std::max(window.sent, state.since))
          .seen(call.asker.host,
                fmt::format("sends {} as {}, and {}", call.request, call.asker.principal, answer),
                world_.now());
  for (Subject& subject : subjects_of_access(call, about))
    violation_->subjects.push_back(std::move(subject));
  violation_->at = world_.now();
}

void AccessJudge::check_effect(const Write& write, const std::string& where) {
  if (write.outcome == Write::Outcome::kRefused)
    return wrongly_refused(write.call, "is refused, and its text is in " + where,
                           "a refusal must change nothing");
  if (write.outcome == Write::Outcome::kServed) return;
  AccessCall call = write.call;
  call.window.last = log_.newest_index();
  for (const Need& need : write.needs)
    if (need.needed_for != Need::For::kNothing && !need.only_if_strict &&
        !at_some_entry(call, need.any_of, true))
      wrongly_served(call, "has its text written to " + where, lacks_text(need.any_of),
                     need.any_of);
}

void AccessJudge::check_effects(const AppliedLogs& applied) {
  const auto search = [this](const PartitionKey& key, LogIndex index, ByteView payload) {
    for (const std::string_view mark : marks_in(payload))
      if (const auto write = writes_.find(mark); write != writes_.end())
        check_effect(write->second, fmt::format("entry {} of {}", index.value, key.text()));
  };
  for (const auto& [index, payload] : log_.commands()) search(kMetadataPartition, index, payload);
  for (const auto& [key, log] : applied)
    for (const auto& [index, entry] : log) search(key, index, entry.payload);
}

}  // namespace taffrail::sim
