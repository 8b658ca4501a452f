// Goal: the routes answer as Confluent's API does, and reveal nothing without a right. Method:
// requests as real clients send them, through a gateway on one simulated broker.
#include "client/producer/transactional_producer.h"
#include "gateway/gateway.h"
#include "registry/adopt.h"
#include "registry/guid.h"
#include "registry/support/registry_world.h"

namespace taffrail::test {
namespace {

using testing::HasSubstr;
using testing::Not;

constexpr std::string_view kMoney =
    R"({"type":"record","name":"Money","fields":[{"name":"cents","type":"long"}]})";
constexpr std::string_view kInvoice =
    R"({"type":"record","name":"Invoice","fields":[{"name":"total","type":"Money"}]})";

Result<registry::Adoption> adopt_schemas(RegistryWorld& w) {
  Result<registry::Adoption> found;
  w.with_kafka([&](Task& task, client::Cluster& kafka) {
    found = registry::adopt(task, kafka, "_schemas", w.soon());
  });
  return found;
}

std::string guid_of_avro(std::string_view text) {
  return guid_text(registry::guid_of({.text = std::string(text)}));
}
std::string guid_path(std::string_view text) { return "/schemas/guids/" + guid_of_avro(text); }

TEST(RegistryApi, ReadsCreateNoTopicAndTheFirstWriteDoes) {
  RegistryWorld w;
  EXPECT_EQ(w.read("/subjects").body, "[]");
  EXPECT_EQ(w.read("/schemas").body, "[]");
  EXPECT_EQ(w.read("/schemas/ids/1").code(), 40403);
  EXPECT_EQ(w.read("/config").body, R"({"compatibilityLevel":"BACKWARD"})");
  EXPECT_EQ(w.read("/contexts?offset=0&limit=-1").body, R"(["."])");
  EXPECT_THAT(w.read("/v1/metadata/id").body, Not(HasSubstr(R"("kafka-cluster":"")")));
  EXPECT_EQ(w.remove("/subjects/a").code(), 40401);
  EXPECT_EQ(w.add("a", "{"), -42201);
  EXPECT_THAT(w.read("/api/v1/registry").body, HasSubstr(R"("topic_exists":false)"));
  EXPECT_EQ(w.add("a", R"("int")"), 1);
  EXPECT_THAT(w.read("/api/v1/registry").body, HasSubstr(R"("read_only_because":null)"));
  EXPECT_THAT(w.warnings, Not(HasSubstr("_schemas")));
}

TEST(RegistryApi, RegistersLooksUpListsAndDeletes) {
  RegistryWorld w;
  EXPECT_EQ(
      w.post("/subjects/a%2Fb/versions?normalize=False", schema_body(R"({"type": "int"})")).body,
      R"({"id":1,"version":1,"guid":"ef524ea1-b91e-7317-3d93-8ade36c1db32"})");
  EXPECT_EQ(w.add("a%2Fb", R"("int")"), 1);
  EXPECT_EQ(w.add("a%2Fb", R"("long")"), 2);
  EXPECT_EQ(w.add("c", R"("long")"), 2);
  const std::string second =
      R"({"subject":"a/b","version":2,"id":2,)"
      R"("guid":"e1dd9a1e-f98b-451b-5369-0370b393966b","schema":"\"long\""})";
  EXPECT_EQ(w.read("/subjects/a%2Fb/versions/latest").body, second);
  EXPECT_EQ(w.read("/subjects/a%2Fb/versions/-1").body, second);
  EXPECT_EQ(w.post("/subjects/a%2Fb?deleted=False", schema_body(R"( "long" )")).body, second);
  EXPECT_EQ(w.read("/schemas?subjectPrefix=a&latestOnly=true").body, "[" + second + "]");
  EXPECT_EQ(w.read("/subjects/c/versions/1/schema").body, R"("long")");
  EXPECT_EQ(w.read("/schemas/ids/1?fetchMaxId=true&subject=").body,
            R"({"guid":"ef524ea1-b91e-7317-3d93-8ade36c1db32","schema":"\"int\"","maxId":2})");
  EXPECT_EQ(w.read("/schemas/ids/2/subjects").body, R"(["a/b","c"])");
  EXPECT_EQ(w.read("/schemas/ids/2/versions?offset=1").body, R"([{"subject":"c","version":1}])");
  EXPECT_EQ(w.read("/subjects?subjectPrefix=:*:&limit=1").body, R"(["a/b"])");
  EXPECT_EQ(w.read("/subjects/c/versions/2").code(), 40402);
  EXPECT_EQ(w.read("/subjects/c/versions/0").code(), 42202);
  EXPECT_EQ(w.read("/subjects/d/versions").code(), 40401);
  EXPECT_EQ(w.post("/subjects/c", schema_body(R"("int")")).code(), 40403);
  EXPECT_EQ(w.add("c", std::string(2_MiB, 'x')), -42209);

  EXPECT_EQ(w.remove("/subjects/a%2Fb/versions/latest").body, "2");
  EXPECT_EQ(w.read("/subjects/a%2Fb/versions?deletedOnly=true").body, "[2]");
  EXPECT_EQ(w.post("/subjects/a%2Fb", schema_body(R"("long")")).code(), 40403);
  EXPECT_EQ(w.post("/subjects/a%2Fb?deleted=true", schema_body(R"("long")")).code(), 200);
  EXPECT_EQ(w.remove("/subjects/a%2Fb").body, "[1]");
  EXPECT_EQ(w.read("/subjects?deleted=False&deleted_only=True").body, R"(["a/b"])");
  EXPECT_EQ(w.read("/schemas/ids/1").code(), 200);
  EXPECT_EQ(w.remove("/subjects/a%2Fb?permanent=true").body, "[1,2]");
  EXPECT_EQ(w.read("/schemas/ids/1").code(), 40403);
}

TEST(RegistryApi, ARefusalNamesTheFieldAndTheRuleAtEachLevel) {
  RegistryWorld w;
  const auto order = [](std::string_view fields) {
    return fmt::format(R"({{"type":"record","name":"Order","fields":[{}]}})", fields);
  };
  const std::string required = order(R"({"name":"note","type":"int"})");
  w.add("a", order(""));
  EXPECT_EQ(w.add("a", required), -40901);
  EXPECT_THAT(w.last_body, HasSubstr("READER_FIELD_MISSING_DEFAULT_VALUE at Order.note"));
  EXPECT_EQ(w.add("a", "{}", R"(,"schemaType":"JSON")"), -40901);
  EXPECT_EQ(w.add("a", order_with("note")), 2);
  const auto verdict = [&](std::string_view level, std::string_view version) {
    EXPECT_EQ(w.put("/config/a", fmt::format(R"({{"compatibility":"{}"}})", level)).status, 200);
    const Reply reply = w.post(fmt::format("/compatibility/subjects/a/versions/{}", version),
                               schema_body(required));
    return *reply.json().find("is_compatible")->boolean();
  };
  EXPECT_TRUE(verdict("backward", ""));
  EXPECT_FALSE(verdict("BACKWARD", "1"));
  EXPECT_FALSE(verdict("BACKWARD_TRANSITIVE", ""));
  EXPECT_TRUE(verdict("FULL_TRANSITIVE", "latest"));
  EXPECT_TRUE(verdict("FORWARD_TRANSITIVE", ""));
  EXPECT_TRUE(verdict("NONE", "1"));
  w.add("b", required);
  w.put("/config", R"({"compatibility":"FULL"})");
  EXPECT_EQ(w.add("b", order("")), -40901);
  EXPECT_THAT(w.post("/compatibility/subjects/b/versions/1?verbose=true", schema_body("{")).body,
              HasSubstr(R"({"is_compatible":false,"messages":["Invalid schema)"));
  EXPECT_EQ(w.post("/compatibility/subjects/b/versions/7", schema_body(required)).code(), 40402);
}

TEST(RegistryApi, KeepsConfigsModesAndMetadata) {
  RegistryWorld w;
  EXPECT_EQ(w.read("/config/a").code(), 40408);
  EXPECT_EQ(w.read("/mode/a").code(), 40409);
  EXPECT_EQ(w.put("/config", R"({"compatibility":"SOME"})").code(), 42203);
  EXPECT_EQ(w.put("/config", R"({"compatibility":"NONE","alias":"b"})").code(), 42205);
  EXPECT_EQ(w.put("/mode", R"({"mode":"FORWARD"})").code(), 42204);
  EXPECT_EQ(w.put("/config", R"({"compatibility":"NONE"})").body, R"({"compatibility":"NONE"})");
  w.put("/config/a", R"({"normalize":true})");
  EXPECT_EQ(w.read("/config/a").body, R"({"normalize":true,"compatibilityLevel":"NONE"})");
  EXPECT_EQ(w.add("a", R"({"type":"int","x":1,"y":2})"), 1);
  EXPECT_EQ(w.add("a", R"({"y":2,"x":1,"type":"int"})"), 1);
  EXPECT_EQ(w.remove("/config").body, R"({"compatibilityLevel":"NONE"})");

  EXPECT_EQ(w.add("a", "", R"(,"metadata":{"properties":{"owner":"ann","tier":"1"}})"), 2);
  EXPECT_EQ(w.add("a", "", R"(,"metadata":{"tags":{},"properties":{"tier":"1","owner":"ann"}})"),
            2);
  EXPECT_EQ(w.add("a", R"("long")"), 3);
  EXPECT_EQ(w.add("a", R"("long")"), 3);
  EXPECT_THAT(w.read("/subjects/a/metadata?key=owner&value=ann").body, HasSubstr(R"("version":3)"));

  EXPECT_EQ(w.put("/mode/b", R"({"mode":"IMPORT"})").body, R"({"mode":"IMPORT"})");
  for (int twice = 0; twice < 2; ++twice)
    EXPECT_EQ(w.add("b", R"("string")", R"(,"id":70,"version":5)"), 70);
  EXPECT_EQ(w.add("b", R"("bytes")", R"(,"id":70)"), -42205);
  EXPECT_EQ(w.remove("/mode/b").body, R"({"mode":"IMPORT"})");
  w.put("/mode", R"({"mode":"READONLY"})");
  EXPECT_EQ(w.add("b", R"("string")"), 70);
  EXPECT_EQ(w.add("b", R"("bytes")"), -42205);
}

TEST(RegistryApi, AGuidCoversReferencesMetadataAndRulesInConfluentsOrder) {
  const registry::Definition definition{
      .text = R"("int")",
      .references = {{"n", "s", 258}},
      .metadata = R"({"sensitive":["b"],"properties":{"b":"2","a":"1"},"tags":{"f":["B","A"]}})",
      .rule_set =
          R"({"domainRules":[{"name":"d","disabled":false}],"migrationRules":[{)"
          R"("disabled":true,"onFailure":"o","onSuccess":"g","expr":"e","params":{"k":"v"},)"
          R"("tags":["Y","X"],"type":"t","mode":"UPGRADE","kind":"CONDITION","name":"m"}]})"};
  EXPECT_EQ(guid_text(registry::guid_of(definition)), "fda74a76-6b7f-d1ee-b772-73556caa87fd");
}

TEST(RegistryApi, AGuidLastsAsLongAsItsIdsAndSurvivesAnImport) {
  RegistryWorld w;
  const std::string path = guid_path(R"("int")");
  w.add("a", R"("int")");
  w.remove("/subjects/a");
  EXPECT_EQ(w.read(path).body, w.read("/schemas/ids/1").body);
  EXPECT_EQ(w.read(path + "/ids").body, R"([{"context":".","id":1}])");
  w.remove("/subjects/a?permanent=true");
  EXPECT_EQ(w.read(path).code(), 40403);
  EXPECT_EQ(w.read("/schemas/guids/" + std::string(32, 'x')).code(), 40403);

  const std::string foreign = R"({ "type" : "int" })";
  w.put("/mode", R"({"mode":"IMPORT"})");
  EXPECT_EQ(w.add("b", foreign, fmt::format(R"(,"id":7,"guid":"{}")", guid_of_avro(foreign))), 7);
  EXPECT_EQ(w.read(guid_path(foreign) + "/ids").body, R"([{"context":".","id":7}])");
  EXPECT_EQ(w.add("b", R"("int")"), 7);
}

TEST(RegistryApi, AnExplicitVersionRollsASubjectBack) {
  RegistryWorld w;
  const auto version_of = [&](std::string_view field, std::string_view more = {}) {
    const int64_t id = w.add("s", order_with(field), more);
    return id < 0 ? id : *json::parse(w.last_body)->find("version")->integer();
  };
  EXPECT_EQ(version_of("a"), 1);
  EXPECT_EQ(version_of("b", R"(,"version":0)"), 2);
  for (const char* wrong : {R"(,"version":2)", R"(,"version":4)"})
    EXPECT_EQ(version_of("a", wrong), -42201);
  for (const char* third : {R"(,"version":3)", R"(,"version":3)", R"(,"version":-1)"})
    EXPECT_EQ(version_of("a", third), 3);
  EXPECT_THAT(w.read("/subjects/s/versions/latest").body,
              HasSubstr(R"("metadata":{"properties":{"confluent:version":"3"}})"));
  EXPECT_EQ(version_of("a"), 1);
  EXPECT_EQ(version_of("b", R"(,"version":-1)"), 4);
  EXPECT_EQ(version_of("b", R"(,"metadata":{"properties":{"confluent:version":"2"}})"), 2);
  EXPECT_EQ(version_of("a", R"(,"metadata":{"properties":{"confluent:version":"5"}})"), 5);
}

TEST(RegistryApi, TheVersionPropertyNamesItsOwnVersion) {
  RegistryWorld w;
  w.add("s", order_with("a"), R"(,"metadata":{"properties":{"confluent:version":"1","by":"ann"}})");
  EXPECT_EQ(w.add("s", order_with("b")), 2);
  EXPECT_THAT(w.last_body, HasSubstr(R"({"confluent:version":"2","by":"ann"})"));
  EXPECT_EQ(w.add("s", order_with("b")), 2);
  EXPECT_EQ(w.add("s", order_with("a")), 1);
  EXPECT_THAT(w.read("/subjects/s/metadata?key=confluent:version&value=1").body,
              HasSubstr(R"("version":1,)"));
}

TEST(RegistryApi, ASchemaWithItsReferencesWrittenOutMatchesItsVersion) {
  RegistryWorld w;
  w.add("money", kMoney);
  EXPECT_EQ(w.add("s", kInvoice, reference_to("Money", "money", 1)), 2);
  std::string whole(kInvoice);
  whole.replace(whole.find(R"("Money")"), 7, kMoney);
  for (const char* path : {"/subjects/s", "/subjects/s?normalize=true"})
    EXPECT_EQ(w.post(path, schema_body(whole)).body, w.read("/subjects/s/versions/1").body);
  EXPECT_EQ(w.add("s", whole), 2);
  EXPECT_EQ(w.add("s", kInvoice), -42201);
  EXPECT_EQ(w.add("s", whole.replace(whole.find("long"), 4, "double")), 3);
}

TEST(RegistryApi, AcceptsMembersThatAskForNothing) {
  RegistryWorld w;
  EXPECT_EQ(
      w.add("s", kMoney, R"(,"deleted":false,"propagateSchemaTags":false,"schemaTagsToAdd":[])"),
      1);
  EXPECT_EQ(w.add("s", kMoney, R"(,"propagateSchemaTags":true)"), -422);
  EXPECT_EQ(w.add("s", kMoney, R"(,"schemaTagsToRemove":[{}])"), -422);
}

TEST(RegistryApi, CallersSeeOnlyTheirSubjectsAndWhatThoseReferTo) {
  RegistryWorld w({.logins = true});
  for (const char* user : {"writer", "reader"}) w.set_user(user, "pw");
  w.grant("writer", security::Operation::kWrite, "invoices");
  w.grant("reader", security::Operation::kRead, "invoices");
  w.login = w.basic();
  EXPECT_EQ(w.add("money", kMoney), 1);
  EXPECT_EQ(w.add("secret-value", kInvoice, reference_to("Money", "money", -1)), 2);
  EXPECT_EQ(w.add("secret-key", R"("int")"), 3);

  w.login = w.basic("writer", "pw");
  const std::string refers = reference_to("Money", "money", 1);
  EXPECT_EQ(w.add("invoices-value", kInvoice, refers), -40301);
  EXPECT_EQ(w.add("invoices-value", kInvoice, reference_to("Money", "nothing", 1)), -40301);
  EXPECT_EQ(w.add("invoices-key", R"("string")"), 4);
  EXPECT_EQ(w.add("secret-key", R"("long")"), -40301);
  EXPECT_EQ(w.remove("/subjects/invoices-key").code(), 40301);
  EXPECT_EQ(w.put("/config/invoices-key", R"({"compatibility":"NONE"})").code(), 40301);
  w.login = w.basic();
  EXPECT_EQ(w.add("invoices-value", kInvoice, refers), 2);
  w.put("/mode/invoices-key?force=true", R"({"mode":"IMPORT"})");
  w.login = w.basic("writer", "pw");
  EXPECT_EQ(w.add("invoices-key", R"("bytes")", R"(,"id":2147483647)"), -40301);
  EXPECT_EQ(w.post("/subjects/money", schema_body(kMoney)).status, 200);
  EXPECT_EQ(w.post("/subjects/money", schema_body(R"("int")")).code(), 40301);
  EXPECT_EQ(w.add("invoices-value", kInvoice, refers), 2);

  w.login = w.basic("reader", "pw");
  EXPECT_EQ(w.read("/schemas/ids/2").status, 200);
  EXPECT_EQ(w.read("/schemas/ids/1").status, 200);
  EXPECT_EQ(w.read("/subjects/money/versions/1?deleted=true&name=Money").status, 200);
  EXPECT_EQ(w.read("/subjects/money/versions/latest").code(), 40301);
  EXPECT_EQ(w.read("/subjects/money/versions/2").code(), 40301);
  EXPECT_EQ(w.read("/schemas/ids/3").code(), 40403);
  EXPECT_EQ(w.read("/schemas/ids/3/subjects").code(), 40403);
  EXPECT_EQ(w.post("/subjects/secret-key", schema_body(R"("int")")).code(), 40301);
  EXPECT_EQ(w.read("/subjects").body, R"(["invoices-key","invoices-value"])");
  EXPECT_EQ(w.read("/subjects/money/versions/1/referencedby").body, "[2]");
  for (const char* list : {"/schemas", "/schemas/ids/2/subjects", "/schemas/ids/2/versions"})
    EXPECT_THAT(w.read(list).body, testing::AllOf(HasSubstr("invoices"), Not(HasSubstr("secret"))));
  EXPECT_EQ(w.add("invoices-value", R"("int")"), -40301);
  EXPECT_EQ(w.read("/config").code(), 40301);
  EXPECT_EQ(w.read("/config/invoices-value").code(), 40408);
  EXPECT_EQ(w.read("/mode/invoices-key").body, R"({"mode":"IMPORT"})");
  for (const char* path : {"/config/secret-key", "/mode/secret-key"})
    EXPECT_EQ(w.read(path).code(), 40301);
  EXPECT_EQ(w.read(guid_path(kMoney)).status, 200);
  EXPECT_EQ(w.read(guid_path(R"("int")")).code(), 40403);
  EXPECT_EQ(w.read(guid_path(R"("int")") + "/ids").body, "[]");
}

TEST(RegistryApi, RefusesASchemaWhoseStoredTextCouldNotBeParsed) {
  RegistryWorld w;
  w.add("list", R"({"type":"array","items":{"type":"enum","name":"E","symbols":["A"]}})");
  // The stored text has the enum's definition in place of its name, which takes two more levels.
  std::string deep = R"("E")";
  for (int i = 0; i < 256; ++i) deep = fmt::format(R"({{"type":"array","items":{}}})", deep);
  EXPECT_EQ(w.add("deep", deep, reference_to("list", "list", 1)), -42209);
  EXPECT_THAT(w.last_body, HasSubstr("in the text that would be stored"));
}

TEST(RegistryApi, AnotherRegistrysTopicIsReadOnlyUntilItIsAdopted) {
  RegistryWorld w;
  const registry::RawRecord highest = foreign_schema("gone", 1, 30, R"("long")");
  w.write_foreign({foreign_schema("a", 1, 11, R"({ "type" : "int" })"),
                   foreign_schema("broken", 1, 12, "no schema"),
                   {"junk", "junk"},
                   highest,
                   {highest.key, std::nullopt}});
  EXPECT_EQ(w.add("a", R"("int")"), 11);
  EXPECT_EQ(w.add("broken", "no schema"), 12);
  EXPECT_EQ(w.add("a", R"("long")"), -42205);
  EXPECT_THAT(w.last_body, HasSubstr("taffrail schema adopt"));
  EXPECT_THAT(w.read("/api/v1/registry").body, HasSubstr(R"("unreadable_records":1)"));
  EXPECT_THAT(w.warnings, HasSubstr("skipped the record at offset 2"));

  const Result<registry::Adoption> found = adopt_schemas(w);
  ASSERT_TRUE(found) << found.error().text();
  EXPECT_EQ(found->versions, 2u);
  EXPECT_EQ(found->highest_id, 30);
  EXPECT_EQ(found->warnings.size(), 1u);
  EXPECT_EQ(w.add("a", R"("long")"), 31);
  EXPECT_EQ(w.add("broken", R"("int")"), -42201);
  EXPECT_THAT(w.last_body, HasSubstr("cannot be compared with version 1"));

  w.alter_schemas({{"max.message.bytes", "200"}});
  EXPECT_EQ(w.add("b", order_with(std::string(200, 'f'))), -42209);
  w.alter_schemas({{"cleanup.policy", "compact,delete"}});
  EXPECT_EQ(w.add("b", R"("null")"), -42205);
  EXPECT_THAT(w.last_body, HasSubstr("cleanup.policy"));
  w.alter_schemas({{"cleanup.policy", "compact"}, {"taffrail.check.offsets", std::nullopt}});
  EXPECT_EQ(w.add("b", R"("null")"), -42205);
}

TEST(RegistryApi, AdoptionRefusesContexts) {
  RegistryWorld w;
  EXPECT_EQ(adopt_schemas(w).error().code, Errc::kNotFound);
  w.write_foreign({foreign_schema(":.test:a", 1, 1, R"("int")")});
  EXPECT_THAT(adopt_schemas(w).error().message, HasSubstr("uses contexts"));
  EXPECT_EQ(w.read("/schemas/ids/1").code(), 40403);
}

TEST(RegistryApi, ATopicWithSeveralPartitionsIsNeitherAdoptedNorWritten) {
  RegistryWorld w({.adjust_gateway = [](gateway::GatewayOptions& o) {
    o.schemas_topic = "wide";
    o.own = o.callers;
  }});
  w.create_topic("wide", 2);
  w.with_kafka([&](Task& task, client::Cluster& kafka) {
    EXPECT_THAT(registry::adopt(task, kafka, "wide", w.soon()).error().message,
                HasSubstr("2 partitions"));
  });
  EXPECT_EQ(w.add("b", R"("null")"), -42205);
  EXPECT_THAT(w.last_body, HasSubstr("2 partitions"));
}

TEST(RegistryApi, OnlyCommittedTransactionsOfAnotherRegistryCount) {
  RegistryWorld w;
  w.write_foreign({});
  w.with_kafka([&](Task& task, client::Cluster& kafka) {
    client::TransactionalProducer producer(kafka, {.id = "other"});
    ASSERT_TRUE(producer.init(task, w.soon()));
    for (const int id : {1, 2, 3, 4}) {
      ASSERT_TRUE(producer.begin());
      const registry::RawRecord record =
          foreign_schema("a", id, id, order_with(fmt::format("f{}", id)));
      EXPECT_TRUE(producer.send(task, "_schemas", 0, {record.key, record.value})->wait(task));
      if (id == 4) break;
      EXPECT_TRUE(id == 2 ? producer.abort(task, w.soon()) : producer.commit(task, w.soon()));
    }
    producer.close(task);
  });
  EXPECT_EQ(w.read("/subjects/a/versions").body, "[1,3]");
  w.world.run_for(120_s);  // The open transaction times out.
  ASSERT_TRUE(adopt_schemas(w));
  EXPECT_EQ(w.add("a", order_with("next")), 4);
}

}  // namespace
}  // namespace taffrail::test
