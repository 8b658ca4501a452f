#include "client/consumer/beginnings.h"

#include <algorithm>

namespace taffrail::client {
namespace {

constexpr std::string_view kBeginningsMagic = "TFB1";

}  // namespace

Result<> Beginnings::subscribe(Task& task, const std::vector<std::string>& topics,
                               Instant deadline) {
  topics_ = topics;
  std::ranges::sort(topics_);
  if (at_first_) return {};
  // Metadata that the caller has looked up already is nearer to the time of its subscription.
  std::vector<std::string> unknown = topics;
  std::erase_if(unknown, [this](const auto& name) { return cluster_.find_topic(name) != nullptr; });
  if (!unknown.empty()) TRY(cluster_.refresh(task, unknown, deadline));
  at_first_.emplace(cluster_).watch(topics_);
  return {};
}

TopicId Beginnings::id_of(const std::string& topic) const {
  const TopicView* view = cluster_.find_topic(topic);
  return view == nullptr ? TopicId() : view->id;
}

std::optional<Offset> Beginnings::find(const TopicPartition& at) const {
  if (at_first_ && at_first_->is_new(at) && std::ranges::binary_search(topics_, at.topic))
    return Offset(0);
  const auto topic = offsets_.find(id_of(at.topic));
  if (topic == offsets_.end() || !topic->second.contains(at.partition)) return std::nullopt;
  return topic->second.at(at.partition);
}

void Beginnings::remember(const TopicPartition& at, Offset began) {
  const Offset offset = find(at).value_or(began);
  if (const TopicId id = id_of(at.topic); offset != kNoOffset && !id.is_zero())
    offsets_[id][at.partition] = offset;
}

std::vector<TopicPartition> Beginnings::remembered() const {
  std::vector<TopicPartition> all;
  for (const std::string& name : topics_)
    if (const auto topic = offsets_.find(id_of(name)); topic != offsets_.end())
      for (const auto& [partition, offset] : topic->second) all.push_back({name, partition});
  return all;
}

void Beginnings::forget(const TopicPartition& at) {
  const auto topic = offsets_.find(id_of(at.topic));
  if (topic == offsets_.end()) return;
  topic->second.erase(at.partition);
  if (topic->second.empty()) offsets_.erase(topic);
}

StartAt Beginnings::start_of(const TopicPartition& at) const {
  const std::optional<Offset> offset = find(at);
  if (!offset) return StartAt::end();
  return *offset > Offset(0) ? StartAt::offset(*offset) : StartAt::start();
}

std::string Beginnings::encode(const std::vector<TopicPartition>& partitions) const {
  Offsets chosen;
  for (const TopicPartition& at : partitions)
    if (const std::optional<Offset> offset = find(at); offset && !id_of(at.topic).is_zero())
      chosen[id_of(at.topic)][at.partition] = *offset;
  if (chosen.empty()) return {};
  ByteWriter out;
  out.bytes(as_bytes(kBeginningsMagic));
  for (const auto& [id, offsets] : chosen) {
    out.u64(id.high);
    out.u64(id.low);
    out.u32(static_cast<uint32_t>(offsets.size()));
    for (const auto& [partition, offset] : offsets) {
      out.i32(partition);
      out.i64(offset.value);
    }
  }
  return out.take();
}

void Beginnings::merge(ByteView user_data) {
  ByteReader in(user_data);
  if (as_text(in.bytes(kBeginningsMagic.size())) != kBeginningsMagic) return;
  while (in.left() > 0) {
    const TopicId id{in.u64(), in.u64()};
    for (uint32_t left = in.u32(); left > 0; --left) {
      const int32_t partition = in.i32();
      const Offset offset(in.i64());
      if (!in.ok()) return;
      Offset& lowest = offsets_[id].try_emplace(partition, offset).first->second;
      lowest = std::min(lowest, offset);
    }
  }
}

}  // namespace taffrail::client
