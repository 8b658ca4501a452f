// Goal: the server and the client carry requests and streams intact, and no peer costs the others
// more than its share. Method: both on simulated machines, with raw sockets as the careless peers.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "net/http/client.h"
#include "net/http/server.h"
#include "runtime/sync.h"
#include "sim/world/world.h"

namespace taffrail::http {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;
using Socket = std::unique_ptr<Connection>;

struct HttpPair : testing::Test {
  HttpPair() {
    for (const sim::NodeId node : {server_node, client_node, other_node}) world.start(node);
  }

  Response answer(Task& task, Runtime& runtime, Request& request) {
    ++calls;
    ports.insert(request.peer.port);
    if (request.path == "/refuse") return {401, "no"};
    if (request.path == "/empty") return {204};
    if (request.query == "late") (void)runtime.sleep_for(task, 1_s);
    if (request.path == "/pour")
      return {
          .stream = [](Task& t, BodyWriter& out) { return out.write(t, std::string(3_MiB, 'x')); }};
    if (request.path == "/large") return {200, std::string(3_MiB, 'x')};
    if (request.path == "/inject") return {.headers = {{"Location", "/\r\nSet-Cookie: a=b"}}};
    if (request.path == "/duplex")
      return {.stream = [&request](Task& t, BodyWriter& out) -> Result<> {
        for (std::string bytes; !(bytes = TRY(request.more->read(t, Instant::never()))).empty();)
          TRY(out.write(t, bytes));
        return {};
      }};
    if (request.path == "/follow" || request.path == "/fail")
      return {.stream = [this, &runtime, &request](Task& t, BodyWriter& out) -> Result<> {
        TRY(out.write(t, "first"));
        if (request.path == "/fail") return fail(Errc::kIo);
        ++following;
        (void)runtime.sleep_until(t, Instant::never());
        --following;
        return {};
      }};
    const Result<std::string> body = request.more->read_all(task);
    if (!body) return {400, std::string(errc_name(body.error().code))};
    return {200, "<" + request.method + " " + request.query + " " + body->substr(0, 99) + ">"};
  }
  void serve() {
    world.spawn(server_node, "server", [this](Task& task, Runtime& runtime) {
      HttpServer server(
          runtime, [&](Task& t, Request& request) { return answer(t, runtime, request); }, options);
      EXPECT_TRUE(server.start(task, url.at));
      (void)runtime.sleep_until(task, Instant::never());
      server.stop(task);
    });
    world.run_for(1_ms);
  }
  void run(const std::function<void(Task&, Runtime&)>& body) {
    ASSERT_TRUE(world.run_fiber(client_node, body, 600_s));
  }
  Socket open(Task& task, Runtime& runtime, std::string_view bytes) {
    Socket socket = *runtime.net().connect(task, url.at, Instant::never());
    if (!bytes.empty()) (void)socket->write(task, Slice(bytes));
    return socket;
  }
  /// What arrives until two seconds of silence. "$" stands for the end of the connection.
  static std::string heard(Task& task, Runtime& runtime, Connection& socket) {
    for (std::string out;;) {
      uint8_t piece[4096];
      const Result<size_t> count = socket.read(task, piece, runtime.now() + 2_s);
      if (!count && count.error().code == Errc::kTimedOut) return out;
      if (!count || *count == 0) return out + "$";
      out += as_text(ByteView(piece, *count));
    }
  }
  std::string exchange(const std::string& bytes) {
    std::string out;
    run([&](Task& task, Runtime& runtime) {
      out = heard(task, runtime, *open(task, runtime, bytes));
    });
    return out;
  }
  static std::string head(std::string_view line, std::string_view headers = "") {
    return std::string(line) + " HTTP/1.1\r\nHost: h\r\n" + std::string(headers) + "\r\n";
  }

  ServerOptions options{.connections_max = 8,
                        .streams_max = 2,
                        .body_size_max = 1_MiB,
                        .bodies_size_max = 2_MiB,
                        .head_time = 10_s,
                        .body_time = 30_s,
                        .write_time = 30_s,
                        .idle_time = 20_s};
  const Url url{false, {"n1", 80}, "/"};
  int calls = 0;
  int following = 0;
  std::set<uint16_t> ports;
  sim::World world{1};
  const sim::NodeId server_node = world.add_node();
  const sim::NodeId client_node = world.add_node();
  const sim::NodeId other_node = world.add_node();
};

TEST_F(HttpPair, PipelinedRequestsAreAnsweredInOrderOnOneConnection) {
  serve();
  const std::string text =
      exchange(head("POST /?1", "Content-Length: 2\r\n") + "ab" + head("HEAD /?2") +
               head("POST /refuse", "Content-Length: 5\r\n") + "GET /" + head("GET /empty") +
               head("PUT /?3", "Transfer-Encoding: chunked\r\n") + "1\r\nc\r\n0\r\n\r\n");
  EXPECT_THAT(text,
              testing::ContainsRegex("<POST 1 ab>HTTP.*Length: 9\r\n\r\nHTTP/1.1 401 .*noHTTP/"
                                     "1.1 204 No Content\r\n\r\nHTTP.*<PUT 3 c>$"));
  EXPECT_THAT(exchange(head("GET /", "Connection: close\r\n") + head("GET /")),
              EndsWith("<GET  >$"));
  EXPECT_EQ(calls, 6);
  EXPECT_THAT(exchange(head("GET /") + "nonsense\r\n\r\n" + head("GET /")),
              testing::ContainsRegex("<GET  >HTTP/1.1 400 [^<]*[$]$"));
}

TEST_F(HttpPair, VersionOneZeroKeepsItsConnectionOnlyOnRequest) {
  serve();
  EXPECT_THAT(exchange("GET / HTTP/1.0\r\n\r\n"), EndsWith("Connection: close\r\n\r\n<GET  >$"));
  EXPECT_THAT(exchange("GET / HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n"),
              EndsWith("Connection: keep-alive\r\n\r\n<GET  >"));
  EXPECT_THAT(
      exchange("PUT /duplex HTTP/1.0\r\nConnection: Keep-Alive\r\nContent-Length: 1\r\n\r\na"),
      EndsWith("Connection: close\r\n\r\na$"));
}

TEST_F(HttpPair, ByDefaultAConnectionServesOneSmallRequest) {
  options = {};
  serve();
  EXPECT_THAT(exchange("GET / HTTP/1.1\n\n"), EndsWith("Connection: close\r\n\r\n<GET  >$"));
  EXPECT_THAT(exchange("GET / HTTP/3\n\n"), StartsWith("HTTP/1.1 505"));
  EXPECT_THAT(exchange("nonsense\n\n"), StartsWith("HTTP/1.1 400"));
  EXPECT_THAT(exchange("GET /" + std::string(100'000, 'x')), StartsWith("HTTP/1.1 431"));
  EXPECT_EQ(exchange("\x16\x03\x01\n\n"), "$") << "a TLS client is closed";
  run([&](Task& task, Runtime& runtime) {
    std::vector<Socket> silent;
    for (int i = 0; i < 100; ++i) silent.push_back(open(task, runtime, ""));
    EXPECT_EQ(get(task, runtime, url.at, "/large", runtime.now() + 2_s).value().body.size(), 3_MiB);
  });
}

TEST_F(HttpPair, ABodyIsInvitedOnlyIfTheHandlerWantsIt) {
  serve();
  const std::string expects = "Expect: 100-Continue\r\nContent-Length: 2";
  run([&](Task& task, Runtime& runtime) {
    const Socket socket = open(task, runtime, head("POST /", expects + "\r\n"));
    EXPECT_EQ(heard(task, runtime, *socket), "HTTP/1.1 100 Continue\r\n\r\n");
    ASSERT_TRUE(socket->write(task, Slice("ab")));
    EXPECT_THAT(heard(task, runtime, *socket), EndsWith("<POST  ab>"));
  });
  EXPECT_THAT(exchange(head("POST /refuse", expects + "\r\n")),
              testing::AllOf(StartsWith("HTTP/1.1 401"), HasSubstr("Connection: close")));
  EXPECT_THAT(exchange(head("POST /", expects + "000000\r\n")),
              testing::AllOf(StartsWith("HTTP/1.1 400"), HasSubstr("too_large")));
  EXPECT_THAT(exchange(head("GET /", "Expect: more\r\n")), StartsWith("HTTP/1.1 417"));
}

TEST_F(HttpPair, AClientThatSendsItsWholeBodyFirstStillReadsAnEarlyRefusal) {
  serve();
  run([&](Task& task, Runtime& runtime) {
    const Socket socket = open(task, runtime, head("POST /refuse", "Content-Length: 4194304\r\n"));
    for (int i = 0; i < 4; ++i) {
      ASSERT_TRUE(socket->write(task, Slice(std::string(1_MiB, 'x'))));
      (void)runtime.sleep_for(task, 3_s);
    }
    EXPECT_THAT(heard(task, runtime, *socket), EndsWith("\r\n\r\nno$"));
    Client client(runtime, url);
    ASSERT_TRUE(client.begin(task, {.method = "PUT", .path = "/", .body = std::string(2_MiB, 'x')},
                             Instant::never(), true));
    ASSERT_TRUE(client.receive(task, Instant::never()));
    EXPECT_EQ(client.read(task, Instant::never()), "too_large");
  });
}

TEST_F(HttpPair, NoValueBecomesAHeaderOfItsOwn) {
  serve();
  EXPECT_THAT(exchange(head("GET /inject")),
              testing::AllOf(StartsWith("HTTP/1.1 500"), Not(HasSubstr("Cookie"))));
  run([&](Task& task, Runtime& runtime) {
    for (const Request& request :
         {Request{"GET", "/ HTTP/1.1\r\n"}, Request{"GET", "/", "a\r\nb: c"},
          Request{.method = "GET", .path = "/", .headers = {{"a", "b\n"}}},
          Request{.method = "GET", .path = "/", .headers = {{"Content-Length", "1"}}}})
      EXPECT_EQ(Client(runtime, url).send(task, request, Instant::never()).error().code,
                Errc::kInvalid);
  });
  EXPECT_EQ(percent_encoded("a/b ü-1"), "a%2Fb%20%C3%BC-1");
}

TEST_F(HttpPair, BothBodiesFlowAtTheSameTimeBeyondTheLimitOfSize) {
  serve();
  run([&](Task& task, Runtime& runtime) {
    Client client(runtime, url);
    ASSERT_TRUE(client.begin(task, {"POST", "/duplex"}, Instant::never(), true));
    ASSERT_EQ(client.receive(task, Instant::never()).value().status, 200);
    EXPECT_EQ(client.read(task, runtime.now() + 100_s).error().code, Errc::kTimedOut);
    for (char letter = 'a'; letter <= 'z'; ++letter) {
      ASSERT_TRUE(client.write(task, std::string(100_KiB, letter), Instant::never()));
      std::string echo;
      while (echo.size() < 100_KiB) echo += client.read(task, Instant::never()).value();
      EXPECT_TRUE(echo == std::string(100_KiB, letter));
    }
    ASSERT_TRUE(client.write(task, "", Instant::never()));
    EXPECT_EQ(client.read(task, Instant::never()), "");
    EXPECT_EQ(client.send(task, {"POST", "/"}, Instant::never()).value().status, 200);
    EXPECT_EQ(ports.size(), 1u);
    EXPECT_EQ(client.send(task, {"GET", "/fail"}, Instant::never()).error().code, Errc::kCorrupt);
  });
}

TEST_F(HttpPair, AStreamEndsWithItsPeerAndStreamsAreLimited) {
  serve();
  run([&](Task& task, Runtime& runtime) {
    Socket first = open(task, runtime, head("GET /follow"));
    const Socket second = open(task, runtime, head("GET /follow"));
    EXPECT_THAT(heard(task, runtime, *first), EndsWith("5\r\nfirst\r\n"));
    EXPECT_THAT(heard(task, runtime, *open(task, runtime, head("GET /follow"))),
                StartsWith("HTTP/1.1 503"));
    EXPECT_THAT(heard(task, runtime, *open(task, runtime, head("HEAD /follow"))),
                EndsWith("chunked\r\n\r\n"));
    EXPECT_EQ(following, 2);
    first.reset();
    (void)runtime.sleep_for(task, 1_s);
    EXPECT_EQ(following, 1);
  });
}

TEST_F(HttpPair, SlowPeersAreClosedAfterTheirTimes) {
  serve();
  run([&](Task& task, Runtime& runtime) {
    const auto seconds_until_closed = [&](const std::string& bytes, std::string_view drip) {
      const Instant began = runtime.now();
      const Socket socket = open(task, runtime, bytes);
      while (!heard(task, runtime, *socket).ends_with('$'))
        if (!drip.empty()) (void)socket->write(task, Slice(drip));
      return (runtime.now() - began).ms() / 1000;
    };
    EXPECT_EQ(seconds_until_closed("GET /", "a"), 10);
    EXPECT_EQ(seconds_until_closed(head("GET /"), "\r\n"), 20);
    EXPECT_EQ(seconds_until_closed(head("PUT /", "Content-Length: 999\r\n"), "a"), 31);
  });
}

TEST_F(HttpPair, AnAddressWithManyConnectionsDisplacesOnlyItsOwn) {
  serve();
  world.spawn(other_node, "crowd", [this](Task& task, Runtime& runtime) {
    std::vector<Socket> silent;
    (void)runtime.sleep_for(task, 1_s);
    for (int i = 0; i < 100; ++i) silent.push_back(open(task, runtime, "GET"));
    (void)runtime.sleep_until(task, Instant::never());
  });
  run([&](Task& task, Runtime& runtime) {
    const Socket idle = open(task, runtime, "");
    (void)runtime.sleep_for(task, 3_s);
    EXPECT_TRUE(get(task, runtime, url.at, "/", runtime.now() + 1_s));
    ASSERT_TRUE(idle->write(task, Slice(head("GET /"))));
    EXPECT_THAT(heard(task, runtime, *idle), EndsWith("<GET  >"));
  });
}

TEST_F(HttpPair, PeersThatHoldMemoryAndStallMakeWayForOthers) {
  serve();
  run([&](Task& task, Runtime& runtime) {
    const auto seconds_for = [&](size_t size) {
      (void)runtime.sleep_for(task, 10_ms);
      const Instant began = runtime.now();
      const Request request{.method = "PUT", .path = "/", .body = std::string(size, 'x')};
      EXPECT_EQ(Client(runtime, url).send(task, request, Instant::never()).value().status, 200);
      return (runtime.now() - began).ms() / 1000;
    };
    const std::string announced = head("PUT /", "Content-Length: 1048576\r\n");
    const Socket first = open(task, runtime, announced);
    (void)runtime.sleep_for(task, 10_ms);
    const Socket second = open(task, runtime, announced);
    EXPECT_EQ(seconds_for(1_KiB), 0);
    EXPECT_EQ(seconds_for(1_MiB), 2);
    EXPECT_EQ(heard(task, runtime, *first), "$");
    EXPECT_EQ(heard(task, runtime, *second), "");
    second->close();
    const Socket unread[] = {open(task, runtime, head("GET /large")),
                             open(task, runtime, head("GET /large"))};
    EXPECT_EQ(seconds_for(1), 2);
  });
}

TEST_F(HttpPair, LargeResponsesThatWereAdmittedTogetherStayWithinTheMemory) {
  serve();
  run([&](Task& task, Runtime& runtime) {
    std::vector<Socket> sockets;
    for (const char* line : {"GET /large?late", "GET /pour?late", "GET /large?late",
                             "GET /pour?late", "POST /large?late"}) {
      sockets.push_back(open(task, runtime, head(line)));
      (void)runtime.sleep_for(task, 10_ms);
    }
    EXPECT_EQ(heard(task, runtime, *sockets[2]).substr(0, 12), "HTTP/1.1 503");
    EXPECT_THAT(heard(task, runtime, *sockets[3]).substr(0, 999), EndsWith("chunked\r\n\r\n$"));
    for (const size_t served : {0u, 1u, 4u})
      EXPECT_GT(heard(task, runtime, *sockets[served]).size(), 3_MiB);
  });
}

TEST_F(HttpPair, TheClientRepeatsOnlyRequestsThatChangeNothing) {
  // This server answers the first request of each connection, and closes it upon the second.
  std::string seen;
  world.spawn(server_node, "server", [&](Task& task, Runtime& runtime) {
    const auto listener = *runtime.net().listen(task, url.at);
    while (const auto socket = listener->accept(task)) {
      for (int i = 0; i < 2; ++i) {
        std::string request;
        for (uint8_t byte = 0;
             !request.ends_with("\r\n\r\n") &&
             (*socket)->read(task, {&byte, 1}, runtime.now() + 5_s).value_or(0) == 1u;)
          request += static_cast<char>(byte);
        if (request.empty()) break;
        seen += request.front();
        if (i == 0) (void)(*socket)->write(task, Slice("HTTP/1.1 204 No Content\r\n\r\n"));
      }
      seen += "|";
    }
  });
  run([&](Task& task, Runtime& runtime) {
    Client client(runtime, url);
    const auto sends = [&](const char* method) {
      return client.send(task, {method, "/"}, Instant::never()).has_value();
    };
    EXPECT_TRUE(sends("GET") && sends("GET"));
    EXPECT_FALSE(sends("POST"));
    EXPECT_TRUE(sends("DELETE"));
    (void)runtime.sleep_for(task, 6_s);
    EXPECT_TRUE(sends("POST")) << "a connection that is known to be closed is not used";
  });
  EXPECT_THAT(seen, StartsWith("GG|GP|D|P"));
}

TEST_F(HttpPair, TheClientReadsEveryKindOfBodyWithinItsLimit) {
  const std::string chunked = "HTTP/1.1 200 OK\r\nTRANSFER-ENCODING: Chunked\r\n\r\n";
  const std::pair<std::string, std::string> cases[] = {
      {chunked + "3;x=y\r\nabc\r\nA\r\n0123456789\r\n0\r\n\r\n", "200 abc0123456789"},
      {chunked + "3\r\nabc\r\n", "corrupt"},
      {chunked + "3\r\nabcd\r\n0\r\n\r\n", "corrupt"},
      {chunked + "1\r\na\r\nffffffffffffffff\r\n", "too_large"},
      {"HTTP/1.1 103 Hints\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nabc", "200 ab"},
      {"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nabc", "corrupt"},
      {"HTTP/1.0 302 Found\r\nLocation: /\r\n\r\nmoved", "302 moved"},
      {"HTTP/1.0 200 OK\r\n\r\n" + std::string(17, 'x'), "too_large"},
      {"hello\r\n\r\n", "corrupt"}};
  run([&](Task& task, Runtime& runtime) {
    const auto listener = *runtime.net().listen(task, {"n2", 80});
    for (const auto& one : cases) {
      Scope scope;
      runtime.spawn(scope, "site", [&](Task& inner) {
        const Socket socket = *listener->accept(inner);
        std::string request;
        for (uint8_t byte = 0; !request.ends_with("\r\n\r\n") && socket->read(inner, {&byte, 1});)
          request += static_cast<char>(byte);
        (void)socket->write(inner, Slice(one.first));
      });
      const auto got = get(task, runtime, "http://n2", {.body_size_max = 16}, Instant::never());
      EXPECT_EQ(got ? fmt::format("{} {}", got->status, got->body)
                    : std::string(errc_name(got.error().code)),
                one.second);
      scope.join(task);
    }
  });
}

}  // namespace
}  // namespace taffrail::http
