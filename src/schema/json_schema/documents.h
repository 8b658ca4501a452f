// A schema and its dependencies as JSON documents, and what each `$ref` in them points to.
// References are resolved only among these documents. Nothing is ever fetched.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "json/json.h"
#include "schema/json_schema/budget.h"

namespace taffrail::schema::json_schema {

/// Draft 7 is the default, as in Confluent's registry.
enum class Draft : uint8_t { k4, k6, k7, k2019, k2020 };

/// Names a JSON value in one of the documents. The first document's root is 0.
using Place = uint32_t;

class Documents {
 public:
  static constexpr size_t kValuesMax = size_t{1} << 20;

  /// `budget` is charged a step for each byte of a URI that is built.
  explicit Documents(Budget& budget) : budget_(budget) {}

  /// The schema itself comes first, and has an empty name. Errors: kTooLarge.
  Result<> add(std::string_view name, json::Value root);

  size_t size() const { return entries_.size(); }
  const json::Value& value(Place place) const { return *entries_[place].value; }
  Draft draft(Place place) const { return entries_[place].draft; }
  /// The items of an array, or the members of an object in the order of their names.
  std::vector<Place> children(Place place) const;
  std::optional<Place> member(Place object, std::string_view name) const;
  /// The name of a member.
  const std::string& name(Place place) const;
  /// For messages: a JSON pointer, after the name of the dependency.
  std::string where(Place place) const;

  /// The target of `reference`, which occurs in the schema at `from`.
  std::optional<Place> resolve(Place from, std::string_view reference);

 private:
  struct Entry {
    const json::Value* value;
    Place parent;    ///< A root is its own parent.
    Place resource;  ///< The nearest enclosing schema that has a URI.
    Draft draft;
    Place first_child = 0;
  };
  enum class Role : uint8_t { kSchema, kNames, kData };

  void index(Place place, Role role);
  void identify(Place place);
  std::optional<Place> follow(Place from, std::string_view pointer) const;

  Budget& budget_;
  std::deque<json::Value> roots_;
  std::vector<Entry> entries_;
  std::map<Place, std::string> root_names_;
  std::map<Place, std::string> uris_;
  std::map<std::string, Place, std::less<>> by_uri_;
  std::map<std::string, Place, std::less<>> by_name_;
  std::map<std::pair<Place, std::string>, Place> anchors_;
};

}  // namespace taffrail::schema::json_schema
