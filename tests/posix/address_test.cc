// Goal: names are looked up as if each had a resolver to itself. Method: getaddrinfo(3) is ours
// here for names below ".test"; those that begin with "slow" wait until the test lets them go.
#include "posix/address.h"

#include <dlfcn.h>
#include <gtest/gtest.h>
#include <netdb.h>

#include <condition_variable>
#include <map>
#include <mutex>

#include "posix/support/world.h"

namespace {

struct Names {
  std::mutex mutex;
  std::condition_variable changed;
  bool held = false;
  std::map<std::string, int> asked;

  void hold() {
    const std::lock_guard lock(mutex);
    held = true;
    asked.clear();
  }
  void let_go() {
    const std::lock_guard lock(mutex);
    held = false;
    changed.notify_all();
  }
  int times(const std::string& name) {
    const std::lock_guard lock(mutex);
    return asked[name];
  }
};

Names& names() {
  static Names all;
  return all;
}

}  // namespace

extern "C" int getaddrinfo(const char* name, const char* service, const addrinfo* hints,
                           addrinfo** found) {
  using Call = int (*)(const char*, const char*, const addrinfo*, addrinfo**);
  static const auto real = reinterpret_cast<Call>(dlsym(RTLD_NEXT, "getaddrinfo"));
  const std::string host = name == nullptr ? "" : name;
  if (!host.ends_with(".test") || (hints->ai_flags & AI_NUMERICHOST) != 0)
    return real(name, service, hints, found);
  std::unique_lock lock(names().mutex);
  ++names().asked[host];
  names().changed.notify_all();
  if (host.starts_with("slow")) names().changed.wait(lock, [] { return !names().held; });
  return real("127.0.0.1", service, hints, found);
}

namespace taffrail::posix {
namespace {

Result<std::vector<Address>> look_up(Task& task, Shard& shard, Resolver& resolver,
                                     const std::string& name, Duration limit = 60_s) {
  return resolver.resolve(task, {name, 1}, AddressUse::kConnect, shard.runtime.now() + limit);
}

// Until the lookup has begun: it is on a thread of its own.
void await_asked(const std::string& name) {
  std::unique_lock lock(names().mutex);
  names().changed.wait(lock, [&] { return names().asked[name] > 0; });
}

TEST(Resolver, ANameThatHangsHoldsUpNobodyElse) {
  names().hold();
  TestWorld().run([](Task& task, Shard& shard) {
    Resolver resolver(shard.runtime.loop());
    Scope scope;
    shard.runtime.spawn(scope, "waits", [&](Task& inner) {
      EXPECT_TRUE(look_up(inner, shard, resolver, "slow.test").has_value());
    });
    shard.runtime.scheduler().yield(task);
    EXPECT_TRUE(look_up(task, shard, resolver, "quick.test").has_value());
    names().let_go();
    scope.join(task);
  });
}

TEST(Resolver, ConcurrentLookupsShareOneAnswer) {
  names().hold();
  TestWorld().run([](Task& task, Shard& shard) {
    Resolver resolver(shard.runtime.loop());
    Scope scope;
    int answered = 0;
    for (int i = 0; i < 5; ++i)
      shard.runtime.spawn(scope, "asks", [&](Task& inner) {
        answered += look_up(inner, shard, resolver, "slow.test").has_value();
      });
    shard.runtime.scheduler().yield(task);
    names().let_go();
    scope.join(task);
    EXPECT_EQ(answered, 5);
    EXPECT_EQ(names().times("slow.test"), 1);
    // Addresses change: what was heard is asked for again.
    EXPECT_TRUE(look_up(task, shard, resolver, "slow.test").has_value());
    EXPECT_EQ(names().times("slow.test"), 2);
  });
}

TEST(Resolver, ALookupOutlivesItsCallersDeadline) {
  names().hold();
  TestWorld().run([](Task& task, Shard& shard) {
    Resolver resolver(shard.runtime.loop());
    for (int i = 0; i < 3; ++i)
      EXPECT_EQ(look_up(task, shard, resolver, "slow.test", 1_ms).error().code, Errc::kTimedOut);
    names().let_go();
    EXPECT_TRUE(look_up(task, shard, resolver, "slow.test").has_value());
    EXPECT_EQ(names().times("slow.test"), 1);
  });
}

TEST(Resolver, AnAbandonedLookupIsNotStarted) {
  names().hold();
  TestWorld().run([](Task& task, Shard& shard) {
    Resolver resolver(shard.runtime.loop());
    // As many as are looked up at once.
    Scope scope;
    for (int i = 0; i < 32; ++i)
      shard.runtime.spawn(scope, "waits", [&, i](Task& inner) {
        EXPECT_TRUE(
            look_up(inner, shard, resolver, "slow-" + std::to_string(i) + ".test").has_value());
      });
    shard.runtime.scheduler().yield(task);
    EXPECT_EQ(look_up(task, shard, resolver, "late.test", 1_ms).error().code, Errc::kTimedOut);
    names().let_go();
    scope.join(task);
    EXPECT_TRUE(look_up(task, shard, resolver, "next.test").has_value());
    EXPECT_EQ(names().times("late.test"), 0);
  });
}

TEST(Resolver, EndsWhileANameIsBeingLookedUp) {
  names().hold();
  TestWorld().run([](Task& task, Shard& shard) {
    {
      Resolver resolver(shard.runtime.loop());
      EXPECT_EQ(look_up(task, shard, resolver, "slow.test", 1_ms).error().code, Errc::kTimedOut);
      await_asked("slow.test");
    }
    names().let_go();
  });
}

}  // namespace
}  // namespace taffrail::posix
