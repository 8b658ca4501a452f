// Goal: a worker over HTTP holds exactly the jobs that it was given, and learns why a request
// fails. Method: requests to the gateways of a simulated cluster, whose leaders, users and rules
// change.
#include "client/admin/config_admin.h"
#include "client/admin/queue_admin.h"
#include "client/share/consumer.h"
#include "gateway/gateway.h"
#include "gateway/jobs/desk.h"
#include "protocol/messages/alter_partition_reassignments.h"
#include "proxy/support/proxy_world.h"
#include "queue/requests.h"
#include "sim/kafka/cluster.h"

namespace taffrail::test {
namespace {

static_assert(client::kReleaseDelayMax.ms() == queue::kReleaseDelayMaxMs);

// The queue "q" reads the topic "t".
struct JobWorld : ProxyWorld {
  explicit JobWorld(GatewaySetup setup = {}, int32_t partitions = 1)
      : ProxyWorld(std::move(setup)) {
    create_topic("t", partitions);
    std::map<client::TopicPartition, Offset> starts;
    for (int32_t p = 0; p < partitions; ++p) starts[{"t", p}] = Offset(0);
    with_kafka([&](Task& task, client::Cluster& kafka) {
      EXPECT_TRUE(client::QueueAdmin(kafka).set_offsets(task, "q", starts, Instant::never()));
    });
    world.run_for(1_s);
  }

  void set(const std::string& name, const std::string& value) {
    with_kafka([&](Task& task, client::Cluster& kafka) {
      EXPECT_TRUE(client::ConfigAdmin(kafka).alter(
          task, {protocol::ConfigResourceType::kGroup, "q"}, {{name, value}}, Instant::never()));
    });
    world.run_for(1_s);
  }
  void employ(const std::string& user) {
    set_user(user, "pw");
    grant(user, security::Operation::kRead, "q", security::ResourceType::kGroup);
    grant(user, security::Operation::kRead, "t");
    login = basic(user, "pw");
  }

  http::Request ask(const std::string& verb, const std::string& query) const {
    return {.method = "POST",
            .path = "/api/v1/queues/q/" + verb,
            .authorization = login,
            .query = query};
  }
  Reply take(const std::string& query = "") { return send(ask("take", query)); }
  Background poll() { return {*this, ask("take", "wait_ms=60000")}; }
  Reply tell(const std::string& verb, const Reply& taken, const std::string& more = "") {
    return send(ask(verb, "receipt=" + at(taken, "jobs/0/receipt") + more));
  }
  Reply new_job(const std::string& value, int32_t partition = 0) {
    write("t", partition, {value});
    Reply taken = take("wait_ms=5000");
    EXPECT_EQ(at(taken, "jobs/0/value/data"), value) << taken.body;
    return taken;
  }

  std::string login;
};

// "a/2" is the second delivery of the value "a".
std::string deliveries_in(const Reply& reply) {
  if (reply.status != 200) return "error " + reply.body;
  const Texts values = each(reply, "jobs", "value/data");
  const Texts counts = each(reply, "jobs", "delivery_count");
  std::string text;
  for (size_t i = 0; i < values.size(); ++i)
    text += (i > 0 ? " " : "") + values[i] + "/" + counts[i];
  return text;
}

// A user has 6 MiB, and a job has one attempt.
struct TightJobWorld : JobWorld {
  explicit TightJobWorld(int32_t partitions = 1)
      : JobWorld({.adjust_gateway = [](auto& options) { options.memory_bytes = 16_MiB; }},
                 partitions) {
    set("taffrail.share.delivery.count.limit", "1");
  }
  void write_batch(size_t count, size_t size) {
    write_records("t", 0, std::vector<client::Record>(count, {{}, std::string(size, 'v')}), true);
  }
  void expect_shortage(int code, const std::string& query) {
    const Reply reply = take(query);
    EXPECT_EQ(reply.code(), code);
    EXPECT_THAT(at(reply, "message"), HasSubstr("gateway.memory_bytes"));
  }
  /// The first job of partition 0 that a worker without a limit of memory gets.
  Offset first_job() {
    Offset first = kNoOffset;
    with_kafka([&](Task& task, client::Cluster& kafka) {
      EXPECT_TRUE(kafka.refresh(task, {"t"}, Instant::never()));
      client::ShareConsumer worker(kafka, {.group = "q", .topics = {}});
      const auto taken = worker.take(task, {{"t", 0}}, 1, kafka.runtime().now() + 2_s).value();
      if (!taken.empty()) first = taken[0].records[0].offset;
      worker.close(task);
    });
    return first;
  }
};

TEST(HttpJobs, BeyondTheMemoryWaitForAnotherWorker) {
  // What does not fit is the text, the record, or the broker's response.
  for (const size_t size : {1900_KiB, 7_MiB, 8_MiB}) {
    SCOPED_TRACE(size);
    TightJobWorld w(2);
    w.configure("t", "max.message.bytes", "20000000");
    if (size == 8_MiB) w.configure("t", "compression.type", "uncompressed");
    w.write_batch(1, size);
    for (const char* wait : {"wait_ms=60000", "wait_ms=0", "wait_ms=60000"})
      w.expect_shortage(413, std::string("format=base64&") + wait);
    w.write("t", 1, {"other"});
    EXPECT_THAT(
        (Texts{deliveries_in(w.take("format=base64")), deliveries_in(w.take("format=base64"))}),
        testing::Contains(HasSubstr("b3RoZXI=")));
    EXPECT_EQ(w.first_job(), Offset(0));
  }
}

TEST(HttpJobs, BeyondTheMemoryDoNotHoldUpTheirPartition) {
  for (const size_t size : {1900_KiB, 7_MiB, 8_MiB}) {
    for (const std::string attempts : {"1", "5"}) {
      SCOPED_TRACE(fmt::format("{} bytes, {} attempts", size, attempts));
      TightJobWorld w;
      w.set("taffrail.share.delivery.count.limit", attempts);
      w.configure("t", "max.message.bytes", "20000000");
      if (size == 8_MiB) w.configure("t", "compression.type", "uncompressed");
      for (int i = 0; i < 2; ++i) w.write_batch(1, size);
      w.write("t", 0, {"a", "b"});
      for (const auto& [limit, offset] : {std::pair("1", "2"), {"100", "3"}}) {
        const Reply job = w.take(std::string("format=base64&limit=") + limit);
        ASSERT_EQ(at(job, "jobs/0/offset"), offset) << job.body;
        EXPECT_EQ(w.tell("accept", job).status, 204);
      }
      w.expect_shortage(413, "format=base64&wait_ms=60000");
      EXPECT_EQ(w.first_job(), Offset(0));
    }
  }
}

TEST(HttpJobs, LoseNoAttemptToTheWindowOfTheirBatch) {
  JobWorld w({.adjust_gateway = [](auto& options) { options.memory_bytes = 4_MiB; }});
  w.set("share.delivery.count.limit", "2");
  w.write_records("t", 0, std::vector<client::Record>(40, {{}, std::string(100'000, 'v')}), true);
  for (int i = 0; i < 100; ++i) (void)w.tell("accept", w.take("wait_ms=2000"));
  EXPECT_EQ(w.take("wait_ms=2000").code(), 413);
}

TEST(HttpJobs, DoNotWaitForTheMemoryOfTheirOwnTake) {
  TightJobWorld w;
  w.set("taffrail.share.delivery.count.limit", "5");
  for (int i = 0; i < 10; ++i) w.write_batch(1, 700_KiB);
  EXPECT_EQ(at(w.take("limit=100"), "jobs/0/offset"), "0");
}

TEST(HttpJobs, LoseNoAttemptIfTheirResponseIsRefused) {
  TightJobWorld w;
  w.create_topic("quiet");
  w.write_batch(1, 200_KiB);
  std::vector<Background> streams;
  for (int i = 0; i < 512; ++i)
    streams.emplace_back(w, http::Request{.method = "GET",
                                          .path = "/api/v1/topics/quiet/records",
                                          .headers = {{"Accept", "text/event-stream"}}});
  for (const Background& stream : streams)
    ASSERT_TRUE(w.world.run_until([&] { return stream.state->reply.status == 200; }, 20_s));
  EXPECT_EQ(w.take().status, 503);
  EXPECT_EQ(w.first_job(), Offset(0));
}

TEST(HttpJobs, LoseNoAttemptWhileMemoryIsShort) {
  TightJobWorld w;
  w.create_topic("wide", 6);
  for (int32_t p = 0; p < 6; ++p)
    w.write_records("wide", p, {{std::nullopt, std::string(950_KiB, 'v')}}, /*compressed=*/true);
  const std::string idle = w.consumer("g", "c");
  w.post(idle + "/subscription", R"({"topics":["wide"]})");
  EXPECT_THAT(w.get(idle + "/records?timeout=20000").body, HasSubstr("not JSON"));
  w.write("t", 0, {std::string(600_KiB, 'j')});
  for (int i = 0; i < 8; ++i) w.expect_shortage(503, i % 2 == 0 ? "" : "wait_ms=3000");
  EXPECT_EQ(w.send("DELETE", idle).status, 204);
  EXPECT_EQ(at(w.take("wait_ms=40000"), "jobs/0/offset"), "0");
}

TEST(HttpJobs, KeepTheirBytesAndAreSettledOnce) {
  JobWorld w;
  w.write_records("t", 0,
                  {{"k", std::string("\0\xff", 2), {{"h", "\xfe"}, {"h", std::nullopt}}, 7}});
  const Reply job = w.take();
  EXPECT_EQ(job.body,
            R"({"jobs":[{"receipt":")" + at(job, "jobs/0/receipt") +
                R"(","delivery_count":1,"lock_ms":30000,"topic":"t","partition":0,"offset":0,)"
                R"("timestamp":7,"key":{"format":"text","data":"k"},)"
                R"("value":{"format":"base64","data":"AP8="},"headers":[{"name":"h","value":)"
                R"({"format":"base64","data":"/g==","reason":"it is not UTF-8"}},)"
                R"({"name":"h","value":null}]}]})");
  EXPECT_EQ(w.tell("accept", job).code(), 204);
  for (const char* verb : {"accept", "release", "reject", "renew"})
    EXPECT_EQ(w.tell(verb, job).body,
              R"({"error_code":409,"message":"The job was already accepted."})");
  w.create_topic("dlq.q");
  w.configure("dlq.q", "errors.deadletterqueue.group.enable", "true");
  w.set("errors.deadletterqueue.topic.name", "dlq.q");
  EXPECT_EQ(w.tell("reject", w.new_job("bad")).code(), 204);
  EXPECT_EQ(w.take("wait_ms=60000").body, R"({"jobs":[]})");
  EXPECT_EQ(w.records("dlq.q").size(), 1u);
}

TEST(HttpJobs, WaitForTheirDelayOrElseForTheBackOff) {
  JobWorld w;
  w.set("taffrail.share.backoff.ms", "10000");
  Reply job = w.new_job("a");
  EXPECT_EQ(w.tell("release", job).code(), 204);
  EXPECT_EQ(deliveries_in(w.take("wait_ms=4000")), "");
  EXPECT_EQ(deliveries_in(job = w.take("wait_ms=9000")), "a/2");
  for (const char* wrong : {"&delay_ms=-1", "&delay_ms=604800001"})
    EXPECT_EQ(w.tell("release", job, wrong).code(), 400);
  EXPECT_EQ(w.tell("accept", job, "&delay_ms=1").code(), 400);
  EXPECT_EQ(w.tell("release", job, "&delay_ms=50000").code(), 204);
  EXPECT_EQ(deliveries_in(w.take("wait_ms=49000")), "");
  EXPECT_EQ(deliveries_in(job = w.take("wait_ms=2000")), "a/3");
  EXPECT_EQ(w.tell("release", job, "&delay_ms=0").code(), 204);
  EXPECT_EQ(deliveries_in(w.take()), "a/4");
}

TEST(HttpJobs, ThatDoNotFitIntoAResponseLoseNoAttempt) {
  JobWorld w;
  w.set("taffrail.share.delivery.count.limit", "1");
  w.write_records("t", 0, std::vector<client::Record>(24, {"k", std::string(900'000, 'x')}), true);
  const size_t first = each(w.take("limit=100&format=base64"), "jobs", "receipt").size();
  EXPECT_LT(first, 24u);
  EXPECT_EQ(each(w.take("limit=100&wait_ms=2000"), "jobs", "receipt").size(), 24 - first);
}

TEST(HttpJobs, AreNotTakenWhileABrokerMayBeTooOldToTakeThemBack) {
  JobWorld w({.adjust_cluster = [](sim::ClusterOptions& options, security::Credentials&) {
    options.config.format_limit = 4;
  }});
  w.write("t", 0, {"a"});
  const Reply refused = w.take("wait_ms=5000");
  EXPECT_EQ(refused.code(), 503);
  EXPECT_THAT(at(refused, "message"), HasSubstr("taffrail.version 5"));
}

TEST(HttpJobs, ExpireUnlessTheyAreRenewed) {
  JobWorld w;
  w.write("t", 0, {"a", "b", "c"});
  const Reply jobs = w.take("limit=2");
  EXPECT_EQ(deliveries_in(jobs), "a/1 b/1");
  for (int i = 0; i < 4; ++i) {
    w.world.run_for(20_s);
    EXPECT_EQ(w.tell("renew", jobs).code(), 204);
  }
  EXPECT_EQ(deliveries_in(w.take("limit=9")), "b/2 c/1");
  const Reply late = w.send(w.ask("accept", "receipt=" + at(jobs, "jobs/1/receipt")));
  EXPECT_EQ(late.code(), 410);
  EXPECT_THAT(late.body, HasSubstr("expired"));
  w.set("share.renew.acknowledge.enable", "false");
  EXPECT_THAT(w.tell("renew", jobs).body, HasSubstr("share.renew.acknowledge.enable=false"));
  EXPECT_EQ(w.tell("accept", jobs).code(), 204);
}

TEST(HttpJobs, ComeFromEveryLeaderAndOnlyAsManyAreLockedAsWereAskedFor) {
  JobWorld w({.brokers = 3}, 3);
  for (int32_t p = 0; p < 3; ++p) w.write("t", p, {"a", "a"});
  for (int i = 0; i < 6; ++i) EXPECT_EQ(deliveries_in(w.take()), "a/1");
  EXPECT_EQ(deliveries_in(w.take()), "");
  const Background waiting = w.poll();
  w.world.run_for(1_s);
  w.grow_topic("t", 4);
  w.write("t", 3, {"added"});
  w.world.run_for(12_s);
  EXPECT_EQ(deliveries_in(waiting.state->reply), "added/1");
}

TEST(HttpJobs, WorkersWithOneLoginDoNotWaitForEachOther) {
  JobWorld w;
  w.set("share.delivery.count.limit", "2");
  const Reply slow = w.new_job("slow");
  EXPECT_EQ(w.tell("release", w.new_job("last")).code(), 204);
  EXPECT_EQ(deliveries_in(w.take()), "last/2");
  const Background waiting = w.poll();
  w.world.run_for(2100_ms);
  const Instant began = w.world.now();
  EXPECT_EQ(w.tell("accept", slow).code(), 204);
  EXPECT_LT(w.world.now() - began, 100_ms);
  w.write("t", 0, {"next"});
  w.world.run_for(100_ms);
  EXPECT_EQ(deliveries_in(waiting.state->reply), "next/1");
}

TEST(HttpJobs, ACallerThatHangsUpCostsNoAttempt) {
  JobWorld w;
  w.run([&](Task& task, Runtime& runtime) {
    http::Client client(runtime, w.url());
    EXPECT_FALSE(client.send(task, w.ask("take", "wait_ms=60000"), runtime.now() + 2100_ms));
  });
  w.world.run_for(20_ms);
  EXPECT_EQ(deliveries_in(w.new_job("a")), "a/1");
}

TEST(HttpJobs, TheMoveOfAPartitionLeavesTheLocksOfTheOthers) {
  JobWorld w({.brokers = 3}, 2);
  const auto move_to = [&](int32_t partition, uint32_t broker) {
    protocol::AlterPartitionReassignmentsRequest request;
    request.topics.push_back(
        {"t", {{partition, std::vector{BrokerId(static_cast<int32_t>(broker + 1))}}}});
    w.with_kafka([&](Task& task, client::Cluster& kafka) {
      EXPECT_TRUE(kafka.call_any(task, request, Instant::never()));
    });
  };
  for (const int32_t p : {0, 1}) move_to(p, 0);
  w.world.run_for(30_s);
  for (const int32_t p : {0, 1}) w.write("t", p, {"a"});
  const Reply jobs = w.take("limit=2");
  ASSERT_EQ(deliveries_in(jobs), "a/1 a/1");
  const int32_t moved = at(jobs, "jobs/1/partition") == "0" ? 0 : 1;
  const http::Request renewal = w.ask("renew", "receipt=" + at(jobs, "jobs/1/receipt"));
  move_to(moved, 1);
  for (int i = 0; i < 100 && w.send(renewal).code() == 204; ++i) {
    w.world.run_for(10_s);
    EXPECT_EQ(w.tell("renew", jobs).code(), 204);
  }
  EXPECT_EQ(w.send(renewal).code(), 410);
  EXPECT_EQ(deliveries_in(w.take("limit=2&wait_ms=5000")), "a/2");
  EXPECT_EQ(w.tell("accept", jobs).code(), 204);
}

TEST(HttpJobs, ComeAgainAfterAFailoverAndAnOutageIsNoEmptyQueue) {
  JobWorld w({.brokers = 3});
  const Reply job = w.new_job("a");
  w.world.kill(w.broker(w.leader_of("t")));
  EXPECT_EQ(w.tell("accept", job).code(), 410);
  EXPECT_EQ(deliveries_in(w.take("wait_ms=20000")), "a/2");
  for (uint32_t i = 0; i < 3; ++i)
    if (w.world.up(w.broker(i))) w.world.kill(w.broker(i));
  EXPECT_EQ(w.take().code(), 50003);
}

TEST(HttpJobs, ATakeCreatesNoQueue) {
  JobWorld w;
  const Background waiting = w.poll();
  w.world.run_for(1_s);
  w.with_kafka([](Task& task, client::Cluster& kafka) {
    EXPECT_TRUE(client::GroupAdmin(kafka).remove(task, "q", Instant::never()));
  });
  w.world.run_for(10_s);
  EXPECT_EQ(waiting.state->reply.code(), 40401);
  EXPECT_EQ(w.take().code(), 40401);
  EXPECT_EQ(at(w.get("/api/v1/queues"), "items"), "[]");
}

TEST(HttpJobs, WrongRequestsChangeNothing) {
  JobWorld w({.gateways = 2, .logins = true});
  w.employ("ann");
  w.write("t", 0, {"a"});
  for (const char* query :
       {"limit=0", "limit=101", "wait_ms=-1", "wait_ms=60001", "wait=1", "format=x"})
    EXPECT_EQ(w.take(query).code(), 400) << query;
  http::Request foreign = w.ask("take", "");
  foreign.headers = {{"Origin", "http://other.example"}};
  EXPECT_EQ(w.send(foreign).code(), 403);
  EXPECT_EQ(w.get(foreign.path, w.login).code(), 405);
  const Reply job = w.take();
  EXPECT_EQ(deliveries_in(job), "a/1");
  const http::Request accept = w.ask("accept", "receipt=" + at(job, "jobs/0/receipt"));
  EXPECT_EQ(w.send(accept, 1).code(), 421);
  EXPECT_EQ(w.send("POST", accept.path + "?" + accept.query, "", w.basic()).code(), 40301);
  EXPECT_EQ(w.send("POST", "/api/v1/queues/x/accept?" + accept.query, "", w.login).code(), 400);
  EXPECT_EQ(w.send(w.ask("accept", "receipt=null")).code(), 400);
  EXPECT_EQ(w.send(accept).code(), 204);
  const Reply orphan = w.new_job("b");
  w.restart_gateway(0);
  EXPECT_EQ(deliveries_in(w.take("wait_ms=40000")), "b/2");
  EXPECT_EQ(w.tell("accept", orphan).code(), 421);
}

TEST(HttpJobs, EndWithTheirCallersRightsOrLogin) {
  for (const bool removes_user : {false, true}) {
    JobWorld w({.logins = true});
    w.employ("ann");
    const Reply job = w.new_job("a");
    const Background waiting = w.poll();
    w.world.run_for(1_s);
    removes_user ? w.remove_user("ann") : w.revoke_all("ann");
    w.write("t", 0, {"b"});
    EXPECT_GE(w.tell("accept", job).status, 400);
    w.world.run_for(20_s);
    EXPECT_EQ(waiting.state->reply.status, removes_user ? 401 : 403);
    EXPECT_EQ(w.take().status, removes_user ? 401 : 403);
    w.login = w.basic();
    EXPECT_EQ(deliveries_in(w.take("limit=9")), "a/2 b/1");
  }
}

TEST(HttpJobs, TakesAreLimitedForEachUserAndInAll) {
  JobWorld w({.logins = true});
  w.set("share.record.lock.duration.ms", "60000");
  w.write("t", 0, numbered("job", 600));
  Reply last;
  for (const char* user : {"ann", "bob"}) {
    w.employ(user);
    for (size_t i = 0; i < gateway::JobDesk::kTakesOfUserMax; ++i)
      ASSERT_EQ((last = w.take()).code(), 200);
    EXPECT_EQ(w.take().code(), 429);
  }
  EXPECT_EQ(w.send("POST", "/api/v1/queues/q/take", "", w.basic()).code(), 429);
  EXPECT_EQ(w.tell("accept", last).code(), 204);
  w.login = w.basic();
  EXPECT_EQ(deliveries_in(w.take()), "job512/1");
  w.world.run_for(100_s);
  EXPECT_EQ(w.noted("api.share_session"), 2 * (gateway::JobDesk::kTakesMax + 1))
      << "each has ended";
}

TEST(HttpJobs, AStoppingGatewayWaitsForRunningJobs) {
  JobWorld w;
  const Reply job = w.new_job("a");
  const Background waiting = w.poll();
  w.world.run_for(1_s);
  w.begin_stop(0);
  w.world.run_for(10_s);
  EXPECT_EQ(waiting.state->reply.code(), 503);
  EXPECT_EQ(w.tell("accept", job).code(), 204);
  w.world.run_for(1_s);
  EXPECT_EQ(w.take().status, 0);
}

}  // namespace
}  // namespace taffrail::test
