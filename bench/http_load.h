// A small HTTP/1.1 client, for requests that are built before a measurement starts.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "link.h"

namespace taffrail::bench {

std::string http_request(std::string_view method, std::string_view path, std::string_view type = "",
                         std::string_view body = "");

struct HttpAnswer {
  int status = 0;
  std::string_view body;  ///< Valid until the connection's next response.
};

/// One connection. A response without a Content-Length ends the program.
class HttpWire {
 public:
  explicit HttpWire(uint16_t port) : link_(port, 60) {}
  bool connected() const { return link_.connected(); }
  void send(std::string_view request);
  HttpAnswer receive();
  /// Returns the body of the response. A status other than 200 ends the program.
  std::string_view ask(std::string_view request);

 private:
  void read_more();
  Link link_;
  std::string input_;
};

/// Sends `requests` in turn for `seconds`, with one in flight on each connection, and returns the
/// number of responses. The program ends unless each has the status 200 and passes `is_right`.
double http_closed(uint16_t port, const std::vector<std::string>& requests, size_t connections,
                   double seconds, const std::function<bool(std::string_view body)>& is_right);

}  // namespace taffrail::bench
