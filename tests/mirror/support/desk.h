// An operator's desk between two simulated clusters, of which west is to follow east's topic "t".
#pragma once

#include <gmock/gmock.h>

#include "admin/mirror/mirrors.h"
#include "admin/mirror/report.h"
#include "base/text/strings.h"
#include "client/admin/access_admin.h"
#include "client/admin/admin.h"
#include "client/admin/config_admin.h"
#include "client/admin/queue_admin.h"
#include "client/producer/transactional_producer.h"
#include "mirror/support/sites.h"

namespace taffrail::admin {

using client::Cluster;
using security::ResourceType;
using testing::HasSubstr;
using Resource = protocol::ConfigResourceType;

template <class T>
std::string verdict_of(const Result<T>& result) {
  return result ? "ok" : result.error().text();
}

struct Desk {
  Task& task;
  Cluster& east;
  Cluster& west;
  MirrorSpec spec = {"east", "east", ".*", "", ".*"};

  Instant soon() const { return west.runtime().now() + 30_s; }
  void pass_rounds() const { EXPECT_TRUE(west.runtime().sleep_for(task, 12_s)); }
  void create(Cluster& at, const std::string& topic) const {
    EXPECT_TRUE(client::Admin(at).create_topic(task, {topic, 1}, soon()));
  }
  void write() const {
    client::Producer producer(east, {});
    EXPECT_TRUE(producer.send(task, "t", 0, {"k", "v"}).value().wait(task, soon()));
    producer.close(task);
  }
  std::string add() const {
    const std::string verdict = verdict_of(add_mirror(task, west, spec, soon()));
    pass_rounds();
    return verdict;
  }
  void begin() const {
    create(east, "t");
    write();
    EXPECT_EQ(add(), "ok");
  }
  /// "ok" and the warnings, or the error.
  std::string promote(const PromotionOptions& options) const {
    const auto done = promote_mirror(task, west, options, soon());
    return done ? "ok" + joined(done->warnings, " ") : done.error().text();
  }
  std::string force(const std::string& topics = "") const {
    return promote({.which = {"east", topics}, .is_forced = true});
  }
  std::string rejoin() const {
    return verdict_of(rejoin_mirror(
        task, east, {.name = "west", .source = "west", .topics = "t", .copies_access = false},
        soon()));
  }
  /// Returns the first offset that is saved.
  int64_t rescue(MirrorFrom from) {
    spec = {"rescue", "east", "t", "", "", "lost.", from, true};
    EXPECT_EQ(add(), "ok");
    return client::Admin(west).offsets(task, {"lost.t", 0}, soon()).value().begin.value;
  }
  void commit(Cluster& at, int64_t offset) const {
    EXPECT_TRUE(
        client::GroupAdmin(at).set_offsets(task, "g", {{{"t", 0}, Offset(offset)}}, soon()));
  }
  /// The numbers of offsets that "g", and of queues that a group, has in west.
  size_t offsets() const {
    return client::GroupAdmin(west).committed(task, "g", soon()).value().size();
  }
  size_t queues(const std::string& name) const {
    return client::QueueAdmin(west).states(task, name, soon()).value().size();
  }
  void open_queue(Cluster& at, const std::string& name, const std::string& topic) const {
    EXPECT_TRUE(client::QueueAdmin(at).set_offsets(task, name, {{{topic, 0}, Offset(0)}}, soon()));
  }
  std::string set(Cluster& at, const client::ConfigResource& of, const std::string& key,
                  std::optional<std::string> to) const {
    return verdict_of(client::ConfigAdmin(at).alter(task, of, {{key, std::move(to)}}, soon()));
  }
  std::string config(const client::ConfigResource& of, const std::string& key) const {
    const auto all = client::ConfigAdmin(west).describe(task, of, soon()).value();
    for (const auto& one : all)
      if (one.name == key) return one.value.value_or("");
    return "";
  }
  /// Only ann, and west's super user, may use the resource afterwards.
  void reserve(Cluster& at, ResourceType type, const std::string& name) const {
    const security::Rule rule{.type = type, .name = name, .principal = "User:ann"};
    EXPECT_TRUE(client::AccessAdmin(at).add_rules(task, {rule}, soon()));
  }
  /// What west's health says, with "!" before each problem.
  std::string health() const {
    pass_rounds();
    Findings findings;
    judge_mirrors(describe_mirrors(task, west, "", soon()).value(), findings);
    std::string text;
    for (const Finding& one : findings.all) text += (one.wrong ? "!" : "") + one.why;
    return text;
  }
  size_t rules() const { return client::AccessAdmin(west).rules(task, {}, soon()).value().size(); }
};

class MirrorMistakes : public testing::Test {
 protected:
  explicit MirrorMistakes(bool is_super_user_at_east = false, int16_t limit = INT16_MAX)
      : made(is_super_user_at_east ? 1 : 0), format_limit(limit) {}
  sim::ClusterOptions next_site() {
    sim::ClusterOptions site{.brokers = 1, .config = {}, .shards = {1}};
    site.config.format_limit = format_limit;
    site.config.security.acls = security::AclMode::kEnforce;
    site.config.security.allow_without_rules = true;
    if (++made >= 2) site.config.security.super_users = {"User:ANONYMOUS"};
    return site;
  }
  void act(const std::function<void(Desk&)>& body) {
    sites.run([&](Task& task, Cluster& east, Cluster& west) {
      Desk desk{task, east, west};
      body(desk);
    });
  }

  int made;
  int16_t format_limit;
  test::Sites sites{[this](sim::World&) { return next_site(); }, 1};
};

}  // namespace taffrail::admin
