// Goal: a message has one reading, however its bytes arrive, and a message that a proxy could read
// differently is refused. Method: each text is parsed whole and a byte at a time.
#include "net/http/parser.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace taffrail::http {
namespace {

// "METHOD path?query [body]" for each request, and then the error, or "..." for an incomplete body.
std::string parsed_in_pieces(std::string_view text, size_t piece, Parser::Kind kind) {
  Parser parser(kind, 1_KiB);
  std::string out;
  bool in_body = false;
  const auto step = [&]() -> Result<> {
    for (;;) {
      if (!in_body) {
        std::optional<Head> head = TRY(parser.head());
        if (!head) return {};
        const Request request = TRY(request_of(*std::move(head)));
        out += request.method + " " + request.path + "?" + request.query + " [";
      }
      TRY(parser.body(out));
      in_body = !parser.body_has_ended();
      if (in_body) return {};
      out += "] ";
    }
  };
  for (size_t at = 0; at < text.size(); at += piece) {
    parser.feed(text.substr(at, piece));
    if (const Result<> done = step(); !done) return out + std::string(errc_name(done.error().code));
  }
  return out + (in_body ? "..." : "");
}

std::string parsed(const std::string& text, Parser::Kind kind = Parser::Kind::kRequests) {
  const std::string whole = parsed_in_pieces(text, text.size(), kind);
  for (const size_t piece : {1, 2, 7})
    EXPECT_EQ(parsed_in_pieces(text, piece, kind), whole) << text;
  return whole;
}

const std::string kPost = "POST / HTTP/1.1\r\nHost: h\r\n";
const std::string kChunked = kPost + "Transfer-Encoding: Chunked\r\n\r\n";
const std::string kNext = "GET /next HTTP/1.0\r\n\r\n";

TEST(HttpParser, FindsTheEndOfEachRequest) {
  EXPECT_EQ(parsed(kPost + "Content-Length: 3\r\n\r\nabc\r\n" + kNext),
            "POST /? [abc] GET /next? [] ");
  EXPECT_EQ(parsed(kChunked + "3;x=\"y\"\r\nabc\r\n00A\r\n0123456789\r\n0\r\n\r\n" + kNext),
            "POST /? [abc0123456789] GET /next? [] ");
  EXPECT_EQ(parsed(kChunked + "000;a\r\nHost: other\r\n\r\n" + kNext), "POST /? [] GET /next? [] ");
  EXPECT_EQ(parsed(kChunked + "ffffffffffffffff\r\nab"), "POST /? [ab...");
  EXPECT_EQ(parsed("GET /a%2Fb?x=1?y HTTP/1.0\r\n\r\n"), "GET /a%2Fb?x=1?y [] ");
}

TEST(HttpParser, AWholeAddressReplacesTheHost) {
  EXPECT_EQ(parsed("GET http://tf-1?q HTTP/1.0\r\n\r\n"), "GET /?q [] ");
  const Request request = *request_of({.method = "GET",
                                       .target = "http://tf-1:9644/a",
                                       .length = {},
                                       .headers = {{"host", "other"}, {"authorization", "x"}}});
  EXPECT_EQ(request.path, "/a");
  EXPECT_EQ(request.header("host"), "tf-1:9644");
  EXPECT_EQ(request.authorization, "x");
}

TEST(HttpParser, RefusesAHeadThatCouldSmuggleARequest) {
  for (const char* headers :
       {"Content-Length: 3\r\nContent-Length: 4", "Content-Length: 3\r\nContent-Length: 3",
        "Content-Length: 3, 3", "Content-Length: +3", "Content-Length: -1",
        "Content-Length:", "Content-Length: 18446744073709551616", "Content-Length : 3",
        " Content-Length: 3", "Content-Length: 3\r\nTransfer-Encoding: chunked",
        "Transfer-Encoding: chunked\r\nContent-Length: 3", "Transfer-Encoding: gzip",
        "Transfer-Encoding: gzip, chunked", "Transfer-Encoding: identity\r\nContent-Length: 3",
        "Transfer-Encoding:\r\n chunked", "A: b\nContent-Length: 3", "A: b\rContent-Length: 3",
        "Host: second", "Authorization: a\r\nAuthorization: b"})
    EXPECT_EQ(parsed(kPost + headers + "\r\n\r\n" + kNext), "corrupt") << headers;
  for (const char* text :
       {"POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", "GET / HTTP/1.1\r\n\r\n",
        "GET / HTTP/1.0\n\n", "GET\r\n\r\n", "GET /\r\n\r\n", "GET  HTTP/1.1\r\n\r\n",
        "GET /a\tb HTTP/1.0\r\n\r\n", "GET a HTTP/1.0\r\n\r\n"})
    EXPECT_EQ(parsed(text), "corrupt") << text;
  EXPECT_EQ(parsed("PRI * HTTP/2.0\r\n\r\n"), "unsupported");
}

TEST(HttpParser, RefusesChunksThatCouldSmuggleARequest) {
  for (const char* chunks :
       {"1\r\nab\r\n", "1\r\na\n0\r\n\r\n", "1\na\r\n", "1;x=\"\n\"\r\na", "0x1\r\n\r\n",
        "-1\r\n\r\n", "\r\n", " 1\r\n", "10000000000000000\r\n", "0\r\nA: b\n\r\n",
        "0\r\nA: b\r\n c\r\n\r\n", "0\r\nGET / HTTP/1.0\r\n\r\n"})
    EXPECT_THAT(parsed(kChunked + chunks + kNext), testing::MatchesRegex("POST /. .a?corrupt"))
        << chunks;
}

TEST(HttpParser, BuffersNoMoreThanItsLimit) {
  const std::string many(1_KiB, 'x');
  EXPECT_EQ(parsed("GET /" + many), "too_large");
  EXPECT_EQ(parsed(kPost + "A: " + many), "too_large");
  EXPECT_EQ(parsed(kChunked + "1;" + many), "POST /? [corrupt");
  EXPECT_EQ(parsed(kChunked + "0\r\nA: " + many), "POST /? [corrupt");
  std::string headers = kPost;
  for (size_t i = 1; i < Parser::kHeadersMax; ++i) headers += "a:\r\n";
  EXPECT_EQ(parsed(headers + "\r\n"), "POST /? [] ");
  EXPECT_EQ(parsed(headers + "a:\r\n\r\n"), "too_large");
}

TEST(HttpParser, TheOnlyRequestOfAConnectionMayComeFromAShellScript) {
  EXPECT_EQ(parsed("GET /health/ready HTTP/1.1\nA: b\r\n\n", Parser::Kind::kOneRequest),
            "GET /health/ready? [] ");
}

}  // namespace
}  // namespace taffrail::http
