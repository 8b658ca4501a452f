// A simulated cluster with gateways, and short ways to write and read records by HTTP and by Kafka.
#pragma once

#include <gmock/gmock.h>

#include <optional>
#include <string>
#include <vector>

#include "client/record.h"
#include "gateway/support/gateway_world.h"

namespace taffrail::test {

using Texts = std::vector<std::string>;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

/// The value at a path such as "offsets/0/error_code", as JSON; a string is without its quotes.
/// "missing" if there is none.
std::string at(const json::Value& value, std::string_view path);
inline std::string at(const Reply& reply, std::string_view path) { return at(reply.json(), path); }
/// at(item, `path`) for each item of the array at `array_path`, which is empty for the whole body.
Texts each(const Reply& reply, std::string_view array_path, std::string_view path);
/// The JSON values of a response of v3.
std::vector<json::Value> reports_in(std::string_view body);
/// "PREFIX0", "PREFIX1", and so on.
Texts numbered(std::string_view prefix, int count, int first = 0);

class ProxyWorld : public GatewayWorld {
 public:
  using GatewayWorld::GatewayWorld;

  /// A POST with the media type of a format of v2; without a format, with v2's own type.
  static http::Request v2(std::string path, std::string body, std::string_view format = {},
                          std::string authorization = {});
  Reply post(std::string path, std::string body, std::string_view format = {},
             std::string authorization = {}) {
    return send(v2(std::move(path), std::move(body), format, std::move(authorization)));
  }
  std::string v3_path(const std::string& topic, std::string authorization = {});
  /// Creates the consumer, and returns its path.
  std::string consumer(const std::string& group, const std::string& name,
                       const std::string& more_settings = {}, std::string authorization = {});
  /// Reads from a consumer until it has `count` records or a read stays empty for 20 seconds.
  /// Returns their values.
  Texts consume(const std::string& consumer, size_t count, std::string authorization = {});

  // These use the Kafka protocol, as "admin" if there are logins.
  void write(const std::string& topic, int32_t partition, const Texts& values);
  void write_records(const std::string& topic, int32_t partition,
                     const std::vector<client::Record>& records, bool compressed = false);
  std::vector<client::ConsumedRecord> records(const std::string& topic, int32_t partition = 0);
  Texts values(const std::string& topic, int32_t partition = 0);
  void delete_topic(const std::string& topic);
  void grow_topic(const std::string& topic, int32_t count);
  void configure(const std::string& topic, const std::string& name, const std::string& value);
  void delete_records(const std::string& topic, int32_t partition, int64_t before);
  /// -1 if there is none.
  int64_t committed(const std::string& group, const std::string& topic, int32_t partition = 0);
  uint32_t leader_of(const std::string& topic, int32_t partition = 0);
};

/// A request whose response is read in the background while the test runs the world.
struct Background {
  Background(ProxyWorld& w, http::Request request, uint32_t gateway = 0);
  /// A stream of server-sent events.
  static Background follow(ProxyWorld& w, const std::string& topic, std::string query = {},
                           std::vector<http::Header> headers = {}, std::string authorization = {},
                           uint32_t gateway = 0);
  /// The rest of each line of the body that begins with `prefix`.
  Texts lines(std::string_view prefix) const;
  /// The text of each record's value.
  Texts values() const;

  struct State {
    Reply reply{{0}};
    bool ended = false;
  };
  std::shared_ptr<State> state = std::make_shared<State>();
};

}  // namespace taffrail::test
