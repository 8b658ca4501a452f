// The files by which each site knows the other as the source of a mirror.
#include "base/internal_topics.h"
#include "sim/kafka/sites/two_sites.h"

namespace taffrail::sim::sites {
namespace {

// It edits the answer to ApiVersions, so the mirror finds no private request, fetches by name, and
// reads the offsets of one group at a time.
class KafkaDisguise final : public client::WireObserver {
 public:
  explicit KafkaDisguise(bool is_managed) : is_managed_(is_managed) {}
  void on_request(const std::vector<Slice>&) override {}
  int16_t choose_version(protocol::ApiKey, int16_t highest) const override { return highest; }
  void on_response(const Slice& frame) override {
    constexpr size_t kCountAt = 6;
    constexpr size_t kRowBytes = 7;  // The key, two versions, and no tags.
    const MutableBytes bytes = frame.mutable_view();
    if (std::exchange(has_edited_, true)) {
      const size_t at = is_managed_ ? as_text(frame.view()).find(kOffsetsTopic) : std::string::npos;
      if (at != std::string::npos) bytes[at + 2] = 'C';
      return;
    }
    for (size_t i = 0; i + 1 < bytes[kCountAt]; ++i) {
      const MutableBytes row = bytes.subspan(kCountAt + 1 + i * kRowBytes, kRowBytes);
      const protocol::ApiKey key{ByteReader(row).i16()};
      if (key == protocol::ApiKey::kDescribeCluster) row[0] = 1;
      if (is_managed_ && (key == protocol::ApiKey::kDescribeClientQuotas ||
                          key == protocol::ApiKey::kDescribeUserScramCredentials))
        row[0] = 1;
      if (key == protocol::ApiKey::kFetch) row[5] = 12;
      if (key == protocol::ApiKey::kOffsetFetch) row[5] = 7;
    }
  }

 private:
  const bool is_managed_;
  bool has_edited_ = false;
};

}  // namespace

client::ClusterOptions TwoSites::login(Site site, std::string_view user) {
  client::ClusterOptions options = cluster(site).bootstrap();
  for (Endpoint& at : options.bootstrap) at.port = keyring_->sasl_port();
  options.connection.security = std::make_shared<client::ClientSecurity>(
      client::ClientSecurity{keyring_->client_tls(), security::Mechanism::kPlain, std::string(user),
                             Keyring::password_of(user)});
  return options;
}

Result<client::ClusterOptions> TwoSites::read_source(Site reader, std::string_view name) {
  const bool names_other = name.starts_with(name_of(other(reader)));
  if (!names_other && name != name_of(reader))
    return fail(Errc::kNotFound, "there is no such source");
  const Site site = names_other && !is_misdirected ? other(reader) : reader;
  client::ClusterOptions options = is_demoted               ? login(site, kFileUser)
                                   : name.ends_with(kAsApp) ? login(site, kAppUser)
                                                            : cluster(site).bootstrap();
  if (name.contains(kAsKafka))
    options.connection.observe = [is_managed = name.contains(kAsManaged)](const Endpoint&,
                                                                          const std::string&) {
      return std::make_unique<KafkaDisguise>(is_managed);
    };
  return options;
}

}  // namespace taffrail::sim::sites
