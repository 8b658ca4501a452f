#include "record/subject_ids.h"

#include "base/crc32c.h"

namespace taffrail {

size_t SubjectIds::bucket_of(std::string_view subject) {
  return crc32c(as_bytes(subject)) % kBuckets;
}

SubjectIds::Ids SubjectIds::find(std::string_view subject) const {
  const BySubject* bucket = buckets_[bucket_of(subject)].get();
  if (bucket == nullptr) return nullptr;
  const auto it = bucket->find(subject);
  return it == bucket->end() ? nullptr : it->second;
}

SubjectIds SubjectIds::with(const BySubject& changes) const {
  SubjectIds changed = *this;
  std::array<BySubject*, kBuckets> copies = {};
  for (const auto& [subject, ids] : changes) {
    const size_t at = bucket_of(subject);
    if (copies[at] == nullptr) {
      auto copy = std::make_shared<BySubject>(buckets_[at] ? *buckets_[at] : BySubject());
      copies[at] = copy.get();
      changed.buckets_[at] = std::move(copy);
    }
    if (ids == nullptr)
      copies[at]->erase(subject);
    else
      copies[at]->insert_or_assign(subject, ids);
  }
  return changed;
}

}  // namespace taffrail
