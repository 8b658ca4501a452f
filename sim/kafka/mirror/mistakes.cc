// The trials in which the operator makes mistakes. Each must be refused or reported.
#include <algorithm>

#include "admin/inquiry.h"
#include "base/internal_topics.h"
#include "client/admin/access_admin.h"
#include "client/admin/config_admin.h"
#include "client/admin/group_admin.h"
#include "sim/kafka/mirror/trials.h"

namespace taffrail::sim::sites {
namespace {

MirrorRequest mirror_order(MirrorChange::Kind kind, MirrorRecord mirror,
                           std::vector<MirrorTopic> topics = {}) {
  return {.action = MirrorRequest::Action::kChange,
          .change = {kind, std::move(mirror), std::move(topics)}};
}

}  // namespace

Result<> Trial::make_mistakes() {
  vary_mirror(/*may_disguise=*/true);
  TRY(create_source());
  if (is_variant_) return take_names();
  TRY(give_bad_options());
  return give_bad_orders();
}

Result<> Trial::see_refused(std::string_view what, client::Cluster& by,
                            const MirrorRequest& request) {
  ++history_.reached["mistakes with mirrors"];
  return insist("see a mistake refused", [&]() -> Result<> {
    const auto reply = admin::ask_about_mirrors(c_.task, by, request, soon());
    if (reply) object(violated(history_.names.stuck, "the cluster accepts {}", what));
    return require(reply || !admin::is_temporary(reply.error()));
  });
}

Result<> Trial::see_obstacle(const MirrorSpec& spec, MirrorRemark::Kind kind) {
  return insist("see an obstacle listed", [&]() -> Result<> {
    const MirrorReply check = TRY(admin::check_mirror(c_.task, c_.at(to_), spec, c_.in(timeout())));
    return require(std::ranges::count(check.remarks, kind, &MirrorRemark::kind) > 0);
  });
}

Result<> Trial::see_remark(MirrorRemark::Kind kind, const std::string& subject) {
  return insist("see a remark", [&]() -> Result<> {
    const MirrorReply seen = TRY(admin::describe_mirrors(c_.task, c_.at(to_), name_, c_.in(3_s)));
    for (const MirrorRemark& remark : seen.mirrors.at(0).remarks)
      if (remark.kind == kind && remark.subject == subject) return {};
    return fail(Errc::kTimedOut, "nothing is said about " + subject);
  });
}

Result<> Trial::give_bad_options() {
  using enum MirrorRemark::Kind;
  TRY(see_obstacle({name_, "north"}, kSourceFailed));
  TRY(see_obstacle({name_, "../east"}, kSourceFailed));
  TRY(see_obstacle({name_, name_of(to_)}, kSourceFailed));
  TRY(see_obstacle({name_, spec_.source, name_, "", "", std::string(248, 'p')}, kNotCopied));
  if (!has_logins(sites_.scenario))
    TRY(see_obstacle({.name = name_, .source = spec_.source, .copies_access = true}, kNotCopied));
  const std::pair<const char*, MirrorSpec> mistakes[] = {
      {"a name with a space", {"a b", "s"}},
      {"an invalid pattern", {"m", "s", "("}},
      {"an internal prefix", {.name = "m", .source = "s", .prefix = "__"}},
      {"a negative rate", {.name = "m", .source = "s", .rate_bytes = -1}},
      {"rules with a prefix", {.name = "m", .source = "s", .prefix = "p", .copies_access = true}}};
  for (const auto& [what, spec] : mistakes)
    TRY(see_refused(what, c_.at(to_), mirror_order(MirrorChange::Kind::kAdd, {spec, {"other"}})));
  return {};
}

// A delayed attempt may arrive at any time, so the mirror stays as it is until the run ends.
Result<> Trial::give_bad_orders() {
  using enum MirrorChange::Kind;
  using Action = MirrorRequest::Action;
  TRY(add_own());
  TRY(see_obstacle({name_, name_of(to_)}, MirrorRemark::Kind::kSourceFailed));
  const Topic& copy = history_.topics[key_at(to_).topic];
  const MirrorTopic topic{copy.name, copy.id, 1, copy.mirror};
  const MirrorRequest append{.action = Action::kAppend, .partitions = {{.key = {copy.id, 0}}}};
  const std::pair<const char*, MirrorRequest> mistakes[] = {
      {"the removal of a mirror in use", mirror_order(kRemove, {spec_})},
      {"another source for a mirror in use", mirror_order(kAdd, {spec_, {"other"}})},
      {"an unknown mirror", mirror_order(kPause, {{"north"}})},
      {"an unknown mirror", {Action::kDescribe, "north"}},
      {"an unknown topic", mirror_order(kPause, {spec_}, {{}})},
      {"a topic that is named twice", mirror_order(kPause, {spec_}, {topic, topic})},
      {"a promotion that has not begun", mirror_order(kPromote, {spec_}, {topic})},
      {"the seal of a copy", mirror_order(kSeal, {}, {topic})},
      {"an undelete over a copy", mirror_order(kCreate, {}, {{copy.name, {}, 1}})},
      {"an undelete into a copy", append},
      {"a round of a client", mirror_order(kSync, {spec_})},
      {"a round of a client", {Action::kComplete}}};
  for (const auto& [what, request] : mistakes) TRY(see_refused(what, c_.at(to_), request));
  spec_.rate_bytes = 50'000;
  TRY(write_keys("d"));
  return add_own();
}

// Both sites use the same names for other things, and a forgotten program creates a topic.
Result<> Trial::take_names() {
  using enum MirrorRemark::Kind;
  const std::string queue = name_ + "-queue";
  const std::string mixed = name_ + "-mixed";
  TRY(add_own());
  TRY(see_obstacle({"second", spec_.source, name_, "", "", spec_.prefix}, kNameTaken));
  for (const std::string& group : {queue, mixed}) TRY(open_queue(to_, group, Offset(0)));
  TRY(insist("use the names at the source", [&]() -> Result<> {
    TRY(client::ConfigAdmin(c_.at(at_))
            .alter(c_.task, {protocol::ConfigResourceType::kGroup, queue},
                   {{"taffrail.share.filter", "key=a"}}, soon()));
    return client::GroupAdmin(c_.at(at_))
        .set_offsets(c_.task, mixed, {{at(at_), Offset(1)}}, soon());
  }));
  TRY(open_queue(at_, queue, Offset(2)));
  TRY(see_remark(kMovedGroup, queue));
  TRY(see_remark(kNotCopied, mixed));
  std::set<Offset> jobs = offsets_at(to_);
  TRY(work(to_, queue, jobs, 0));
  spec_.groups.clear();
  // Each step is repeated alone. Adding the mirror after its promotion would open it again.
  TRY(add_own());
  TRY(insist("promote without the groups", [&]() -> Result<> {
    const Instant deadline = c_.in(timeout());
    judge_.seals[name_] = false;
    TRY(admin::promote_mirror(c_.task, c_.at(to_), {.which = {name_}, .standstill = {}}, deadline));
    return {};
  }));
  TRY(see_obstacle(spec_, spec_.prefix.empty() ? kOutsideRounds : kNameTaken));
  TRY(create(name_ + "-late"));
  return see_remark(kSourceWritten, name_ + "-late");
}

// The source's login gets one right after the other, and the last one must be enough.
Result<> Trial::grant_rights() {
  using enum security::Operation;
  using Of = security::ResourceType;
  if (!has_logins(sites_.scenario)) return {};
  vary_mirror(/*may_disguise=*/true);
  TRY(create_source());
  client::Cluster plain_user(c_.runtime, sites_.login(to_, kFileUser));
  const Result<> refused =
      see_refused("an undelete without rights", plain_user, {MirrorRequest::Action::kAppend});
  plain_user.close(c_.task);
  TRY(refused);
  spec_.source += kAsApp;
  MirrorSpec with_rules = spec_;
  with_rules.copies_access = true;
  TRY(open_queue(at_, name_ + "-queue", Offset(1)));
  const security::Right rights[] = {{kDescribe, Of::kTopic, name_},
                                    {kDescribe, Of::kTopic, kOffsetsTopic},
                                    {kDescribe, Of::kCluster, "kafka-cluster"},
                                    {kDescribe, Of::kGroup, "*"},
                                    {kDescribeConfigs, Of::kTopic, name_},
                                    {kDescribeConfigs, Of::kCluster, "kafka-cluster"},
                                    {kDescribeConfigs, Of::kGroup, "*"},
                                    {kRead, Of::kTopic, name_}};
  for (const auto& [operation, type, name] : rights) {
    TRY(see_obstacle(with_rules, MirrorRemark::Kind::kMissingRight));
    const security::Rule rule{.type = type,
                              .name = std::string(name),
                              .principal = fmt::format("User:{}", kAppUser),
                              .operation = operation};
    TRY(insist("grant a right",
               [&] { return client::AccessAdmin(c_.at(at_)).add_rules(c_.task, {rule}, soon()); }));
  }
  TRY(add_own());
  ++history_.reached["mirrors with the least rights"];
  return end();
}

}  // namespace taffrail::sim::sites
