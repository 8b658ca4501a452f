#include "mirror/copy/source.h"

#include <fmt/core.h>

#include "base/text/strings.h"
#include "client/private_request.h"
#include "protocol/messages/metadata.h"
#include "protocol/messages/mirror_tags.h"

namespace taffrail::mirror {
namespace {

/// Nothing if the broker does not know the request.
Result<std::optional<MirrorReply>> send_private(Task& task, client::KafkaConnection& connection,
                                                const MirrorRequest& request, Instant deadline) {
  const auto data =
      TRY(client::call_private(task, connection, protocol::kMirrorTag,
                               encode_mirror_request(request), "the source", deadline));
  if (!data) return std::nullopt;
  MirrorReply reply = TRY(decode_mirror_reply(as_bytes(*data)));
  TRY(client::check_code(reply.error, "the source", reply.message));
  return reply;
}

}  // namespace

bool is_same_source(const SourceIdentity& a, const SourceIdentity& b) {
  return a.cluster == b.cluster &&
         (!a.is_taffrail || !b.is_taffrail || a.generation == b.generation);
}

Result<> check_same_source(const SourceIdentity& pinned, const SourceIdentity& found) {
  if (is_same_source(pinned, found)) return {};
  if (found.cluster == pinned.cluster)
    return fail(Errc::kFenced, "the source has been restored from a backup");
  return fail(Errc::kFenced, fmt::format("the source is the cluster {}, and not {}",
                                         escaped(found.cluster), escaped(pinned.cluster)));
}

Result<SourceIdentity> identify(Task& task, client::KafkaConnection& connection, Instant deadline) {
  SourceIdentity identity;
  if (const auto reply = TRY(send_private(task, connection, {}, deadline))) {
    identity = reply->identity;
  } else {
    protocol::MetadataRequest request;
    request.topics.emplace();
    identity.cluster = TRY(connection.call(task, request, deadline)).cluster_id.value_or("");
  }
  if (identity.cluster.empty() || identity.cluster.size() > 255)
    return fail(Errc::kUnavailable, connection.peer().text() + " reports no valid cluster id");
  return identity;
}

Result<Source> open_source(Task& task, Service& service, const std::string& name,
                           Instant deadline) {
  client::ClusterOptions options = TRY(service.read_source(task, name));
  auto cluster = std::make_unique<client::Cluster>(service.broker().runtime(), std::move(options));
  const Result<SourceIdentity> identity = [&]() -> Result<SourceIdentity> {
    TRY(cluster->refresh(task, {}, deadline));
    const auto connection = TRY(cluster->connect_any(task, deadline));
    return identify(task, *connection, deadline);
  }();
  if (identity) return Source{std::move(cluster), *identity};
  cluster->close(task);
  return std::unexpected(identity.error());
}

Result<MirrorReply> ask_source(Task& task, client::Cluster& source, const MirrorRequest& request,
                               Instant deadline) {
  const auto connection = TRY(source.connect_any(task, deadline));
  std::optional<MirrorReply> reply = TRY(send_private(task, *connection, request, deadline));
  if (!reply) return fail(Errc::kUnsupported, "the source is not a Taffrail cluster with mirrors");
  return *std::move(reply);
}

}  // namespace taffrail::mirror
