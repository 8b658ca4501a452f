#include "schema/json_schema/documents.h"

#include <fmt/core.h>

#include <algorithm>
#include <numeric>

#include "base/text/numbers.h"
#include "schema/json_schema/text.h"

namespace taffrail::schema::json_schema {
namespace {

std::string_view before_fragment(std::string_view uri) { return uri.substr(0, uri.find('#')); }

/// The fragment of `uri` without its percent escapes.
std::string fragment_of(std::string_view uri) {
  std::string out;
  for (size_t i = before_fragment(uri).size() + 1; i < uri.size(); ++i) {
    uint8_t byte = 0;
    const char* at = uri.data() + i;
    const bool escape = *at == '%' && i + 2 < uri.size() && read_number_into({at + 1, 2}, byte, 16);
    out += escape ? static_cast<char>(byte) : *at;
    if (escape) i += 2;
  }
  return out;
}

/// The size of "scheme:"; 0 if `uri` is relative.
size_t size_of_scheme(std::string_view uri) {
  const size_t end = uri.find_first_of(":/?");
  return end != std::string_view::npos && uri[end] == ':' ? end + 1 : 0;
}

/// The size of "scheme://host".
size_t size_of_origin(std::string_view uri) {
  const size_t scheme = size_of_scheme(uri);
  if (!uri.substr(scheme).starts_with("//")) return scheme;
  return std::min(uri.find('/', scheme + 2), uri.size());
}

std::string without_dot_segments(std::string_view uri) {
  const size_t origin = size_of_origin(uri);
  std::vector<std::string_view> kept;
  for (size_t at = origin; at <= uri.size();) {
    const std::string_view segment = uri.substr(at, uri.find('/', at) - at);
    at += segment.size() + 1;
    if (segment == ".." && !kept.empty() && kept.back() != "..") {
      if (kept.size() > 1 || !kept[0].empty()) kept.pop_back();
    } else if (segment != ".") {
      kept.push_back(segment);
    }
  }
  std::string out(uri.substr(0, origin));
  for (size_t i = 0; i < kept.size(); ++i) out.append(i > 0 ? "/" : "").append(kept[i]);
  return out;
}

/// Resolves as RFC 3986 does, except that `base` may be relative. Neither has a fragment.
std::string join_uris(std::string_view base, std::string_view uri) {
  if (uri.empty()) return std::string(base);
  base = base.substr(0, base.find('?'));
  const size_t origin = size_of_origin(base);
  std::string prefix;
  if (uri.starts_with('/')) {
    prefix = base.substr(0, uri.starts_with("//") ? size_of_scheme(base) : origin);
  } else if (size_of_scheme(uri) == 0) {
    const bool host_alone = origin == base.size() && origin > size_of_scheme(base);
    prefix = host_alone ? std::string(base) + "/"
                        : std::string(base.substr(0, std::max(origin, base.rfind('/') + 1)));
  }
  return without_dot_segments(prefix.append(uri));
}

std::optional<Draft> draft_named(std::string_view uri) {
  if (!uri.contains("json-schema.org/")) return std::nullopt;
  if (uri.contains("draft-04")) return Draft::k4;
  if (uri.contains("draft-06")) return Draft::k6;
  if (uri.contains("draft-07")) return Draft::k7;
  if (uri.contains("2019-09")) return Draft::k2019;
  if (uri.contains("2020-12")) return Draft::k2020;
  return std::nullopt;
}

}  // namespace

Result<> Documents::add(std::string_view name, json::Value root) {
  sort_members(root);
  const auto place = static_cast<Place>(entries_.size());
  // A dependency that names no draft has the draft of the schema.
  entries_.push_back(
      {&roots_.emplace_back(std::move(root)), place, place, place == 0 ? Draft::k7 : draft(0)});
  root_names_[place] = name;
  name = before_fragment(name);
  const std::string uri = join_uris(uris_[0], name);
  budget_.spend(uri.size());
  uris_[place] = uri;
  by_uri_.emplace(uri, place);
  by_name_.emplace(name, place);
  index(place, Role::kSchema);
  if (entries_.size() <= kValuesMax) return {};
  return fail(Errc::kTooLarge,
              fmt::format("the schema and its references have more than {} values", kValuesMax));
}

void Documents::index(Place place, Role role) {
  const json::Array* items = value(place).array();
  const json::Object* members = value(place).object();
  if (items == nullptr && members == nullptr) return;
  entries_[place].first_child = static_cast<Place>(entries_.size());
  for (size_t i = 0; i < (items != nullptr ? items->size() : members->size()); ++i)
    entries_.push_back({items != nullptr ? &(*items)[i] : &(*members)[i].second, place, 0, {}});
  if (role == Role::kSchema && members != nullptr) identify(place);
  for (const Place child : children(place)) {
    entries_[child].resource = entries_[place].resource;
    entries_[child].draft = draft(place);
    Role inner = role == Role::kData ? Role::kData : Role::kSchema;
    if (role == Role::kSchema && members != nullptr) {
      for (const std::string_view keyword : {"const", "default", "enum", "examples"})
        if (name(child) == keyword) inner = Role::kData;
      for (const std::string_view keyword : {"$defs", "definitions", "dependencies",
                                             "dependentSchemas", "patternProperties", "properties"})
        if (name(child) == keyword) inner = Role::kNames;
    }
    index(child, inner);
  }
}

void Documents::identify(Place place) {
  const auto text_of = [&](std::string_view keyword) {
    const std::optional<Place> found = member(place, keyword);
    return found && value(*found).string() != nullptr ? std::string_view(*value(*found).string())
                                                      : std::string_view();
  };
  Entry& entry = entries_[place];
  const bool is_root = entry.parent == place;
  if (is_root || member(place, "$id"))
    entry.draft = draft_named(text_of("$schema")).value_or(entry.draft);
  std::string_view id = text_of(entry.draft == Draft::k4 ? "id" : "$id");
  // Up to draft 7, the keywords beside a `$ref` have no effect.
  if (!is_root && entry.draft <= Draft::k7 && member(place, "$ref")) id = {};
  if (!before_fragment(id).empty() && budget_.spend(uris_[entry.resource].size() + id.size())) {
    const std::string uri = join_uris(uris_[entry.resource], before_fragment(id));
    // A subschema whose `$id` only adds a fragment to its base remains a part of that resource.
    if (uri != uris_[entry.resource]) {
      uris_[place] = uri;
      by_uri_.emplace(uri, place);
      entry.resource = place;
    }
  }
  for (const std::string& anchor :
       {fragment_of(id), std::string(text_of("$anchor")), std::string(text_of("$dynamicAnchor"))})
    if (!anchor.empty()) anchors_.emplace(std::pair(entry.resource, anchor), place);
}

std::vector<Place> Documents::children(Place place) const {
  const json::Value& parent = value(place);
  const size_t count = parent.array() != nullptr    ? parent.array()->size()
                       : parent.object() != nullptr ? parent.object()->size()
                                                    : 0;
  std::vector<Place> places(count);
  std::iota(places.begin(), places.end(), entries_[place].first_child);
  return places;
}

std::optional<Place> Documents::member(Place object, std::string_view name) const {
  const json::Object* members = value(object).object();
  if (members == nullptr) return std::nullopt;
  const auto found = std::partition_point(members->begin(), members->end(),
                                          [&](const json::Member& m) { return m.first < name; });
  if (found == members->end() || found->first != name) return std::nullopt;
  return entries_[object].first_child + static_cast<Place>(found - members->begin());
}

const std::string& Documents::name(Place place) const {
  const Entry& parent = entries_[entries_[place].parent];
  return (*parent.value->object())[place - parent.first_child].first;
}

std::string Documents::where(Place place) const {
  const Place parent = entries_[place].parent;
  if (parent == place) return excerpt(root_names_.at(place)) + "#";
  return where(parent) + "/" +
         (value(parent).object() != nullptr ? excerpt(name(place))
                                            : std::to_string(place - entries_[parent].first_child));
}

std::optional<Place> Documents::resolve(Place from, std::string_view reference) {
  Place resource = entries_[from].resource;
  if (const std::string_view uri = before_fragment(reference); !uri.empty()) {
    if (!budget_.spend(uris_[resource].size() + uri.size())) return std::nullopt;
    if (const auto found = by_uri_.find(join_uris(uris_[resource], uri)); found != by_uri_.end())
      resource = found->second;
    else if (const auto named = by_name_.find(uri); named != by_name_.end())
      resource = named->second;
    else
      return std::nullopt;
  }
  const std::string fragment = fragment_of(reference);
  if (fragment.empty() || fragment[0] == '/') {
    if (const std::optional<Place> found = follow(resource, fragment)) return found;
    // Confluent's registry lets `$defs` stand for `definitions`.
    if (fragment.starts_with("/$defs/"))
      return follow(resource, "/definitions/" + fragment.substr(7));
  }
  const auto anchor = anchors_.find({resource, fragment});
  return anchor == anchors_.end() ? std::nullopt : std::optional(anchor->second);
}

std::optional<Place> Documents::follow(Place from, std::string_view pointer) const {
  std::optional<Place> at = from;
  for (size_t i = 0; at && i < pointer.size();) {
    std::string token;
    for (++i; i < pointer.size() && pointer[i] != '/'; ++i) {
      const std::string_view two = pointer.substr(i, 2);
      token += two == "~1" ? '/' : pointer[i];
      if (two == "~0" || two == "~1") ++i;
    }
    if (const json::Array* items = value(*at).array()) {
      const Place position = parse_number<Place>(token).value_or(0);
      if (token != std::to_string(position) || position >= items->size()) return std::nullopt;
      at = entries_[*at].first_child + position;
    } else {
      at = member(*at, token);
    }
  }
  return at;
}

}  // namespace taffrail::schema::json_schema
