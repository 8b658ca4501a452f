#include "net/s3/client.h"

#include <algorithm>

#include "base/base64.h"
#include "base/crc32c.h"
#include "base/text/strings.h"
#include "base/text/times.h"
#include "crypto/digest.h"
#include "net/s3/credentials.h"
#include "net/s3/responses.h"
#include "net/s3/xml.h"
#include "runtime/entropy.h"

namespace taffrail::s3 {
namespace {

constexpr size_t kConnectionsMax = 32;
constexpr Duration kIdleTime = 10_s;
constexpr Duration kFirstPause = 50_ms;
constexpr Duration kPauseMax = 2_s;
constexpr ByteCount kXmlBytesMax = 4_MiB;
// A response may be silent for so long, and a second more for each 256 KiB of the request. A
// timeout doubles the sum.
constexpr Duration kAttemptTime = 3_s;
constexpr int kFailuresOfTrouble = 3;
constexpr const char* kEncryptionHeader = "x-amz-server-side-encryption";

bool is_digest_error(std::string_view code) {
  return code == "BadDigest" || code == "InvalidDigest" || code == "XAmzContentChecksumMismatch";
}

bool is_key_error(std::string_view code) {
  return code == "ExpiredToken" || code == "InvalidToken" || code == "TokenRefreshRequired" ||
         code == "InvalidAccessKeyId" || code == "SignatureDoesNotMatch";
}

/// A request through all its attempts.
struct Call {
  std::string method;
  std::string key;
  std::string query = {};  ///< Only a listing has one.
  std::vector<http::Header> headers = {};
  Slice body = {};
  ByteCount response_bytes_max = kXmlBytesMax;
  /// Checks and keeps a response of the class 2xx. After an error the request is repeated.
  std::function<Result<>(const http::Response&, const Slice& body)> take = nullptr;
  bool expects_digest_error = false;

  std::string code = {};        ///< The store's code for the error of the last attempt.
  std::string encryption = {};  ///< What the last response has confirmed.
  bool has_renewed = false;
  int64_t time_factor = 1;
};

class HttpBucket final : public Client {
 public:
  HttpBucket(Runtime& runtime, Options options, Location location)
      : runtime_(runtime), options_(std::move(options)), at_(std::move(location)) {}

  Result<> put(Task& task, const std::string& key, Slice bytes, Instant deadline) override {
    const std::string kind = TRY(checksum(task, deadline));
    return store(task, upload(key, bytes, {checksum_header(task, kind, bytes)}), deadline);
  }

  Result<> put_sealed(Task& task, const std::string& key, Slice bytes, Instant deadline) override {
    if (TRY(checksum(task, deadline)) != "MD5") return put(task, key, std::move(bytes), deadline);
    return store(task, upload(key, std::move(bytes), {}), deadline);
  }

  Result<> store(Task& task, Call call, Instant deadline) {
    const std::string key = call.key;
    const Slice bytes = call.body;
    const Result<> done = perform(task, call, deadline);
    if (done || done.error().code != Errc::kRefused) return done;
    // A store that writes no name twice also refuses the repetition of a PUT whose reply was lost.
    const size_t compared = std::min<size_t>(bytes.size(), 4_KiB);
    const Result<Part> stored = get(task, key, std::nullopt, compared, deadline);
    if (stored && stored->object_bytes == bytes.size() &&
        stored->bytes == bytes.sub(bytes.size() - compared, compared))
      return {};
    trouble_ = done.error().message;
    return done;
  }

  Result<Part> get(Task& task, const std::string& key, std::optional<ByteCount> from,
                   ByteCount size, Instant deadline) override {
    if (size == 0) return fail(Errc::kInvalid, "a range must not be empty");
    size = std::min(size, 5_GiB);  // No PUT is larger.
    const std::string range =
        from ? fmt::format("bytes={}-{}", *from, *from + size - 1) : fmt::format("bytes=-{}", size);
    Part part;
    Call call{"GET", key, {}, {{"range", range}}, {}, size};
    call.take = [&](const http::Response& head, const Slice& body) -> Result<> {
      part = TRY(parse_part(head, body, from, size));
      return {};
    };
    TRY(perform(task, call, deadline));
    return part;
  }

  Result<Page> list(Task& task, const std::string& prefix, bool by_folder, const std::string& token,
                    Instant deadline) override {
    Call call{"GET", prefix};
    if (!token.empty()) call.query = "continuation-token=" + http::percent_encoded(token) + "&";
    if (by_folder) call.query += "delimiter=%2F&";
    call.query += "list-type=2&prefix=" + http::percent_encoded(at_.prefix + prefix);
    Page page;
    call.take = [&](const http::Response&, const Slice& body) -> Result<> {
      page = TRY(parse_page(as_text(body), at_.prefix, prefix));
      if (token.empty() || page.next != token) return {};
      return fail(Errc::kCorrupt, "the listing repeats a page");
    };
    TRY(perform(task, call, deadline));
    return page;
  }

  Result<> remove(Task& task, const std::string& key, Instant deadline) override {
    Call call{"DELETE", key};
    const Result<> done = perform(task, call, deadline);
    return done || done.error().code == Errc::kNotFound ? Result<>() : done;
  }

  Result<std::string> checksum(Task& task, Instant deadline) override {
    if (!checksum_.empty()) return checksum_;
    const Result<Mutex::Lock> lock = trying_.lock(task, deadline);
    if (!lock) return gave_up(task);
    if (!checksum_.empty()) return checksum_;
    if (probe_.empty()) probe_ = "probe-" + to_hex(as_bytes(runtime_.entropy().bytes(8))) + "-";
    Result<bool> enforced = is_enforced(task, "CRC-32C", deadline);
    // A store may also refuse a header that it does not know.
    const bool needs_md5 = enforced ? !*enforced : enforced.error().code == Errc::kRefused;
    if (needs_md5) enforced = is_enforced(task, "MD5", deadline);
    if (TRY(enforced)) checksum_ = needs_md5 ? "MD5" : "CRC-32C";
    // The listing also finds the objects of trials that were cut short.
    if (const Result<Page> written = list(task, probe_, /*by_folder=*/false, {}, deadline))
      for (const Listed& one : written->objects) (void)remove(task, one.key, deadline);
    if (!checksum_.empty()) return checksum_;
    trouble_ = options_.endpoint + " stores objects whose CRC-32C or MD5 checksum is wrong";
    return fail(Errc::kUnsupported, trouble_);
  }

  void close_idle() override {
    std::erase_if(idle_, [&](const Idle& one) { return runtime_.now() - one.since >= kIdleTime; });
  }
  const std::string& trouble() const override { return trouble_; }
  uint64_t failed_requests() const override { return failed_requests_; }

 private:
  struct Idle {
    std::unique_ptr<http::Client> client;
    Instant since;
  };

  WallTime own_time() const { return options_.now ? options_.now() : runtime_.wall_now(); }
  WallTime store_time() const { return {own_time().ms + skew_ms_}; }

  void halve_concurrency() { busy_max_ = std::max<size_t>(std::min(busy_max_, busy_) / 2, 1); }

  std::unexpected<Error> gave_up(Task& task) const {
    if (task.cancelled()) return fail(Errc::kCancelled);
    if (!trouble_.empty()) return fail(Errc::kUnavailable, trouble_);
    return fail(Errc::kTimedOut, options_.endpoint + " does not respond in time");
  }

  http::Header checksum_header(Task& task, std::string_view kind, const Slice& bytes) {
    http::Header header{kind == "MD5" ? "content-md5" : "x-amz-checksum-crc32c", {}};
    const auto work = [&] {
      ByteWriter sum;
      if (kind == "MD5")
        sum.bytes(as_bytes(crypto::md5(as_text(bytes))));
      else
        sum.u32(crc32c(bytes));
      header.value = to_base64(as_text(sum.view()));
    };
    if (bytes.size() > 64_KiB)
      runtime_.compute(task, work);
    else
      work();
    return header;
  }

  Call upload(std::string key, Slice bytes, std::vector<http::Header> sums) const {
    Call call{"PUT", std::move(key), {}, std::move(sums), std::move(bytes)};
    if (!options_.encryption.empty())
      call.headers.push_back({kEncryptionHeader, options_.encryption});
    if (!options_.encryption_key.empty())
      call.headers.push_back(
          {std::string(kEncryptionHeader) + "-aws-kms-key-id", options_.encryption_key});
    return call;
  }

  // Some stores refuse to write a name twice, or twice within a second.
  std::string next_probe() { return probe_ + std::to_string(++probes_); }

  Result<bool> is_enforced(Task& task, std::string_view kind, Instant deadline) {
    const Slice bytes(probe_);
    const std::string name = next_probe();
    Call right = upload(name, bytes, {checksum_header(task, kind, bytes)});
    TRY(perform(task, right, deadline));
    if (!options_.encryption.empty() && right.encryption != options_.encryption) {
      (void)remove(task, name, deadline);
      trouble_ = fmt::format("{} does not confirm that it encrypts objects with {}",
                             options_.endpoint, options_.encryption);
      return fail(Errc::kUnsupported, trouble_);
    }
    const std::string other = next_probe();
    Call wrong = upload(other, bytes, {checksum_header(task, kind, bytes.sub(0, 1))});
    wrong.expects_digest_error = true;
    TRY(perform(task, wrong, deadline));
    return is_digest_error(wrong.code);
  }

  // Only kUnavailable is retried.
  Result<> perform(Task& task, Call& call, Instant deadline) {
    if (call.query.empty() && !is_plain_key(call.key))
      return fail(Errc::kInvalid, fmt::format("\"{}\" is not a valid key", escaped(call.key)));
    Duration pause = kFirstPause;
    for (int failures = 1; runtime_.now() < deadline; ++failures) {
      while (busy_ >= busy_max_)
        if (!freed_.wait(task, deadline)) return gave_up(task);
      ++busy_;
      Result<> done = attempt(task, call, deadline);
      --busy_;
      if (done) busy_max_ = std::min(busy_max_ + 1, kConnectionsMax);
      freed_.notify_all();
      if (!done && task.cancelled()) break;
      if (!done)
        done =
            fail(done.error(),
                 fmt::format("{} {}{}{}", call.query.empty() ? call.method : "LIST", options_.url,
                             options_.url.ends_with('/') ? "" : "/", escaped(call.key)));
      if (done || done.error().code == Errc::kNotFound || done.error().code == Errc::kCorrupt) {
        trouble_.clear();
        return done;
      }
      ++failed_requests_;
      const Duration wait{runtime_.random().between(pause.ns / 2, pause.ns)};
      const Instant next = std::min(runtime_.now() + wait, deadline);
      const bool lasts = done.error().code != Errc::kUnavailable;
      if (lasts || next == deadline || failures >= kFailuresOfTrouble)
        trouble_ = done.error().message;
      if (!lasts) TRY(runtime_.sleep_until(task, next));
      if (lasts || runtime_.now() >= deadline) return done;
      pause = std::min(pause * 2, kPauseMax);
    }
    return gave_up(task);
  }

  http::Request signed_request(const Call& call, const Keys& keys) const {
    http::Request request{call.method, at_.root, {}, {}, call.query, call.headers};
    if (const std::string key = at_.prefix + call.key; call.query.empty())
      request.path += "/" + joined(split_at(key, "/"), "/", http::percent_encoded);
    if (request.path.empty()) request.path.push_back('/');
    std::string host = at_.server.at.text();
    if (at_.server.at.port == (at_.server.https ? 443 : 80)) host.resize(host.rfind(':'));
    request.headers.push_back({"host", host});
    sign(request, keys, options_.region, store_time());
    return request;
  }

  Result<> attempt(Task& task, Call& call, Instant deadline) {
    call.code.clear();
    const Keys keys = TRY(credentials_.keys(task, store_time(), deadline));
    std::unique_ptr<http::Client> client;
    if (idle_.empty()) {
      client = TRY(credentials_.client_for(task, at_.server));
    } else {
      client = std::move(idle_.back().client);
      idle_.pop_back();
    }
    const auto time_for = [&](ByteCount bytes) {
      const Duration time = kAttemptTime + 1_s * static_cast<int64_t>(bytes / 256_KiB);
      // A large body that is cut short is sent again from its start, so the last repetition that
      // fits gets all the time that is left.
      const Instant with_next = runtime_.now() + time * call.time_factor * 3;
      if (bytes >= 256_KiB && call.time_factor > 1 && with_next > deadline) return deadline;
      return std::min(deadline, runtime_.now() + time * call.time_factor);
    };
    const auto broken = [&](const Error& error) {
      if (error.code == Errc::kTimedOut) {
        if (call.time_factor < 32) call.time_factor *= 2;
        halve_concurrency();
      }
      idle_.clear();  // The other connections have probably ended too.
      return std::unexpected(credentials_.on_failure(error));
    };
    const Result<http::Response> head =
        client->ask(task, signed_request(call, keys), call.body, time_for(call.body.size()));
    if (!head) return broken(head.error());
    const bool is_success = head->status / 100 == 2;
    call.encryption = head->header(kEncryptionHeader).value_or("");
    const ByteCount most = is_success ? call.response_bytes_max : kXmlBytesMax;
    const Result<Slice> body = read_body(task, *client, *head, most, runtime_, time_for(0),
                                         kAttemptTime * call.time_factor);
    if (!body) return broken(body.error());
    idle_.push_back({std::move(client), runtime_.now()});
    // PUT and DELETE have no body unless they have failed, which they may do under status 200.
    if (!is_success || (!call.take && !trimmed(as_text(*body)).empty()))
      return judge(call, head->status, parse_xml(as_text(*body), "Error").value_or(Element()));
    if (!call.take) return {};
    const Result<> taken = call.take(*head, *body);
    if (!taken) return fail(Errc::kUnavailable, taken.error());
    return {};
  }

  Result<> judge(Call& call, int status, const Element& error) {
    const std::string& code = call.code = error.text_at("Code");
    if (call.expects_digest_error && is_digest_error(code)) return {};
    if (status == 404 && code == "NoSuchKey" && call.query.empty())
      return fail(Errc::kNotFound, "the object does not exist");
    if (status == 416) return fail(Errc::kCorrupt, "the object is too short");
    if (code == "SlowDown" || status == 429) halve_concurrency();
    bool passes = (status >= 500 && status != 501) || status < 300 || status == 408 ||
                  status == 409 || status == 429 || code == "RequestTimeout" ||
                  code == "IncompleteBody" || is_digest_error(code);
    if (is_key_error(code) && !std::exchange(call.has_renewed, true)) {
      credentials_.on_rejected_keys();
      passes = true;
    }
    if (const auto theirs = parse_rfc3339(error.text_at("ServerTime"));
        theirs && code == "RequestTimeTooSkewed") {
      skew_ms_ = theirs->ms - own_time().ms;
      passes = true;
    }
    std::string text = fmt::format("the store responds with status {}", status);
    for (const std::string& words : {code, error.text_at("Message")})
      if (!words.empty()) append_item(text, escaped(words));
    return fail(passes ? Errc::kUnavailable : Errc::kRefused, std::move(text));
  }

  Runtime& runtime_;
  const Options options_;
  const Location at_;
  Credentials credentials_{runtime_, options_};
  int64_t skew_ms_ = 0;
  std::vector<Idle> idle_;
  size_t busy_ = 0;
  size_t busy_max_ = kConnectionsMax;
  WaitQueue freed_;
  Mutex trying_;       ///< Held during the trial of checksums.
  std::string probe_;  ///< The beginning of the names of the trials' objects.
  uint64_t probes_ = 0;
  std::string checksum_;
  std::string trouble_;
  uint64_t failed_requests_ = 0;
};

}  // namespace

Result<std::shared_ptr<Client>> make_client(Runtime& runtime, Options options) {
  Location location = TRY(locate(options));
  return std::make_shared<HttpBucket>(runtime, std::move(options), std::move(location));
}

}  // namespace taffrail::s3
