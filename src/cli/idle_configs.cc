#include "cli/idle_configs.h"

#include "controller/setting_keys.h"

namespace taffrail::cli {

Result<> note_idle_configs(Task& task, Session& session, std::span<const std::string> pairs) {
  for (const std::string& pair : pairs) {
    const std::string name = pair.substr(0, pair.find('='));
    const TopicConfigKey* key = find_topic_config_key(name);
    if (key == nullptr) key = find_topic_config_by_synonym(name);
    if (key == nullptr) key = find_setting(broker_config_keys(), name);
    if (key != nullptr && !key->acts)
      TRY(session.out.note(task, "note: " + name + " is stored but has no effect"));
  }
  return {};
}

}  // namespace taffrail::cli
