#include "consensus/driver/contacts.h"

#include <algorithm>

namespace taffrail {

void ReplicaContacts::learn_disks(const PeerIdentity& from) {
  std::vector<DiskId>& known = disks_[from.replica.node];
  const std::vector<DiskId>& more = from.more_disks;
  if (known.size() == 1 + more.size() && known.front() == from.replica.disk &&
      std::equal(more.begin(), more.end(), known.begin() + 1))
    return;
  known = {from.replica.disk};
  known.insert(known.end(), more.begin(), more.end());
}

bool ReplicaContacts::is_replaced(const ReplicaId& replica) const {
  const auto known = disks_.find(replica.node);
  return known != disks_.end() &&
         std::find(known->second.begin(), known->second.end(), replica.disk) == known->second.end();
}

std::optional<Instant> ReplicaContacts::last_heard(BrokerId node) const {
  std::optional<Instant> last;
  for (auto it = heard_.lower_bound({node, {}}); it != heard_.end() && it->first.node == node; ++it)
    last = std::max(last.value_or(it->second), it->second);
  return last;
}

std::optional<Instant> ReplicaContacts::last_heard(const ReplicaId& replica) const {
  const auto it = heard_.find(replica);
  if (it == heard_.end()) return std::nullopt;
  return it->second;
}

void ReplicaContacts::forget(BrokerId node) {
  std::erase_if(heard_, [&](const auto& item) { return item.first.node == node; });
  disks_.erase(node);
}

}  // namespace taffrail
