// Builds values from the events of nlohmann/json's parser, which neither recurses nor throws.
#include <fmt/core.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/printable.h"
#include "json/json.h"
#include "json/quick_parse.h"

namespace taffrail::json {
namespace {

class Builder {
 public:
  Builder(std::string_view text, const Limits& limits) : text_(text), limits_(limits) {}

  bool null() { return add({}); }
  bool boolean(bool value) { return add(value); }
  bool number_integer(int64_t value) {
    // Only a number with a sign comes here.
    return value == 0 ? add(Number{"-0"}) : add(value);
  }
  bool number_unsigned(uint64_t value) { return add(value); }
  bool number_float(nlohmann::json::number_float_t, const std::string& digits) {
    return add(Number{digits});
  }
  bool string(const std::string& text) { return add(text); }
  bool binary(const nlohmann::json::binary_t&) { return false; }
  bool start_object(size_t) { return open(Object()); }
  bool start_array(size_t) { return open(Array()); }
  bool end_object() { return close(); }
  bool end_array() { return close(); }
  bool key(const std::string& name) {
    open_.back()->object()->emplace_back(name, Value());
    return true;
  }
  bool parse_error(size_t position, const std::string&, const nlohmann::json::exception& error) {
    // The library's text is "[id] parse error at ...: context - reason; last read: 'token'".
    std::string_view reason = error.what();
    reason = reason.substr(0, reason.find("; last read"));
    const size_t dash = reason.find(" - ");
    reason.remove_prefix(dash != std::string_view::npos ? dash + 3 : reason.find("] ") + 2);
    return refuse_at(position == 0 ? 0 : position - 1, reason.substr(0, 120));
  }

  bool refuse_at(size_t offset, std::string_view reason) {
    const std::string_view before = text_.substr(0, offset);
    // Without a line break, rfind() gives npos, and the sum is 0.
    const size_t line_start = before.rfind('\n') + 1;
    const std::string line =
        fmt::format("invalid JSON at line {}, ", std::ranges::count(before, '\n') + 1);
    error_ = {Errc::kInvalid, fmt::format("{}column {}: {}", line, before.size() - line_start + 1,
                                          printable(reason))};
    if (line_start == 0) error_->detail_at = static_cast<uint32_t>(line.size());
    return false;
  }
  Result<Value> take() {
    if (error_) return std::unexpected(*std::move(error_));
    return std::move(root_);
  }

 private:
  Value* place(Value value) {
    if (++count_ > limits_.values_max) {
      error_ = {Errc::kTooLarge, fmt::format("JSON has more than {} values", limits_.values_max)};
      return nullptr;
    }
    if (open_.empty()) return &(root_ = std::move(value));
    if (Array* items = open_.back()->array()) return &items->emplace_back(std::move(value));
    return &(open_.back()->object()->back().second = std::move(value));
  }
  bool add(Value value) { return place(std::move(value)) != nullptr; }
  bool open(Value empty) {
    if (open_.size() >= limits_.depth_max) {
      error_ = {Errc::kTooLarge,
                fmt::format("JSON is nested more than {} levels deep", limits_.depth_max)};
      return false;
    }
    open_.push_back(place(std::move(empty)));
    return open_.back() != nullptr;
  }
  bool close() {
    open_.pop_back();
    return true;
  }

  std::string_view text_;
  const Limits& limits_;
  Value root_;
  /// Only the innermost of these grows, so none of them moves.
  std::vector<Value*> open_;
  size_t count_ = 0;
  std::optional<Error> error_;
};

}  // namespace

Result<Value> parse(std::string_view text, const Limits& limits) {
  if (std::optional<Value> value = parse_quickly(text, limits)) return *std::move(value);
  return parse_with_library(text, limits);
}

Result<Value> parse_with_library(std::string_view text, const Limits& limits) {
  Builder builder(text, limits);
  // The library would take a zero byte for the end, and ignore the rest.
  if (const size_t zero = text.find('\0'); zero != std::string_view::npos)
    builder.refuse_at(zero, "unexpected zero byte");
  else
    nlohmann::json::sax_parse(text.data(), text.data() + text.size(), &builder);
  return builder.take();
}

}  // namespace taffrail::json
