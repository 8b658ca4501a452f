// On whose behalf the registry is called. gateway::access_of() makes it from a request.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/units.h"
#include "registry/refusal.h"

namespace taffrail {
class Task;
}

namespace taffrail::registry {

/// Why a right is asked for.
enum class Asking : uint8_t {
  kToFilter,  ///< The request leaves out the subjects that are not allowed.
  kForAny,    ///< The request needs one of the subjects.
};

struct Access {
  using Subjects = std::vector<std::string>;

  Instant deadline;
  std::string user;    ///< Whose turns the call takes.
  std::string author;  ///< The principal to which stored bytes are charged; empty for none.
  /// Returns the subjects that the caller may read.
  std::function<Outcome<Subjects>(Task&, Subjects, Asking)> readable;
  /// Audits that the call is refused because the caller may not read this subject.
  std::function<void(const std::string& subject)> audit_refusal;
  /// Audits a change that is about to be written. Its names are escaped already.
  std::function<void(const std::string& what)> audit_change;
};

}  // namespace taffrail::registry
