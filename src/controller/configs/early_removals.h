// Removals of values for all brokers that must wait until every broker is upgraded.
//
// A broker before version 0.3 has no static configs (controller/configs/config_layers.h). Where a
// newer one falls back on its static value, the old one falls back on the default, and deletes by
// that on all replicas. So below format level 3, a value for all brokers that decides deletion is
// not removed if a static value other than the default would take its place. A broker knows only
// its own static configs, so both the one that receives the request and the controller check it.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "controller/commands.h"
#include "controller/image/cluster_image.h"

namespace taffrail {

class EarlyRemovals {
 public:
  /// Finds them in `command`, which must outlive this object.
  EarlyRemovals(const ClusterImage& image, const ConfigMap& statics,
                const ControllerCommand& command);

  /// The command without any change to a resource that is refused.
  const ControllerCommand& rest() const { return rest_ ? *rest_ : command_; }
  /// Puts the refusals into the reply to rest().
  void refuse_in(ControllerReply& reply) const;

 private:
  const ControllerCommand& command_;
  std::optional<ControllerCommand> rest_;
  std::map<size_t, std::string> refusals_;  ///< By the position of the resource.
};

}  // namespace taffrail
