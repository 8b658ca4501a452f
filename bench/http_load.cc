#include "http_load.h"

#include <fmt/core.h>
#include <strings.h>

#include <cstdlib>
#include <deque>

#include "machine.h"

namespace taffrail::bench {
namespace {

std::string_view body_of_success(const HttpAnswer& answer) {
  if (answer.status != 200) die(fmt::format("HTTP status {}: {}", answer.status, answer.body));
  return answer.body;
}

size_t content_length(std::string_view head) {
  constexpr std::string_view kName = "\ncontent-length:";
  for (size_t at = head.find('\n'); at != head.npos; at = head.find('\n', at + 1))
    if (::strncasecmp(head.data() + at, kName.data(), kName.size()) == 0)
      return std::strtoul(head.data() + at + kName.size(), nullptr, 10);
  die(fmt::format("a response has no Content-Length: {}", head));
}

}  // namespace

std::string http_request(std::string_view method, std::string_view path, std::string_view type,
                         std::string_view body) {
  std::string request = fmt::format("{} {} HTTP/1.1\r\nHost: 127.0.0.1\r\n", method, path);
  if (!type.empty())
    request += fmt::format("Content-Type: {}\r\nContent-Length: {}\r\n", type, body.size());
  return request.append("\r\n").append(body);
}

void HttpWire::send(std::string_view request) {
  while (!request.empty()) {
    const ssize_t sent = link_.send(as_bytes(request));
    if (sent <= 0) die("an HTTP request could not be sent");
    request.remove_prefix(static_cast<size_t>(sent));
  }
}

void HttpWire::read_more() {
  uint8_t buffer[16 << 10];
  const ssize_t received = link_.receive(buffer);
  if (received <= 0) die("an HTTP request was not answered");
  input_.append(reinterpret_cast<const char*>(buffer), static_cast<size_t>(received));
}

HttpAnswer HttpWire::receive() {
  constexpr std::string_view kEndOfHead = "\r\n\r\n", kVersion = "HTTP/1.1 ";
  input_.clear();
  size_t head = 0;
  while ((head = input_.find(kEndOfHead)) == input_.npos) read_more();
  const size_t body = head + kEndOfHead.size();
  const size_t length = content_length(std::string_view(input_).substr(0, head));
  while (input_.size() < body + length) read_more();
  return {std::atoi(input_.c_str() + kVersion.size()), std::string_view(input_).substr(body)};
}

std::string_view HttpWire::ask(std::string_view request) {
  send(request);
  return body_of_success(receive());
}

double http_closed(uint16_t port, const std::vector<std::string>& requests, size_t connections,
                   double seconds, const std::function<bool(std::string_view body)>& is_right) {
  std::deque<HttpWire> wires;
  size_t sent = 0;
  while (wires.size() < connections)
    wires.emplace_back(port).send(requests[sent++ % requests.size()]);
  const double until = now() + seconds;
  for (size_t answered = 0; answered < sent; ++answered) {
    HttpWire& wire = wires[answered % connections];
    const std::string_view body = body_of_success(wire.receive());
    if (!is_right(body)) die(fmt::format("a wrong response: {}", body));
    if (now() < until) wire.send(requests[sent++ % requests.size()]);
  }
  return static_cast<double>(sent);
}

}  // namespace taffrail::bench
