// What the gateway parses: JSON, schemas and their records, stored records of the registry, HTTP,
// cursors, streams of records and times. The first byte chooses the parser, and zero bytes separate
// the fields of the rest. No input may crash a parser, and what is written must be read back
// unchanged.
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/base64.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/text/times.h"
#include "gateway/records/cursor.h"
#include "gateway/records/splitter.h"
#include "json/json.h"
#include "net/http/parser.h"
#include "registry/records.h"
#include "schema/schema.h"

namespace taffrail {
namespace {

/// Removes the first field from `text`.
std::string_view take_field(std::string_view& text) {
  const std::string_view field = text.substr(0, text.find('\0'));
  text.remove_prefix(std::min(text.size(), field.size() + 1));
  return field;
}

void rewrite_json(std::string_view text) {
  const Result<json::Value> value = json::parse(text);
  if (!value) return;
  for (const std::string& written : {value->text(), value->indented()}) {
    const Result<json::Value> again = json::parse(written);
    CHECK(again && *again == *value);
  }
}

void decode_and_encode(const schema::Schema& schema, std::string_view payload) {
  for (const auto spelling : {schema::Spelling::kStandard, schema::Spelling::kPlain}) {
    std::string line;
    // A short payload can decode to megabytes, which would only slow the search.
    if (!schema.decode(payload, spelling, line) || line.size() > 64_KiB) return;
    const Result<json::Value> value = json::parse(line);
    CHECK(!line.contains('\n') && (value || value.error().code == Errc::kTooLarge));
    std::string encoded;
    if (!value || !schema.encode(*value, "", encoded)) continue;
    const Result<> decoded = schema.decode(encoded, spelling, line);
    CHECK(decoded || decoded.error().code == Errc::kTooLarge);
  }
}

/// The fields are a schema, another schema, and a payload or a value in JSON. The first schema may
/// refer to the other by the name "b".
void use_schemas(schema::Type type, std::string_view rest) {
  const std::string_view text = take_field(rest);
  const std::string_view other_text = take_field(rest);
  std::vector<schema::Dependency> dependencies;
  Result<schema::SchemaPtr> parsed = schema::parse(type, text);
  if (!parsed) {
    dependencies.push_back({"b", std::string(other_text)});
    parsed = schema::parse(type, text, dependencies);
  }
  if (!parsed) return;
  const schema::Schema& schema = **parsed;
  const auto again = schema::parse(type, schema.canonical(), dependencies);
  CHECK(again && (*again)->canonical() == schema.canonical());
  CHECK(schema::parse(type, schema.normalized(), dependencies).has_value());
  const auto reasons = schema.can_read(**again, schema::Newer::kReader);
  CHECK(reasons ? reasons->empty() : reasons.error().code == Errc::kTooLarge);
  if (const auto other = schema::parse(type, other_text)) {
    (void)schema.can_read(**other, schema::Newer::kReader);
    (void)(*other)->can_read(schema, schema::Newer::kWriter);
  }
  decode_and_encode(schema, rest);
  std::string encoded;
  if (const auto value = json::parse(rest); value && schema.encode(*value, "", encoded))
    decode_and_encode(schema, encoded);
}

/// The fields are a key and a value.
void rewrite_stored_record(std::string_view rest) {
  using registry::StoredRecord;
  const std::string key(take_field(rest));
  const StoredRecord record =
      registry::read_record(key, rest.empty() ? std::nullopt : std::optional(std::string(rest)));
  if (record.kind == StoredRecord::kClearSubject || record.kind == StoredRecord::kContext ||
      record.kind == StoredRecord::kUnreadable)
    return;
  const StoredRecord again =
      registry::read_record(registry::write_key(record), registry::write_value(record));
  if (record.kind != StoredRecord::kSchema) return;
  CHECK(again.kind == record.kind && again.subject == record.subject &&
        again.version == record.version && again.tombstone == record.tombstone);
  CHECK(again.id == record.id && again.deleted == record.deleted &&
        again.definition == record.definition);
}

/// Gives `bytes` to a parser in pieces, and returns the targets and bodies of the whole messages.
std::vector<std::string> read_http(http::Parser::Kind kind, std::string_view bytes,
                                   size_t piece_size) {
  http::Parser parser(kind, 1024);
  std::vector<std::string> messages;
  std::optional<std::string> open;
  for (size_t at = 0; at < bytes.size(); at += piece_size) {
    parser.feed(bytes.substr(at, piece_size));
    while (true) {
      if (!open) {
        const auto head = parser.head();
        if (!head) return messages;
        if (!*head) break;
        open = (*head)->target + " ";
        if (kind != http::Parser::Kind::kResponses) (void)http::request_of(**head);
      }
      if (!parser.body(*open)) return messages;
      if (!parser.body_has_ended()) break;
      messages.push_back(*std::move(open));
      open.reset();
      if (kind == http::Parser::Kind::kOneRequest) return messages;
    }
  }
  if (open) (void)parser.end_of_input();
  return messages;
}

/// Where a message ends must not depend on how its bytes arrive.
void read_http(http::Parser::Kind kind, std::string_view bytes) {
  CHECK(read_http(kind, bytes, 3) == read_http(kind, bytes, bytes.size()));
}

/// Tries `text` as a cursor, and as the bytes of a cursor, because mutation finds no checksum.
void read_cursor(std::string_view text) {
  ByteWriter checksum;
  checksum.u32(crc32c(as_bytes(text)));
  const std::string sealed = std::string(text).append(as_text(checksum.view()));
  for (const std::string& given : {std::string(text), "c1" + to_base64(sealed, Base64::kUrl)}) {
    const auto cursor = gateway::Cursor::parse(given);
    if (!cursor) continue;
    CHECK(cursor->text() == given && cursor->first < cursor->offsets.size() &&
          cursor->offsets.size() <= gateway::kCursorPartitionsMax);
  }
}

/// The objects in `bytes`, which arrive in pieces, and then a word for how the stream ends.
std::vector<std::string> split_objects(std::string_view bytes, size_t piece_size) {
  gateway::ObjectSplitter splitter(256);
  std::vector<std::string> objects;
  for (size_t at = 0; at < bytes.size(); at += piece_size) {
    splitter.add(bytes.substr(at, piece_size));
    auto object = splitter.next();
    for (; object && *object; object = splitter.next()) objects.emplace_back(**object);
    if (object) continue;
    objects.push_back(object.error().message);
    return objects;
  }
  objects.emplace_back(splitter.is_within_object() ? "within" : "between");
  return objects;
}

/// Where an object ends must not depend on how its bytes arrive, and the parser must agree.
void split_objects(std::string_view bytes) {
  CHECK(split_objects(bytes, 1) == split_objects(bytes, bytes.size()));
  const Result<json::Value> value = json::parse(bytes);
  if (!value || value->object() == nullptr || bytes.size() > 256) return;
  const std::vector<std::string> objects = split_objects(bytes, 3);
  CHECK(objects.size() == 2 && objects[1] == "between");
  const Result<json::Value> again = json::parse(objects[0]);
  CHECK(again && *again == *value);
}

void rewrite_time(std::string_view text) {
  const std::optional<WallTime> time = parse_rfc3339(text);
  if (!time) return;
  const std::string written = to_rfc3339(*time);
  // A zone can move the last day of 9999 into a year that RFC 3339 cannot write.
  CHECK(parse_rfc3339(written) == time || written.starts_with("10000-"));
}

void exercise(uint8_t choice, std::string_view text) {
  switch (choice % 16) {
    case 0:
      return rewrite_json(text);
    case 1:
      return use_schemas(schema::Type::kAvro, text);
    case 2:
      return use_schemas(schema::Type::kProtobuf, text);
    case 3:
      return use_schemas(schema::Type::kJson, text);
    case 4:
      return rewrite_stored_record(text);
    case 5:
      return read_http(http::Parser::Kind::kRequests, text);
    case 6:
      return read_http(http::Parser::Kind::kOneRequest, text);
    case 7:
      return read_http(http::Parser::Kind::kResponses, text);
    case 8:
      return read_cursor(text);
    case 9:
      return split_objects(text);
    default:
      return rewrite_time(text);
  }
}

/// Valid inputs, which mutation alone would take hours to find. A digit or : chooses the
/// parser. In them, ' stands for " and | for a zero byte.
constexpr std::string_view kSeeds[] = {
    R"(0{'a':[1,-0.5e3,true,null,'\u00e9\ud83d\ude00\n'],'a':{}})",
    "1{'type':'record','name':'R','namespace':'n','aliases':['Q'],'fields':["
    "{'name':'a','type':['null','R','string'],'default':null},"
    "{'name':'b','type':{'type':'map','values':{'type':'array','items':'double'}}},"
    "{'name':'c','type':{'type':'enum','name':'E','symbols':['X','Y'],'default':'X'}}]}|"
    "{'type':'record','name':'Q','fields':[{'name':'a','type':'bytes'}]}|"
    "{'a':{'string':'x'},'b':{'k':[1.5]},'c':'Y'}",
    "1['b','float',{'type':'long','logicalType':'timestamp-millis'},'boolean']|"
    "{'type':'fixed','name':'b','size':2,'logicalType':'decimal','precision':4,'scale':1}||ab",
    "2syntax='proto3';package p;import 'google/protobuf/timestamp.proto';"
    "message M{repeated sint32 a=1;map<string,M> b=2;oneof o{bytes c=3;E d=4;}"
    "optional double e=5;google.protobuf.Timestamp t=6;reserved 9;enum E{X=0;}}|"
    "syntax='proto3';package p;message M{int64 a=1;string c=3;}|"
    "{'a':[-1],'b':{'k':{'d':'X'}},'e':1.5,'t':'2020-01-01T00:00:00Z'}",
    "2import 'b';option java_package='j';message M{required B a=1;"
    "optional string s=2[default='x'];optional group G=3{}extensions 10 to 20;}"
    "extend M{optional bool x=10;}service S{rpc F(M)returns(B);}|"
    "message B{optional fixed32 n=1;}||\x0a\x05\x0d\x01\x02\x03\x04",
    "3{'title':'T','type':'object','properties':{'a':{'type':['null','string'],'pattern':'^a+',"
    "'maxLength':3},'b':{'oneOf':[{'$ref':'#'},{'enum':[1,{}]}]}},'required':['a'],"
    "'patternProperties':{'x':{'minimum':0.5,'multipleOf':2}},'dependencies':{'a':['b']}}|"
    "{'additionalProperties':false,'properties':{'x':{'exclusiveMaximum':1e3},"
    "'b':{'anyOf':[{'const':1},{'not':{'$ref':'#'}}]}}}|{'a':'aa','b':1,'x':4}",
    "3{'$schema':'https://json-schema.org/draft/2020-12/schema','$id':'http://h/d/a',"
    "'prefixItems':[{'$ref':'../d/b#/items/0'},{'$ref':'#n'}],'items':false,'uniqueItems':true,"
    "'contains':true,'maxContains':2,'$defs':{'n':{'$anchor':'n','if':{'format':'f'},'then':{},"
    "'allOf':[{'propertyNames':{},'unevaluatedProperties':false}]}}}|"
    "{'$schema':'http://json-schema.org/draft-04/schema#','items':[{'type':'integer'}],"
    "'additionalItems':{'minItems':1}}|[1,{}]",
    "4{'keytype':'SCHEMA','subject':'s','version':1,'magic':1}|{'subject':'s','version':1,'id':7,"
    "'schemaType':'JSON','references':[{'name':'n','subject':'t','version':2}],"
    "'metadata':{'tags':{}},'ruleSet':{},'schema':'{}','deleted':false}",
    "4{'keytype':'CONFIG','subject':null,'magic':0}|{'compatibilityLevel':'FULL','normalize':true}",
    "4{'keytype':'MODE','subject':'s','magic':0}|{'mode':'IMPORT'}",
    "4{'keytype':'DELETE_SUBJECT','subject':'s','magic':0}|{'subject':'s','version':3}",
    "5POST /a%20b?c=d HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"
    "2;e=f\r\nab\r\n0\r\nT: v\r\n\r\nPUT http://h/ HTTP/1.1\r\nHost: h\r\nContent-Length: "
    "1\r\n\r\nx",
    "6GET /health HTTP/1.0\nConnection: keep-alive\n\n",
    "7HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nab"
    "HTTP/1.0 404 Not Found\r\n\r\nrest",
    "8sixteen-byte-id-\x01\x01\x02\x04\x80\x01",
    R"(9{'value':{'data':'}\'{\\'}} {'key':{}})",
    ":2024-02-29T23:59:59.2501-01:30",
};

}  // namespace
}  // namespace taffrail

extern "C" size_t LLVMFuzzerMutate(uint8_t* data, size_t size, size_t size_max);

/// Now and then starts over from a seed, so that no corpus has to be stored in the tree.
extern "C" size_t LLVMFuzzerCustomMutator(uint8_t* data, size_t size, size_t size_max,
                                          unsigned int random) {
  using taffrail::kSeeds;
  if (random % 32 != 0) return LLVMFuzzerMutate(data, size, size_max);
  const std::string_view seed = kSeeds[random / 32 % std::size(kSeeds)].substr(0, size_max);
  std::ranges::transform(seed, data, [](char c) { return c == '\'' ? '"' : c == '|' ? '\0' : c; });
  return seed.size();
}

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size > 0) taffrail::exercise(data[0], {reinterpret_cast<const char*>(data) + 1, size - 1});
  return 0;
}
