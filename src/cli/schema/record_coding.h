// Records in Confluent's format: `consume` decodes them to JSON, and `produce` encodes JSON.
// Both need stacks of schema::kStackBytes.
#pragma once

#include <memory>
#include <string>

#include "cli/records/record_format.h"
#include "cli/records/record_input.h"
#include "cli/subcommand.h"
#include "query/record_schema.h"
#include "schema/schema.h"

namespace taffrail::client {
class Cluster;
}

namespace taffrail::cli {

struct DecodeOptions {
  std::string registry;
  bool always = false;
  bool never = false;
  bool raw_keys = false;
};
/// Declares --decode and its companions.
void add_decode_flags(Subcommand command, DecodeOptions& options);

class RecordDecoder {
 public:
  virtual ~RecordDecoder() = default;
  /// With --decode, a value that does not decode is an error that names the record, and so is a key
  /// that begins with an id. Otherwise such bytes are left as they are, the first of them with a
  /// note, and the only error is kCancelled.
  virtual Result<DecodedRecord> decode(Task& task, const client::TopicPartition& at,
                                       const client::ConsumedRecord& record) = 0;
};

/// Null if nothing is to be decoded. `format` is null for JSON output. The registry is contacted
/// only when a record needs it. The arguments must outlive the decoder.
std::unique_ptr<RecordDecoder> make_record_decoder(Session& session, client::Cluster& cluster,
                                                   const DecodeOptions& options,
                                                   const RecordFormat* format);

struct EncodeOptions {
  struct Side {
    std::string schema;   ///< SUBJECT[:VERSION] or a file. Empty: the bytes are sent as they are.
    std::string message;  ///< Empty: the first of a Protobuf schema.
  };
  std::string registry;
  Side key;
  Side value;
  bool is_on() const { return !key.schema.empty() || !value.schema.empty(); }
};
/// Declares --schema and its companions.
void add_encode_flags(Subcommand command, EncodeOptions& options);

class RecordEncoder {
 public:
  virtual ~RecordEncoder() = default;
  /// Replaces the JSON of the key and the value. Null stays null. Errors: kInvalid with the field;
  /// kTooLarge.
  virtual Result<> encode(client::Record& record) const = 0;
  /// The same for one side, which has a schema.
  virtual Result<> encode_side(query::Side side, std::string& json,
                               const schema::Provenance& from) const = 0;
};

/// Fetches the schemas. The schema of a file is registered as TOPIC-key or TOPIC-value. Errors: as
/// RegistryClient and read_schema_file().
Result<std::unique_ptr<RecordEncoder>> make_record_encoder(Task& task, Session& session,
                                                           client::Cluster& cluster,
                                                           const EncodeOptions& options,
                                                           const std::string& topic);
/// Encodes each record of `input`, and names the record in an error.
std::unique_ptr<RecordInput> encoded_input(std::unique_ptr<RecordInput> input,
                                           std::unique_ptr<RecordEncoder> encoder);

}  // namespace taffrail::cli
