#include "sim/kafka/access/secret_watch.h"

#include <fmt/core.h>

#include <algorithm>

namespace taffrail::sim {
namespace {

// The writers of a run fill their records with this letter.
constexpr std::string_view kRecordPadding = "xxxxxxxx";

}  // namespace

SecretWatch::SecretWatch(SimCluster& cluster, const SecurityOptions& options)
    : cluster_(cluster),
      options_(options),
      secrets_{std::string(kSecretMark), Keyring::bearer_mark()} {
  World& world = cluster_.world();
  world.on_log = [this](NodeId machine, std::string_view line) {
    if (has_secret_in(line))
      blame(machine, "a secret", "a log message", {"message", std::string(line.substr(0, 40))});
  };
  if (options_.tls || options_.secret)
    world.net().on_segment = [this](uint32_t from, uint32_t to, ByteView bytes) {
      see_segment(from, to, as_text(bytes));
    };
}

SecretWatch::~SecretWatch() {
  cluster_.world().on_log = nullptr;
  cluster_.world().net().on_segment = nullptr;
}

bool SecretWatch::has_secret_in(std::string_view text) const {
  return std::ranges::any_of(secrets_,
                             [text](const std::string& secret) { return text.contains(secret); });
}

// Brokers are the first machines of the world.
void SecretWatch::see_segment(uint32_t from, uint32_t to, std::string_view bytes) {
  const bool is_link = std::max(from, to) < cluster_.broker_count();
  if (!(is_link ? options_.secret : options_.tls)) return;
  const bool has_record = bytes.contains(kRecordPadding);
  if (!has_record && !has_secret_in(bytes)) return;
  const std::string& receiver = cluster_.world().name(NodeId(to));
  blame(NodeId(from), has_record ? "a record" : "a secret", "plain text to " + receiver,
        {"node", receiver});
}

void SecretWatch::search_disk(NodeId machine, SimDisk& disk) {
  for (const auto& [path, file] : disk.image().files())
    for (const uint64_t page : DiskImage::pages_at_rest(*file))
      if (has_secret_in(file->read_durable(page * kPageBytes, kPageBytes + 128)))
        blame(machine, "a secret", "the file " + path, subject::file(path));
}

std::vector<Violation> SecretWatch::judge() {
  World& world = cluster_.world();
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    for (uint32_t disk = 0; disk < world.disk_count(cluster_.broker(i)); ++disk)
      search_disk(cluster_.broker(i), world.disk(cluster_.broker(i), disk));
  if (wrong_) return {*wrong_};
  return {};
}

void SecretWatch::blame(NodeId machine, std::string_view what, std::string_view where,
                        Subject subject) {
  if (wrong_) return;
  World& world = cluster_.world();
  const std::string& name = world.name(machine);
  wrong_ = violated("I-A4 secrets stay secret", "{} writes {} in {}", name, what, where)
               .about(std::move(subject))
               .seen(name, "starts with settings that protect it", Instant{})
               .seen(name, fmt::format("writes {} in {}", what, where), world.now());
  wrong_->at = world.now();
}

}  // namespace taffrail::sim
