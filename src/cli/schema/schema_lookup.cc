#include "cli/schema/schema_lookup.h"

#include <map>

#include "cli/schema/registry_client.h"

namespace taffrail::cli {
namespace {

constexpr ByteCount kLookedUpTextMax = 16_MiB;

struct LookedUp {
  std::optional<RegistryClient> registry;
  /// The schema of an id never changes, so a registry that is down later does not matter.
  std::map<query::SchemaName, schema::SchemaPtr> schemas;
  size_t text_bytes = 0;
};

}  // namespace

query::SchemaLookup make_schema_lookup(Session& session, client::Cluster& cluster,
                                       std::string urls) {
  return [&session, &cluster, urls = std::move(urls), state = std::make_shared<LookedUp>()](
             Task& task, const query::SchemaName& name) -> Result<schema::SchemaPtr> {
    if (const auto known = state->schemas.find(name); known != state->schemas.end())
      return known->second;
    if (!state->registry)
      state->registry.emplace(TRY(RegistryClient::open(task, session, urls, &cluster)));
    const auto definition = name.guid ? state->registry->definition(task, *name.guid)
                                      : state->registry->definition(task, name.id);
    // An address without the registry's routes says nothing about the record.
    if (!definition && state->registry->last_code() == 404)
      return fail(Errc::kInvalid, definition.error());
    const Errc why = definition ? Errc::kInvalid : definition.error().code;
    // The record counts as undecoded, so the advice must not appear below a later error.
    if (why == Errc::kNotFound || why == Errc::kRefused) session.out.suggest("");
    if (!definition) return std::unexpected(definition.error());
    const schema::SchemaPtr parsed = TRY(state->registry->parse(task, **definition));
    if (state->text_bytes > kLookedUpTextMax) {
      state->schemas.clear();
      state->text_bytes = 0;
    }
    state->text_bytes += (*definition)->text.size() + 1_KiB;
    return state->schemas[name] = parsed;
  };
}

}  // namespace taffrail::cli
