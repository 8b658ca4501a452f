// Goal: the S3 client returns what the store has or an error, never takes an error for absence, and
// uploads only under an enforced checksum; a broker uses only the cluster's bucket. Method: the
// simulated store with each trouble, and a scripted server for responses that it never gives.
#include <gmock/gmock.h>

#include "admin/tier/tiers.h"
#include "net/http/server.h"
#include "net/s3/client.h"
#include "settings/shard_defaults.h"
#include "tier/bucket/options.h"
#include "tier/support/site.h"

namespace taffrail::test {
namespace {

using Store = sim::ObjectStore;
using testing::HasSubstr;

std::optional<Errc> code_of(const auto& result) {
  return result ? std::nullopt : std::optional(result.error().code);
}

struct S3Client : testing::Test {
  S3Client() {
    sim::ClusterOptions equipped;
    store.equip(equipped, "prod");
    options = tier::s3_options(equipped.config.tier);
    options.url += "/p";
    options.read_file = [](Task&, const std::string& user) -> Result<std::string> {
      return fmt::format("aws_access_key_id={0}\naws_secret_access_key=secret-of-{0}", user);
    };
    world.start(machine);
  }
  Instant soon() { return world.runtime(machine).now() + 100_s; }
  /// Meanwhile `script` answers at http://prod.s3.
  void run(const std::function<void(Task&, s3::Client&)>& body) {
    const auto with_client = [&](Task& task, Runtime& runtime) {
      http::HttpServer server(runtime, [&](Task&, http::Request& asked) { return script(asked); });
      ASSERT_TRUE(server.start(task, {"0.0.0.0", 80}));
      body(task, *s3::make_client(runtime, options).value());
      server.stop(task);
    };
    world.run_fiber(machine, with_client, 600_min);
  }

  sim::World world{1};
  Store store{world};
  sim::NodeId machine = world.add_node({"prod.s3"});
  s3::Options options;
  std::function<http::Response(const http::Request&)> script;
};

TEST_F(S3Client, ReadsRangesAndListsFolders) {
  run([&](Task& task, s3::Client& bucket) {
    for (const char* key : {"a/1", "a/2", "b +%/1", "c"})
      ASSERT_TRUE(bucket.put(task, key, Slice("0123456789"), soon()));
    EXPECT_EQ(store.objects.size(), 4u);
    const auto get = [&](std::optional<ByteCount> from, ByteCount size) {
      const s3::Part part = bucket.get(task, "b +%/1", from, size, soon()).value();
      EXPECT_EQ(part.object_bytes, 10u);
      return std::string(as_text(part.bytes));
    };
    EXPECT_EQ(get(2, 3), "234");
    EXPECT_EQ(get(8, UINT64_MAX), "89");
    EXPECT_EQ(get({}, 3), "789");
    EXPECT_EQ(get({}, 30), "0123456789");
    EXPECT_EQ(code_of(bucket.get(task, "c", 10, 1, soon())), Errc::kCorrupt);
    EXPECT_EQ(code_of(bucket.get(task, "d", 0, 1, soon())), Errc::kNotFound);
    EXPECT_EQ(code_of(bucket.remove(task, "a/../c", soon())), Errc::kInvalid);
    EXPECT_THAT(bucket.list(task, "", true, "", soon()).value().folders,
                testing::ElementsAre("a/", "b +%/"));
  });
}

TEST_F(S3Client, OutlastsEachTroubleAndAWrongClock) {
  using enum Store::Trouble;
  store.page_keys = 3;
  world.jump_clock(machine, 20_min);
  for (const auto trouble : {kAway, kSlow, kThrottle, kLostReplies, kGarble, kLate}) {
    store.objects.clear();
    store.heal();
    store.suffer(trouble, 60_s);
    run([&](Task& task, s3::Client& bucket) {
      for (char c = 'a'; c < 'u'; ++c) {
        ASSERT_TRUE(bucket.put(task, {'k', c}, Slice(std::string(999, c)), soon()));
        EXPECT_EQ(store.objects[std::string("prod/p/k") + c].bytes, std::string(999, c));
        EXPECT_EQ(bucket.get(task, {'k', c}, 9, 999, soon()).value().bytes.size(), 990u);
      }
      size_t listed = 0;
      for (s3::Page page; listed == 0 || !page.next.empty(); listed += page.objects.size())
        page = bucket.list(task, "k", false, page.next, soon()).value();
      EXPECT_EQ(listed, 20u);
      EXPECT_GT(bucket.failed_requests(), 1u);
      EXPECT_EQ(bucket.trouble(), "");
    });
  }
}

// Attempts of 7, 14 and 14 seconds would each be cut short.
TEST_F(S3Client, GivesTheLastAttemptOfALargePutAllTheTimeThatIsLeft) {
  run([&](Task& task, s3::Client& bucket) {
    ASSERT_TRUE(bucket.put(task, "small", Slice("1"), soon()));
    store.latency = 20_s;
    const Instant deadline = world.runtime(machine).now() + 35_s;
    EXPECT_TRUE(bucket.put(task, "large", Slice(std::string(1_MiB, 'x')), deadline));
  });
}

TEST_F(S3Client, RepeatsAPutOnAStoreThatWritesNoNameTwice) {
  store.refuses_overwrites = true;
  run([&](Task& task, s3::Client& bucket) {
    ASSERT_TRUE(bucket.put(task, "k", Slice("x"), soon()));
    EXPECT_TRUE(bucket.put(task, "k", Slice("x"), soon()));
    EXPECT_EQ(code_of(bucket.put(task, "k", Slice("y"), soon())), Errc::kRefused);
  });
}

TEST_F(S3Client, UploadsOnlyUnderAnEnforcedChecksum) {
  run([&](Task& task, s3::Client& bucket) {
    store.checks = Store::Checks::kNothing;
    // No other error proves that a checksum is enforced.
    store.suffer(Store::Trouble::kErrors, 600_min);
    for (int i = 0; i < 50; ++i) EXPECT_FALSE(bucket.put(task, "k", Slice("x"), soon()));
    store.heal();
    EXPECT_EQ(code_of(bucket.put(task, "k", Slice("x"), soon())), Errc::kUnsupported);
    EXPECT_TRUE(store.objects.empty());
    store.checks = Store::Checks::kMd5;
    EXPECT_EQ(bucket.checksum(task, soon()).value(), "MD5");
  });
}

TEST_F(S3Client, RefusesResponsesThatDoNotAnswerTheRequest) {
  options.endpoint = "http://s3";
  options.path_style = false;
  http::Response next;
  script = [&](const http::Request& asked) {
    EXPECT_EQ(asked.header("host"), "prod.s3");
    EXPECT_EQ(asked.path, asked.query.empty() ? "/p/k" : "/");
    return next;
  };
  run([&](Task& task, s3::Client& bucket) {
    const auto get = [&](int status, const char* body, const char* range = "") {
      next = {status, body, "text/xml", {{"Content-Range", range}}};
      return code_of(bucket.get(task, "k", 2, 3, soon()));
    };
    EXPECT_EQ(get(206, "234", "bytes 2-4/9"), std::nullopt);
    EXPECT_EQ(get(206, "012", "bytes 0-2/9"), Errc::kUnavailable);
    EXPECT_EQ(get(206, "23", "bytes 2-3/9"), Errc::kUnavailable);
    EXPECT_EQ(get(206, "2345", "bytes 2-5/9"), Errc::kUnavailable);
    EXPECT_EQ(get(200, "012"), Errc::kUnavailable);
    EXPECT_EQ(get(404, "<html/>"), Errc::kRefused);
    EXPECT_EQ(get(404, "<Error><Code>NoSuchBucket</Code></Error>"), Errc::kRefused);
    EXPECT_THAT(bucket.trouble(), HasSubstr("NoSuchBucket"));
    const auto lists = [&](const std::string& inner, const std::string& before = "") {
      next = {200, before + "<ListBucketResult>" + inner + "</ListBucketResult>"};
      return bucket.list(task, "", false, "t", soon()).has_value();
    };
    const std::string end = "<IsTruncated>false</IsTruncated>";
    const std::string more = "<IsTruncated>true</IsTruncated>";
    EXPECT_TRUE(lists(end));
    EXPECT_FALSE(lists(""));
    EXPECT_FALSE(lists(more));
    EXPECT_FALSE(lists(more + "<NextContinuationToken>t</NextContinuationToken>"));
    EXPECT_FALSE(lists(end, "<!DOCTYPE a []>"));
    EXPECT_FALSE(lists(end + "<Contents><Key>p/k</Key><Size>1</Size></Contents>"));
    EXPECT_FALSE(lists(end + "<CommonPrefixes><Prefix>q/</Prefix></CommonPrefixes>"));
    std::string deep;
    for (int i = 0; i < 20; ++i) deep = "<a>" + deep + "</a>";
    EXPECT_FALSE(lists(end + deep));
    next = {200, "<Error><Code>InternalError</Code></Error>"};
    EXPECT_FALSE(bucket.remove(task, "k", soon()));
  });
}

TEST_F(S3Client, KeepsItsKeysWhileTheirSourceFails) {
  options.credentials = "container";
  options.credentials_file.clear();
  options.credentials_url = "http://prod.s3/keys";
  int asked = 0;
  script = [&](const http::Request&) -> http::Response {
    return {++asked == 1 ? 200 : 500, R"({"AccessKeyId": "reader",
        "SecretAccessKey": "secret-of-reader", "Expiration": "2026-01-01T01:00:00Z"})"};
  };
  run([&](Task& task, s3::Client& bucket) {
    for (const int expected : {1, 1, 2}) {
      EXPECT_TRUE(bucket.list(task, "", false, "", soon()));
      EXPECT_EQ(asked, expected);
      ASSERT_TRUE(world.runtime(machine).sleep_for(task, 16_min));
    }
  });
}

TEST_F(S3Client, RarelyAsksASourceThatHasNoNewerKeys) {
  options.credentials = "container";
  options.credentials_file.clear();
  options.credentials_url = "http://prod.s3/keys";
  int asked = 0;
  script = [&](const http::Request&) -> http::Response {
    ++asked;
    return {200, R"({"AccessKeyId": "reader", "SecretAccessKey": "secret-of-reader",
        "Expiration": "2026-01-01T00:00:01Z"})"};
  };
  run([&](Task& task, s3::Client& bucket) {
    for (int second = 0; second < 100; ++second) {
      EXPECT_TRUE(bucket.list(task, "", false, "", soon()));
      ASSERT_TRUE(world.runtime(machine).sleep_for(task, 1_s));
    }
  });
  EXPECT_EQ(asked, 3);
}

TEST(OwnBucket, SharesTheMemoryOfAContainer) {
  NodeConfig config;
  config.tier.url = "s3://prod";
  fit_to_machine(config, {}, {16, 2_GiB, 64_GiB, 1}, std::nullopt);
  EXPECT_LE((config.tier.memory + config.storage.memory) * config.shards, 1_GiB);
  EXPECT_GE(config.tier.memory, 32_MiB);
}

/// The findings "bucket unreachable", a line each.
std::string unreachable(Site& site, TierRequest::Action action) {
  std::string lines;
  site.run([&](Task& task, client::Cluster& cluster) {
    const auto reply = admin::ask_tiers(task, cluster, {action}, cluster.runtime().now() + 60_s);
    for (const TierFinding& finding : reply.value().findings)
      if (finding.name == "bucket unreachable")
        lines += finding.subject + ": " + finding.text + "\n";
  });
  return lines;
}

TEST(OwnBucket, IsKnownByItsPinAndItsMarker) {
  using enum TierRequest::Action;
  bool strays = false;
  sim::ClusterOptions options = tiny_objects();
  options.adjust = [&](uint32_t, NodeConfig& config) { config.tier.url += strays ? "/other" : ""; };
  Site site(1, options);
  EXPECT_EQ(unreachable(site, kCheck), "");
  EXPECT_TRUE(site.store.objects.empty());
  EXPECT_FALSE(archive_of(site.cluster.newest_controller()->image()));
  site.run([](Task& task, client::Cluster& cluster) {
    EXPECT_TRUE(admin::create_backup(task, cluster, false, cluster.runtime().now() + 60_s));
  });

  const auto saved = std::exchange(site.store.objects, {});
  EXPECT_THAT(unreachable(site, kCheck), HasSubstr("not this cluster's bucket"));
  site.world.run_for(6_min);
  EXPECT_THAT(unreachable(site, kStatus), HasSubstr("not this cluster's bucket"));
  EXPECT_TRUE(site.store.objects.empty());
  site.store.objects = saved;
  site.world.run_for(10_s);
  EXPECT_EQ(unreachable(site, kStatus), "");

  strays = true;
  site.world.restart(site.cluster.broker(2));
  site.world.run_for(10_s);
  for (const auto action : {kStatus, kCheck})
    EXPECT_THAT(unreachable(site, action), testing::StartsWith("node 3: the cluster's bucket is"));
}

}  // namespace
}  // namespace taffrail::test
