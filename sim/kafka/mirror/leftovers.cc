// The trials in which something could stay behind at the source.
#include <algorithm>

#include "client/admin/group_admin.h"
#include "controller/controller.h"
#include "sim/kafka/mirror/trials.h"

namespace taffrail::sim::sites {

Result<> Trial::leave_behind() {
  using Story = Result<> (Trial::*)();
  constexpr Story kStories[] = {&Trial::commit_at_both, &Trial::go_on_committing, &Trial::trim_late,
                                &Trial::forget_producer, &Trial::keep_copy};
  if (sites_.replicas(at_) == 1 && c_.draws.hits(1, 2, "a managed source"))
    spec_.source += kAsManaged;
  TRY(create_source());
  return (this->*kStories[static_cast<size_t>(step_.amount) % std::size(kStories)])();
}

Result<> Trial::set_offset(Site site, const std::string& group, Offset offset) {
  return insist("set an offset", [&] {
    return client::GroupAdmin(c_.at(site))
        .set_offsets(c_.task, group, {{at(site), offset}}, soon());
  });
}

Result<Offset> Trial::offset_at(Site site, const std::string& group) {
  Offset found = kNoOffset;
  TRY(insist("read an offset", [&]() -> Result<> {
    auto offsets = TRY(client::GroupAdmin(c_.at(site)).committed(c_.task, group, soon()));
    if (offsets.contains(at(site))) found = offsets[at(site)].offset;
    return {};
  }));
  return found;
}

// A consumer starts once with the wrong address, and then goes on at the source.
Result<> Trial::commit_at_both() {
  const std::string group = name_ + "-stray";
  TRY(add_own());
  TRY(set_offset(to_, group, Offset(1)));
  TRY(set_offset(at_, group, Offset(3)));
  TRY(see_remark(MirrorRemark::Kind::kDiverged, group));
  admin::PromotionOptions options{.which = {name_}, .standstill = {}};
  TRY(insist("see a promotion refused", [&]() -> Result<> {
    const auto done = admin::promote_mirror(c_.task, c_.at(to_), options, c_.in(timeout()));
    if (done)
      object(violated("I-F3 planned promotion", "a promotion sets a group back by 2 records")
                 .about(subject::group(group)));
    return require(done || done.error().code == Errc::kRefused);
  }));
  ++history_.reached["promotions refused"];
  options.accepted = {"offsets:" + group};
  return promote(to_, options, {});
}

// The consumer assigns its own partitions, so its group has no members.
Result<> Trial::go_on_committing() {
  constexpr Duration kStill = 300_ms;
  constexpr int64_t kRecords = 40;
  const std::string group = name_ + "-assigned";
  TRY(write(source(), kRecords));
  TRY(add_own());
  struct Commits {
    std::vector<std::pair<Instant, Instant>> times;  // When each was sent and acknowledged.
    bool have_ended = false;
  };
  const auto commits = std::make_shared<Commits>();
  sites_.spawn("sites/consumer", [commits, group, site = at_, place = at(at_)](Client& c) {
    for (Offset next; next < Offset(kRecords) && c.sleep(30_ms); ++next) {
      const Instant sent = c.runtime.now();
      // A commit that took long may have been repeated, and its first attempt may still arrive.
      if (!client::GroupAdmin(c.at(site)).set_offsets(c.task, group, {{place, next}}, c.in(100_ms)))
        break;
      commits->times.emplace_back(sent, c.runtime.now());
    }
    commits->have_ended = true;
  });
  while (commits->times.empty() && !commits->have_ended) TRY(c_.sleep(10_ms));
  TRY(promote(to_, {.which = {name_}, .standstill = kStill}, {}));
  while (!commits->have_ended) TRY(c_.sleep(10_ms));
  const auto index = static_cast<size_t>(TRY(offset_at(to_, group)).value);
  if (index + 1 > 0 && index + 1 < commits->times.size() &&
      commits->times[index + 1].second - commits->times[index].first < kStill)
    object(
        violated("I-F3 planned promotion", "offset {} is promoted while its group goes on", index)
            .about(subject::group(group)));
  ++history_.reached["promotions beside a consumer without members"];
  return {};
}

// The judge compares the starts.
Result<> Trial::trim_late() {
  TRY(add_own());
  TRY(trim_source(Offset(2)));
  return end();
}

// The finding must outlast a restart, and a source that no longer answers.
Result<> Trial::forget_producer() {
  TRY(add_own());
  TRY(promote_own());
  TRY(write_keys("d"));
  TRY(insist("see a finding stored", [&] {
    const Controller* newest = sites_.cluster(to_).newest_controller();
    return require(newest != nullptr &&
                   newest->image().mirror_findings(name_).stranded.contains(name_));
  }));
  TRY(insist("see a removal refused", [&]() -> Result<> {
    const auto removed = admin::remove_mirror(c_.task, c_.at(to_), name_, c_.in(timeout()));
    if (removed)
      object(violated("I-F3 planned promotion", "{} is removed without a word of its lost record",
                      name_));
    return require(removed || removed.error().code == Errc::kRefused);
  }));
  ++history_.reached["stranded records reported"];
  (void)admin::remove_mirror(c_.task, c_.at(to_), name_, soon(), {"stranded:" + name_});
  return {};
}

// The operator keeps the copy of a deleted topic, and the mirror must go on as before.
Result<> Trial::keep_copy() {
  const std::string later = name_ + "-later";
  TRY(add_own());
  TRY(remove(*history_.find(at_, name_)));
  TRY(insist("see a copy stop", [&] { return require(log(to_).state.stop != MirrorStop::kNone); }));
  TRY(insist("keep a copy", [&]() -> Result<> {
    const MirrorReply seen = TRY(admin::describe_mirrors(c_.task, c_.at(to_), name_, c_.in(3_s)));
    TRY(require(seen.partitions.at(0).state.stop != MirrorStop::kNone ||
                seen.topics.at(0).mirror.role == MirrorRole::kWritable));
    TRY(admin::promote_mirror(c_.task, c_.at(to_),
                              {.which = {name_, name_}, .is_forced = true, .accepts_gap = true},
                              c_.in(timeout())));
    return {};
  }));
  TRY(create(later));
  TRY(insist("see a later topic copied", [&] { return require(history_.find(to_, later)); }));
  ++history_.reached["copies kept"];
  return end();
}

}  // namespace taffrail::sim::sites
