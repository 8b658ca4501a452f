#include "client/connection.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "client/login.h"
#include "client/security.h"
#include "net/tls.h"
#include "protocol/messages/api_versions.h"
#include "security/identity.h"

namespace taffrail::client {
namespace {

using protocol::ApiKey;
using protocol::ErrorCode;

constexpr size_t kReadAhead = 16 << 10;
/// Memory for an answer grows with the bytes that came, not with those that were announced.
constexpr size_t kFirstPiece = 1 << 20;

bool is_sasl(ApiKey key) {
  return key == ApiKey::kSaslHandshake || key == ApiKey::kSaslAuthenticate;
}

/// A record of TLS begins with its type (an alert or a handshake) and the major version 3.
bool begins_tls_record(const uint8_t (&prefix)[4]) {
  return (prefix[0] == 21 || prefix[0] == 22) && prefix[1] == 3;
}

// The broker goes by the latest name, and the rights of a relayed connection depend on it.
protocol::ApiVersionsRequest versions_request(const ConnectionOptions& options) {
  protocol::ApiVersionsRequest request;
  request.client_software_name = options.relayed ? security::kRelayingSoftware : "taffrail";
  request.client_software_version = TAFFRAIL_VERSION;
  return request;
}

bool is_token_login(const std::shared_ptr<const ClientSecurity>& login) {
  return login &&
         (login->is_delegation_token || login->mechanism == security::Mechanism::kOauthBearer);
}

}  // namespace

KafkaConnection::KafkaConnection(Key, Runtime& runtime, std::unique_ptr<Connection> stream,
                                 Endpoint peer, ConnectionOptions options)
    : runtime_(runtime),
      stream_(std::move(stream)),
      peer_(std::move(peer)),
      options_(std::move(options)),
      observer_(options_.observe ? options_.observe(peer_, options_.client_id) : nullptr) {}

KafkaConnection::~KafkaConnection() = default;

Result<std::shared_ptr<KafkaConnection>> KafkaConnection::dial(Task& task, Runtime& runtime,
                                                               const Endpoint& to,
                                                               const ConnectionOptions& options,
                                                               Instant deadline, bool* silent) {
  const Instant connected_by = std::min(deadline, runtime.now() + options.connect_timeout);
  auto stream = runtime.net().connect(task, to, connected_by);
  // A broker that is down may come back, so this refusal is not final.
  if (!stream && stream.error().code == Errc::kRefused) stream.error().code = Errc::kClosed;
  if (!stream) return fail(stream.error(), to.text());
  const auto explain = [&](const Error& why) {
    if (why.code != Errc::kTimedOut) return fail(why, to.text());
    if (silent != nullptr) *silent = true;
    return fail(Errc::kTimedOut, to.text() + " accepts connections, but does not respond");
  };
  if (options.security && options.security->tls) {
    const ClientSecurity& own = *options.security;
    stream = connect_tls(task, runtime, *std::move(stream),
                         own.latest_tls ? own.latest_tls() : own.tls, to.host, connected_by);
    if (!stream && stream.error().cause == Cause::kUnknownAuthority)
      stream.error().message += "; name its authority in ssl.truststore.location";
    if (!stream) return explain(stream.error());
  }
  const auto made =
      std::make_shared<KafkaConnection>(Key{}, runtime, *std::move(stream), to, options);
  KafkaConnection& connection = *made;
  runtime.spawn(connection.scope_, "client/read " + to.text(),
                [&connection](Task& t) { connection.run_reader(t); });
  runtime.spawn(connection.scope_, "client/write " + to.text(),
                [&connection](Task& t) { connection.run_writer(t); });
  Result<> ready = connection.negotiate(task, connected_by);
  if (ready) ready = connection.authenticate(task, connected_by);
  if (ready) return made;
  connection.close(task);
  // With TLS 1.3, the broker's rejection of a certificate arrives instead of the first response.
  return explain(connection.rejection_.value_or(ready.error()));
}

Result<> KafkaConnection::authenticate(Task& task, Instant deadline) {
  if (options_.latest_security) options_.security = *options_.latest_security;
  if (!options_.security || (!options_.security->mechanism && !options_.security->gateway_key))
    return {};
  const Instant began = runtime_.now();
  const Duration lifetime = TRY(log_in(task, runtime_, *this, options_, deadline));
  reauthenticate_at_ = lifetime == Duration{} ? Instant::never() : began + lifetime / 5 * 4;
  return {};
}

// If it fails, the requests are repeated on a new connection, whose login reports the reason.
void KafkaConnection::run_reauthentication(Task& task) {
  const auto latest = options_.latest_security ? *options_.latest_security : options_.security;
  const bool has_lifetime = reauthenticate_at_ != Instant::never();
  if (has_lifetime && latest->mechanism == options_.security->mechanism) {
    const Result<> renewed = authenticate(task, Instant::never());
    if (!renewed) return shut(fail(renewed.error(), peer_.text()).error());
  } else if (!has_lifetime && !is_token_login(latest) && !is_token_login(options_.security)) {
    // Brokers renew no such session, but all passwords of a user have the same rights.
    options_.security = latest;
  } else {
    return shut({Errc::kClosed, "another kind of login needs a new connection"});
  }
  reauthenticating_ = false;
  for (Outgoing& request : std::exchange(held_, {})) release(std::move(request));
}

Result<> KafkaConnection::negotiate(Task& task, Instant deadline) {
  protocol::ApiVersionsRequest ask = versions_request(options_);
  // A broker that does not know the version asked for answers in version 0 with error 35 and what
  // it does know (KIP-511), so the first answer's layout is known only from its first two bytes.
  int16_t version = 3;
  for (;;) {
    const auto pending = TRY(submit(ask, version));
    const Slice frame = TRY(wait(task, *pending, deadline));
    ByteReader peek(frame);
    peek.u32();
    const bool refused = peek.i16() == static_cast<int16_t>(ErrorCode::kUnsupportedVersion);
    if (refused && version == 0)
      return fail(Errc::kUnsupported, "the broker does not support ApiVersions");
    if (refused) {
      version = 0;
      ask = {};
      continue;
    }
    const auto body = TRY(read<protocol::ApiVersionsResponse>(body_of(frame, *pending)));
    TRY(check_code(body.error_code, "ApiVersions"));
    for (const auto& api : body.api_keys)
      spoken_[static_cast<ApiKey>(api.api_key)] = {api.min_version, api.max_version};
    return {};
  }
}

Result<int16_t> KafkaConnection::version_of(ApiKey key, int16_t max) const {
  const protocol::ApiInfo& ours = protocol::api_of(key);
  const auto theirs = spoken_.find(key);
  if (theirs == spoken_.end())
    return fail(Errc::kUnsupported, fmt::format("{} does not support {}", peer_.text(), ours.name));
  const int16_t low = std::max(ours.defined.min, theirs->second.min);
  const int16_t high = std::min({ours.advertised.max, theirs->second.max, max});
  if (high < low)
    return fail(Errc::kUnsupported,
                fmt::format("{} supports {} versions {} to {}, and this client supports {} to {}",
                            peer_.text(), ours.name, theirs->second.min, theirs->second.max,
                            ours.defined.min, std::min(ours.advertised.max, max)));
  if (observer_ && max == INT16_MAX) return std::max(low, observer_->choose_version(key, high));
  return high;
}

Result<int16_t> KafkaConnection::feature_level(Task& task, std::string_view name,
                                               Instant deadline) {
  const auto response = TRY(call(task, versions_request(options_), deadline, /*version_max=*/3));
  TRY(check_code(response.error_code, "ApiVersions"));
  for (const auto& feature : response.finalized_features)
    if (feature.name == name) return feature.max_version_level;
  return int16_t{0};
}

Result<KafkaConnection::Body> KafkaConnection::call_any(Task& task, AnyRequest request,
                                                        Instant deadline, int16_t version_max) {
  const int16_t version = TRY(version_of(request.key, version_max));
  const auto pending = TRY(submit_any(request, version, true));
  return receive_body(task, *pending, deadline);
}

Result<KafkaConnection::Body> KafkaConnection::receive_body(Task& task, PendingAnswer& pending,
                                                            Instant deadline) {
  return body_of(TRY(wait(task, pending, deadline)), pending);
}

Result<KafkaConnection::Body> KafkaConnection::body_of(const Slice& frame,
                                                       const PendingAnswer& pending) {
  auto header = protocol::decode_response_header(frame, pending.key, pending.version);
  if (header) return Body{std::move(header->body), pending.version};
  reject_response(header.error());
  return std::unexpected(std::move(header.error()));
}

void KafkaConnection::reject_response(Error& error) {
  error = fail(error, peer_.text()).error();
  shut({Errc::kClosed, "the broker's response cannot be decoded"});
}

Result<std::shared_ptr<PendingAnswer>> KafkaConnection::submit_any(AnyRequest request,
                                                                   int16_t version, bool answered) {
  const ApiKey key = request.key;
  const int32_t correlation = next_correlation_++;
  protocol::Chain frame =
      TRY(request.encode(correlation, options_.client_id, request.self, version));
  if (!open_) return fail(Errc::kClosed, fmt::format("connection to {} is closed", peer_.text()));
  auto pending = std::make_shared<PendingAnswer>();
  pending->key = key;
  pending->version = version;
  pending->correlation = correlation;
  pending->answered = answered;
  const bool is_handshake = spoken_.empty() || is_sasl(key);
  const bool is_due =
      (reauthenticate_at_ != Instant::never() && runtime_.now() >= reauthenticate_at_) ||
      (options_.latest_security && *options_.latest_security != options_.security);
  // A broker accepts a re-authentication even after the session's end, so an idle connection waits
  // until it is used.
  if (!reauthenticating_ && !is_handshake && is_due) {
    reauthenticating_ = true;
    runtime_.spawn(scope_, "client/login " + peer_.text(),
                   [this](Task& t) { run_reauthentication(t); });
  }
  if (reauthenticating_ && !is_sasl(key))
    held_.push_back({std::move(frame.pieces), pending});
  else
    release({std::move(frame.pieces), pending});
  return pending;
}

void KafkaConnection::release(Outgoing request) {
  if (request.pending->answered) awaited_.push_back(request.pending);
  if (observer_ && !is_sasl(request.pending->key)) observer_->on_request(request.frame);
  outgoing_.push_back(std::move(request));
  work_.notify_one();
}

Result<Slice> KafkaConnection::wait(Task& task, PendingAnswer& pending, Instant deadline) {
  const Result<> done =
      pending.done.wait(task, std::min(deadline, runtime_.now() + options_.request_timeout));
  if (done) {
    if (!pending.frame) return std::unexpected(pending.frame.error());
    return *pending.frame;
  }
  if (done.error().code == Errc::kTimedOut) {
    const Error why{Errc::kTimedOut,
                    fmt::format("{} did not respond to {}", peer_.text(),
                                protocol::api_name(static_cast<int16_t>(pending.key)))};
    shut(why);
    return std::unexpected(why);
  }
  return std::unexpected(done.error());
}

void KafkaConnection::shut(const Error& why) {
  if (!open_) return;
  open_ = false;
  stream_->close();
  scope_.cancel();
  const auto settle = [&](PendingAnswer& pending) {
    pending.frame = fail(Errc::kClosed, why);
    pending.done.set();
  };
  for (const auto& pending : awaited_) settle(*pending);
  for (const Outgoing& out : outgoing_)
    if (!out.pending->answered) settle(*out.pending);
  for (const Outgoing& out : held_) settle(*out.pending);
  awaited_.clear();
  outgoing_.clear();
  held_.clear();
}

void KafkaConnection::lose(const Error& why) {
  if (!open_) return;
  if (why.code == Errc::kRefused) rejection_ = why;
  const ClientSecurity* own = options_.security.get();
  const bool at_once = why.code == Errc::kClosed && !served_ && !awaited_.empty();
  may_have_needed_login_ = at_once && !spoken_.empty() && (own == nullptr || !own->mechanism);
  const bool may_need_tls = at_once && spoken_.empty() && (own == nullptr || !own->tls);
  const char* hint = may_have_needed_login_ ? " (does the listener require a SASL login?)"
                     : may_need_tls         ? " (does the listener require TLS?)"
                                            : "";
  shut({Errc::kClosed, fmt::format("{}: {}{}", peer_.text(), why.text(), hint)});
}

void KafkaConnection::close(Task& task) {
  shut({Errc::kClosed, fmt::format("connection to {} was closed", peer_.text())});
  scope_.join(task);
}

void KafkaConnection::run_writer(Task& task) {
  while (open_) {
    if (outgoing_.empty()) {
      if (!work_.wait(task)) return;
      continue;
    }
    // Write everything queued at once. Later requests share the next write.
    std::vector<Slice> parts;
    std::vector<std::shared_ptr<PendingAnswer>> sent;
    for (Outgoing& out : outgoing_) {
      for (Slice& part : out.frame) parts.push_back(std::move(part));
      if (!out.pending->answered) sent.push_back(std::move(out.pending));
    }
    outgoing_.clear();
    const Result<> written = stream_->write(task, parts, runtime_.now() + options_.request_timeout);
    for (const auto& pending : sent) {
      if (!written) pending->frame = std::unexpected(written.error());
      pending->done.set();
    }
    if (!written) return lose(written.error());
  }
}

void KafkaConnection::run_reader(Task& task) {
  while (open_) {
    const Result<uint32_t> size = read_frame_size(task);
    const Result<> fits = size ? charge_frame(task, *size) : Result<>();
    if (!open_) return;
    Result<Slice> frame = !size  ? std::unexpected(size.error())
                          : fits ? read_frame(task, *size)
                                 : skip_frame(task, *size);
    if (!open_) return;
    if (!frame) {
      if (frame.error().code == Errc::kCorrupt)
        runtime_.log().error("client", "{}: {}", peer_.text(), frame.error().message);
      return lose(frame.error());
    }
    const int32_t correlation = ByteReader(*frame).i32();
    if (awaited_.empty() || awaited_.front()->correlation != correlation) {
      const Error wrong{Errc::kCorrupt,
                        fmt::format("{} sent a response with correlation id {}, which does not "
                                    "match the oldest pending request",
                                    peer_.text(), correlation)};
      runtime_.log().error("client", "{}", wrong.message);
      shut(wrong);
      return;
    }
    const auto pending = std::move(awaited_.front());
    awaited_.pop_front();
    served_ = served_ || pending->key != ApiKey::kApiVersions;
    if (observer_ && !is_sasl(pending->key)) observer_->on_response(*frame);
    pending->frame = fits ? std::move(frame) : std::unexpected(fits.error());
    pending->done.set();
  }
}

Result<> KafkaConnection::read_exactly(Task& task, MutableBytes into) {
  while (!into.empty()) {
    if (ahead_used_ < ahead_size_) {
      const size_t n = std::min(into.size(), ahead_size_ - ahead_used_);
      std::copy_n(ahead_.data() + ahead_used_, n, into.data());
      ahead_used_ += n;
      into = into.subspan(n);
      continue;
    }
    if (into.size() >= kReadAhead) {
      const size_t n = TRY(stream_->read(task, into));
      if (n == 0) return fail(Errc::kClosed, "the broker closed the connection");
      into = into.subspan(n);
      continue;
    }
    ahead_used_ = ahead_size_ = 0;
    if (ahead_.empty()) ahead_ = Slice::make(kReadAhead, [](MutableBytes) {});
    ahead_size_ = TRY(stream_->read(task, ahead_.mutable_view()));
    if (ahead_size_ == 0) return fail(Errc::kClosed, "the broker closed the connection");
  }
  return {};
}

Result<uint32_t> KafkaConnection::read_frame_size(Task& task) {
  uint8_t prefix[4];
  TRY(read_exactly(task, prefix));
  if (spoken_.empty() && begins_tls_record(prefix))
    return fail(Errc::kRefused,
                "the listener requires TLS; set security.protocol to SSL or SASL_SSL");
  const uint32_t size = ByteReader(prefix).u32();
  if (size < 4 || size > options_.frame_size_max)
    return fail(Errc::kCorrupt, fmt::format("a response has the invalid size of {} bytes", size));
  return size;
}

// A broker sends a whole batch whatever the request's limits are, so a producer decides the size.
Result<> KafkaConnection::charge_frame(Task& task, size_t size) {
  if (size <= kReadAhead || awaited_.empty()) return {};
  const std::shared_ptr<PendingAnswer> pending = awaited_.front();
  if (pending->key != ApiKey::kFetch && pending->key != ApiKey::kShareFetch) return {};
  pending->memory = MemoryCharge(options_.memory.get());
  return pending->memory.resize(task, size, runtime_.now() + 1_s);
}

Result<Slice> KafkaConnection::skip_frame(Task& task, size_t size) {
  Slice correlation = TRY(read_frame(task, sizeof(int32_t)));
  for (size_t left = size - correlation.size(); left > 0;)
    left -= TRY(read_frame(task, std::min(left, 4 * kReadAhead))).size();
  return correlation;
}

Result<Slice> KafkaConnection::read_frame(Task& task, size_t size) {
  Slice frame = Slice::make(std::min<size_t>(size, kFirstPiece), [](MutableBytes) {});
  TRY(read_exactly(task, frame.mutable_view()));
  while (frame.size() < size) {
    const size_t so_far = frame.size();
    Slice larger = Slice::make(std::min<size_t>(size, so_far * 2), [&](MutableBytes to) {
      std::copy_n(frame.data(), so_far, to.data());
    });
    frame = std::move(larger);
    TRY(read_exactly(task, frame.mutable_view().subspan(so_far)));
  }
  return frame;
}

}  // namespace taffrail::client
