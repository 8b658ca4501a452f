#include "gateway/records/filter.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstring>

#include "base/text/utf8.h"
#include "client/consumer/fetched.h"
#include "gateway/records/brokers.h"
#include "gateway/records/decoder.h"
#include "query/expressions.h"

namespace taffrail::gateway {
namespace {

constexpr size_t kFilteredPerTurn = 256_KiB;
constexpr Duration kConditionTurnTime = 2_ms;
constexpr query::Limits kConditionLimits = {.time_max = 1_s, .memory_max = 64_MiB};

void assign_in_lower_case(std::string& out, std::string_view bytes) {
  out.assign(bytes);
  for (char& c : out) c = static_cast<char>(c + (static_cast<uint8_t>(c - 'A') < 26 ? 32 : 0));
}

}  // namespace

RecordFilter::RecordFilter(Runtime& runtime, Decoder& decoder)
    : runtime_(runtime), decoder_(decoder), yielded_at_(runtime.now()) {}
RecordFilter::~RecordFilter() = default;

query::Answer<> RecordFilter::compile(const Search& search) {
  assign_in_lower_case(text_, search.text);
  if (search.where.empty()) return {};
  const auto schemas = [this](Task& task, const query::SchemaName& name) {
    return decoder_.look_up(task, name);
  };
  query::Limits limits = kConditionLimits;
  limits.account = decoder_.memory();
  condition_ = TRY(query::Expressions::compile(runtime_, schemas, search.where, {}, limits));
  return {};
}

std::span<const std::string> RecordFilter::warnings() const {
  if (condition_ == nullptr) return {};
  return condition_->warnings();
}

// memmem() takes linear time for every text, which string_view::find() does not.
bool RecordFilter::has_text(std::string_view bytes) {
  if (bytes.size() < text_.size()) return false;
  for (size_t at = 0; at < bytes.size(); at += kFilteredPerTurn) {
    assign_in_lower_case(lowered_, bytes.substr(at, kFilteredPerTurn + text_.size()));
    if (memmem(lowered_.data(), lowered_.size(), text_.data(), text_.size()) != nullptr)
      return true;
  }
  return false;
}

bool RecordFilter::has_text_decoded(Task& task, const client::ConsumedRecord& record,
                                    query::Side side, bool& is_undecoded) {
  const std::optional<std::string>& bytes = side == query::Side::kKey ? record.key : record.value;
  if (!bytes) return false;
  const std::optional<query::Framed> framed = query::find_schema(record, side);
  if (!framed) return has_text(*bytes);
  decoded_.clear();
  const bool decodes = decoder_.append_by_schema(task, *framed, decoded_).has_value();
  bytes_since_yield_ += decoded_.size();
  is_undecoded = is_undecoded || !decodes;
  const bool is_found = has_text(decodes ? decoded_ : *bytes);
  // The text is not charged, so a long one must be gone before another request runs.
  if (decoded_.capacity() > kFilteredPerTurn) std::string().swap(decoded_);
  return is_found;
}

bool RecordFilter::has_text(Task& task, const client::ConsumedRecord& record, bool& is_undecoded) {
  return has_text_decoded(task, record, query::Side::kValue, is_undecoded) ||
         has_text_decoded(task, record, query::Side::kKey, is_undecoded) ||
         std::ranges::any_of(record.headers, [this](const client::Header& header) {
           return has_text(header.key) || (header.value && has_text(*header.value));
         });
}

Outcome<bool> RecordFilter::matches(Task& task, int32_t partition,
                                    const client::ConsumedRecord& record) {
  ++scanned_;
  bytes_since_yield_ += client::held_bytes(record);
  bool is_undecoded = false;
  bool is_match = text_.empty() || has_text(task, record, is_undecoded);
  if (is_match && condition_ != nullptr) {
    const auto evaluated = condition_->evaluate(task, partition, record);
    if (!evaluated) {
      const Refusal why = refusal_of(evaluated.error());
      return refuse(why.code, fmt::format("the condition fails at offset {} of partition {}: {}",
                                          record.offset.value, partition, why.message));
    }
    is_match = evaluated->matches;
    is_undecoded = is_undecoded || !evaluated->undecoded.empty();
  }
  if (is_undecoded) ++undecoded_;
  return is_match;
}

// The cost of a condition has nothing to do with the size of a record, so the clock decides too.
bool RecordFilter::yield_if_due(Task& task) {
  if (decoder_.yield_if_due(task)) return true;
  if (bytes_since_yield_ < kFilteredPerTurn &&
      (condition_ == nullptr || runtime_.fine_now() < yielded_at_ + kConditionTurnTime))
    return false;
  give_way(task);
  bytes_since_yield_ = 0;
  if (condition_ != nullptr) yielded_at_ = runtime_.fine_now();
  return true;
}

Refusal refusal_of(const query::Failure& failure) {
  const Error& error = failure.error;
  if (error.code == Errc::kInvalid) return {400, error.message};
  if (error.code == Errc::kTimedOut) return {408, error.message};
  if (error.code == Errc::kTooLarge) return {413, error.message};
  return refusal_of(error);
}

std::string failure_as_json(const query::Failure& failure, std::string_view sql) {
  const Refusal why = refusal_of(failure);
  json::Object members{{"error_code", why.code}, {"message", why.message}};

  if (failure.at)
    members.emplace_back("position",
                         1 + std::ranges::count_if(sql.substr(0, *failure.at), begins_character));
  return json::Value(std::move(members)).text();
}

std::string warnings_as_json(std::span<const std::string> warnings) {
  if (warnings.empty()) return {};
  return R"(,"warnings":)" + json::Value(json::Array(warnings.begin(), warnings.end())).text();
}

}  // namespace taffrail::gateway
