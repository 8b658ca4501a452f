// What an operator does when health or the balancer complains of stray logs.
#pragma once

#include "admin/trash.h"

namespace taffrail::sim {

inline void purge_strays(Task& task, client::Cluster& view) {
  const Instant deadline = view.runtime().now() + 5_s;
  if (const auto listing = admin::ask_every_trash(task, view, {}, deadline))
    for (const ClosedLog& log : listing->logs)
      if (log.fate == Fate::kStray)
        (void)admin::ask_trash(task, view, log.replica.node,
                               {TrashRequest::Action::kPurge, log.key}, deadline);
}

}  // namespace taffrail::sim
