// Goal: a mirror does not reset a queue from which a worker has fetched at the copy (I-F5).
// Method: two simulated clusters, and a worker that joins no group, as the gateway's workers do.
#include "admin/mirror/mirrors.h"
#include "client/admin/admin.h"
#include "client/admin/queue_admin.h"
#include "client/producer/producer.h"
#include "client/share/consumer.h"
#include "mirror/support/sites.h"

namespace taffrail::test {
namespace {

TEST(MirrorQueues, AWorkerWithoutMembershipGetsEachJobOnce) {
  Sites().run([](Task& task, client::Cluster& east, client::Cluster& west) {
    const auto soon = [&] { return west.runtime().now() + 30_s; };
    const auto pass_rounds = [&] { EXPECT_TRUE(west.runtime().sleep_for(task, 12_s)); };
    const auto start_at = [&](const char* queue, int64_t offset) {
      EXPECT_TRUE(
          client::QueueAdmin(east).set_offsets(task, queue, {{{"t", 0}, Offset(offset)}}, soon()));
    };
    const auto accept_all = [&](const char* queue) {
      client::ShareConsumer worker(west, {.group = queue, .topics = {}});
      size_t jobs = 0;
      const auto taken = worker.take(task, {{"t", 0}}, 100, west.runtime().now() + 2_s);
      for (const client::SharedRecords& some : taken.value()) {
        jobs += some.records.size();
        EXPECT_TRUE(worker.acknowledge(some, client::AcknowledgeType::kAccept));
      }
      EXPECT_TRUE(worker.commit(task, soon()));
      worker.close(task);
      return jobs;
    };
    ASSERT_TRUE(client::Admin(east).create_topic(task, {"t", 1}, soon()));
    client::Producer producer(east, {});
    for (int job = 0; job < 10; ++job) EXPECT_TRUE(producer.send(task, "t", 0, {"k", "v"}));
    EXPECT_TRUE(producer.flush(task, soon()));
    producer.close(task);
    for (const char* queue : {"used", "idle"}) start_at(queue, 0);
    ASSERT_TRUE(admin::add_mirror(task, west, {"east", "east", "t", "", ".*"}, soon()));
    pass_rounds();
    EXPECT_TRUE(west.refresh(task, {"t"}, soon()));
    EXPECT_EQ(accept_all("used"), 10U);

    for (const char* queue : {"used", "idle"}) start_at(queue, 3);
    pass_rounds();
    EXPECT_EQ(accept_all("used"), 0U);
    EXPECT_TRUE(admin::promote_mirror(task, west, {.which = {"east"}}, soon()));
    EXPECT_EQ(accept_all("used"), 0U);
    EXPECT_EQ(accept_all("idle"), 7U);
  });
}

}  // namespace
}  // namespace taffrail::test
