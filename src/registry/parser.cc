#include "registry/parser.h"

#include <fmt/core.h>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "schema/avro/written_out.h"

namespace taffrail::registry {
namespace {

Result<schema::SchemaPtr> parse_source(const Source& source) {
  return schema::parse(source.definition->type, source.definition->text, source.dependency_texts());
}

size_t weight_of(const Source& source) { return source.size_bytes() + 4_KiB; }

}  // namespace

Outcome<Parser::Parsed> Parser::parse(Task& task, const Access& access, const Source& source,
                                      bool normalize) {
  Result<Parsed> parsed;
  const auto work = [&]() -> Result<Parsed> {
    const schema::SchemaPtr schema = TRY(parse_source(source));
    if (normalize) TRY(schema->check_defaults());
    std::string text = normalize ? schema->normalized() : schema->canonical();
    if (text.size() > schema::kTextSizeMax)
      return fail(Errc::kTooLarge, fmt::format("its stored form has {} bytes, and the limit is {}",
                                               text.size(), schema::kTextSizeMax));
    return Parsed{schema, std::move(text)};
  };
  TRY(workers_.run(task, access.user, access.deadline, source.size_bytes(),
                   [&] { parsed = work(); }));
  if (parsed) return *std::move(parsed);
  if (parsed.error().code == Errc::kTooLarge)
    return refuse(rest::kSchemaTooLarge, "The schema is too large: " + parsed.error().message);
  const Definition& given = *source.definition;
  const bool may_lack_type =
      given.type == schema::Type::kAvro &&
      (given.text.contains("\"$schema\"") || given.text.contains("syntax = "));
  return refuse(rest::kInvalidSchema,
                "Invalid schema: " + parsed.error().message +
                    (may_lack_type ? ". It was read as Avro; set \"schemaType\"" : ""));
}

const Parser::Cached* Parser::find(int32_t id, const Source& source) {
  const auto found = cache_.find(id);
  if (found == cache_.end() || found->second.source != source) return nullptr;
  auto use = by_use_.extract(found->second.used);
  use.key() = found->second.used = ++uses_;
  by_use_.insert(std::move(use));
  return &found->second;
}

void Parser::evict(int32_t id) {
  const auto entry = cache_.extract(id);
  if (entry.empty()) return;
  by_use_.erase(entry.mapped().used);
  cached_bytes_ -= weight_of(entry.mapped().source);
}

Outcome<const Parser::Cached*> Parser::load(Task& task, const Access& access, int32_t id,
                                            const Source& source) {
  if (const Cached* cached = find(id, source)) return cached;
  Result<schema::SchemaPtr> schema;
  // Many requests may wait for the same schema.
  TRY(workers_.run(
      task, access.user, access.deadline, source.size_bytes(),
      [&] { schema = parse_source(source); }, [&] { return find(id, source) == nullptr; }));
  if (const Cached* cached = find(id, source)) return cached;
  evict(id);
  while (!cache_.empty() && cached_bytes_ + weight_of(source) > kParsedCacheBytes)
    evict(by_use_.begin()->second);
  cached_bytes_ += weight_of(source);
  by_use_.emplace(++uses_, id);
  return &cache_.emplace(id, Cached{source, std::move(schema), uses_}).first->second;
}

Outcome<schema::SchemaPtr> Parser::stored(Task& task, const Access& access, int32_t id,
                                          const Source& source) {
  const Cached* cached = TRY(load(task, access, id, source));
  if (cached->schema) return *cached->schema;
  return refuse(rest::kInvalidSchema,
                fmt::format("The stored schema with id {} cannot be parsed: {}", id,
                            cached->schema.error().message));
}

uint32_t Parser::checksum_of(std::string_view text) { return crc32c(as_bytes(text)); }

bool Parser::may_have_text(const Version& version, uint32_t checksum, bool normalize) const {
  const auto known = checksums_.find(version.id);
  if (known == checksums_.end() || known->second.of.lock() != version.definition) return true;
  const auto& forms = normalize ? known->second.normalized : known->second.canonical;
  return checksum == forms[0] || checksum == forms[1];
}

Outcome<bool> Parser::has_text(Task& task, const Access& access, int32_t id, const Source& source,
                               const std::string& text, bool normalize) {
  const Result<schema::SchemaPtr> schema = TRY(load(task, access, id, source))->schema;
  Checksums checksums{source.definition};
  bool is_same = false;
  const auto compare = [&](size_t form, std::string_view canonical, std::string_view normalized) {
    checksums.canonical[form] = checksum_of(canonical);
    checksums.normalized[form] = checksum_of(normalized);
    is_same = is_same || text == (normalize ? normalized : canonical);
  };
  const auto work = [&] {
    compare(0, (*schema)->canonical(), (*schema)->normalized());
    if (source.definition->type != schema::Type::kAvro || source.dependencies.empty()) return;
    if (const auto whole =
            schema::avro::write_out(source.definition->text, source.dependency_texts()))
      compare(1, whole->canonical, whole->normalized);
  };
  if (schema) TRY(workers_.run(task, access.user, access.deadline, source.size_bytes(), work));
  checksums_.insert_or_assign(id, std::move(checksums));
  return is_same;
}

void Parser::trim(size_t id_count) {
  if (checksums_.size() > 2 * id_count + 2000)
    std::erase_if(checksums_, [](const auto& each) { return each.second.of.expired(); });
}

Outcome<std::vector<schema::Incompatibility>> Parser::can_read(Task& task, const Access& access,
                                                               const schema::Schema& reader,
                                                               const schema::Schema& writer,
                                                               schema::Newer newer,
                                                               size_t size_bytes) {
  Result<std::vector<schema::Incompatibility>> reasons;
  TRY(workers_.run(task, access.user, access.deadline, size_bytes,
                   [&] { reasons = reader.can_read(writer, newer); }));
  if (reasons) return *std::move(reasons);
  return refuse(rest::kSchemaTooLarge,
                "The schemas are too large to compare: " + reasons.error().message);
}

}  // namespace taffrail::registry
