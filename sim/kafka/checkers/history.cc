#include "sim/kafka/checkers/history.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"

namespace taffrail {
namespace {

std::string name(const HistoryKey& key) { return fmt::format("{}-{}", key.first, key.second); }

Subject offset_in(const HistoryKey& key, Offset offset) {
  return subject::offsets(name(key), offset.value, offset.value);
}

Violation with_poll(Violation violation, const History::Poll& poll, Offset about) {
  return std::move(violation)
      .about(offset_in(poll.at, about))
      .seen(reader_name(poll.reader),
            fmt::format("fetches from offset {} of {}, and gets {} records, the next offset {} and "
                        "the high watermark {}",
                        poll.from.value, name(poll.at), poll.records.size(), poll.next.value,
                        poll.high_watermark.value),
            poll.when);
}

}  // namespace

Subject record_subject(uint64_t id) { return {"record", std::to_string(id)}; }
std::string writer_name(uint32_t writer) { return fmt::format("writer {}", writer); }
std::string reader_name(uint32_t reader) { return fmt::format("reader {}", reader); }

Violation History::with_answer(Violation violation, uint64_t id) const {
  const Send& send = sends_.at(id);
  if (send.offset >= Offset(0)) violation.subjects.push_back(offset_in(send.to, send.offset));
  return std::move(violation)
      .about(record_subject(id))
      .about(subject::log(name(send.to)))
      .seen(writer_name(send.writer),
            send.outcome == Outcome::kAcked
                ? fmt::format("is told that record {} is at offset {} of {}", id, send.offset.value,
                              name(send.to))
                : fmt::format("is told that record {} was not written to {}", id, name(send.to)),
            send.acked_at);
}

Violation History::with_final(Violation violation, const HistoryKey& at, Offset offset) const {
  const Final& final = finals_.at(at);
  const auto there = std::ranges::find(final.records, offset, &Seen::offset);
  return std::move(violation)
      .about(offset_in(at, offset))
      .seen("last reader",
            fmt::format(
                "finds {} at offset {} of {}, which starts at {} and ends before {}",
                there == final.records.end() ? "no record" : fmt::format("record {}", there->id),
                offset.value, name(at), final.log_start.value, final.end.value),
            final.when);
}

Violation History::with_claim(Violation violation, const HistoryKey& at, Offset offset,
                              uint64_t id) const {
  if (const auto send = sends_.find(id); send != sends_.end() && send->second.to == at &&
                                         send->second.outcome == Outcome::kAcked &&
                                         send->second.offset == offset)
    return with_answer(std::move(violation), id);
  for (const Poll& poll : polls_)
    for (const Seen& seen : poll.records)
      if (seen.id == id && seen.offset == offset && poll.at == at)
        return std::move(violation)
            .about(offset_in(at, offset))
            .seen(reader_name(poll.reader),
                  fmt::format("reads record {} at offset {} of {}", id, offset.value, name(at)),
                  poll.when);
  return with_final(std::move(violation), at, offset);
}

void History::sent(uint64_t id, uint32_t writer, const HistoryKey& to) {
  const auto [it, fresh] = sends_.emplace(id, Send{writer, to, next_order_[{writer, to}]++});
  CHECK(fresh, "ids are unique over a history");
}

void History::settled(uint64_t id, Outcome outcome, Offset offset, Instant at) {
  Send& send = sends_.at(id);
  send.outcome = outcome;
  send.offset = offset;
  send.acked_at = at;
}

void History::final_read(const HistoryKey& at, std::vector<Seen> records, Offset log_start,
                         Offset end, std::optional<Instant> when) {
  finals_[at] = {std::move(records), log_start, end, when};
}

size_t History::count(Outcome outcome) const {
  return static_cast<size_t>(std::count_if(
      sends_.begin(), sends_.end(), [&](const auto& s) { return s.second.outcome == outcome; }));
}

WriterPromise History::promise_of(uint64_t id) const {
  const auto send = sends_.find(id);
  if (send == sends_.end()) return {};
  const auto promise = promises_.find(send->second.writer);
  return promise == promises_.end() ? WriterPromise{} : promise->second;
}

bool History::is_excused(uint64_t id, const Send& send) const {
  const auto loss = losses_.find(id);
  return loss != losses_.end() && loss->second.is_excused && send.outcome == Outcome::kAcked &&
         send.offset == loss->second.offset;
}

size_t History::excused_losses() const {
  return static_cast<size_t>(std::ranges::count_if(
      sends_, [this](const auto& send) { return is_excused(send.first, send.second); }));
}

// A lost batch leaves a gap in the sequences of its producer. The gap ends with the producer's
// epoch, which it has left once a later record is stored. A replay of the lost request may fill the
// gap, but the batches that were refused before it stay refused, and leave a gap of their own.
bool History::follows_excused_loss(uint64_t id) const {
  const Send& later = sends_.at(id);
  std::map<uint64_t, bool> is_lost;
  for (const auto& [other, send] : sends_)
    if (send.writer == later.writer && send.to == later.to && send.order < later.order &&
        send.outcome == Outcome::kAcked) {
      const auto lost = losses_.find(other);
      is_lost[send.order] = lost != losses_.end() && lost->second.offset == send.offset;
    }
  return !is_lost.empty() && is_lost.rbegin()->second;
}

std::map<HistoryKey, std::map<Offset, std::set<uint64_t>>> History::all_claims() const {
  std::map<HistoryKey, std::map<Offset, std::set<uint64_t>>> claims;
  for (const auto& [id, send] : sends_)
    // What acks=1 acknowledged may be lost with its leader, and its offset be used again.
    if (send.outcome == Outcome::kAcked && send.offset >= Offset(0) && promise_of(id).acks_all &&
        !is_excused(id, send))
      claims[send.to][send.offset].insert(id);
  for (const Poll& poll : polls_)
    for (const Seen& seen : poll.records) claims[poll.at][seen.offset].insert(seen.id);
  for (const auto& [key, final] : finals_)
    for (const Seen& seen : final.records) claims[key][seen.offset].insert(seen.id);
  return claims;
}

// inconsistent-offsets (I-D2): one offset, two values. duplicate (I-T5): one value, two offsets.
void History::check_offsets(std::vector<Violation>& out) const {
  for (const auto& [key, offsets] : all_claims()) {
    std::map<uint64_t, Offset> first_at;
    for (const auto& [offset, ids] : offsets) {
      if (ids.size() > 1)
        out.push_back(with_claim(
            with_claim(
                violated("inconsistent-offsets", "{} offset {} holds record {} and record {}",
                         name(key), offset.value, *ids.begin(), *ids.rbegin()),
                key, offset, *ids.begin()),
            key, offset, *ids.rbegin()));
      for (const uint64_t id : ids) {
        const auto [it, fresh] = first_at.emplace(id, offset);
        if (!fresh && promise_of(id).idempotent)
          out.push_back(with_claim(
              with_claim(violated("duplicate", "record {} is in {} at offset {} and at {}", id,
                                  name(key), it->second.value, offset.value),
                         key, it->second, id),
              key, offset, id));
      }
    }
  }
}

// G1a: a read of what was said to have failed. phantom: a read of what nobody sent, or sent
// elsewhere (I-N2). poll-skip, nonmonotonic-poll (I-D9): one reader, one position to the next.
void History::check_reads(std::vector<Violation>& out) const {
  const auto look = [&](const HistoryKey& at, const Seen& seen) {
    const auto send = sends_.find(seen.id);
    if (send == sends_.end()) {
      out.push_back(
          with_claim(violated("phantom", "{} offset {} holds record {}, which nobody sent",
                              name(at), seen.offset.value, seen.id),
                     at, seen.offset, seen.id));
    } else if (send->second.to != at) {
      out.push_back(
          with_claim(violated("phantom", "record {} was sent to {} and read from {} at {} (I-D7)",
                              seen.id, name(send->second.to), name(at), seen.offset.value),
                     at, seen.offset, seen.id));
    } else if (send->second.outcome == Outcome::kFailed) {
      out.push_back(with_claim(
          with_answer(
              violated("G1a", "{} offset {} holds record {}, whose writer was told that it failed",
                       name(at), seen.offset.value, seen.id),
              seen.id),
          at, seen.offset, seen.id));
    }
  };
  std::map<std::pair<uint32_t, HistoryKey>, Offset> position;
  for (const Poll& poll : polls_) {
    const auto place = std::pair(poll.reader, poll.at);
    if (poll.from == kNoOffset) {
      position.erase(place);
      continue;
    }
    if (const auto last = position.find(place); last != position.end() && last->second != poll.from)
      out.push_back(with_poll(violated(last->second < poll.from ? "poll-skip" : "nonmonotonic-poll",
                                       "reader {} of {} went on at {} after {}", poll.reader,
                                       name(poll.at), poll.from.value, last->second.value),
                              poll, last->second));
    position[place] = poll.next;
    Offset before = poll.from - 1;
    for (const Seen& seen : poll.records) {
      if (seen.offset <= before || seen.offset >= poll.next)
        out.push_back(with_poll(
            violated("int-nonmonotonic-poll", "reader {} of {} was given {} after {} in [{}, {})",
                     poll.reader, name(poll.at), seen.offset.value, before.value, poll.from.value,
                     poll.next.value),
            poll, seen.offset));
      before = seen.offset;
      look(poll.at, seen);
      if (seen.offset >= poll.high_watermark)
        out.push_back(with_poll(
            violated("early-read",
                     "reader {} of {} was given {}, above the watermark {} of the "
                     "same answer (I-D3)",
                     poll.reader, name(poll.at), seen.offset.value, poll.high_watermark.value),
            poll, seen.offset));
    }
  }
  for (const auto& [key, final] : finals_)
    for (const Seen& seen : final.records) look(key, seen);
}

// lost-write (I-D1) and unseen: acknowledged, and not there at the end. regress (I-D4): seen, and
// not there at the end. out-of-range (I-D8): told to be out of a range that it was in. poll-skip
// against what is there (I-D9). wrong-ack (I-T9): acknowledged at an offset where it is not.
void History::check_final(std::vector<Violation>& out) const {
  for (const uint64_t id : out_of_order_)
    if (promise_of(id).idempotent && !follows_excused_loss(id))
      out.push_back(
          with_answer(violated("out-of-order",
                               "record {} was refused for its sequence by {}, and nothing "
                               "before it is missing (I-T5)",
                               id, name(sends_.at(id).to)),
                      id));
  for (const auto& [key, before] : deleted_)
    if (const auto final = finals_.find(key);
        final != finals_.end() && final->second.log_start < before)
      out.push_back(with_final(violated("lost-delete",
                                        "the deletion of the offsets below {} of {} was "
                                        "acknowledged, but the log starts at {}",
                                        before.value, name(key), final->second.log_start.value),
                               key, before - 1));
  for (const auto& [key, final] : finals_) {
    std::map<uint64_t, Offset> at;
    for (const Seen& seen : final.records) at.emplace(seen.id, seen.offset);
    for (const auto& [id, send] : sends_) {
      if (send.to != key || send.outcome != Outcome::kAcked || !promise_of(id).acks_all) continue;
      if (is_excused(id, send)) continue;
      if (send.offset >= Offset(0) && send.offset < final.log_start)
        continue;  // Retention took it.
      const auto found = at.find(id);
      if (found == at.end()) {
        if (send.offset == kNoOffset && final.log_start > Offset(0)) continue;
        out.push_back(with_final(
            with_answer(
                violated("lost-write",
                         "record {} was acknowledged at offset {} of {}, and is not in the log", id,
                         send.offset.value, name(key)),
                id),
            key, send.offset));
      } else if (send.offset != kNoOffset && found->second != send.offset &&
                 promise_of(id).idempotent) {
        out.push_back(with_final(
            with_answer(
                violated("wrong-ack", "record {} was acknowledged at {} of {} and is at {} (I-T9)",
                         id, send.offset.value, name(key), found->second.value),
                id),
            key, found->second));
      }
    }
    check_polls(key, final, out);
  }
}

void History::check_polls(const HistoryKey& key, const Final& final,
                          std::vector<Violation>& out) const {
  std::map<Offset, uint64_t> by_offset;
  for (const Seen& seen : final.records) by_offset[seen.offset] = seen.id;
  Offset told_to_be_there;  // The highest high watermark that any reader has seen.
  for (const Poll& poll : polls_) {
    if (poll.at != key) continue;
    told_to_be_there = std::max(told_to_be_there, poll.high_watermark);
    if (poll.from == kNoOffset) {
      if (poll.next != kNoOffset && poll.next >= final.log_start && poll.next <= told_to_be_there)
        out.push_back(violated("out-of-range",
                               "reader {} of {} was told that {} is not there; the log "
                               "begins at {}, and {} "
                               "was committed (I-D8)",
                               poll.reader, name(key), poll.next.value, final.log_start.value,
                               told_to_be_there.value)
                          .about(offset_in(key, poll.next)));
      continue;
    }
    if (poll.next > final.end)
      out.push_back(with_final(
          with_poll(violated("regress", "reader {} of {} came to {}, and the log ends at {} (I-D4)",
                             poll.reader, name(key), poll.next.value, final.end.value),
                    poll, poll.next - 1),
          key, poll.next - 1));
    // Every record that is there between two positions of a reader was given to it.
    auto expected = by_offset.lower_bound(std::max(poll.from, final.log_start));
    for (const Seen& seen : poll.records) {
      if (seen.offset < final.log_start) continue;
      if (expected != by_offset.end() && expected->first < seen.offset &&
          expected->first < poll.next)
        out.push_back(with_final(
            with_poll(violated("poll-skip", "reader {} of {} was not given record {} at {}",
                               poll.reader, name(key), expected->second, expected->first.value),
                      poll, expected->first),
            key, expected->first));
      expected = by_offset.upper_bound(seen.offset);
      if (!by_offset.contains(seen.offset))
        out.push_back(with_final(
            with_poll(violated("regress",
                               "reader {} of {} was given record {} at {}, and it is not there "
                               "any more (I-D4)",
                               poll.reader, name(key), seen.id, seen.offset.value),
                      poll, seen.offset),
            key, seen.offset));
    }
    if (expected != by_offset.end() && expected->first < poll.next)
      out.push_back(with_final(
          with_poll(violated("poll-skip", "reader {} of {} went past record {} at {}", poll.reader,
                             name(key), expected->second, expected->first.value),
                    poll, expected->first),
          key, expected->first));
  }
}

// nonmonotonic-send: an idempotent writer's acknowledged records stand in the order in which it
// sent them.
void History::check_order(std::vector<Violation>& out) const {
  std::map<std::pair<uint32_t, HistoryKey>,
           std::vector<std::pair<uint64_t, std::pair<Offset, uint64_t>>>>
      acked;
  for (const auto& [id, send] : sends_)
    if (send.outcome == Outcome::kAcked && send.offset >= Offset(0) && promise_of(id).idempotent &&
        !is_excused(id, send))
      acked[{send.writer, send.to}].push_back({send.order, {send.offset, id}});
  for (auto& [writer, list] : acked) {
    std::sort(list.begin(), list.end());
    for (size_t i = 1; i < list.size(); ++i)
      if (list[i].second.first <= list[i - 1].second.first)
        out.push_back(with_answer(
            with_answer(
                violated("nonmonotonic-send",
                         "writer {} sent record {} before record {} to {}, and they stand at "
                         "{} and {}",
                         writer.first, list[i - 1].second.second, list[i].second.second,
                         name(writer.second), list[i - 1].second.first.value,
                         list[i].second.first.value),
                list[i - 1].second.second),
            list[i].second.second));
  }
}

std::vector<Violation> History::check(bool complete) const {
  std::vector<Violation> out;
  check_offsets(out);
  check_reads(out);
  check_order(out);
  if (complete) check_final(out);
  return out;
}

}  // namespace taffrail
