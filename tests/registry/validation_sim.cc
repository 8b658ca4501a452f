// Goal: a topic that validates records accepts exactly the schema ids of its subjects, and the cost
// of an unknown id is bounded.
// Method: a simulated cluster whose `_schemas` the test writes by hand, as another registry would.
// Where the moment of a catch-up matters, the node gets a reader that the test controls.
#include <fmt/core.h>
#include <gmock/gmock.h>

#include "base/schema_id.h"
#include "client/security.h"
#include "record/subject_ids.h"
#include "registry/support/produce_world.h"
#include "security/credentials.h"
#include "security/gateway_login.h"
#include "security/scram.h"

namespace taffrail::test {
namespace {

class Validation : public testing::Test, public ProduceWorld {
 protected:
  using Code = protocol::ErrorCode;

  static std::string with_id(int32_t id, std::string_view payload = "x") {
    std::string bytes;
    append_schema_id(bytes, id);
    return bytes.append(payload);
  }
  static Slice of_id(int32_t id, BatchOptions batch = {}) {
    return batch_of({{std::nullopt, with_id(id)}}, batch);
  }
  static std::string key_of(std::string_view subject, int version) {
    return fmt::format(R"({{"keytype":"SCHEMA","subject":"{}","version":{},"magic":1}})", subject,
                       version);
  }
  static client::Record version_of(std::string_view subject, int version, int32_t id,
                                   bool deleted = false) {
    return {key_of(subject, version),
            fmt::format(R"({{"subject":"{}","version":{},"id":{},"schema":"?","deleted":{}}})",
                        subject, version, id, deleted)};
  }
  void store(const std::vector<client::Record>& records) {
    ASSERT_EQ(produce({"_schemas", 0}, batch_of(records)).error_code, Code::kNone);
  }
  /// `_schemas` is on the first broker alone, and the topic on the third.
  void start_apart() {
    start();
    ASSERT_EQ(create({.name = "_schemas", .replicas = {{BrokerId(1)}}}), "");
    store({version_of("t-value", 1, 1)});
    create_on_third_broker();
  }
  void create_on_third_broker() {
    ASSERT_EQ(create({.name = "t", .configs = {{config, "true"}}, .replicas = {{BrokerId(3)}}}),
              "");
  }
  Code outcome(int32_t id) { return produce(t, of_id(id)).error_code; }

  const std::string config = "confluent.value.schema.validation";
  const client::TopicPartition t{"t", 0};
};

TEST_F(Validation, TheLastSchemaHeaderTakesPrecedenceOverThePrefix) {
  start_apart();
  using Headers = std::vector<std::optional<std::string>>;
  const auto with = [&](const std::string& value, const Headers& headers) {
    client::Record record{std::nullopt, value};
    for (const auto& header : headers) record.headers.push_back({"__value_schema_id", header});
    return produce(t, batch_of({record})).error_code;
  };
  const std::string known = from_hex("01d1457b72c3fb323a2671125aef3eab5d");  // The MD5 of "?".
  const std::string unknown(17, '\1');
  EXPECT_EQ(with("x", {unknown, known}), Code::kNone);
  EXPECT_EQ(with("x", {with_id(1, "")}), Code::kNone);
  EXPECT_EQ(with(with_id(1), {unknown, std::nullopt}), Code::kNone);
  EXPECT_EQ(with(with_id(1), {known, unknown}), Code::kInvalidRecord);
  EXPECT_EQ(with(with_id(1), {known.substr(0, 16)}), Code::kInvalidRecord);
}

TEST_F(Validation, TheResponseNamesEachBadRecordOnEveryShardAndWithEveryCodec) {
  start();
  ASSERT_EQ(create({"_schemas", 1, 3}), "");
  store({version_of("t-value", 1, 1), version_of("t-key", 1, 2), version_of("u-value", 1, 3)});
  ASSERT_EQ(create({"t", 15, 3, {{config, "true"}, {"confluent.key.schema.validation", "true"}}}),
            "");
  const std::vector<client::Record> good = {
      {with_id(2), with_id(1)}, {std::nullopt, with_id(1, "")}, {with_id(2), std::nullopt}};
  std::vector<client::Record> mixed = good;
  mixed.insert(mixed.end(), {{with_id(1), with_id(2)},
                             {with_id(2), with_id(3)},
                             {with_id(2), ""},
                             {with_id(2), with_id(1).substr(0, 4)},
                             {with_id(2), "\1" + with_id(1).substr(1)}});
  for (int32_t partition = 0; partition < 15; ++partition) {
    const BatchOptions codec{.codec = static_cast<Codec>(partition % 5)};
    const Responses got =
        produce_all({"t", partition}, {batch_of(mixed, codec), batch_of(good, codec)});
    EXPECT_EQ(got[0].error_code, Code::kInvalidRecord);
    EXPECT_THAT(got[0].error_message.value_or(""),
                testing::MatchesRegex("record 3 of the batch fails .*\\(5 records fail\\)"));
    std::vector<std::string> named;
    for (const auto& each : got[0].record_errors)
      named.push_back(fmt::format("{} {}", each.batch_index, *each.batch_index_error_message));
    EXPECT_THAT(
        named, testing::ElementsAre(
                   "3 the key has the schema id 1, which is not registered under the subject t-key",
                   testing::MatchesRegex("4 the value has the schema id 3, .* t-value"),
                   "5 the value does not begin with a zero byte and a schema id",
                   testing::StartsWith("6 the value does not begin"),
                   testing::StartsWith("7 the value does not begin")));
    EXPECT_EQ(got[1].base_offset, Offset(0));
  }
  EXPECT_EQ(warnings, "");
}

TEST_F(Validation, ANewIdIsAcceptedAtOnceAndItsBatchIsNotOvertaken) {
  start_apart();
  for (int32_t id = 2; id < 8; ++id) {
    store({version_of("t-value", id, id)});
    const BatchOptions codec{.codec = id % 2 == 0 ? Codec::kNone : Codec::kLz4};
    const Responses got = produce_all(t, {of_id(id, codec), of_id(1)});
    EXPECT_EQ(got[0].base_offset, Offset(2 * (id - 2)));
    EXPECT_EQ(got[1].base_offset, got[0].base_offset + 1);
  }
  EXPECT_GE(noted("partition.await_schemas"), 4u);
}

TEST_F(Validation, OnlyAPermanentDeletionEndsAnIdAndADuplicateOutlivesIt) {
  start_apart();
  store({version_of("t-value", 2, 2), version_of("t-value", 3, 2), version_of("t-value", 4, 4)});
  const Slice batch = of_id(1, {.producer_id = ProducerId(7),
                                .producer_epoch = ProducerEpoch(0),
                                .base_sequence = Sequence(0)});
  store({version_of("t-value", 1, 1, /*deleted=*/true)});
  world.run_for(2_s);
  ASSERT_EQ(produce(t, batch).base_offset, Offset(0));
  store({{key_of("t-value", 1), std::nullopt}, {key_of("t-value", 2), std::nullopt}});
  world.run_for(2_s);
  EXPECT_EQ(outcome(1), Code::kInvalidRecord);
  EXPECT_EQ(outcome(2), Code::kNone) << "version 3 has this id too";
  EXPECT_EQ(produce(t, batch).base_offset, Offset(0));
  store({{R"({"keytype":"DELETE_SUBJECT","subject":"t-value"})", R"({"version":3})"},
         {R"({"keytype":"CLEAR_SUBJECT","subject":"t-value"})", "{}"}});
  world.run_for(2_s);
  EXPECT_EQ(outcome(2), Code::kInvalidRecord);
  EXPECT_EQ(outcome(4), Code::kNone);
}

TEST_F(Validation, WithoutTheRegistryKnownIdsPassAndOthersAreRetriable) {
  start_apart();
  ASSERT_EQ(outcome(1), Code::kNone);
  store({version_of("t-value", 2, 2)});
  world.kill(cluster->broker(0));
  EXPECT_EQ(outcome(2), Code::kNotEnoughReplicas);
  const Instant before = world.now();
  const Responses got = produce_all(t, {of_id(2), of_id(1), batch_of({{"k", "no id"}})});
  EXPECT_LT(world.now() - before, 200_ms) << "valid batches wait for no further attempt";
  EXPECT_EQ(got[0].error_code, Code::kNotEnoughReplicas);
  EXPECT_EQ(got[1].error_code, Code::kNone);
  EXPECT_EQ(got[2].error_code, Code::kInvalidRecord);
  EXPECT_THAT(warnings, testing::HasSubstr("cannot read the schema registry's topic"));
  world.restart(cluster->broker(0));
  world.run_for(15_s);
  EXPECT_EQ(outcome(2), Code::kNone);
  EXPECT_EQ(outcome(3), Code::kInvalidRecord);
}

TEST_F(Validation, ATopicOfSchemasThatIsCreatedAgainStartsEmpty) {
  start_apart();
  ASSERT_EQ(outcome(1), Code::kNone);
  with_client([](Task& task, client::Cluster& client) {
    EXPECT_TRUE(client::Admin(client).delete_topic(task, "_schemas", client.runtime().now() + 9_s));
  });
  world.run_for(3_s);
  EXPECT_EQ(outcome(1), Code::kNotEnoughReplicas);
  ASSERT_EQ(create({"_schemas", 1, 3}), "");
  store({version_of("t-value", 2, 2)});
  EXPECT_EQ(outcome(2), Code::kNone);
  EXPECT_EQ(outcome(1), Code::kInvalidRecord);
}

TEST_F(Validation, ALongLogWithUnreadableRecordsIsReadFromItsStart) {
  start();
  ASSERT_EQ(create({"_schemas", 1, 3}), "");
  store({version_of("t-value", 1, 1)});
  store({{key_of("t-value", 2), std::string(200'000, '[')},
         {std::string(200'000, '{'), "x"},
         {"", std::nullopt}});
  for (int part = 0; part < 3; ++part) {
    std::vector<client::Record> many;
    for (int32_t id = 100 + part * 3000; many.size() < 3000; ++id)
      many.push_back(version_of(fmt::format("other{}-value", id), 1, id));
    store(many);
  }
  store({version_of("t-value", 3, 3)});
  create_on_third_broker();
  EXPECT_EQ(outcome(1), Code::kNone);
  EXPECT_EQ(outcome(3), Code::kNone);
  EXPECT_EQ(outcome(100), Code::kInvalidRecord);
}

TEST_F(Validation, NewLeadersOfBothTopicsGiveTheSameVerdicts) {
  start();
  ASSERT_EQ(create({"_schemas", 1, 3, {{"cleanup.policy", "compact"}}}), "");
  ASSERT_EQ(create({"t", 1, 3, {{config, "true"}}}), "");
  for (int32_t id = 1; id <= 4; ++id) {
    store({version_of("t-value", id, id)});
    const uint32_t victim = leader_of(id % 2 == 0 ? t : client::TopicPartition{"_schemas", 0});
    world.power_cut(cluster->broker(victim));
    Code code = outcome(id);
    for (int retries = 0; protocol::is_retriable(code) && retries < 10; ++retries) {
      world.run_for(1_s);
      code = outcome(id);
    }
    EXPECT_EQ(code, Code::kNone);
    world.restart(cluster->broker(victim));
    world.run_for(10_s);
    EXPECT_EQ(outcome(id + 1), Code::kInvalidRecord);
  }
  bool stopped = false;
  cluster->stop(leader_of(t), [&] { stopped = true; });
  EXPECT_TRUE(world.run_until([&] { return stopped; }, 10_s));
}

TEST_F(Validation, ANodeFollowsTheRegistryOnlyWhileATopicNeedsIt) {
  start_apart();
  EXPECT_EQ(noted("node.follow_schemas"), 1u) << "only the third broker has a replica";
  ASSERT_EQ(set("t", config, "false"), "");
  world.run_for(3_s);
  EXPECT_EQ(noted("node.follow_schemas"), 2u);
  EXPECT_EQ(outcome(9), Code::kNone);
  ASSERT_EQ(set("t", config, " TRUE "), "");
  EXPECT_EQ(outcome(9), Code::kInvalidRecord);
  EXPECT_EQ(outcome(1), Code::kNone);
}

TEST_F(Validation, ConfigsThatCannotWorkAreRefused) {
  start_apart();
  const std::string key = "confluent.value.subject.name.strategy";
  const std::string package = "io.confluent.kafka.serializers.subject.";
  EXPECT_EQ(set("t", key, package + "TopicNameStrategy"), "");
  EXPECT_THAT(set("t", key, package + "RecordNameStrategy"), testing::HasSubstr("is not one of"));
  EXPECT_THAT(set("_schemas", config, "true"), testing::HasSubstr("cannot be enabled"));
}

TEST_F(Validation, AKeyThatKafkaLacksIsDescribedOnlyWhereItIsSet) {
  start_apart();
  std::vector<std::string> names;
  with_client([&](Task& task, client::Cluster& client) {
    const auto all = client::Admin(client).describe_topic(task, "t", client.runtime().now() + 9_s);
    for (const client::ConfigEntry& each : all.value())
      if (each.name.starts_with("confluent.") || each.name.starts_with("taffrail."))
        names.push_back(each.name);
  });
  EXPECT_THAT(names, testing::ElementsAre(config));
}

TEST_F(Validation, TheNodeLogsInWhereLoginsAndRulesAreEnforced) {
  const auto hash = security::ScramHash::kSha256;
  auto keys = std::make_shared<security::Credentials>();
  keys->users["admin"][hash] = security::make_scram_keys(hash, "password", "salt", 4096);
  keys->passwords["admin"] = "password";
  const std::string secret(32, 's');
  keys->internal = crypto::make_secret_context(world.entropy(), {secret}).value();
  keys->gateway_keys = {security::gateway_key_of(secret)};
  options.credentials = [keys](uint32_t, const std::string&) { return keys; };
  security::ListenerSecurity& listener = options.config.listeners["PLAINTEXT"].security;
  listener.protocol = security::Protocol::kSaslPlaintext;
  listener.mechanisms = {security::Mechanism::kPlain};
  options.config.security.acls = security::AclMode::kEnforce;
  options.config.security.super_users = {"User:admin"};
  options.client_security = std::make_shared<client::ClientSecurity>(client::ClientSecurity{
      .mechanism = security::Mechanism::kPlain, .user = "admin", .password = "password"});
  start_apart();
  EXPECT_EQ(outcome(1), Code::kNone);
  EXPECT_EQ(outcome(2), Code::kInvalidRecord);
}

/// A catch-up reads `registered` when it begins, and ends `takes` later.
struct ScriptedIds {
  std::vector<int32_t> registered;
  Duration takes;
  int begun = 0;
};

class ScriptedIdsReader final : public SubjectIdsReader {
 public:
  ScriptedIdsReader(Runtime& runtime, ScriptedIds& script) : runtime_(runtime), script_(script) {}
  Result<> catch_up(Task& task, Instant) override {
    ++script_.begun;
    const SubjectIds::Ids read =
        std::make_shared<SubjectSchemas>(SubjectSchemas{script_.registered});
    TRY(runtime_.sleep_for(task, script_.takes));
    ids_ = std::make_shared<SubjectIds>(SubjectIds().with({{"t-value", read}}));
    return {};
  }
  std::shared_ptr<const SubjectIds> ids() const override { return ids_; }
  void close(Task&) override {}

 private:
  Runtime& runtime_;
  ScriptedIds& script_;
  std::shared_ptr<const SubjectIds> ids_;
};

class ValidationTiming : public Validation {
 protected:
  void SetUp() override {
    start();
    cluster->node(2)->set_schema_source([this] {
      return std::make_unique<ScriptedIdsReader>(world.runtime(cluster->broker(2)), script);
    });
    create_on_third_broker();
  }
  ScriptedIds script{{1}, 1_ms};
};

TEST_F(ValidationTiming, ACatchUpThatBeganEarlierDoesNotRefuseABatch) {
  script.takes = 1_s;
  const int before = script.begun;
  ASSERT_TRUE(world.run_until([&] { return script.begun > before; }, 5_s));
  script.registered = {1, 2};
  EXPECT_EQ(outcome(2), Code::kNone);
  EXPECT_EQ(script.begun, before + 2);
}

TEST_F(ValidationTiming, AFloodOfUnknownIdsSharesFewCatchUps) {
  std::vector<Slice> flood;
  for (int32_t id = 2; id < 1002; ++id) flood.push_back(of_id(id));
  flood.push_back(batch_of(std::vector<client::Record>(5000, {"k", with_id(2)})));
  const int before = script.begun;
  const Instant began = world.now();
  const Responses got = produce_all(t, flood);
  for (const Response& each : got) EXPECT_EQ(each.error_code, Code::kInvalidRecord);
  EXPECT_EQ(got.back().record_errors.size(), 100u);
  EXPECT_LE(script.begun - before, (world.now() - began).ms() / 20 + 1);
  EXPECT_LT(script.begun - before, 100);
}

}  // namespace
}  // namespace taffrail::test
