// One shard's request metrics: counts, bytes, latency and errors.
#pragma once

#include <array>
#include <concepts>
#include <cstdint>
#include <map>
#include <type_traits>

#include "base/units.h"
#include "protocol/api_key.h"
#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail {

class RequestMeter {
 public:
  /// Answers are counted by how long they took: up to each of these, or longer than all.
  static constexpr std::array<Duration, 12> kBounds{1_ms,   2_ms,   5_ms,   10_ms, 25_ms, 50_ms,
                                                    100_ms, 250_ms, 500_ms, 1_s,   5_s,   30_s};
  using Errors = std::map<protocol::ErrorCode, uint64_t>;
  struct Api {
    uint64_t requests = 0;
    uint64_t answers = 0;
    ByteCount request_bytes = 0;
    ByteCount answer_bytes = 0;
    Duration took{};  ///< All answers together.
    std::array<uint64_t, kBounds.size() + 1> by_time{};
    Errors errors{};  ///< Codes in answers; one answer may have several.
  };
  using Apis = std::map<protocol::ApiKey, Api>;

  void add_request(protocol::ApiKey key, ByteCount size) {
    Api& api = apis_[key];
    ++api.requests;
    api.request_bytes += size;
  }
  void add_answer(protocol::ApiKey key, ByteCount size, Duration took) {
    Api& api = apis_[key];
    ++api.answers;
    api.answer_bytes += size;
    api.took = api.took + took;
    size_t bucket = 0;
    while (bucket < kBounds.size() && took > kBounds[bucket]) ++bucket;
    ++api.by_time[bucket];
  }
  Errors& errors(protocol::ApiKey key) { return apis_[key].errors; }
  const Apis& apis() const { return apis_; }

 private:
  Apis apis_;
};

/// Counts every error code of a response, wherever it stands: CountErrors{into}.add(response).
struct CountErrors {
  RequestMeter::Errors& into;

  template <class T>
  void operator()(const char*, const T& field, const protocol::Spec& = {}) {
    add(field);
  }
  template <class T>
  void add(const T& value) {
    if constexpr (std::same_as<T, protocol::ErrorCode>) {
      if (value != protocol::ErrorCode::kNone) ++into[value];
    } else if constexpr (requires { value.unknown_tags; }) {
      T::fields(value, *this);
    } else if constexpr (requires { value.has_value(); }) {
      if (value) add(*value);
    } else if constexpr (requires { typename T::value_type; }) {
      if constexpr (std::is_class_v<typename T::value_type>)
        for (const auto& element : value) add(element);
    }
  }
};

}  // namespace taffrail
