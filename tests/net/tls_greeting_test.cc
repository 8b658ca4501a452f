// Goal: the log says that a client speaks TLS, where the listener does not, and not that it
// announced 369295617 bytes. Method: the first bytes that clients send.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstring>

#include "net/frame_buffer.h"

namespace taffrail {
namespace {

std::string refusal(const std::string& bytes) {
  FrameBuffer buffer(100 << 20);
  const MutableBytes space = buffer.space();
  std::memcpy(space.data(), bytes.data(), bytes.size());
  buffer.filled(bytes.size());
  const auto frame = buffer.next();
  return frame ? "" : frame.error().message;
}

TEST(FrameBuffer, KnowsAGreetingInTls) {
  // OpenSSL calls its first record version 3.1, others 3.3.
  for (const char version : {'\x01', '\x03'}) {
    std::string hello = "\x16\x03";
    hello += version;
    hello += std::string("\x02\x00\x01", 3);
    EXPECT_THAT(refusal(hello), testing::HasSubstr("seems to use TLS"));
  }
  EXPECT_THAT(refusal("GET / HTTP/1.1"), testing::HasSubstr("announces"));
}

}  // namespace
}  // namespace taffrail
