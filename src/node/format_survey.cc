#include "node/format_survey.h"

#include <algorithm>
#include <set>
#include <string>

#include "controller/configs/features.h"

namespace taffrail {
namespace {

constexpr std::string_view kFormatsService = "formats";
constexpr Duration kSurveyTimeout = 1_s;
/// The pause between two surveys doubles from the first value to the second. The founders of a new
/// cluster are reachable within moments, but an upgrade may take days.
constexpr Duration kSurveyPauseMin = 10_ms;
constexpr Duration kSurveyPauseMax = 1_s;
constexpr Duration kLaggardWarningAfter = 30_s;

}  // namespace

FormatSurvey::FormatSurvey(Runtime& runtime, Peers& peers, FormatSupport own)
    : runtime_(runtime), peers_(peers), own_(own) {
  if (own.level == 0) return;
  peers.serve(std::string(kFormatsService), [own](Task&, const PeerIdentity&, Slice) {
    ByteWriter out;
    out.i16(own.level);
    out.u64(own.incarnation);
    return Result<Chain>(Chain{Slice(out.view())});
  });
}

void FormatSurvey::run(Task& task, Controller& controller, RaftDriver& driver) {
  const auto is_behind = [&] {
    return feature_level(controller.image(), kFormatVersion) < own_.level;
  };
  for (Duration pause = kSurveyPauseMin; is_behind() && !task.cancelled();) {
    const RaftGroup* group = driver.find(kMetadataPartition);
    if (group == nullptr || !controller.is_leader()) {
      // A new leader applies an entry of its own, which wakes this fiber.
      (void)changed_.wait(task);
      continue;
    }
    if (const Result<> tried = try_to_raise(task, controller, group->configuration()); !tried)
      runtime_.log().debug("node", "the format level was not raised: {}", tried.error().text());
    if (is_behind()) (void)changed_.wait(task, runtime_.now() + pause);
    pause = std::min(pause * 2, kSurveyPauseMax);
  }
  finished_.set();
}

Result<FormatSupport> FormatSurvey::ask(Task& task, BrokerId broker) {
  if (broker == peers_.identity().replica.node) return own_;
  const Result<Slice> answer =
      peers_.call(task, broker, kFormatsService, {}, runtime_.now() + kSurveyTimeout);
  if (!answer && answer.error().code == Errc::kNotFound) return FormatSupport{};
  if (!answer) return std::unexpected(answer.error());
  ByteReader in(*answer);
  FormatSupport support;
  support.level = in.i16();
  support.incarnation = in.u64();
  // A later release may append fields.
  if (!in.ok())
    return fail(Errc::kCorrupt, "the response with a broker's format level is truncated");
  return support;
}

void FormatSurvey::note_laggard(BrokerId broker, std::string_view why) {
  Instant& at = warn_at_.try_emplace(broker, runtime_.now() + kLaggardWarningAfter).first->second;
  if (runtime_.now() < at) return;
  at = Instant::never();
  runtime_.log().warn("node",
                      "features such as transactions, compaction and share groups may be "
                      "unavailable until every broker supports {}={}. Broker {} {}",
                      kFormatVersion, own_.level, broker.value, why);
}

Result<> FormatSurvey::try_to_raise(Task& task, Controller& controller,
                                    const Configuration& members) {
  std::set<BrokerId> brokers;
  for (const ReplicaId& member : members.members()) brokers.insert(member.node);
  for (const auto& [id, broker] : controller.image().brokers()) brokers.insert(id);
  int16_t level = own_.level;
  for (const BrokerId id : brokers) {
    Result<FormatSupport> answer = ask(task, id);
    if (!answer) note_laggard(id, "does not answer: start it, or remove it from the cluster");
    const FormatSupport support = TRY(std::move(answer));
    if (support.level < own_.level)
      note_laggard(id, "runs an older release: upgrade it");
    else
      warn_at_.erase(id);
    answers_[id] = support;
    level = std::min(level, support.level);
  }
  if (level <= feature_level(controller.image(), kFormatVersion)) return {};
  // The controller compares the answers with the brokers that are registered when it decides.
  const UpdateFeaturesCommand command{{{std::string(kFormatVersion), level}}};
  const ControllerReply reply =
      TRY(controller.submit(task, command, runtime_.now() + kSurveyTimeout));
  for (const ItemReply& item : reply.items)
    if (item.error != protocol::ErrorCode::kNone) return fail(Errc::kRefused, item.message);
  runtime_.log().info("node", "every broker supports {}={}: the cluster uses it from now on",
                      kFormatVersion, level);
  return {};
}

}  // namespace taffrail
