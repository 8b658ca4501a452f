#include "sim/kafka/tier/object_store.h"

#include <algorithm>
#include <set>

#include "base/base64.h"
#include "base/crc32c.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "base/text/times.h"
#include "crypto/digest.h"
#include "net/http/server.h"
#include "net/s3/signature.h"
#include "sim/kafka/streams.h"
#include "tier/service.h"

namespace taffrail::sim {
namespace {

constexpr uint16_t kStorePort = 9000;
constexpr const char* kStoreRegion = "sim-1";
constexpr const char* kEncryption = "x-amz-server-side-encryption";

http::Response store_error(int status, std::string_view code, std::string_view more = {}) {
  return {status,
          fmt::format("<Error><Code>{}</Code><Message>simulated</Message>{}</Error>", code, more)};
}

std::string without_percents(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); i += text[i] == '%' ? 3 : 1)
    out += text[i] == '%' ? from_hex(lower_case(text.substr(i + 1, 2))) : std::string(1, text[i]);
  return out;
}

std::string store_parameter(const http::Request& request, const std::string& name) {
  for (const std::string_view pair : split_at(request.query, "&"))
    if (pair.starts_with(name + "=")) return without_percents(pair.substr(name.size() + 1));
  return {};
}

// The three services that issue the writer's keys. Their token is the time at which they expire.
http::Response issue_store_keys(const std::string& path, WallTime now) {
  if (path.ends_with("/token") || path.ends_with('/')) return {200, "writer"};
  const std::string end = to_rfc3339({now.ms + 4000});
  if (path != "/.keys/web-identity")
    return {200, fmt::format(R"({{"AccessKeyId": "writer", "SecretAccessKey": "secret-of-writer",)"
                             R"( "Token": "{0}", "Expiration": "{0}"}})",
                             end)};
  return {200, fmt::format("<{0}Response><{0}Result><Credentials><AccessKeyId>writer</AccessKeyId>"
                           "<SecretAccessKey>secret-of-writer</SecretAccessKey>"
                           "<SessionToken>{1}</SessionToken><Expiration>{1}</Expiration>"
                           "</Credentials></{0}Result></{0}Response>",
                           "AssumeRoleWithWebIdentity", end)};
}

// The users are "writer" and "reader".
std::optional<http::Response> refuse_store_login(const http::Request& request, WallTime now) {
  std::string stamp(request.header("x-amz-date").value_or(""));
  if (stamp.size() == 16) stamp.insert(13, ":").insert(11, ":").insert(6, "-").insert(4, "-");
  const WallTime time = parse_rfc3339(stamp).value_or(WallTime());
  const std::string user = request.authorization.contains("=writer/") ? "writer" : "reader";
  http::Request same{request.method, request.path, {}, {}, request.query};
  for (const char* name : {"host", "range", "content-md5", "x-amz-checksum-crc32c", kEncryption,
                           "x-amz-server-side-encryption-aws-kms-key-id"})
    if (const auto value = request.header(name))
      same.headers.push_back({name, std::string(*value)});
  const std::string token(request.header("x-amz-security-token").value_or(""));
  if (now > parse_rfc3339(token).value_or(now)) return store_error(400, "ExpiredToken");
  s3::sign(same, {user, "secret-of-" + user, token}, kStoreRegion, time);
  if (same.authorization != request.authorization) return store_error(403, "SignatureDoesNotMatch");
  if (std::abs(time.ms - now.ms) > (15_min).ms())
    return store_error(403, "RequestTimeTooSkewed",
                       fmt::format("<ServerTime>{}</ServerTime>", to_rfc3339(now)));
  if (user != "writer" && request.method != "GET") return store_error(403, "AccessDenied");
  return std::nullopt;
}

struct StoreProcess {
  StoreProcess(Runtime& runtime, http::HttpServer::Handler handler)
      : server(runtime, std::move(handler),
               {.connections_max = 1000,
                .streams_max = 1000,
                .body_size_max = 256_MiB,
                .bodies_size_max = 1_GiB,
                .body_time = 60_s,
                .write_time = 60_s,
                .idle_time = 20_s}) {}
  http::HttpServer server;
  Scope scope;
};

}  // namespace

struct ObjectStore::State {
  ObjectStore& store;
  World& world;
  NodeId machine;
  std::map<Trouble, Instant> until = {};
  std::map<std::string, Instant> removals_from = {};
  Instant last_removal = {};
  Instant link_busy_until = {};
  std::set<std::string> buckets = {};

  WallTime clock() const {
    return {(world.knobs().clock.wall_start.ms + (world.now() - Instant()).ms()) / 1000 * 1000};
  }
  int64_t draw(int64_t most) {
    return world.stream(StreamKind::kWorkload, kObjectStoreStream).draw_between(0, most, "store");
  }
  bool has(Trouble trouble) { return world.now() < until[trouble]; }
  bool strikes(Trouble trouble) { return has(trouble) && draw(1) == 1; }
  void garble(std::string& bytes) {
    if (!bytes.empty() && strikes(Trouble::kGarble))
      bytes[static_cast<size_t>(draw(std::ssize(bytes) - 1))] ^= 0x10;
  }
  void come_or_go() {
    if (has(Trouble::kAway) && world.up(machine)) world.kill(machine);
    if (!has(Trouble::kAway) && !world.up(machine)) world.restart(machine);
  }

  TierConfig with_bucket(TierConfig config, const std::string& bucket,
                         const std::string& user) const {
    config.url = "s3://" + bucket;
    config.endpoint = fmt::format("http://{}:{}", world.name(machine), kStorePort);
    config.region = kStoreRegion;
    config.path_style = true;
    if (user == "reader") config.credentials = "file";
    const std::string& source = config.credentials;
    config.credentials_file = source == "file" ? user : source == "instance" ? "" : "token";
    config.credentials_url = source == "file" ? "" : config.endpoint + "/.keys/" + source;
    config.role = source == "web-identity" ? user : "";
    return config;
  }

  http::Response list(const std::string& bucket, const http::Request& request) {
    const std::string prefix = bucket + "/" + store_parameter(request, "prefix");
    const bool by_folder = store_parameter(request, "delimiter") == "/";
    std::string from = from_base64(store_parameter(request, "continuation-token")).value_or("");
    std::string xml = "<ListBucketResult>";
    for (size_t count = 0;; ++count) {
      const auto next = store.objects.lower_bound(std::max(prefix, from));
      const bool has_more = next != store.objects.end() && next->first.starts_with(prefix);
      if (!has_more || count == store.page_keys) {
        if (has_more)
          xml += fmt::format("<NextContinuationToken>{}</NextContinuationToken>", to_base64(from));
        xml += fmt::format("<IsTruncated>{}</IsTruncated></ListBucketResult>", has_more);
        break;
      }
      const auto& [key, object] = *next;
      const size_t slash = by_folder ? key.find('/', prefix.size()) : key.npos;
      const std::string name = key.substr(0, slash).substr(bucket.size() + 1);
      from = key.substr(0, slash) + (slash == key.npos ? '\0' : char{'/' + 1});
      xml += slash != key.npos
                 ? fmt::format("<CommonPrefixes><Prefix>{}/</Prefix></CommonPrefixes>", name)
                 : fmt::format(
                       "<Contents><Key>{}</Key><Size>{}</Size><LastModified>{}</LastModified>"
                       "</Contents>",
                       name, object.bytes.size(), to_rfc3339(object.modified));
    }
    if (strikes(Trouble::kGarble)) xml.resize(static_cast<size_t>(draw(std::ssize(xml) - 1)));
    return {200, std::move(xml)};
  }

  void meddle(const std::string& key) {
    const auto found = store.objects.find(key);
    if (found == store.objects.end() || !key.contains("/relay/")) return;
    std::string& bytes = found->second.bytes;
    const int64_t how = draw(2);
    if (how == 0)
      store.objects.erase(found);
    else if (how == 1 || found == store.objects.begin())
      bytes.resize(bytes.size() / 2);
    else
      bytes = std::prev(found)->second.bytes;
  }

  http::Response get(const std::string& key, std::string_view range) {
    if (has(Trouble::kMeddle)) meddle(key);
    const auto found = store.objects.find(key);
    if (found == store.objects.end())
      return store.hides_absence ? store_error(403, "AccessDenied") : store_error(404, "NoSuchKey");
    const std::string& bytes = found->second.bytes;
    const auto ends = split_at(range.substr(range.find('=') + 1), "-");
    const auto from = parse_number<size_t>(ends.front());
    const size_t last = parse_number<size_t>(ends.back()).value_or(bytes.size());
    const size_t first = from.value_or(bytes.size() - std::min(last, bytes.size()));
    if (first >= bytes.size()) return store_error(416, "InvalidRange");
    http::Response response{206, bytes.substr(first, from ? last - first + 1 : last)};
    response.headers = {
        {"Content-Range",
         fmt::format("bytes {}-{}/{}", first, first + response.body.size() - 1, bytes.size())}};
    garble(response.body);
    return response;
  }

  bool has_wrong_checksum(const http::Request& request, const std::string& body) const {
    if (const auto md5 = request.header("content-md5"); md5 && store.checks != Checks::kNothing)
      return *md5 != to_base64(crypto::md5(body));
    ByteWriter sum;
    sum.u32(crc32c(as_bytes(body)));
    const auto crc = request.header("x-amz-checksum-crc32c");
    return crc && store.checks == Checks::kCrc32c && *crc != to_base64(as_text(sum.view()));
  }

  http::Response change(const std::string& key, const http::Request& request, std::string body) {
    const bool is_put = request.method == "PUT";
    const bool is_refused = is_put && store.refuses_puts && key.contains(*store.refuses_puts);
    if (is_refused) ++store.refused_puts;
    if (is_refused ||
        (is_put ? store.refuses_overwrites && store.objects.contains(key) : key == store.held))
      return store_error(403, "AccessDenied");
    const bool encrypts = is_put && !store.encryption.empty();
    if (encrypts && request.header(kEncryption) != store.encryption)
      return store_error(403, "AccessDenied");
    garble(body);
    if (has_wrong_checksum(request, body)) return store_error(400, "BadDigest");
    auto land = [this, key, is_put, bytes = std::move(body), was_swapped = store.is_swapped] {
      if (store.is_swapped != was_swapped) return;
      if (is_put) {
        if (store.on_put) store.on_put(key, bytes);
        store.objects[key] = {bytes, clock()};
      } else if (store.objects.contains(key)) {
        if (store.on_delete) store.on_delete(key);
        store.objects.erase(key);
      }
    };
    const auto delayed = is_put ? removals_from.end() : removals_from.find(key);
    const bool is_delayed = delayed != removals_from.end() && world.now() < delayed->second;
    if (is_delayed || strikes(Trouble::kLate)) {
      const Duration delay =
          is_delayed ? delayed->second - world.now() + 1_ms * draw(3'000) : 1_ms * draw(10'000);
      if (!is_put) last_removal = std::max(last_removal, world.now() + delay);
      world.after(delay, std::move(land));
      return {504, "<html>Gateway Timeout</html>"};
    }
    land();
    http::Response done{is_put ? 200 : 204};
    if (encrypts) done.headers = {{kEncryption, store.encryption}};
    return done;
  }

  /// Adds the time of each piece of 8 KiB to `pieces`.
  Result<> send_over_link(Task& task, Runtime& runtime, std::string_view bytes,
                          http::BodyWriter& out, std::vector<Instant>& pieces) {
    for (size_t size = 0; !bytes.empty(); bytes.remove_prefix(size)) {
      if (store.download_bytes_per_second == 0) return out.write(task, bytes);
      size = std::min<size_t>(bytes.size(), 8_KiB);
      link_busy_until = std::max(link_busy_until, world.now()) +
                        1_s * static_cast<int64_t>(size) / store.download_bytes_per_second;
      TRY(runtime.sleep_for(task, link_busy_until - world.now()));
      TRY(out.write(task, bytes.substr(0, size)));
      pieces.push_back(world.now());
    }
    return {};
  }

  http::Response serve(Task& task, Runtime& runtime, http::Request& request) {
    Result<std::string> body = request.more->read_all(task);
    if (!body) return store_error(400, "IncompleteBody");
    if (request.path.starts_with("/.keys/"))
      return strikes(Trouble::kErrors) ? store_error(500, "InternalError")
                                       : issue_store_keys(request.path, clock());
    if (auto refusal = refuse_store_login(request, clock())) return *refusal;
    ++store.requests;
    store.received_bytes += body->size();
    const bool was_swapped = store.is_swapped;
    if (store.latency > Duration()) (void)runtime.sleep_for(task, store.latency);
    if (has(Trouble::kSlow)) (void)runtime.sleep_for(task, 1_ms * draw(4000));
    if (store.is_swapped != was_swapped) return store_error(503, "SlowDown");
    if (strikes(Trouble::kThrottle)) return store_error(503, "SlowDown");
    const bool is_read = request.method == "GET" && request.query.empty();
    if (strikes(Trouble::kErrors)) {
      const int64_t kind = draw(7);
      if (kind == 7) return store_error(403, "AccessDenied");
      return store_error(kind >= 5 && !is_read ? 200 : 500, "InternalError");
    }
    const std::string key = without_percents(request.path.substr(1));
    if (is_read && store.on_foreign_get && request.authorization.contains("=reader/"))
      store.on_foreign_get(key, request.header("range").value_or(""));
    http::Response response = is_read ? get(key, request.header("range").value_or(""))
                              : request.method == "GET" ? list(key, request)
                                                        : change(key, request, *std::move(body));
    if (is_read && store.download_bytes_per_second > 0) {
      response.stream = [this, &runtime, all = std::exchange(response.body, {})](
                            Task& t, http::BodyWriter& out) {
        std::vector<Instant> pieces;
        const Result<> sent = send_over_link(t, runtime, all, out, pieces);
        if (!sent && pieces.size() >= 4 && world.now() - pieces[pieces.size() - 4] < 3_s)
          ++store.abandoned_downloads;
        return sent;
      };
      return response;
    }
    if (!strikes(Trouble::kLostReplies)) return response;
    // The client hears nothing in time, or the connection breaks within the body.
    if (draw(3) == 3) (void)runtime.sleep_for(task, 10_s);
    if (response.status == 204) response.status = 200;
    response.stream = [half = response.body.substr(0, response.body.size() / 2)](
                          Task& t, http::BodyWriter& out) -> Result<> {
      TRY(out.write(t, half));
      return fail(Errc::kClosed);
    };
    return response;
  }
};

ObjectStore::ObjectStore(World& world) : state_(new State{*this, world, world.add_node()}) {
  world.start(machine(), [this](Runtime& runtime) -> std::shared_ptr<void> {
    auto process = std::make_shared<StoreProcess>(
        runtime, [this, &runtime](Task& task, http::Request& request) {
          return state_->serve(task, runtime, request);
        });
    runtime.spawn(process->scope, "store", [&runtime, &server = process->server](Task& task) {
      while (!server.start(task, {"0.0.0.0", kStorePort}) && runtime.sleep_for(task, 1_s)) {
      }
    });
    return process;
  });
}

ObjectStore::~ObjectStore() = default;

NodeId ObjectStore::machine() const { return state_->machine; }

void ObjectStore::equip(ClusterOptions& options, const std::string& bucket) {
  tier::Files files;
  files.read = [](Task&, const std::string& user) -> Result<std::string> {
    if (user == "token") return user;
    return fmt::format("aws_access_key_id={0}\naws_secret_access_key=secret-of-{0}\n", user);
  };
  files.source = [this, sizes = options.config.tier](
                     Task&, const std::string& name) -> Result<TierConfig> {
    const auto first = objects.lower_bound(name + "/");
    if (state_->buckets.contains(name) ||
        (first != objects.end() && first->first.starts_with(name + "/")))
      return state_->with_bucket(sizes, name, "reader");
    return fail(Errc::kNotFound, "mirror.sources_dir has no such file");
  };
  options.prepare = [files, earlier = options.prepare](uint32_t i, taffrail::Node& node) {
    if (earlier) earlier(i, node);
    tier::Service::of(node.context()).set_files(files);
  };
  options.config.mirror.sources_dir = "sources";
  if (bucket.empty()) return;
  state_->buckets.insert(bucket);
  options.config.tier = state_->with_bucket(options.config.tier, bucket, "writer");
}

void ObjectStore::suffer(Trouble trouble, Duration time) {
  World& world = state_->world;
  state_->until[trouble] = std::max(state_->until[trouble], world.now() + time);
  if (trouble != Trouble::kAway) return;
  for (const Duration delay : {Duration(), time})
    world.after(delay, [this] { state_->come_or_go(); });
}

void ObjectStore::delay_removal(const std::string& key, Duration time) {
  state_->removals_from[key] = state_->world.now() + time;
}

bool ObjectStore::has_late_removal() const { return state_->world.now() <= state_->last_removal; }

void ObjectStore::heal() {
  state_->until.clear();
  state_->world.after({}, [this] { state_->come_or_go(); });
}

}  // namespace taffrail::sim
