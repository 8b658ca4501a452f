#include "schema/json_layout.h"

#include <algorithm>

#include "base/text/numbers.h"
#include "schema/json_schema/model.h"
#include "schema/json_schema/text.h"
#include "schema/labels.h"

namespace taffrail::schema {
namespace {

constexpr size_t kLayoutStepsMax = 64'000'000;

std::string_view string_member(const json::Value* object, std::string_view name) {
  const json::Value* member = object == nullptr ? nullptr : object->find(name);
  return member != nullptr && member->string() != nullptr ? *member->string() : std::string_view();
}

// Users choose names too, so only those of Connect and Debezium count.
Notation connect_notation(std::string_view name) {
  return name.starts_with("org.") || name.starts_with("io.") ? notation_named(name) : Notation();
}

/// Visits each value once, with all the places that describe it.
class LayoutWalk {
 public:
  /// Without `from` it labels values, and otherwise it fits them.
  LayoutWalk(const std::deque<JsonLayout::Place>& places, const Provenance* from)
      : places_(places), from_(from) {}

  Result<> run(json::Value& value, uint32_t root) {
    if (!places_.empty()) open_.push_back(root);
    const Result<> done = visit(value, 0);
    return done ? done : fail(done.error(), json_schema::path_text("$", path_));
  }

 private:
  // Adds the branches of the places from `first` on. Branches that disagree declare nothing.
  Notation expand(size_t first) {
    std::optional<Notation> found;
    for (size_t i = first; i < open_.size(); ++i) {
      const JsonLayout::Place& place = places_[open_[i]];
      if (place.notation.has_meaning())
        found = !found || found == place.notation ? place.notation : Notation();
      for (const uint32_t branch : place.branches) add(first, branch);
    }
    return found.value_or(Notation());
  }

  void add(size_t first, std::optional<uint32_t> place) {
    const auto own = std::span(open_).subspan(first);
    steps_ += 1 + own.size();
    if (place && steps_ <= kLayoutStepsMax && std::ranges::count(own, *place) == 0)
      open_.push_back(*place);
  }

  Result<> visit(json::Value& value, size_t first) {
    const Notation notation = expand(first);
    if (steps_ > kLayoutStepsMax)
      return fail(Errc::kTooLarge, "the schema has too many branches for a value of this size");
    if (from_ == nullptr) {
      if (first == open_.size()) return {};
      if (notation.has_meaning() && to_common_form(notation, value)) {
        value = with_label(notation, std::move(value));
        return {};
      }
    } else if (needs_fitting(value, notation, *from_)) {
      if (std::optional<json::Value> made = TRY(fitted(value, notation, *from_))) {
        value = *std::move(made);
        return {};
      }
    }
    if (json::Object* members = value.object()) {
      if (from_ != nullptr && !members->empty() && is_map_label(members->front().first, *from_))
        members->erase(members->begin());
      for (auto& [name, member] : *members) TRY(descend(member, first, {.name = name}));
    }
    if (json::Array* items = value.array())
      for (size_t i = 0; i < items->size(); ++i)
        TRY(descend((*items)[i], first, {.kind = json_schema::Step::kItem, .index = i}));
    return {};
  }

  Result<> descend(json::Value& value, size_t first, json_schema::Step step) {
    const size_t end = open_.size();
    for (size_t i = first; i < end; ++i) {
      const JsonLayout::Place& place = places_[open_[i]];
      if (step.kind == json_schema::Step::kItem) {
        add(end, step.index < place.tuple.size() ? place.tuple[step.index] : place.other_items);
      } else {
        const auto member = place.members.find(step.name);
        add(end, member != place.members.end() ? member->second : place.other_members);
      }
    }
    path_.push_back(step);
    TRY(visit(value, end));
    path_.pop_back();
    open_.resize(end);
    return {};
  }

  const std::deque<JsonLayout::Place>& places_;
  const Provenance* from_;
  std::vector<uint32_t> open_;  ///< The places of all values on the path, outermost first.
  std::vector<json_schema::Step> path_;
  size_t steps_ = 0;
};

}  // namespace

Notation JsonLayout::declared_by(const json::Value& schema) {
  const Notation named = connect_notation(string_member(&schema, "title"));
  if (named.kind == Notation::kUnscaled && string_member(&schema, "type") == "number")
    return {Notation::kNumber};
  if (named.has_meaning()) {
    const std::string_view scale = string_member(schema.find("connect.parameters"), "scale");
    return {named.kind, parse_number<int16_t>(scale).value_or(0)};
  }
  const std::string_view format = string_member(&schema, "format");
  if (format == "date-time") return {Notation::kInstantText};
  if (format == "date") return {Notation::kDateText};
  if (format == "time") return {Notation::kClockText};
  if (string_member(&schema, "contentEncoding") == "base64" ||
      string_member(&schema, "connect.type") == "bytes")
    return {Notation::kBase64};
  return {};
}

JsonLayout JsonLayout::of_json_schema(const json_schema::Model& model) {
  JsonLayout layout;
  layout.is_empty_ = std::ranges::none_of(
      model.nodes, [](const json_schema::Node& node) { return node.notation.has_meaning(); });
  if (layout.is_empty_) return layout;
  layout.root_ = model.root->id;
  for (const json_schema::Node& node : model.nodes) {
    Place& place = layout.places_.emplace_back();
    place.notation = node.notation;
    if (node.tuple || node.is_combined() || node.kind == json_schema::Kind::kRef)
      for (const json_schema::Node* part : node.parts)
        (node.tuple ? place.tuple : place.branches).push_back(part->id);
    if (node.members != nullptr)
      for (const auto& [name, member] : node.members->properties) place.members[name] = member->id;
    if (node.items != nullptr) place.other_items = node.items->id;
    if (node.additional == nullptr) continue;
    if (node.tuple) place.other_items = node.additional->id;
    if (node.members != nullptr && node.members->patterns.empty())
      place.other_members = node.additional->id;
  }
  return layout;
}

JsonLayout JsonLayout::of_connect(const json::Value& schema) {
  JsonLayout layout;
  layout.add_connect(&schema);
  return layout;
}

uint32_t JsonLayout::add_connect(const json::Value* schema) {
  const auto number = static_cast<uint32_t>(places_.size());
  Place& place = places_.emplace_back();
  if (schema == nullptr) return number;
  const std::string_view type = string_member(schema, "type");
  place.notation = connect_notation(string_member(schema, "name"));
  if (place.notation.kind == Notation::kUnscaled &&
      !read_number_into(string_member(schema->find("parameters"), "scale"), place.notation.scale))
    place.notation = {};
  if (!place.notation.has_meaning() && type == "bytes") place.notation = {Notation::kBase64};
  if (place.notation.has_meaning()) is_empty_ = false;
  if (const json::Value* fields = schema->find("fields"); fields && fields->array())
    for (const json::Value& field : *fields->array())
      place.members.emplace(string_member(&field, "field"), add_connect(&field));
  if (type == "array") place.other_items = add_connect(schema->find("items"));
  if (type == "map") {
    // A map whose keys are not strings is an array of pairs.
    place.other_members = add_connect(schema->find("values"));
    const uint32_t keys = add_connect(schema->find("keys"));
    place.other_items = add_connect(nullptr);
    places_.back().tuple = {keys, *place.other_members};
  }
  return number;
}

Result<> JsonLayout::label(json::Value& value) const {
  return is_empty_ ? Result<>() : LayoutWalk(places_, nullptr).run(value, root_);
}

Result<> JsonLayout::fit(json::Value& value, const Provenance& from) const {
  return LayoutWalk(places_, &from).run(value, root_);
}

}  // namespace taffrail::schema
