// Goal: whoever runs a node is told the truth about it over HTTP, and what anybody sends there
// harms nobody. Method: the server beside real brokers in a simulated world, and commands as they
// are typed to give it something to tell.
#include <fmt/core.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <sstream>

#include "base/text/utf8.h"
#include "cli/support/typed.h"
#include "monitoring/broker_facts.h"
#include "monitoring/operations.h"
#include "net/http/client.h"
#include "net/http/server.h"

namespace taffrail::http {
namespace {

using testing::HasSubstr;

/// A cluster whose first broker's machine has the site, too.
class Site {
 public:
  explicit Site(uint64_t seed, uint32_t brokers = 1, NodeConfig config = {})
      : terminal(seed, brokers, std::move(config)) {
    terminal.world.spawn(machine(), "site", [this](Task& task, Runtime& runtime) {
      HttpServer server(runtime, [this](Task& t, const Request& request) {
        return operations.answer(t, request);
      });
      EXPECT_TRUE(server.start(task, at));
      (void)runtime.sleep_until(task, Instant::never());
      server.stop(task);
    });
  }

  sim::NodeId machine() { return terminal.cluster.broker(0); }
  void serve() {
    ASSERT_TRUE(terminal.cluster.await_serving(60_s));
    ASSERT_EQ(terminal.cluster.await_settled(60_s), std::nullopt);
    operations.set(Operations::State::kServing, &terminal.cluster.node(0)->context());
  }
  Response ask(const std::string& path) {
    Response out{0};
    run([&](Task& task, Runtime& runtime) {
      const auto told = get(task, runtime, at, path, runtime.now() + 20_s);
      ASSERT_TRUE(told) << told.error().text();
      out = *told;
    });
    return out;
  }
  /// What comes back for these bytes, until the connection ends or is silent for 30 s.
  std::string send(const std::string& bytes) {
    std::string out;
    run([&](Task& task, Runtime& runtime) {
      const auto socket = runtime.net().connect(task, at, runtime.now() + 5_s);
      ASSERT_TRUE(socket);
      (void)(*socket)->write(task, Slice(bytes), runtime.now() + 5_s);
      uint8_t chunk[512];
      for (;;) {
        const auto got = (*socket)->read(task, chunk, runtime.now() + 30_s);
        if (!got || *got == 0) return;
        out.append(as_text(ByteView(chunk, *got)));
      }
    });
    return out;
  }
  void run(const std::function<void(Task&, Runtime&)>& body) {
    EXPECT_TRUE(terminal.world.run_fiber(terminal.cluster.client(0), body, 120_s));
  }

  const Endpoint at{"n1", 9644};
  cli::test::Terminal terminal;
  Operations operations{Program{.version = "1.2.3", .commit = "abc"}};
};

/// "name{labels}" and the value behind it.
std::map<std::string, std::string> samples_of(const std::string& text) {
  std::map<std::string, std::string> out;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);)
    if (!line.starts_with('#'))
      out[line.substr(0, line.rfind(' '))] = line.substr(line.rfind(' ') + 1);
  return out;
}

TEST(Health, ANodeIsReadyWhileItServes) {
  Site site(1);
  EXPECT_EQ(site.ask("/health/live").status, 200);
  EXPECT_EQ(site.ask("/health/ready").status, 503);
  EXPECT_EQ(samples_of(site.ask("/metrics").body)["taffrail_ready"], "0");
  site.serve();
  EXPECT_EQ(site.ask("/health/ready").status, 200);
  EXPECT_EQ(site.ask("/health/ready?verbose").status, 200);
  site.operations.set(Operations::State::kStopping);
  EXPECT_EQ(site.ask("/health/ready").body, "stopping\n");
  EXPECT_EQ(site.ask("/health/live").status, 200);
  EXPECT_EQ(site.ask("/favicon.ico").status, 404);
}

TEST(Metrics, TellWhatClientsDidAndHowFarGroupsAre) {
  Site site(2);
  site.serve();
  site.terminal.ok({"topic", "create", "t", "-p", "2"});
  site.terminal.ok({"produce", "t", "-p", "1"}, "a\nb\nc\n");
  EXPECT_EQ(site.terminal.type({"topic", "show", "nix"}).code, cli::ExitCode::kNotFound);
  site.terminal.ok({"group", "seek", "g", "--to", "2", "-t", "t", "-p", "1"});
  const Response told = site.ask("/metrics");
  EXPECT_EQ(told.status, 200);
  auto samples = samples_of(told.body);
  EXPECT_EQ(samples["taffrail_build_info{version=\"1.2.3\",commit=\"abc\"}"], "1");
  EXPECT_EQ(samples["taffrail_requests_total{api=\"Produce\"}"], "1");
  EXPECT_EQ(samples["taffrail_request_duration_seconds_count{api=\"Produce\"}"], "1");
  EXPECT_EQ(samples["taffrail_request_duration_seconds_bucket{api=\"Produce\",le=\"+Inf\"}"], "1");
  EXPECT_NE(samples["taffrail_request_bytes_total{api=\"Produce\"}"], "");
  EXPECT_THAT(told.body, HasSubstr("taffrail_request_errors_total{api=\"Metadata\",error=\""
                                   "UNKNOWN_TOPIC_OR_PARTITION\"}"));
  EXPECT_EQ(samples["taffrail_partition_end_offset{topic=\"t\",partition=\"1\"}"], "3");
  EXPECT_EQ(samples["taffrail_group_offset{group=\"g\",topic=\"t\",partition=\"1\"}"], "2");
  EXPECT_EQ(samples["taffrail_partitions_leaderless"], "0");
  EXPECT_EQ(samples["taffrail_leads_metadata"], "1");
}

TEST(Metrics, TellHowFarQueuesAre) {
  Site site(2);
  site.serve();
  site.terminal.ok({"queue", "create", "jobs", "-p", "1"});
  site.terminal.ok({"produce", "jobs"}, "a\nb\nc\n");
  site.terminal.ok({"queue", "take", "jobs", "-n", "1"});
  site.terminal.world.run_for(10_s);
  auto samples = samples_of(site.ask("/metrics").body);
  const auto of_queue = [&](std::string_view name, std::string_view more = "") {
    return samples[fmt::format(R"(taffrail_queue_{}{{group="jobs",topic="jobs",partition="0"{}}})",
                               name, more)];
  };
  EXPECT_EQ(of_queue("lag"), "2");
  EXPECT_EQ(of_queue("deliveries_total"), "1");
  EXPECT_EQ(of_queue("finished_total", R"(,how="accepted")"), "1");
  EXPECT_EQ(of_queue("records", R"(,state="locked")"), "0");
  EXPECT_EQ(of_queue("records", R"(,state="waiting")"), "0") << "the other two are new";
  EXPECT_GE(std::stoi(of_queue("oldest_seconds")), 5);
  EXPECT_EQ(samples["taffrail_share_sessions"], "0");
}

TEST(Metrics, TellWhatABrokerThatIsAwayLeavesBehind) {
  Site site(3, 3);
  site.serve();
  site.terminal.ok({"topic", "create", "t", "-p", "12", "-r", "3"});
  ASSERT_EQ(site.terminal.cluster.await_settled(60_s), std::nullopt);
  EXPECT_EQ(samples_of(site.ask("/metrics").body)["taffrail_partitions_under_replicated"], "0");
  site.terminal.world.kill(site.terminal.cluster.broker(2));
  site.terminal.world.run_for(60_s);
  auto samples = samples_of(site.ask("/metrics").body);
  EXPECT_EQ(samples["taffrail_brokers_registered"], "3");
  EXPECT_EQ(samples["taffrail_brokers_alive"], "2");
  EXPECT_NE(samples["taffrail_partitions_under_replicated"], "0");
  EXPECT_EQ(samples["taffrail_partitions_leaderless"], "0");
  site.terminal.world.kill(site.terminal.cluster.broker(1));
  site.terminal.world.run_for(60_s);
  samples = samples_of(site.ask("/metrics").body);
  EXPECT_EQ(samples["taffrail_partitions_leaderless"], "12");
}

// Prometheus refuses a page with a sample whose metric is told twice, or not at all.
TEST(Metrics, AreThoseOfTheTable) {
  Site site(4);
  site.serve();
  std::vector<std::string> told;
  std::set<std::string> names;
  std::istringstream lines(site.ask("/metrics").body);
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("# TYPE ")) {
      told.push_back(line.substr(7, line.rfind(' ') - 7));
    } else if (!line.starts_with("#")) {
      ASSERT_FALSE(told.empty());
      EXPECT_TRUE(line.starts_with(told.back())) << line;
      EXPECT_TRUE(names.insert(line.substr(0, line.rfind(' '))).second) << line;
    }
  }
  std::vector<std::string> known;
  for (const Metric& metric : metrics()) {
    known.emplace_back(metric.name);
    EXPECT_EQ(metric.name.ends_with("_total"), metric.type == "counter") << metric.name;
    EXPECT_TRUE(metric.help.ends_with('.')) << metric.name;
  }
  EXPECT_EQ(told, known);
}

TEST(Exposition, ValuesOfLabelsMayHoldAnything) {
  Exposition out;
  out.begin({"m", "gauge", "", "M."});
  out.add({{"a", "x\"\\\ny"}}, uint64_t{1});
  out.add({}, 1500_ms);
  EXPECT_EQ(out.take(), "# HELP m M.\n# TYPE m gauge\nm{a=\"x\\\"\\\\\\ny\"} 1\nm 1.5\n");
}

TEST(Exposition, BytesThatAreNotUtf8AreEscapedAndNamesStayApart) {
  const auto printed = [](std::string_view value) {
    Exposition out;
    out.resume({"m", "gauge", "", ""});
    out.add({{"a", value}}, uint64_t{1});
    return out.take();
  };
  EXPECT_EQ(printed("caf\xe9"), "m{a=\"caf\uFFFDE9\"} 1\n");
  EXPECT_EQ(printed("caf\u00e9\U0001F600"), "m{a=\"caf\u00e9\U0001F600\"} 1\n");
  std::set<std::string> lines;
  for (const char* name : {"\xe9", "\xe8", "\u00e9", "\\xe9", "\uFFFDE9", "\uFFFD", "\xc0\x80",
                           "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xe0\x80\x80", "\xe2\x82"}) {
    EXPECT_TRUE(is_utf8(printed(name))) << printed(name);
    EXPECT_TRUE(lines.insert(printed(name)).second) << printed(name);
  }
}

TEST(Metrics, ManyOffsetsArePrintedInTurnsAndEachOnce) {
  Site site(7);
  site.serve();
  site.terminal.ok({"topic", "create", "t", "-p", "40"});
  for (const char letter : {'a', 'b'})
    site.terminal.ok({"group", "seek", std::string(5000, letter), "--to", "0", "-t", "t"});
  const std::string body = site.ask("/metrics").body;
  std::multiset<std::string> lines;
  std::istringstream in(body);
  for (std::string line; std::getline(in, line);)
    if (line.starts_with("taffrail_group_offset{")) lines.insert(line);
  EXPECT_EQ(lines.size(), 80u);
  EXPECT_EQ(std::set(lines.begin(), lines.end()).size(), 80u);
  EXPECT_TRUE(site.terminal.world.run_fiber(
      site.machine(),
      [&](Task& task, Runtime&) {
        const auto facts = facts_of(task, site.terminal.cluster.node(0)->context(), {});
        ASSERT_TRUE(facts);
        for (const ShardFacts& shard : facts->shards)
          for (const std::string& turn : shard.offsets) EXPECT_LT(turn.size(), 160_KiB);
      },
      60_s));
}

TEST(Metrics, OffsetsCanBeLeftOut) {
  NodeConfig config;
  config.http_group_offsets = false;
  Site site(8, 1, config);
  site.serve();
  site.terminal.ok({"topic", "create", "t"});
  site.terminal.ok({"group", "seek", "g", "--to", "0", "-t", "t"});
  const std::string body = site.ask("/metrics").body;
  EXPECT_THAT(body, HasSubstr("taffrail_partition_end_offset{"));
  EXPECT_THAT(body, testing::Not(HasSubstr("taffrail_group_offset{")));
}

TEST(Health, RefusesWhatItDoesNotServeAndGoesOn) {
  Site site(5);
  EXPECT_THAT(site.send("POST / HTTP/1.1\r\nContent-Length: 3\r\n\r\nabc"), HasSubstr(" 405 "));
  EXPECT_THAT(site.send("PUT / HTTP/1.1\r\n\r\n"), HasSubstr("Allow: GET, HEAD\r\n"));
  EXPECT_THAT(site.send("GET / HTTP/3\n\n"), HasSubstr(" 505 "));
  EXPECT_THAT(site.send("nonsense\n\n"), HasSubstr(" 400 "));
  EXPECT_EQ(site.send(std::string("\x16\x03\x01\0\0\n\n", 7)), "") << "a TLS client is closed";
  EXPECT_THAT(site.send("GET / HTTP/1.1\r\nCookie: " + std::string(100'000, 'x')),
              HasSubstr(" 431 "));
  EXPECT_EQ(site.send("GET /health"), "") << "it waits five seconds for the rest";
  const std::string head = site.send("HEAD /health/live HTTP/1.1\r\n\r\n");
  EXPECT_THAT(head, HasSubstr("Content-Length: 6\r\n"));
  EXPECT_TRUE(head.ends_with("\r\n\r\n")) << head;
  EXPECT_EQ(site.ask("/health/live").status, 200);
}

}  // namespace
}  // namespace taffrail::http
