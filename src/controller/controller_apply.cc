// Group 0's log on this broker: what is committed becomes the image, and the image becomes
// snapshots.
#include <fmt/core.h>

#include <algorithm>

#include "consensus/driver/salvage.h"
#include "controller/controller_state.h"
#include "controller/describe.h"
#include "controller/image/encoding.h"
#include "controller/image/rewinds.h"
#include "runtime/limit.h"

namespace taffrail {
namespace {

const NoteKind kNoteApplyMetadata("controller.apply");

constexpr uint8_t kSnapshotFormat = 1;
constexpr Duration kReadRetry = 1_s;
constexpr size_t kTermRunsMax = 1024;

// The image and the membership at its index. A replica that installs the snapshot has no earlier
// entry to learn the membership from.
struct StateSnapshot {
  Configuration configuration;
  ClusterImage image;
};

Slice encode_snapshot(const Configuration& configuration, const ClusterImage& image) {
  ByteWriter out;
  out.u8(kSnapshotFormat);
  write_configuration(out, configuration);
  out.sized(image.encode().view());
  return Slice(out.view());
}

Result<StateSnapshot> decode_snapshot(ByteView bytes) {
  ByteReader in(bytes);
  TRY(read_format(in, kSnapshotFormat, "metadata snapshot"));
  StateSnapshot snapshot;
  snapshot.configuration = TRY(read_configuration(in));
  const ByteView encoded = in.sized();
  if (!in.done()) return fail(Errc::kCorrupt, "metadata snapshot: truncated or too long");
  snapshot.image = TRY(ClusterImage::decode(encoded));
  return snapshot;
}

Result<> replay_entry(ClusterImage& image, const Entry& entry) {
  if (entry.meta.kind != EntryKind::kCommand) return {};
  const std::vector<MetadataRecord> records = TRY(decode_records(entry.payload));
  for (const MetadataRecord& record : records)
    if (!image.apply(record, entry.meta.index))
      return fail(Errc::kRefused, fmt::format("entry {} does not fit the metadata before it",
                                              entry.meta.index.value));
  return {};
}

struct SalvagedImage {
  ClusterImage image;
  EntryId last;
};

bool deletes_topic(const Entry& entry) {
  if (entry.meta.kind != EntryKind::kCommand) return false;
  const Result<std::vector<MetadataRecord>> records = decode_records(entry.payload);
  return records && std::ranges::any_of(*records, [](const MetadataRecord& record) {
           return std::holds_alternative<DeleteTopic>(record);
         });
}

// Entries without proof may be of two histories, so the result ends before one that does not fit.
// It also ends before a deletion that no later entry proves, which may have been a deposed leader's
// failed request. An entry is proven if it has the term of the committed `prefix`, or follows it.
Result<SalvagedImage> extend_snapshot(Task& task, Salvage& salvage, const OlderSnapshot& older,
                                      EntryId prefix) {
  Result<StateSnapshot> start = decode_snapshot(older.state);
  if (!start)
    return fail(start.error(), fmt::format("cannot read broker {}'s snapshot", older.node.value));
  ClusterImage trial = start->image;
  std::vector<Entry> held_back;
  for (SalvagedImage out{std::move(start->image), older.last};;) {
    const std::vector<Entry> entries =
        TRY(salvage.read_after(task, held_back.empty() ? out.last : held_back.back().meta.id()));
    for (const Entry& entry : entries) {
      const Result<> fits = replay_entry(trial, entry);
      if (!fits && fits.error().code == Errc::kRefused) return out;
      held_back.push_back(entry);
      const bool is_proven = entry.meta.term == prefix.term || entry.meta.index > prefix.index;
      if (!is_proven && deletes_topic(held_back.front())) continue;
      for (const Entry& taken : std::exchange(held_back, {})) TRY(replay_entry(out.image, taken));
      out.last = entry.meta.id();
    }
    if (entries.empty()) return out;
  }
}

// The leader reports the loss later, and may fail first. So the image itself has to tell every node
// that its retention and its rules may be out of date.
void mark_loss(ClusterImage& image, LogIndex index) {
  (void)image.apply(SetConfigs{{}, configs_after_rewind(image, /*is_loss=*/true)}, index);
}

Result<> install_image(Task& task, Log& log, EntryId last, const Configuration& members,
                       Slice state) {
  const Entry membership{{last.index, last.term, EntryKind::kConfig, log.start_offset()},
                         encode_configuration(members)};
  return log.install_snapshot(task, Snapshot{last, log.start_offset(), std::move(state)},
                              log.start_offset(), membership);
}

// Whether other replicas may hold this log's data. Undecodable memberships are ignored.
bool has_others(const Log& log, const Configuration& voters, const ReplicaId& self) {
  std::vector<ReplicaId> known = voters.members();
  for (const Entry& entry : log.configs())
    if (const Result<Configuration> configuration = decode_configuration(entry.payload))
      for (const ReplicaId& member : configuration->members()) known.push_back(member);
  return std::any_of(known.begin(), known.end(),
                     [&](const ReplicaId& member) { return member != self; });
}

}  // namespace

Result<> Controller::State::load(Task& task, const Configuration& voters) {
  const std::optional<EntryId> saved = log.snapshot().id();
  const bool whole = log.prefix().index == LogIndex(0);
  if (!saved && whole) return {};
  Result<Snapshot> snapshot =
      fail(Errc::kCorrupt,
           fmt::format(
               "the metadata log begins after entry {}, and no snapshot covers the earlier entries",
               log.prefix().index.value));
  if (saved && saved->index >= log.prefix().index) snapshot = log.snapshot().read(task);
  Result<StateSnapshot> state =
      snapshot ? decode_snapshot(snapshot->state) : std::unexpected(snapshot.error());
  if (state) {
    // I-S20: an image cannot be cut, but it holds all that the lost entries did. So the log goes on
    // after it, and no other entry gets their indexes.
    if (!reaches(log.last(), snapshot->last))
      TRY(install_image(task, log, snapshot->last, state->configuration, snapshot->state));
    image = std::move(state->image);
    changes.forget_up_to(snapshot->last.index);
    note_applied(snapshot->last);
    return {};
  }
  if (state.error().code != Errc::kCorrupt) return std::unexpected(state.error());
  // The snapshot is optional while the log is complete. Otherwise peers must supply it.
  if (!whole && !has_others(log, voters, driver.self()) && !driver.options().unclean)
    return fail(Errc::kCorrupt,
                fmt::format("{}. Restore a backup, or start with --unclean, which discards the "
                            "cluster's metadata and keeps the logs of its topics",
                            state.error().message));
  image_missing = !whole;
  runtime.log().error("controller", "{}; {}", state.error().text(),
                      whole ? "the log is replayed from its start"
                            : "requesting a snapshot from the metadata leader");
  return {};
}

void Controller::State::fetch_image(Task& task, const Configuration& voters) {
  while (image_missing && group != nullptr) {
    Result<std::pair<EntryId, Slice>> theirs =
        driver.ask_for_snapshot(task, kMetadataPartition, log, voters);
    if (!image_missing) return;  // Raft had one sent meanwhile.
    // The snapshot must reach our log's start. The leader's advances with its log, as ours does.
    if (theirs && theirs->first.index < log.prefix().index)
      theirs = fail(Errc::kUnavailable, fmt::format("the leader's snapshot reaches only entry {}",
                                                    theirs->first.index.value));
    // I-S20. The term also rules out the image of a replica that an unclean election left out.
    if (theirs && log.term_at(theirs->first.index) != theirs->first.term)
      theirs = fail(Errc::kUnavailable, "this replica does not have the snapshot's last entry yet");
    Result<StateSnapshot> state =
        theirs ? decode_snapshot(theirs->second) : std::unexpected(theirs.error());
    if (state) {
      take_image(std::move(state->image), theirs->first);
      runtime.log().info("controller",
                         "restored the metadata up to entry {} from another node's snapshot",
                         applied.index.value);
      return;
    }
    runtime.log().debug("controller", "could not fetch a metadata snapshot: {}",
                        state.error().text());
    if (!runtime.sleep_for(task, kReadRetry)) return;
  }
}

void Controller::State::take_image(ClusterImage theirs, EntryId last) {
  image = std::move(theirs);
  speculative.reset();  // It may hold changes that an unclean election has given up.
  changes.forget_up_to(last.index);
  if (image_missing && group != nullptr) group->stand_by(false);
  image_missing = false;
  note_applied(last);
  committed = std::max(committed, last.index);
  commit_moved.notify_all();
  changed.notify_all();
  if (self.on_applied) self.on_applied(nullptr);
}

std::optional<ClusterImage> Controller::replay(Task& task) const {
  State& s = *state_;
  const LogIndex end = s.applied.index;
  if (s.log.first_index() > LogIndex(1)) return std::nullopt;
  ClusterImage image;
  for (LogIndex next(1); next <= end;) {
    const Result<std::vector<Entry>> entries = s.log.read_entries(task, next, 1_MiB, 1024);
    if (!entries || entries->empty() || s.applied.index != end) return std::nullopt;
    for (const Entry& entry : *entries) {
      if (entry.meta.index > end) break;
      next = entry.meta.index + 1;
      if (!replay_entry(image, entry)) return std::nullopt;
    }
  }
  return image;
}

// Skips unreadable or undecodable entries, which are reported elsewhere.
Result<> Controller::State::read_tail_addresses(Task& task) {
  for (LogIndex next = std::max(applied.index + 1, log.first_index());
       group != nullptr && next <= log.last_index();) {
    const Result<std::vector<Entry>> entries = log.read_entries(task, next, 1_MiB, 1024);
    if (!entries && entries.error().code == Errc::kCancelled) return fail(Errc::kCancelled);
    if (!entries || entries->empty()) break;
    for (const Entry& entry : *entries) {
      next = entry.meta.index + 1;
      if (entry.meta.kind != EntryKind::kCommand) continue;
      const Result<std::vector<MetadataRecord>> records = decode_records(entry.payload);
      if (!records) continue;
      for (const MetadataRecord& record : *records)
        if (const auto* registered = std::get_if<RegisterBroker>(&record))
          ahead[registered->broker.replica.node] = registered->broker.internal;
    }
  }
  return {};
}

void Controller::State::on_commit(LogIndex index, Offset) {
  committed = std::max(committed, index);
  commit_moved.notify_all();
}

void Controller::State::run_applier(Task& task) {
  std::string reported;
  while (group != nullptr) {
    if (const Result<> done = apply_committed(task); !done) {
      if (done.error().code == Errc::kCancelled) return;
      if (std::string why = done.error().text(); why != reported) {
        runtime.log().error("controller", "the metadata log cannot be read: {}", why);
        reported = std::move(why);
      }
      (void)commit_moved.wait(task, runtime.now() + kReadRetry);
      if (task.cancelled()) return;
      continue;
    }
    if (group == nullptr || (applied.index < committed && !image_missing)) continue;
    if (!commit_moved.wait(task)) return;
  }
}

// Up to what is committed now. Errors: as Log::read_entries.
Result<> Controller::State::apply_committed(Task& task) {
  while (group != nullptr && !image_missing && applied.index < committed) {
    const LogIndex from = applied.index + 1;
    const Result<std::vector<Entry>> entries =
        log.read_entries(task, from, 1_MiB, drawn_limit(runtime, "log.reads", 1024, 1));
    if (!entries && entries.error().code == Errc::kOutOfRange) {
      // A snapshot took the log's front while this read it: its state is here, or about to be.
      if (applied.index + 1 != from) continue;
      if (from < log.first_index()) {
        TRY(changed.wait(task));
        continue;
      }
    }
    if (!entries) return std::unexpected(entries.error());
    for (const Entry& entry : *entries) {
      if (entry.meta.index <= applied.index) continue;
      if (entry.meta.index > committed || entry.meta.index != applied.index + 1) break;
      if (!apply(entry)) return {};
      changed.notify_all();
      if (self.on_applied) self.on_applied(&entry);
    }
    const LogIndex saved = log.snapshot().id() ? log.snapshot().id()->index : LogIndex(0);
    if (static_cast<uint64_t>(applied.index - saved) < options.snapshot_every) continue;
    if (const Result<> taken = take_snapshot(task); !taken) {
      if (taken.error().code == Errc::kCancelled) return taken;
      runtime.log().warn("controller", "could not save a metadata snapshot: {}",
                         taken.error().text());
    }
  }
  return {};
}

bool Controller::State::apply(const Entry& entry) {
  if (entry.meta.kind == EntryKind::kCommand) {
    const Result<std::vector<MetadataRecord>> records = decode_records(entry.payload);
    if (!records) {
      put_in_quarantine(
          fmt::format("entry {}: {}", entry.meta.index.value, records.error().text()));
      return false;
    }
    runtime.note(kNoteApplyMetadata, [&](Note& note) {
      const int64_t index = entry.meta.index.value;
      note.says("applies entry {} of {}: ", index, kMetadataPartition.text())
          .about(subject::entries(kMetadataPartition.text(), index, index));
      describe_records(note, image, *records);
    });
    for (size_t i = 0; i < records->size(); ++i) {
      changes.note(image, (*records)[i], entry.meta.index);
      if (runtime.fault_point("controller.few_changes")) changes.forget_up_to(entry.meta.index);
      if (image.apply((*records)[i], entry.meta.index)) continue;
      put_in_quarantine(fmt::format("record {1} of entry {0} contradicts the earlier metadata",
                                    entry.meta.index.value, i));
      return false;
    }
  }
  note_applied(entry.meta.id());
  return true;
}

void Controller::State::note_applied(EntryId id) {
  if (!applied_runs.empty() && applied_runs.back().term == id.term &&
      applied_runs.back().last + 1 == id.index) {
    applied_runs.back().last = id.index;
  } else {
    applied_runs.push_back({id.index, id.index, id.term});
    if (applied_runs.size() > kTermRunsMax) applied_runs.pop_front();
  }
  applied = id;
}

std::optional<Term> Controller::State::applied_term(LogIndex index) const {
  for (auto run = applied_runs.rbegin(); run != applied_runs.rend(); ++run)
    if (run->first <= index && index <= run->last) return run->term;
  return std::nullopt;
}

// Never a CHECK: entries come from other brokers, and this one may be the one that is right.
void Controller::State::put_in_quarantine(const std::string& why) {
  // The driver keeps the group, and so finds out whether another history is the cause.
  if (group != nullptr) group->put_in_quarantine("I-M2 what is committed applies", why);
  group = nullptr;
  speculative.reset();
  changed.notify_all();
}

// A member whose snapshot travels for longer than the log keeps its entries would be sent one
// snapshot after another.
bool Controller::State::is_needed_after_snapshot(LogIndex entry) {
  constexpr int64_t kKeptEntriesMax = 100'000;
  constexpr ByteCount kKeptBytesMax = 256_MiB;
  const std::set<ReplicaId> before = std::exchange(catching_up, {});
  for (const RaftGroup::MemberView& member : group->members())
    if (peers.connected(member.replica.node) && !member.replaced &&
        member.match < (before.contains(member.replica) ? entry : log.prefix().index))
      catching_up.insert(member.replica);
  return !catching_up.empty() && entry - log.prefix().index < kKeptEntriesMax &&
         log.payload_bytes() < kKeptBytesMax;
}

Result<> Controller::State::take_snapshot(Task& task) {
  // Held while it is written: the log takes one at a time.
  const Mutex::Lock lock = TRY(snapshotting.lock(task));
  if (group == nullptr) return fail(Errc::kUnavailable);
  const std::optional<EntryId> before = log.snapshot().id();
  if (before && before->index >= applied.index && !log.snapshot().damaged()) return {};
  const EntryId last = applied;
  const Slice state = encode_snapshot(group->raft().log().configuration_at(last.index), image);
  TRY(log.save_snapshot(task, Snapshot{last, log.start_offset(), state}));

  // Keep the entries after the previous snapshot: they serve a slightly late follower better. Also
  // keep entries that are not durable here, even if committed, and damaged ones, whose term is
  // unknown.
  if (group == nullptr || !before || before->index <= log.prefix().index) return {};
  if (before->index > group->raft().durable() || !log.term_at(before->index)) return {};
  if (is_needed_after_snapshot(before->index)) return {};
  TRY(log.set_log_start(log.start_offset(), before->index + 1));
  driver.dropped_prefix(kMetadataPartition, log.prefix().index);
  return {};
}

// A damaged snapshot can be rewritten from the image in memory.
void Controller::State::run_scrub(Task& task) {
  while (runtime.sleep_for(task, options.scrub_round)) {
    const Result<> good = log.snapshot().check(task);
    if (good || good.error().code != Errc::kCorrupt || image_missing) continue;
    const Result<> taken = take_snapshot(task);
    runtime.log().error(
        "controller", "{}; {}", good.error().text(),
        taken ? std::string("the snapshot was written again from memory")
              : fmt::format("could not write the snapshot again: {}", taken.error().text()));
  }
}

// The saved snapshot, not a fresh one: it has to be the same when it is offered and when it is
// fetched.
Result<std::pair<EntryId, Slice>> Controller::State::make_snapshot(Task& task) {
  const Caller caller(*this);
  if (stopping || group == nullptr) return fail(Errc::kUnavailable);
  if (image_missing) return fail(Errc::kNotLeader, std::string(wire_phrase::kDamagedSnapshot));
  // A follower is asked only for a repair, which its saved snapshot may be too old for.
  if (!log.snapshot().id() || group->role() != Role::kLeader) TRY(take_snapshot(task));
  Result<Snapshot> snapshot = log.snapshot().read(task);
  if (!snapshot && snapshot.error().code == Errc::kCorrupt) {
    // The snapshot is unusable, but its content is in memory: write a new one.
    runtime.log().error("controller", "{}; writing a new snapshot from memory",
                        snapshot.error().text());
    TRY(take_snapshot(task));
    snapshot = log.snapshot().read(task);
    if (!snapshot && group != nullptr)
      return std::pair{applied,
                       encode_snapshot(group->raft().log().configuration_at(applied.index), image)};
  }
  Snapshot saved = TRY(std::move(snapshot));
  return std::pair{saved.last, std::move(saved.state)};
}

Result<> Controller::State::on_snapshot(Task& task, EntryId last, const Configuration& members,
                                        Slice state) {
  const Caller caller(*this);
  if (stopping || group == nullptr) return fail(Errc::kUnavailable);
  StateSnapshot snapshot = TRY(decode_snapshot(state));
  {
    const Mutex::Lock lock = TRY(snapshotting.lock(task));
    TRY(install_image(task, log, last, members, std::move(state)));
  }
  // The applier may have come further meanwhile.
  if (last.index <= applied.index) return {};
  take_image(std::move(snapshot.image), last);
  return {};
}

bool Controller::State::may_replace_applied() const {
  return group != nullptr && !image_missing &&
         applied.index <= std::min(group->commit(), group->raft().durable());
}

Result<> Controller::State::begin_log_after(Task& task, EntryId last) {
  const Configuration members = group->raft().log().configuration_at(last.index);
  TRY(on_snapshot(task, last, members, encode_snapshot(members, image)));
  driver.dropped_prefix(kMetadataPartition, log.prefix().index);
  return {};
}

// Damaged entries that the image has applied are not needed, and other replicas can take the image.
void Controller::State::on_unrepaired(Task& task) {
  const auto holes = log.holes();
  if (holes.empty() || applied.index < holes.front().second - 1 || !may_replace_applied()) return;
  if (begin_log_after(task, applied))
    runtime.log().info(
        "controller",
        "a snapshot has replaced damaged entries of the metadata log; nothing is lost");
}

// Later records depend on earlier ones, so the metadata ends at the damage. The image up to there
// becomes the snapshot of the whole log. Terms and memberships stay, and no index is used twice.
Result<std::string> Controller::State::give_up(Task& task, Salvage& salvage) {
  const Caller caller(*this);
  const EntryId kept = applied;
  SalvagedImage salvaged{image, kept};
  if (image_missing) {
    const std::optional<OlderSnapshot> older = TRY(salvage.check_no_snapshot(task));
    if (older) salvaged = TRY(extend_snapshot(task, salvage, *older, log.prefix()));
  } else {
    const auto [first, end] = log.holes().front();
    const std::vector<Entry> intact = TRY(salvage.read_intact(task, first, end));
    if (!intact.empty()) {
      if (const std::optional<std::string> doubt = salvage.doubt_about_intact())
        runtime.log().warn("controller", "unclean election: entries {} to {} are kept, but {}",
                           first.value, intact.back().meta.index.value, *doubt);
      TRY(salvage.fill(task, intact));
      return std::string();
    }
    if (first <= applied.index && applied.index >= end - 1)
      return fail(Errc::kBusy, "the damage is being repaired");
    // A replica that has dropped the applied part of the hole may still have the rest.
    if (first <= applied.index && log.prefix().index < applied.index && may_replace_applied()) {
      TRY(begin_log_after(task, applied));
      return fail(Errc::kBusy, "the damage is being repaired");
    }
    if (applied.index + 1 < first) return fail(Errc::kBusy, "earlier entries are being applied");
  }
  // No loss is announced while a member may still bring a copy.
  TRY(salvage.check_final(task, log.last()));
  if (driver.before_metadata_loss) TRY(driver.before_metadata_loss(task));
  // An entry that was decided on the lost changes would survive the snapshot, and not fit it.
  const Mutex::Lock no_decisions = TRY(preparing.lock(task));
  const EntryId last = log.last();
  TRY(salvage.check_final(task, last));
  if (group == nullptr || applied != kept) return fail(Errc::kBusy, "the damage is being repaired");
  const Configuration members = group->raft().log().configuration_at(last.index);
  mark_loss(salvaged.image, last.index);
  TRY(on_snapshot(task, last, members, encode_snapshot(members, salvaged.image)));
  salvage.commit_snapshot(last, members);
  driver.dropped_prefix(kMetadataPartition, log.prefix().index);
  std::string lost =
      salvaged.last == last
          ? "the metadata was rebuilt from the logs of several nodes; no change is known to be lost"
          : fmt::format("the changes of the metadata in entries {} to {} are lost",
                        salvaged.last.index.value + 1, last.index.value);
  runtime.log().warn("controller", "unclean election: {}", lost);
  runtime.log().warn("controller",
                     "check users and access rules: revoked passwords and rights may be valid "
                     "again");
  return lost;
}

}  // namespace taffrail
