// Turns the bytes of keys, values and headers into JSON, for one caller.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "client/record.h"
#include "gateway/caller.h"
#include "gateway/memory.h"
#include "gateway/records/format.h"
#include "query/record_schema.h"
#include "registry/registry.h"

namespace taffrail::gateway {

/// The parameter `format` of our own API.
enum class View : uint8_t { kAuto, kJson, kText, kBase64 };

struct Showing {
  View view = View::kAuto;
  /// The parameter `preview`: data is sent as a string of about this many bytes at most.
  std::optional<size_t> preview_bytes = {};
};

class Decoder {
 public:
  /// `runtime` and `registry` outlive it.
  Decoder(Runtime& runtime, registry::Registry& registry, CallerPtr caller)
      : runtime_(runtime), registry_(registry), caller_(std::move(caller)) {}

  /// Returns whether it has yielded. Call it before each record. A yield after a record would let
  /// every reader decode a large record before the server has counted the memory of any.
  bool yield_if_due(Task& task);
  /// Appends a record as our own API shows it, without a line break. Bytes that do not fit the view
  /// are shown in base64, with a "reason". Errors, which leave `out` as it was: as
  /// reserve_memory().
  Outcome<> describe_record(Task& task, int32_t partition, const client::ConsumedRecord& record,
                            const Showing& showing, std::string& out);
  /// Appends the JSON of a key or a value that names its schema. Errors: as append().
  Outcome<> append_by_schema(Task& task, const query::Framed& framed, std::string& out);
  /// As query::SchemaLookup, with the caller's rights.
  Result<schema::SchemaPtr> look_up(Task& task, const query::SchemaName& name);
  /// Appends the data as v2 spells it. Errors: 50002 if it is not in that format; as
  /// Registry::parsed() and reserve_memory(). After an error, `out` may hold a part.
  Outcome<> append(Task& task, const client::ConsumedRecord& record, query::Side side,
                   Format format, std::string& out);

  /// describe_record() and append() charge all of their `out` to the caller. Whoever sends that
  /// text takes the charge, and keeps it until the text is freed.
  client::MemoryCharge take_charge() { return std::move(text_charge_); }
  client::MemoryAccount* memory() const { return memory_of(*caller_); }
  /// A reader that holds locks, or that can free memory itself, is better refused at once.
  void set_waits_for_memory(bool waits) { waits_for_memory_ = waits; }

 private:
  struct Found {
    int32_t id = 0;
    schema::SchemaPtr schema;
  };
  Outcome<Found> fetch(Task& task, const query::SchemaName& name);
  Outcome<Found> schema_with(Task& task, const query::SchemaName& name);
  Outcome<> decode(const schema::Schema& schema, const query::Framed& framed,
                   schema::Spelling spelling, std::string& out);
  bool is_reversible(Task& task, const query::Framed& framed, std::string_view decoded);
  struct Shown;
  Shown show(Task& task, std::string_view bytes, const std::optional<query::Framed>& framed,
             View view, std::string& decoded);
  bool make_space(std::string& out, size_t more);
  template <class Write>
  Outcome<> write_charged(Task& task, const client::ConsumedRecord& record, std::string& out,
                          Write write);
  bool try_describe_record(Task& task, int32_t partition, const client::ConsumedRecord& record,
                           const Showing& showing, std::string& out);
  Outcome<> append_standard(Task& task, const client::ConsumedRecord& record, query::Side side,
                            Format format, std::string& out);
  bool describe(Task& task, const std::optional<std::string>& bytes,
                const std::optional<query::Framed>& framed, const Showing& showing,
                std::string& out);

  Runtime& runtime_;
  registry::Registry& registry_;
  CallerPtr caller_;
  /// Forgotten at `forget_at_`, because rights change and missing ids appear.
  std::map<query::SchemaName, Outcome<Found>> schemas_;
  size_t failed_lookups_ = 0;
  Instant forget_at_;
  size_t decoded_since_yield_ = 0;
  client::MemoryCharge text_charge_{memory()};
  size_t text_needs_bytes_ = 0;
  bool waits_for_memory_ = true;
};

}  // namespace taffrail::gateway
