#include "cli/kafka/bitnami.h"

#include <algorithm>

#include "base/text/strings.h"

namespace taffrail::cli {
namespace {

Source find_store_of_bitnami(const KafkaMachine& machine, const std::string& name) {
  for (const std::string& directory :
       paths_of_images(ImagePath::kCertificates, machine.files.bitnami_directory))
    if (machine.host->path_exists(*machine.task, directory + "/" + name).value_or(false))
      return {"the certificates of Bitnami's image", directory + "/" + name};
  return {};
}

std::vector<std::string> split_bitnami_list(std::string text, std::string_view separators) {
  std::ranges::replace_if(text, [&](char c) { return separators.contains(c); }, ',');
  return kafka_list(text);
}

void add_changeable_user(KafkaTranslation& t, const std::string& name, const std::string& password,
                         const std::string& variable) {
  CredentialSources& sources = t.out.security.sources;
  sources.users.emplace(name, password);
  sources.user_variables.emplace(name, variable);
}

Result<> add_client_users(KafkaTranslation& t, const std::vector<std::string>& plain_listeners) {
  const std::string given = t.use("client.passwords");
  const std::vector<std::string> users =
      split_bitnami_list(t.use("client.users", given.empty() ? "" : "user"), "; ");
  // Earlier versions allowed a blank within a password.
  std::vector<std::string> passwords = split_bitnami_list(given, ";");
  if (passwords.size() < users.size()) passwords = split_bitnami_list(given, "; ");
  if (users.size() != passwords.size())
    return fail(Errc::kInvalid,
                "KAFKA_CLIENT_PASSWORDS must have a password for each of KAFKA_CLIENT_USERS");
  const auto named = t.properties().find("client.users");
  // The last password of a repeated name counts.
  for (size_t i = users.size(); i-- > 0;) {
    add_changeable_user(
        t, users[i], passwords[i],
        named == t.properties().end() ? "KAFKA_CLIENT_PASSWORDS" : named->second.origin);
    // A file of users overrides the variables, which the users of a listener would prevent.
    if (t.out.security.sources.users_file.is_set()) continue;
    for (const std::string& listener : plain_listeners)
      t.out.security.sources.plain_users[listener].emplace(users[i], passwords[i]);
  }
  return {};
}

void add_inter_broker_user(KafkaTranslation& t, const std::vector<std::string>& plain_listeners) {
  if (t.get("inter.broker.password").empty()) return;
  const auto user = [&] { return t.use("inter.broker.user", "user"); };
  if (t.get("sasl.mechanism.inter.broker.protocol").starts_with("SCRAM"))
    add_changeable_user(t, user(), t.use("inter.broker.password"), "KAFKA_INTER_BROKER_USER");
  const std::string& between = t.listeners.between;
  const std::string own = t.listeners.of_clients.contains(between) ? between : "INTERNAL";
  // The versions for ZooKeeper wrote one JAAS file for all listeners.
  const bool is_everywhere =
      !t.get("zookeeper.connect").empty() && std::ranges::count(plain_listeners, own) > 0;
  for (const std::string& listener : plain_listeners)
    if (listener == own || is_everywhere)
      t.out.security.sources.plain_users[listener].emplace(user(), t.use("inter.broker.password"));
}

}  // namespace

void add_stores_of_bitnami(KafkaTranslation& t, const KafkaMachine& machine, TlsSources& tls) {
  const std::string type = lower_case(t.use("tls.type", "JKS"));
  const Source password{.setting = "KAFKA_CERTIFICATE_PASSWORD",
                        .text = t.use("certificate.password")};
  if (!tls.certificate.is_set()) {
    tls.certificate = find_store_of_bitnami(machine, "kafka.keystore." + type);
    if (type == "pem") tls.key = find_store_of_bitnami(machine, "kafka.keystore.key");
  }
  if (!tls.trusted.store.is_set())
    tls.trusted.store = {
        "KAFKA_TLS_TRUSTSTORE_FILE",
        mounted_path_of(*machine.task, *machine.host, machine.files, t.use("tls.truststore.file"))};
  if (!tls.trusted.store.is_set())
    tls.trusted.store = find_store_of_bitnami(machine, "kafka.truststore." + type);
  if (!tls.store_password.is_set()) tls.store_password = password;
  if (!tls.trusted.password.is_set()) tls.trusted.password = password;
}

Result<> add_users_of_bitnami(KafkaTranslation& t,
                              const std::vector<std::string>& plain_listeners) {
  TRY(add_client_users(t, plain_listeners));
  add_inter_broker_user(t, plain_listeners);
  if (t.get("sasl.mechanism.controller.protocol").starts_with("SCRAM") &&
      !t.get("controller.password").empty())
    add_changeable_user(t, t.use("controller.user", "controller_user"),
                        t.use("controller.password"), "KAFKA_CONTROLLER_USER");
  return {};
}

}  // namespace taffrail::cli
