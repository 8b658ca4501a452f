// Goal: TLS carries any stream unchanged, a protected listener spends little on a client before its
// login, and only holders of the secret are heard as nodes. Method: servers, clients and links on
// a simulated machine, whose network splits writes and shortens reads.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "crypto/tls_context.h"
#include "net/admission.h"
#include "net/http/client.h"
#include "net/http/server.h"
#include "net/peers.h"
#include "net/server.h"
#include "net/tls.h"
#include "sim/world/world.h"

namespace taffrail {
namespace {

using testing::Contains;
using testing::HasSubstr;
using Socket = std::unique_ptr<Connection>;

// It returns each request. "login" admits the connection, and "wrong" is its last request.
struct EchoHandler final : RequestHandler {
  Begun begin(Task&, ConnectionInfo& connection, Slice frame) override {
    if (as_text(frame) == "login") connection.admitted = true;
    seen = connection;
    ByteWriter length;
    length.u32(static_cast<uint32_t>(frame.size()));
    const Chain chain{Slice(length.view()), frame};
    return as_text(frame) == "wrong" ? Begun::last(chain) : Begun::now(chain);
  }
  ConnectionInfo seen;
};

struct Protected : testing::Test {
  Protected() {
    world.start(machine);
    world.on_warning = [this](sim::NodeId, std::string_view line) { warnings.emplace_back(line); };
    authority = *crypto::make_authority(world.entropy(), valid("authority"));
    server_context = new_server_context(authority);
    client_context = *crypto::make_client_context(
        world.entropy(),
        {.own = *crypto::issue_certificate(world.entropy(), authority, valid("billing")),
         .trusted_pem = authority.chain_pem});
  }
  crypto::NewCertificate valid(std::string name) {
    const int64_t now = world.runtime(machine).wall_now().ms;
    return {std::move(name), {"n1"}, {now - 60'000}, {now + 86'400'000}};
  }
  crypto::TlsContextPtr new_server_context(const crypto::KeyPair& signer) {
    return *crypto::make_server_context(
        world.entropy(), {.own = *crypto::issue_certificate(world.entropy(), signer, valid("n1")),
                          .trusted_pem = authority.chain_pem,
                          .client_auth = crypto::ClientAuth::kRequested});
  }
  crypto::TlsContextPtr secret(std::string_view letters) {
    std::vector<std::string> secrets;
    for (const char letter : letters) secrets.emplace_back(32, letter);
    return *crypto::make_secret_context(world.entropy(), secrets);
  }
  void run(const std::function<void(Task&, Runtime&)>& body) {
    ASSERT_TRUE(world.run_fiber(machine, body, 600_s));
  }
  /// Runs `body` while a server with four places listens at kAt.
  void serve(bool tls, bool needs_login, const std::function<void(Task&, Runtime&)>& body) {
    run([&](Task& task, Runtime& runtime) {
      Admission places(runtime, 4);
      admission = &places;
      ServerOptions options{.needs_login = needs_login, .admission = &places};
      if (tls) options.tls = [this] { return server_context; };
      Server server(runtime, "L", handler, options);
      ASSERT_TRUE(server.start(task, kAt));
      body(task, runtime);
      server.stop(task);
      EXPECT_EQ(places.taken(), 0u);
    });
  }
  static Socket plain(Task& task, Runtime& runtime) {
    return *runtime.net().connect(task, kAt, Instant::never());
  }
  Result<Socket> encrypted(Task& task, Runtime& runtime) {
    return connect_tls(task, runtime, plain(task, runtime), client_context, "n1",
                       runtime.now() + 5_s);
  }
  /// The response, or "closed".
  static std::string ask(Task& task, Connection& socket, const std::string& text) {
    ByteWriter out;
    out.sized(text);
    const Slice all(out.view());
    // Parts of many sizes, empty ones among them.
    Chain parts;
    for (size_t at = 0, size = 0; at < all.size(); at += size) {
      size = std::min(all.size() - at, parts.size() % 7 * (parts.size() % 5) * 997);
      parts.push_back(all.sub(at, size));
    }
    if (!socket.write(task, parts)) return "closed";
    std::vector<uint8_t> got(all.size());
    for (size_t at = 0; at < got.size();) {
      const Result<size_t> count = socket.read(task, MutableBytes(got).subspan(at));
      if (!count || *count == 0) return "closed";
      at += *count;
    }
    return std::string(as_text(got).substr(4));
  }

  inline static const Endpoint kAt{"n1", 9092};
  EchoHandler handler;
  std::vector<std::string> warnings;
  sim::World world{3};
  sim::NodeId machine = world.add_node();
  crypto::KeyPair authority;
  crypto::TlsContextPtr server_context;
  crypto::TlsContextPtr client_context;
  Admission* admission = nullptr;
};

TEST_F(Protected, TlsCarriesRequestsOfAnySizeAndNamesTheClient) {
  serve(true, false, [&](Task& task, Runtime& runtime) {
    const Socket socket = encrypted(task, runtime).value();
    for (const size_t size : {1'000'000, 1, 16'380, 16'385, 0, 300'000}) {
      const std::string text = runtime.entropy().bytes(size);
      EXPECT_TRUE(ask(task, *socket, text) == text) << size;
      (void)runtime.sleep_for(task, 3_s);
    }
    EXPECT_EQ(handler.seen.certificate->subject, "CN=billing");
    EXPECT_FALSE(handler.seen.can_send_file);
    EXPECT_EQ(admission->counts.handshakes, 1u);
    EXPECT_EQ(admission->taken(), 0u);
  });
}

TEST_F(Protected, OnlyNewConnectionsUseANewContext) {
  serve(true, false, [&](Task& task, Runtime& runtime) {
    const Socket socket = encrypted(task, runtime).value();
    server_context = new_server_context(*crypto::make_authority(world.entropy(), valid("other")));
    EXPECT_THAT(encrypted(task, runtime).error().message, HasSubstr("not accepted"));
    EXPECT_EQ(ask(task, *socket, "still"), "still");
  });
}

TEST_F(Protected, TheWrongProtocolIsLoggedOnce) {
  serve(true, false, [&](Task& task, Runtime& runtime) {
    for (int i = 0; i < 9; ++i)
      EXPECT_EQ(ask(task, *plain(task, runtime), "hi!"), "\2\2\12") << "the end of an alert";
    (void)runtime.sleep_for(task, 2_s);
    EXPECT_EQ(admission->counts.failed_handshakes, 9u);
  });
  serve(false, false, [&](Task& task, Runtime& runtime) {
    for (int i = 0; i < 9; ++i)
      EXPECT_THAT(encrypted(task, runtime).error().message, HasSubstr("may not use TLS"));
  });
  EXPECT_THAT(warnings,
              testing::ElementsAre(HasSubstr("does not use TLS"), HasSubstr("seems to use TLS")));
}

TEST_F(Protected, FramesAreSmallAndTimeIsShortBeforeALogin) {
  const std::string large(64_KiB + 1, 'x');
  serve(true, true, [&](Task& task, Runtime& runtime) {
    EXPECT_EQ(ask(task, **encrypted(task, runtime), large), "closed");
    const Socket failed = *encrypted(task, runtime);
    EXPECT_EQ(ask(task, *failed, "wrong"), "wrong");
    EXPECT_EQ(ask(task, *failed, "login"), "closed");

    const Socket user = *encrypted(task, runtime);
    const Socket talker = *encrypted(task, runtime);
    const Socket silent = plain(task, runtime);
    EXPECT_EQ(ask(task, *user, "login"), "login");
    for (int second = 0; second < 12; second += 3) {
      EXPECT_EQ(ask(task, *talker, "versions"), "versions");
      (void)runtime.sleep_for(task, 3_s);
    }
    EXPECT_EQ(ask(task, *talker, "login"), "closed");
    EXPECT_EQ(admission->counts.timeouts, 2u);
    EXPECT_TRUE(ask(task, *user, large) == large);
  });
}

TEST_F(Protected, StalledClientsStayWithinTheirPlacesAndLoseThem) {
  serve(false, true, [&](Task& task, Runtime& runtime) {
    std::vector<Socket> stalled;
    for (int i = 0; i < 10; ++i) {
      stalled.push_back(plain(task, runtime));
      ASSERT_TRUE(stalled.back()->write(task, Slice(std::string(1, '\0'))));
    }
    (void)runtime.sleep_for(task, 500_ms);
    EXPECT_EQ(admission->taken(), 4u);
    EXPECT_EQ(admission->counts.evictions, 0u);
    EXPECT_EQ(ask(task, *plain(task, runtime), "login"), "login");
    EXPECT_EQ(admission->counts.evictions, 7u);
  });
}

struct Linked : Protected {
  /// Runs `body` with two nodes that dial each other.
  void link(const std::function<void(Peers&, Peers&)>& body) {
    run([&](Task& task, Runtime& runtime) {
      Peers a(runtime, {});
      Peers b(runtime, {});
      for (Peers* peers : {&a, &b}) {
        const BrokerId id(peers == &a ? 1 : 2);
        peers->serve("ping", [](Task&, const PeerIdentity&, Slice) { return Result<Chain>(); });
        peers->on_link = [this](BrokerId, bool up) { breaks += up ? 0 : 1; };
        ASSERT_TRUE(peers->start(task, {"n1", 0}, {{1, 1}, {id, {7, 7}}, 100}));
      }
      a.set_address(BrokerId(2), b.local());
      b.set_address(BrokerId(1), a.local());
      state = [&] {
        (void)runtime.sleep_for(task, 5_s);
        const bool calls =
            a.call_address(task, b.local(), "ping", {}, runtime.now() + 2_s).has_value();
        EXPECT_EQ(calls, a.connected(BrokerId(2)));
        if (a.connected(BrokerId(2)) != b.connected(BrokerId(1))) return "one way";
        if (!calls) return "down";
        return a.plain_links().empty() && b.plain_links().empty() ? "encrypted" : "plain";
      };
      body(a, b);
      a.stop(task);
      b.stop(task);
    });
  }
  std::function<std::string()> state;
  int breaks = 0;
};

TEST_F(Linked, OnlyHoldersOfTheSecretAreHeard) {
  link([&](Peers& a, Peers& b) {
    int greetings = 0;
    b.on_greeting = [&](const PeerIdentity&, const Endpoint&) { ++greetings; };
    a.on_greeting = b.on_greeting;
    b.set_secret(secret("a"));
    EXPECT_EQ(state(), "down");
    EXPECT_THAT(warnings, Contains(HasSubstr("links must prove the cluster's secret")));
    a.set_secret(secret("b"));
    EXPECT_EQ(state(), "down");
    EXPECT_THAT(warnings, Contains(HasSubstr("does not accept this node's secret")));
    EXPECT_EQ(greetings, 0);
    a.set_secret(secret("a"));
    EXPECT_EQ(state(), "encrypted");
  });
}

TEST_F(Linked, ThreeEditsRotateTheSecretAndCloseTheOldLinks) {
  link([&](Peers& a, Peers& b) {
    for (const char* letters : {"a", "ab", "ba"}) {
      a.set_secret(secret(letters));
      if (letters[1] != '\0') {
        EXPECT_EQ(state(), "encrypted");
      }
      b.set_secret(secret(letters));
      EXPECT_EQ(state(), "encrypted");
    }
    EXPECT_EQ(breaks, 0);
    a.set_secret(secret("b"));
    EXPECT_EQ(state(), "encrypted");
    EXPECT_EQ(breaks, 2);
  });
}

TEST_F(Linked, AClusterMovesToASecretThroughTheMixedMode) {
  link([&](Peers& a, Peers& b) {
    EXPECT_EQ(state(), "plain");
    a.set_secret(secret("a"), true);
    EXPECT_EQ(state(), "plain");
    b.set_secret(secret("b"), true);
    EXPECT_EQ(state(), "plain");
    b.set_secret(secret("a"), true);
    EXPECT_EQ(state(), "encrypted");
    breaks = 0;
    a.set_secret(secret("a"));
    EXPECT_EQ(state(), "encrypted");
    EXPECT_EQ(breaks, 0);
  });
}

TEST_F(Protected, HttpsCarriesTheAuthorizationAndRefusesPlainText) {
  run([&](Task& task, Runtime& runtime) {
    http::HttpServer server(runtime, [](Task&, const http::Request& request) {
      return http::Response{200, request.path + " " + request.authorization};
    });
    server.use_tls([this] { return server_context; }, {"/open"});
    ASSERT_TRUE(server.start(task, {"n1", 443}));
    const http::ClientOptions options{.tls = client_context, .authorization = "Bearer abc"};
    const auto get = [&](const char* url) {
      return http::get(task, runtime, url, options, runtime.now() + 5_s);
    };
    EXPECT_EQ(get("https://n1/keys?x=1").value().body, "/keys Bearer abc");
    EXPECT_EQ(get("https://localhost/").error().code, Errc::kRefused);
    EXPECT_EQ(get("http://n1:443/keys").value().status, 400);
    EXPECT_EQ(get("http://n1:443/open").value().status, 200);
    for (const char* url : {"n1", "ftp://n1/", "https://u:p@n1/", "https:///x", "https://n1/a b"})
      EXPECT_EQ(get(url).error().code, Errc::kInvalid) << url;
    server.stop(task);
  });
}

}  // namespace
}  // namespace taffrail
