// I-A1 and I-A2 for requests: what a client did or saw was allowed, and what it was refused was
// not, at some entry that its broker had applied during the request. A refused request changes
// nothing.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "protocol/errors.h"
#include "protocol/shape.h"
#include "sim/kafka/access/access_log.h"
#include "sim/kafka/access/plain_rules.h"
#include "sim/kafka/checkers/keyed_log.h"

namespace taffrail::sim {

/// One condition of a request.
struct Need {
  enum class For : uint8_t {
    kAnyAnswer,  ///< Without it, the only permitted answer is a refusal.
    kSuccess,    ///< Without it, another error may come first.
    kNothing,    ///< Without it, the broker may refuse or serve.
  };
  std::vector<Right> any_of;    ///< Empty: nobody meets the condition.
  protocol::ErrorCode refusal;  ///< The error for a client that does not meet it.
  For needed_for = For::kAnyAnswer;
  bool only_if_strict = false;  ///< A cluster with taffrail.strict=false must not demand it.
};

/// What is allowed or refused as a whole, such as one topic of a request.
struct AccessItem {
  std::string name;  ///< The name by which the response refers to it. Empty if it is the only one.
  std::vector<Need> needs;
  std::string mark = {};  ///< From AccessJudge::new_mark(), if the request writes that text.
};

/// A response of any API, reduced to its names and errors.
struct ReplyPart {
  std::vector<std::string> texts;
  std::vector<TopicId> ids;
  std::vector<protocol::ErrorCode> errors;
  std::vector<ReplyPart> parts;

  /// The walk over a message's fields.
  template <class T>
  void operator()(const char* field, const T& value, auto&&...) {
    if constexpr (std::is_same_v<T, protocol::ErrorCode>) {
      // That field reports only that the configs are left out.
      const bool counts = std::string_view(field) != "topic_config_error_code";
      if (value != protocol::ErrorCode::kNone && counts) errors.push_back(value);
    } else if constexpr (std::is_same_v<T, std::string>) {
      texts.push_back(value);
    } else if constexpr (std::is_same_v<T, TopicId>) {
      ids.push_back(value);
    } else if constexpr (protocol::walks::IsOptional<T>::value) {
      if (value) (*this)(field, *value);
    } else if constexpr (protocol::walks::IsVector<T>::value) {
      if constexpr (protocol::walks::Struct<typename T::value_type>)
        for (const auto& element : value) (*this)(field, element);
    } else if constexpr (protocol::walks::Struct<T>) {
      T::fields(value, parts.emplace_back());
    }
  }
};

struct AccessCall {
  Asker asker;
  std::string request;  ///< "Produce v7".
  AccessWindow window;
};

class AccessJudge {
 public:
  AccessJudge(World& world, const AccessLog& log) : world_(world), log_(log) {}

  /// A number that occurs nowhere else in the run, for a request to write.
  std::string new_mark();
  /// The entry that all shards of `broker` had applied when the newest mark in `bytes` was made.
  LogIndex floor_at_marks(ByteView bytes, uint32_t broker) const;

  void sent(const AccessCall& call, const std::vector<AccessItem>& items);
  void answered(const AccessCall& call, const std::vector<AccessItem>& items,
                const ReplyPart& reply);
  /// The response shows something that needs one of these rights.
  void shown(const AccessCall& call, std::vector<Right> any_of, std::string_view what);
  /// The response leaves out something that this right would show.
  void hidden(const AccessCall& call, const Right& right, std::string_view what);
  /// Reports I-A1 or I-A2. `answer` has the client as its subject, and `truth` is a whole clause.
  void wrongly_served(const AccessCall& call, std::string_view answer, std::string_view truth,
                      const std::vector<Right>& about = {});
  void wrongly_refused(const AccessCall& call, std::string_view answer, std::string_view truth,
                       const std::vector<Right>& about = {});
  /// Looks for the marks of refused and of unanswered requests in all logs.
  void check_effects(const AppliedLogs& applied);

  /// The first violation.
  const std::optional<Violation>& violation() const { return violation_; }
  uint64_t allowed() const { return allowed_; }
  uint64_t refused() const { return refused_; }

 private:
  struct Write {
    enum class Outcome : uint8_t { kUnknown, kServed, kRefused };
    std::vector<LogIndex> floors;
    AccessCall call = {};
    std::vector<Need> needs = {};
    Outcome outcome = Outcome::kUnknown;
  };

  bool at_some_entry(const AccessCall& call, const std::vector<Right>& any_of, bool held) const;
  void collect_errors(const ReplyPart& part, const AccessItem& item,
                      const std::vector<AccessItem>& all,
                      std::vector<protocol::ErrorCode>& errors) const;
  Write::Outcome judge_item(const AccessCall& call, const AccessItem& item,
                            const std::vector<protocol::ErrorCode>& errors);
  void check_effect(const Write& write, const std::string& where);
  void blame(std::string_view invariant, const AccessCall& call, std::string_view answer,
             std::string_view truth, const std::vector<Right>& about);

  World& world_;
  const AccessLog& log_;
  std::map<std::string, Write, std::less<>> writes_;  ///< By mark.
  std::optional<Violation> violation_;
  uint64_t allowed_ = 0;
  uint64_t refused_ = 0;
};

}  // namespace taffrail::sim
