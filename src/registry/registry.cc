#include "registry/registry.h"

#include "client/metadata.h"

namespace taffrail::registry {

struct Registry::State {};

Registry::Registry(Runtime&, std::function<client::ClusterOptions()>, std::string) {}
Registry::~Registry() = default;
void Registry::start() {}
void Registry::stop(Task&) {}

Outcome<DefinitionPtr> Registry::definition(Task&, const Access&, int32_t) {
  return refuse(501, "The registry is not available");
}
Outcome<schema::SchemaPtr> Registry::parsed(Task&, const Access&, int32_t) {
  return refuse(501, "The registry is not available");
}
Outcome<std::vector<SubjectVersion>> Registry::versions_with(Task&, const Access&, int32_t, bool) {
  return refuse(501, "The registry is not available");
}
Outcome<Version> Registry::version(Task&, const Access&, const std::string&, int32_t, bool) {
  return refuse(501, "The registry is not available");
}
Outcome<Version> Registry::look_up(Task&, const Access&, const std::string&, const Registration&,
                                   bool) {
  return refuse(501, "The registry is not available");
}
Outcome<Version> Registry::add(Task&, const Access&, const std::string&, const Registration&) {
  return refuse(501, "The registry is not available");
}

}  // namespace taffrail::registry
