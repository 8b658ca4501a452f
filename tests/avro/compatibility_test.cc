// Goal: each of Avro's rules is applied, and a refusal names the field. Method: examples, and
// schemas so large that a quadratic or recursive comparison would not finish.
#include "avro/support/schemas.h"

namespace taffrail::schema {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

/// "RULE path" for each reason, or the error.
std::vector<std::string> reasons(const std::string& reader, const std::string& writer) {
  const auto found = avro_of(reader)->can_read(*avro_of(writer), Newer::kReader);
  if (!found) return {found.error().text()};
  std::vector<std::string> lines;
  for (const Incompatibility& reason : *found) lines.push_back(reason.rule + " " + reason.path);
  return lines;
}

TEST(AvroCompatibility, NumbersOnlyWidenAndStringsMatchBytes) {
  const std::string types[] = {"'int'",    "'long'",  "'float'",   "'double'",
                               "'string'", "'bytes'", "'boolean'", "'null'"};
  const std::string_view can_read[] = {"x.......", "xx......", "xxx.....", "xxxx....",
                                       "....xx..", "....xx..", "......x.", ".......x"};
  for (size_t r = 0; r < 8; ++r)
    for (size_t w = 0; w < 8; ++w) {
      EXPECT_EQ(reasons(types[r], types[w]).empty(), can_read[r][w] == 'x') << r << w;
      EXPECT_EQ(reasons("[" + types[r] + "]", types[w]).empty(), can_read[r][w] == 'x') << r << w;
    }
}

TEST(AvroCompatibility, ReportsEveryFieldWithItsRule) {
  const auto order = [](bool is_new) {
    const std::string number = is_new ? "'int'" : "'long'";
    const std::string email = is_new ? field("email", "'string'") : "";
    return record(
        is_new ? "Order" : "Purchase",
        field("a", number) + "," + field("b", number) + "," +
            field("e", dq("{'type':'enum','name':'E','symbols':[") + (is_new ? "]}" : "'A']}")) +
            "," + field("f", dq("{'type':'fixed','name':'F','size':") + (is_new ? "1}" : "2}")) +
            "," + field("list", "{'type':'array','items':" + number + "}") + "," +
            field("customer", "['null'," + record("Customer", email) + "]"));
  };
  EXPECT_THAT(reasons(order(true), order(false)),
              ElementsAre("NAME_MISMATCH Order", "TYPE_MISMATCH Order.a", "TYPE_MISMATCH Order.b",
                          "MISSING_ENUM_SYMBOLS Order.e", "FIXED_SIZE_MISMATCH Order.f",
                          "TYPE_MISMATCH Order.list[]", "MISSING_UNION_BRANCH Order.customer",
                          "READER_FIELD_MISSING_DEFAULT_VALUE Order.customer.email"));
}

TEST(AvroCompatibility, AdviceDependsOnWhichSchemaIsNew) {
  const SchemaPtr with = avro_of(record("R", field("a", "'int'")));
  const SchemaPtr without = avro_of(record("R", ""));
  EXPECT_THAT(with->can_read(*without, Newer::kReader)->at(0).message,
              testing::StartsWith("R.a is a new field without a default"));
  EXPECT_THAT(with->can_read(*without, Newer::kWriter)->at(0).message,
              testing::StartsWith("R.a was removed"));
}

TEST(AvroCompatibility, UsesTheReadersAliasesAndDefaults) {
  const std::string old = record("n.Old", field("a", "'int'"));
  const std::string renamed = "{'type':'record','name':'m.New','aliases':['n.Old'],'fields':[" +
                              field("b", "'int'", "'aliases':['a','b']") + "," +
                              field("c", "'int'", "'default':0") + "]}";
  EXPECT_THAT(reasons(renamed, old), IsEmpty());
  EXPECT_THAT(reasons("['null'," + renamed + "]", old), IsEmpty());
  EXPECT_THAT(reasons(old, renamed),
              ElementsAre("NAME_MISMATCH Old", "READER_FIELD_MISSING_DEFAULT_VALUE Old.a"));
  EXPECT_THAT(reasons(renamed, record("New", field("a", "'int'") + "," + field("b", "'int'"))),
              ElementsAre("AMBIGUOUS_FIELD_ALIAS New.b"));
  EXPECT_THAT(reasons("{'type':'enum','name':'E','symbols':['A'],'default':'A'}",
                      "{'type':'enum','name':'E','symbols':['B']}"),
              IsEmpty());
}

// Java compares A with B although their names differ. Meanwhile it finds that the two Links match
// if A reads B, and keeps that result. But no branch of the reader's Link.to can read a B.
TEST(AvroCompatibility, ARecursiveAssumptionThatFailsProvesNothing) {
  const auto link = [](const std::string& to) {
    return field("link", record("Link", field("to", "['null','" + to + "']")));
  };
  const std::string reader =
      "[" + record("A", link("A")) + "," + record("B", field("link", "'Link'")) + "]";
  EXPECT_THAT(reasons(reader, record("B", link("B"))),
              ElementsAre("MISSING_UNION_BRANCH union", "MISSING_UNION_BRANCH union.link.to"));
}

TEST(AvroCompatibility, FollowsALongChainOfTypesThatDoublesAtEachStep) {
  const auto chain = [](const std::string& end, const std::string& holder) {
    const std::string types = list_of(8000, [&](int i, std::string n) {
      const std::string next = i == 0 ? end : "'T" + std::to_string(i - 1) + "'";
      return record("T" + n, field("a", next) + "," + field("b", next));
    });
    return record("R",
                  field(holder, "[" + types + "]", "'default':{}") + "," + field("z", "'T7999'"));
  };
  EXPECT_THAT(reasons(chain("'long'", "x"), chain("'int'", "y")), IsEmpty());
  EXPECT_THAT(reasons(chain("'int'", "x"), chain("'long'", "y")),
              ElementsAre("TYPE_MISMATCH R.z.a.a.a.a.a.a.a.(...).a.a.a.a.a.a.a.a",
                          "TYPE_MISMATCH R.z.a.a.a.a.a.a.a.(...).a.a.a.a.a.a.a.b"));
}

TEST(AvroCompatibility, ComparesWideSchemasAndStopsAtItsLimits) {
  const std::string wide =
      "[" + list_of(20'000, [](int, std::string n) { return record("T" + n, ""); }) + "]";
  EXPECT_THAT(reasons(wide, wide), IsEmpty());
  const std::string fields =
      list_of(30'000, [](int, std::string n) { return field("f" + n, "'int'"); });
  EXPECT_EQ(reasons(record("R", fields), record("R", "")).size(), 100u);
  // All of these have the same simple name, so each could read each.
  const std::string alike =
      "[" + list_of(2000, [](int, std::string n) { return record("n" + n + ".T", ""); }) + "]";
  EXPECT_THAT(reasons(alike, alike),
              ElementsAre("too_large: comparing the schemas takes more than 4000000 steps"));
}

}  // namespace
}  // namespace taffrail::schema
