#include "controller/roles.h"

namespace taffrail {

// No client's listener has an empty name. A registration thus states the role in a record that
// every format level has, and so before the first topic can be placed.
bool is_controller_only(const ClusterImage& image, BrokerId node) {
  const BrokerRecord* record = image.find_broker(node);
  return record != nullptr && record->listeners.contains("");
}

}  // namespace taffrail
