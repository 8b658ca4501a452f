// Goal: a schema that is said to read another accepts every value that the other accepts. Method:
// random schemas with closed content models, each against a variant that differs in a few choices,
// and random values. The schemas leave out what Confluent's rules overlook: defaults, oneOf, and
// the keywords that have no rule.
#include "base/random.h"
#include "json_schema/support/schemas.h"

namespace taffrail::schema::test {
namespace {

/// Generators with the same seed make the same choices, except where `variant` changes them.
class Generator {
 public:
  explicit Generator(uint64_t seed, uint64_t variant = 0) : random_(seed), noise_(variant) {}

  std::string schema(int depth) {
    switch (random_.below(depth == 0 ? 4 : 10)) {
      case 0:
        return options({{"{'type':'integer'", "{'type':'number'"},
                        {"", ",'minimum':1", ",'exclusiveMinimum':1", ",'minimum':0.5"},
                        {"", ",'maximum':2", ",'exclusiveMaximum':2", ",'maximum':3"},
                        {"}", ",'multipleOf':2}", ",'multipleOf':0.5}"}});
      case 1:
        return options({{"{'type':'string'", "{'type':['null','string']"},
                        {"", ",'maxLength':1", ",'minLength':1", ",'enum':['a','ab']"},
                        {"}", ",'pattern':'a'}", ",'pattern':'b'}"}});
      case 2:
        return options({{"{'enum':[1]}", "{'enum':[1,'a']}", "{'const':1}", "{'const':null}"}});
      case 3:
        return options({{"true", "false", "{'type':'null'}", "{'type':'boolean'}"}});
      case 4:
      case 5:
        return object(depth);
      case 6: {
        const std::string head = options({{"{'type':'array',"}, {"", "'uniqueItems':true,"}});
        const std::string item = schema(depth - 1);
        return head + options({{"'items':" + item + "}", "'items':{'$ref':'#'}}"}});
      }
      case 7:
        return "{'type':'array','additionalItems':false,'items':" + list(depth) + "}";
      case 8: {
        const std::string head = options({{"{'anyOf':", "{'allOf':"}});
        return head + list(depth) + "}";
      }
      default:
        return "{'not':" + schema(depth - 1) + "}";
    }
  }

  std::string value(int depth) {
    const uint64_t kind = random_.below(depth == 0 ? 1 : 3);
    if (kind == 0)
      return options({{"null", "true", "0", "0.5", "1", "2", "2.5", "3", "''", "'a'", "'ab'"}});
    std::string text;
    for (const std::string name : {"'a':", "'b':"})
      if (random_.chance(1, 2))
        text += (text.empty() ? "" : ",") + (kind == 1 ? name : "") + value(depth - 1);
    return kind == 1 ? "{" + text + "}" : "[" + text + "]";
  }

 private:
  /// Joins one choice from each group.
  std::string options(const std::vector<std::vector<std::string>>& groups) {
    std::string text;
    for (const auto& group : groups) {
      uint64_t choice = random_.below(group.size());
      if (noise_.chance(1, 6)) choice = noise_.below(group.size());
      text += group[choice];
    }
    return text;
  }
  std::string list(int depth) {
    const std::string a = schema(depth - 1);
    const std::string b = schema(depth - 1);
    return "[" + options({{a, a + "," + b, b + "," + a}}) + "]";
  }
  std::string object(int depth) {
    const std::string a = "'a':" + schema(depth - 1);
    const std::string b = "'b':" + schema(depth - 1);
    return options({{"{'type':'object','additionalProperties':false,'properties':{"},
                    {"}", a + "}", a + "},'required':['a']", a + "," + b + "}",
                     a + "," + b + "},'required':['b']"},
                    {"}", ",'maxProperties':1}", ",'dependencies':{'a':['b']}}"}});
  }

  CounterRandom random_;
  CounterRandom noise_;
};

TEST(JsonSchemaProperty, ACompatibleReaderAcceptsWhatTheWriterAccepts) {
  std::vector<json::Value> values;
  for (uint64_t seed = 0; seed < 150; ++seed)
    values.push_back(*json::parse(as_json(Generator(seed, seed + 1000).value(2))));
  int checked = 0;
  int incompatible = 0;
  for (uint64_t seed = 0; seed < 3000; ++seed) {
    const SchemaPtr writer = schema_of(Generator(seed, mix64(seed, 1)).schema(2));
    const SchemaPtr reader = schema_of(Generator(seed, mix64(seed, 2)).schema(2));
    ASSERT_TRUE(writer->can_read(*writer, Newer::kReader)->empty()) << writer->canonical();
    if (!reader->can_read(*writer, Newer::kReader)->empty()) {
      ++incompatible;
    } else if (reader->canonical() != writer->canonical()) {
      for (const json::Value& value : values) {
        std::string out;
        if (!writer->encode(value, "", out)) continue;
        ++checked;
        ASSERT_EQ(outcome(reader->encode(value, "", out)), "ok")
            << value.text() << "\nwriter " << writer->canonical() << "\nreader "
            << reader->canonical();
      }
    }
  }
  EXPECT_GT(checked, 5000);
  EXPECT_GT(incompatible, 500);
}

}  // namespace
}  // namespace taffrail::schema::test
