// The parameters of GET /api/v1/topics/{topic}/records, and the place at which the read begins.
#pragma once

#include "gateway/call.h"
#include "gateway/records/decoder.h"
#include "gateway/records/scan.h"

namespace taffrail::gateway::records {

struct ReadRequest {
  bool sends_events = false;
  bool follows = false;
  bool is_newest_first = false;
  int64_t limit = 0;
  Showing showing = {};
  Search search = {};
  ScanStart start = {};
  Extents extents = {};  ///< Only if the newest records come first.
};

/// Reads `format` and `preview`. Errors: 400.
Outcome<> read_showing(const Call& call, Showing& showing);
/// All but `start.topic`, `start.cursor` and `extents`. Errors: 400.
Outcome<ReadRequest> read_parameters(const Call& call);
/// Asks the brokers for the rest. Errors: 400 for `from`; 40402; as current_topic(), find_offsets()
/// and check_cursor().
Outcome<> find_start(Task& task, Call& call, ReadRequest& request);

}  // namespace taffrail::gateway::records
