// Parses and compares schemas on the Workers, so that lookups go on meanwhile. It keeps the
// most recently used of the stored schemas in their parsed form.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "registry/access.h"
#include "registry/references.h"
#include "registry/workers.h"

namespace taffrail::registry {

/// The text of the cached schemas and of their dependencies. Each schema counts 4 KiB more.
inline constexpr ByteCount kParsedCacheBytes = 4_MiB;

/// Each call may fail with 50002 if the deadline passes before its turn.
class Parser {
 public:
  explicit Parser(Runtime& runtime) : workers_(runtime) {}

  Workers& workers() { return workers_; }

  struct Parsed {
    schema::SchemaPtr schema;
    std::string text;  ///< Canonical or normalized.
  };
  /// For a client's schema, which is not cached. Errors: 42201, 42209.
  Outcome<Parsed> parse(Task& task, const Access& access, const Source& source, bool normalize);
  /// For a stored schema. Errors: 42201.
  Outcome<schema::SchemaPtr> stored(Task& task, const Access& access, int32_t id,
                                    const Source& source);

  /// False if a stored schema is known not to have this checksum of its text; see checksum_of().
  bool may_have_text(const Version& version, uint32_t checksum, bool normalize) const;
  /// Whether the stored schema's canonical or normalized text is `text`; false if it is invalid.
  /// For Avro, `text` may also have the references written out.
  Outcome<bool> has_text(Task& task, const Access& access, int32_t id, const Source& source,
                         const std::string& text, bool normalize);
  static uint32_t checksum_of(std::string_view text);
  /// Forgets the checksums of deleted schemas, if they have become many.
  void trim(size_t id_count);

  /// As Schema::can_read(), for texts of `size_bytes` together. Errors: 42209.
  Outcome<std::vector<schema::Incompatibility>> can_read(Task& task, const Access& access,
                                                         const schema::Schema& reader,
                                                         const schema::Schema& writer,
                                                         schema::Newer newer, size_t size_bytes);

 private:
  struct Cached {
    Source source;
    Result<schema::SchemaPtr> schema;
    uint64_t used = 0;
  };
  struct Checksums {
    std::weak_ptr<const Definition> of;
    // The second of each is that of the text with its references written out.
    std::array<uint32_t, 2> canonical = {};
    std::array<uint32_t, 2> normalized = {};
  };

  /// The entry is valid until the next wait.
  Outcome<const Cached*> load(Task& task, const Access& access, int32_t id, const Source& source);
  const Cached* find(int32_t id, const Source& source);
  void evict(int32_t id);

  Workers workers_;
  std::map<int32_t, Cached> cache_;
  std::map<uint64_t, int32_t> by_use_;
  uint64_t uses_ = 0;
  size_t cached_bytes_ = 0;
  std::map<int32_t, Checksums> checksums_;
};

}  // namespace taffrail::registry
