#include "query/record_schema.h"

#include "base/schema_id.h"

namespace taffrail::query {
namespace {

std::string_view schema_header_of(Side side) {
  return side == Side::kKey ? kKeySchemaHeader : kValueSchemaHeader;
}

}  // namespace

std::optional<Framed> find_schema(const client::ConsumedRecord& record, Side side) {
  const std::optional<std::string>& bytes = side == Side::kKey ? record.key : record.value;
  if (!bytes) return std::nullopt;
  for (auto header = record.headers.rbegin(); header != record.headers.rend(); ++header) {
    if (header->key != schema_header_of(side)) continue;
    if (!header->value) break;
    const std::string_view name = *header->value;
    if (const std::optional<SchemaGuid> guid = schema_guid_of(name))
      return Framed{{0, guid}, name.substr(kSchemaGuidPrefixBytes), *bytes};
    if (const int32_t id = schema_id_of(name).value_or(0); id > 0)
      return Framed{{id}, name.substr(kSchemaIdPrefixBytes), *bytes};
    return std::nullopt;
  }
  const int32_t id = schema_id_of(*bytes).value_or(0);
  if (id <= 0) return std::nullopt;
  return Framed{{id}, {}, std::string_view(*bytes).substr(kSchemaIdPrefixBytes)};
}

void remove_schema_header(std::vector<client::Header>& headers, Side side) {
  std::erase_if(headers, [side](const auto& each) { return each.key == schema_header_of(side); });
}

}  // namespace taffrail::query
