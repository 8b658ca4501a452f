#include "mirror/rounds/rounds.h"

#include <fmt/core.h>

#include "api/leading_term.h"
#include "controller/configs/setting_keys.h"
#include "mirror/rounds/round.h"

namespace taffrail::mirror {
namespace rounds {

Duration round_interval(const ClusterImage& image) {
  const auto set = image.cluster_configs().find(kMirrorIntervalConfig);
  if (set != image.cluster_configs().end()) return Duration::from_ms(config_number(set->second));
  return Duration::from_ms(
      config_number(find_setting(broker_config_keys(), kMirrorIntervalConfig)->default_value));
}

namespace {

/// An election at the source makes a few rounds fail.
constexpr int64_t kFailuresBeforeWarning = 8;

class RoundKeeper final : public Rounds {
 public:
  explicit RoundKeeper(Service& service) : service_(service), broker_(service.broker()) {
    on_applied();
  }

  void on_applied() override {
    for (const auto& entry : image().mirrors())
      if (!scope_.cancelled() && mirrors_.try_emplace(entry.first).second)
        broker_.runtime().spawn(scope_, "mirror/rounds",
                                [this, name = entry.first](Task& task) { follow(task, name); });
    applied_.notify_all();
  }

  void describe(MirrorStatus& status) const override {
    const std::string& name = status.record.spec.name;
    const auto found = mirrors_.find(name);
    static const Progress kNoProgress;
    const bool has_progress = found != mirrors_.end() && found->second != nullptr &&
                              leading_term(broker_) == found->second->term;
    const Progress& progress = has_progress ? *found->second : kNoProgress;
    if (progress.completed && !status.record.is_finished)
      status.round_age_ms = (broker_.runtime().now() - *progress.completed).ms();
    for (const MirrorRemark& remark : progress.remarks)
      if (status.record.is_finished ? remark.kind == MirrorRemark::Kind::kSourceFailed
                                    : !status.record.is_paused)
        status.remarks.push_back(remark);
    if (status.record.is_finished && !progress.stranded && status.remarks.empty())
      status.remarks.push_back({MirrorRemark::Kind::kSourceFailed, "", -1,
                                "The source has not been read since the metadata got its leader."});
    for (const auto& [topic, text] : progress.stranded_in(image(), name))
      status.remarks.push_back({MirrorRemark::Kind::kSourceWritten, topic, -1, text});
  }

  MirrorReply run_final(Task& task, const MirrorRequest& request) override {
    using protocol::ErrorCode;
    const MirrorRecord* record = image().find_mirror(request.mirror);
    if (record == nullptr)
      return {ErrorCode::kResourceNotFound, fmt::format("there is no mirror {}", request.mirror)};
    const std::shared_ptr<Progress> progress = progress_of(request.mirror);
    if (progress == nullptr) return {ErrorCode::kNotController, "the metadata has another leader"};
    Reader reader(service_);
    Round round(service_, reader, *progress, *record);
    MirrorReply reply =
        request.action == MirrorRequest::Action::kFinalRound || request.is_final_round
            ? round.run_final(task, request)
            : round.run_comparison(task, request);
    reader.close(task);
    return reply;
  }

  void stop(Task& task) override {
    scope_.cancel();
    scope_.join(task);
  }

 private:
  const ClusterImage& image() const { return broker_.controller().image(); }

  /// Null unless this node leads group 0.
  std::shared_ptr<Progress> progress_of(const std::string& name) {
    const auto found = mirrors_.find(name);
    const Term term = leading_term(broker_);
    if (found == mirrors_.end()) return nullptr;
    if (term == Term{}) return found->second = nullptr;
    if (found->second == nullptr || found->second->term != term) {
      found->second = std::make_shared<Progress>();
      found->second->term = term;
    }
    return found->second;
  }

  void follow(Task& task, const std::string& name) {
    Runtime& runtime = broker_.runtime();
    Reader reader(service_);
    client::Backoff backoff(runtime, 200_ms, 30_s);
    std::pair<Term, int64_t> seen;  // A new leadership or a changed mirror begins a round at once.
    Instant began;
    int64_t failures = 0;
    Instant retry_at = Instant::never();
    while (const MirrorRecord* record = task.cancelled() ? nullptr : image().find_mirror(name)) {
      const std::shared_ptr<Progress> progress = progress_of(name);
      if (progress == nullptr || record->is_paused) {
        reader.close(task);
        (void)applied_.wait(task, runtime.now() + 1_s);
        continue;
      }
      const Instant due = std::min(retry_at, began + round_interval(image()));
      if (seen == std::pair(progress->term, record->serial) && runtime.now() < due) {
        (void)applied_.wait(task, due);
        continue;
      }
      seen = {progress->term, record->serial};
      began = runtime.now();
      retry_at = Instant::never();
      const bool is_finished = record->is_finished;
      if (Round(service_, reader, *progress, *record).run(task)) {
        backoff.reset();
        if (std::exchange(failures, 0) >= kFailuresBeforeWarning)
          runtime.log().info("mirror", "mirror {} completes its rounds again", name);
      } else {
        if (!is_finished && !progress->remarks.empty() && ++failures == kFailuresBeforeWarning)
          runtime.log().warn("mirror",
                             "mirror {0} completes no round; see `taffrail mirror show {0}`", name);
        reader.close(task);
        retry_at = runtime.now() + backoff.next();
      }
    }
    mirrors_.erase(name);
    reader.close(task);
  }

  Service& service_;
  BrokerContext& broker_;
  std::map<std::string, std::shared_ptr<Progress>> mirrors_;  ///< Each has a fiber.
  WaitQueue applied_;
  Scope scope_;
};

}  // namespace
}  // namespace rounds

std::unique_ptr<Rounds> make_rounds(Service& service) {
  return std::make_unique<rounds::RoundKeeper>(service);
}

}  // namespace taffrail::mirror
