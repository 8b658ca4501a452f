// Where a JSON Schema, or the schema in a record of Kafka Connect, declares times, decimals and
// bytes.
#pragma once

#include <deque>
#include <map>

#include "schema/notation.h"
#include "schema/schema.h"

namespace taffrail::schema {

namespace json_schema {
struct Model;
}

class JsonLayout {
 public:
  /// What is declared for one value. The numbers are those of other places.
  struct Place {
    Notation notation;
    std::map<std::string, uint32_t, std::less<>> members;
    std::vector<uint32_t> tuple;
    std::optional<uint32_t> other_members;
    std::optional<uint32_t> other_items;
    std::vector<uint32_t> branches;  ///< These describe the same value.
  };

  static JsonLayout of_json_schema(const json_schema::Model& model);
  /// `schema` is the member of that name which Connect's JsonConverter writes.
  static JsonLayout of_connect(const json::Value& schema);
  /// The notation that the keywords of one JSON Schema declare.
  static Notation declared_by(const json::Value& schema);

  bool is_empty() const { return is_empty_; }
  /// Labels the declared values (labels.h). Errors: kTooLarge.
  Result<> label(json::Value& value) const;
  /// Converts values to their declared notations, and leaves no label. Errors: kInvalid with the
  /// field; kTooLarge.
  Result<> fit(json::Value& value, const Provenance& from) const;

 private:
  uint32_t add_connect(const json::Value* schema);

  std::deque<Place> places_;
  uint32_t root_ = 0;
  bool is_empty_ = true;
};

}  // namespace taffrail::schema
