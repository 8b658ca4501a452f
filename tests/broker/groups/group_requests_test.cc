// Goal: a group belongs to the partition that Kafka's clients and tools look for it in. Method:
// numbers that Kafka's own classes gave.
#include <gtest/gtest.h>

#include "api/routing/on_groups.h"

namespace taffrail::test {
namespace {

TEST(GroupRequests, GroupsBelongToPartitionsAsKafkaCountsThem) {
  EXPECT_EQ(handlers::group_partition("test", 50), 48);
  EXPECT_EQ(handlers::group_partition("my-group", 50), 12);
  EXPECT_EQ(handlers::group_partition("polygenelubricants", 50), 0)
      << "the smallest integer, which has no opposite";
  EXPECT_EQ(handlers::group_partition("\xf0\x9f\x98\x80", 50), 49);
  for (const char* bad : {"\xff", "\xf0", "\xe2\x82", "\x80\x80\x80"}) {
    EXPECT_GE(handlers::group_partition(bad, 50), 0);
    EXPECT_LT(handlers::group_partition(bad, 50), 50);
  }
}

}  // namespace
}  // namespace taffrail::test
