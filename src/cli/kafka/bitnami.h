// The certificates and users that Bitnami's image makes of its own variables and files.
#pragma once

#include "cli/kafka/translation.h"

namespace taffrail::cli {

/// Fills in the sources that no property has set.
void add_stores_of_bitnami(KafkaTranslation& t, const KafkaMachine& machine, TlsSources& tls);

/// Call it once the listeners are translated. `plain_listeners` offer PLAIN, and have no JAAS
/// configuration. The image's default password is never used, because everyone knows it. Errors:
/// kInvalid.
Result<> add_users_of_bitnami(KafkaTranslation& t, const std::vector<std::string>& plain_listeners);

}  // namespace taffrail::cli
