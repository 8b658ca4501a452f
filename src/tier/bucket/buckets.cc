// A shard's S3 clients, and the proof that its bucket is the cluster's.
#include <algorithm>
#include <map>

#include "net/s3/client.h"
#include "partition/cleanup/clearance.h"
#include "runtime/entropy.h"
#include "runtime/sync.h"
#include "tier/bucket/marker.h"
#include "tier/bucket/options.h"
#include "tier/parts.h"

namespace taffrail::tier {
namespace {

const NoteKind kNoteArchiveChange("tier.establish");

constexpr Duration kBucketUpkeepInterval = 5_s;
constexpr Duration kSourceFileLife = 1_s;
constexpr const char* kBucketUnreachable = "bucket unreachable";

/// For a TierConfig or an ArchiveRecord.
std::string bucket_address(const auto& place) {
  const auto bare = [](const std::string& text) {
    return text.substr(0, text.find_last_not_of('/') + 1);
  };
  return fmt::format("{} at {}", bare(place.url), bare(place.endpoint));
}

class ShardBuckets final : public Buckets {
 public:
  explicit ShardBuckets(Shard& shard) : shard_(shard), broker_(shard.broker()) {}

  Result<std::shared_ptr<s3::Bucket>> open(Task& task, const std::string& source) override {
    if (source.empty()) return TRY(own_client());
    if (const auto known = sources_.find(source);
        known != sources_.end() && now() - known->second.read_at < kSourceFileLife)
      return known->second.client;
    const TierConfig config = TRY(shard_.files().source(task, source));
    if (!sources_.contains(source) || sources_[source].config != config) {
      std::shared_ptr<s3::Client> client = TRY(new_client(config));
      sources_[source] = {config, std::move(client), {}};
    }
    sources_[source].read_at = now();
    return sources_[source].client;
  }

  Result<std::shared_ptr<s3::Bucket>> own(Task& task, Instant since, Instant deadline) override {
    const std::shared_ptr<s3::Client> client = TRY(own_client());
    // The pin is compared again after every wait.
    for (since = std::min(since, now());;) {
      const ArchiveRecord archive = TRY(pinned());
      if (marker_of_ == archive.name && marker_read_at_ >= since) return client;
      if (reads_marker_) {
        if (marker_read_.wait(task, deadline)) continue;
        return fail(task.cancelled() ? Errc::kCancelled : Errc::kUnavailable,
                    trouble().empty() ? "the bucket does not respond in time" : trouble());
      }
      const Instant began = now();
      reads_marker_ = true;
      const Result<> checked = check_marker(task, *client, archive, deadline);
      reads_marker_ = false;
      marker_read_.notify_all();
      marker_of_ = archive.name;
      marker_read_at_ = checked ? std::optional(began) : std::nullopt;
      if (!task.cancelled()) marker_trouble_ = checked ? "" : checked.error().message;
      TRY(checked);
    }
  }

  Result<std::shared_ptr<s3::Client>> another_client() override {
    if (config().url.empty()) return fail(Errc::kRefused, node_name() + " has no setting tier.url");
    return new_client(config());
  }

  Result<ArchiveRecord> establish(Task& task, Term term, Instant deadline) override {
    const std::optional<ArchiveRecord> known = archive_of(image());
    if (known && known->is_marked) return *known;
    const std::shared_ptr<s3::Client> client = TRY(own_client());
    TRY(client->checksum(task, deadline));
    ArchiveRecord archive{random_name(), config().url, config().endpoint};
    archive.claimed_revision = image().rewound().revision_base;
    if (known && bucket_address(*known) == bucket_address(config())) archive.name = known->name;
    // Even without a change, this proves that no later leader has marked the archive.
    TRY(commit(task, term, known, archive, deadline));
    TRY(write_marker(task, *client, archive, deadline));
    TRY(check_marker(task, *client, archive, deadline));
    ArchiveRecord marked = archive;
    marked.is_marked = true;
    TRY(commit(task, term, archive, marked, deadline));
    return marked;
  }

  Result<TierReply> serve(Task& task, const TierRequest& request, Instant deadline) override {
    // The cause of a failure must reach the asker before its own time ends.
    const Duration time = std::min((deadline - now()) * 3 / 4, 8_s);
    if (request.action == TierRequest::Action::kCheck)
      return shard_.ask_all(task, {TierRequest::Action::kProbe, static_cast<int32_t>(time.ms()),
                                   config().url.empty() ? "" : bucket_address(config())});
    const Result<std::string> found = probe(task, request.name, now() + time);
    TierReply reply;
    reply.findings.push_back({found ? "bucket works" : kBucketUnreachable, node_name(),
                              found ? *found : found.error().message, !found});
    return reply;
  }

  void report(TierReply& reply) const override {
    if (const std::string why = trouble(); !why.empty())
      reply.findings.push_back({kBucketUnreachable, node_name(), why, true});
  }

  void count(TierFigures& figures) const override {
    if (own_ != nullptr) figures.failed_requests += own_->failed_requests();
    figures.is_unreachable |= !trouble().empty();
  }

  void stop(Task& task) override {
    scope_.cancel();
    scope_.join(task);
  }

 private:
  struct Source {
    TierConfig config;
    std::shared_ptr<s3::Client> client;
    Instant read_at;
  };

  Instant now() const { return broker_.runtime().now(); }
  const TierConfig& config() const { return broker_.config().tier; }
  const ClusterImage& image() const { return broker_.controller().image(); }
  std::string node_name() const { return fmt::format("node {}", broker_.id().value); }
  std::string random_name() { return to_hex(as_bytes(broker_.runtime().entropy().bytes(8))); }

  Result<std::shared_ptr<s3::Client>> new_client(const TierConfig& settings) {
    if (scope_.cancelled()) return fail(Errc::kUnavailable, "this node is stopping");
    s3::Options options = s3_options(settings);
    options.read_file = [this](Task& t, const std::string& path) {
      return shard_.files().read(t, path);
    };
    options.now = [this] { return broker_.shard_clearances().agreed_time(); };
    if (scope_.empty())
      broker_.runtime().spawn(scope_, "tier/buckets", [this](Task& t) { keep_up(t); });
    return s3::make_client(broker_.runtime(), std::move(options));
  }

  Result<std::shared_ptr<s3::Client>> own_client() {
    if (own_ == nullptr) own_ = TRY(another_client());
    return own_;
  }

  /// Errors: kUnavailable while there is no archive; kRefused if this node has other settings.
  Result<ArchiveRecord> pinned() const {
    const std::optional<ArchiveRecord> archive = archive_of(image());
    if (!archive || !archive->is_marked)
      return fail(Errc::kUnavailable, "the cluster has not created its archive in the bucket yet");
    if (bucket_address(*archive) == bucket_address(config())) return *archive;
    return fail(Errc::kRefused,
                fmt::format("the cluster's bucket is {}, but {} has {}. Correct tier.url and "
                            "tier.endpoint, or run `taffrail tier claim` if the objects have "
                            "moved, or `taffrail tier leave` to give that bucket up",
                            bucket_address(*archive), node_name(),
                            config().url.empty() ? "none" : bucket_address(config())));
  }

  std::string trouble() const {
    const auto archive = pinned();
    if (!archive && archive.error().code == Errc::kRefused) return archive.error().message;
    if (own_ != nullptr && !own_->trouble().empty()) return own_->trouble();
    return archive && archive->name == marker_of_ ? marker_trouble_ : "";
  }

  Result<> commit(Task& task, Term term, const std::optional<ArchiveRecord>& before,
                  const ArchiveRecord& after, Instant deadline) {
    broker_.runtime().note(kNoteArchiveChange, [&](Note& note) {
      note.says("{} archive {} in {}", after.is_marked ? "has marked" : "pins", after.name,
                after.url);
    });
    ArchiveCommand command;
    command.term = term.value;
    command.changes.push_back({"archive", before ? encode_tier(*before) : "", encode_tier(after)});
    const ControllerReply reply = TRY(broker_.controller().submit(task, command, deadline));
    for (const ItemReply& item : reply.items)
      if (item.error != protocol::ErrorCode::kNone) return fail(Errc::kUnavailable, item.message);
    return {};
  }

  // A new client reads the files and tries the checksums again, and leaves no finding in health.
  Result<std::string> probe(Task& task, const std::string& leaders, Instant deadline) {
    TRY(own_client());
    const std::shared_ptr<s3::Client> client = TRY(new_client(config()));
    const std::string address = bucket_address(config());
    if (const auto archive = pinned(); archive || archive.error().code == Errc::kRefused)
      TRY(own(task, now(), deadline));
    else if (!leaders.empty() && leaders != address)
      return fail(Errc::kRefused, fmt::format("it has {}, but another has {}", address, leaders));
    const std::string checksum = TRY(client->checksum(task, deadline));
    const std::string key = "probe-" + random_name();
    TRY(client->put(task, key, Slice(key), deadline));
    Result<s3::Part> read = client->get(task, key, std::nullopt, key.size() - 1, deadline);
    auto listed = client->keys(task, key, [&] { return deadline; });
    Result<> removed = client->remove(task, key, deadline);
    if (TRY(read).bytes != Slice(key.substr(1)) || TRY(listed).size() != 1)
      return fail(Errc::kCorrupt, "the store does not show an object that it has just accepted");
    TRY(removed);
    const Result<s3::Part> absent = client->get(task, key + "-absent", std::nullopt, 1, deadline);
    if (absent) return fail(Errc::kCorrupt, "the store shows an object that nobody has written");
    if (absent.error().code == Errc::kRefused)
      return fail(Errc::kRefused,
                  "a missing object cannot be told from a forbidden one; let the keys list the "
                  "whole bucket: " +
                      absent.error().message);
    if (absent.error().code != Errc::kNotFound) return std::unexpected(absent.error());
    return fmt::format("writes, reads, lists and deletes in {}; the store checks {}", address,
                       checksum);
  }

  // A finding must also end on a shard that has no more use for the bucket.
  void keep_up(Task& task) {
    while (broker_.runtime().sleep_for(task, kBucketUpkeepInterval)) {
      std::erase_if(sources_, [&](const auto& entry) {
        const Source& source = entry.second;
        source.client->close_idle();
        return source.client.use_count() == 1 && now() - source.read_at > 1_min;
      });
      if (own_ == nullptr && sources_.empty()) return;
      if (own_ != nullptr) own_->close_idle();
      if (own_ == nullptr || trouble().empty()) continue;
      const Instant deadline = now() + kBucketUpkeepInterval;
      if (const auto archive = archive_of(image()); archive && archive->is_marked)
        (void)own(task, now(), deadline);
      else if (own_->checksum(task, deadline))
        (void)own_->list(task, "probe-", false, {}, deadline);
    }
  }

  Shard& shard_;
  BrokerContext& broker_;
  std::shared_ptr<s3::Client> own_;
  std::map<std::string, Source> sources_;
  std::string marker_of_;                  ///< The archive whose marker the last read has sought.
  std::optional<Instant> marker_read_at_;  ///< When that read began, if it has found the marker.
  std::string marker_trouble_;
  bool reads_marker_ = false;
  WaitQueue marker_read_;
  Scope scope_;
};

}  // namespace

std::unique_ptr<Buckets> make_buckets(Shard& shard) {
  return std::make_unique<ShardBuckets>(shard);
}

}  // namespace taffrail::tier
