// Reads the frames of real clients, and keeps what they reveal about the application. A frame that
// cannot be decoded reveals nothing, and is left to the broker.
#pragma once

#include "sim/kafka/outside/stage.h"

namespace taffrail::sim::outside {

struct Member {
  std::string group;
  std::string id;
  std::optional<std::string> instance;
  protocol::ApiKey joined_by = protocol::ApiKey::kJoinGroup;
  bool operator==(const Member&) const = default;
};

/// What one instance of the application has done.
struct Conduct {
  std::optional<Instant> heard;  ///< Its last request.
  OffsetMap positions;           ///< Where its next fetches should begin.
  OffsetMap reached;             ///< The highest of these.
  std::set<std::string> groups;
  bool reads_queue = false;

  bool fetches() const { return reads_queue || !positions.empty(); }
};

class Traffic {
 public:
  explicit Traffic(Stage& stage) : stage_(stage) {}

  /// Fills in `request` from its frame, which lacks the length. A request that `is_spared` only
  /// counts towards the limits.
  void read_request(const RequestPtr& request, const Slice& frame, bool is_spared);
  /// `frame` is empty for a write with acks=0.
  void read_response(const RequestPtr& request, const Slice& frame);

  std::map<uint64_t, Conduct> conduct;  ///< By process.
  /// The members that have joined, of which some may have left.
  std::vector<Member> members;
  std::set<std::string> fetched;  ///< The names of topics.
  std::set<std::string> written;
  std::set<std::string> committed;
  std::set<std::string> looked_up;       ///< The first names in Metadata requests, made printable.
  std::set<std::string> spared_written;  ///< The topics that --setup, --feed and --check write.
  /// Only `requests` and the flags about writes are filled in.
  Behaviour behaviour;
  uint64_t steps = 0;  ///< It grows whenever the application gets on with its work.
  uint64_t acknowledged_records = 0;
  uint64_t stored_commits = 0;         ///< A transaction's commits count when the transaction does.
  Instant last_commit_sent;            ///< The last of these.
  bool has_uncommitted_fetch = false;  ///< Records were fetched since the last of these.

 private:
  std::string name_of(const std::string& topic, const TopicId& id) const;
  void read_produce(Request& request, const Slice& body);
  void read_fetch(Request& request, const Slice& body);
  template <class Commit>
  void read_commit(Request& request, const Slice& body);
  template <class Heartbeat>
  void read_heartbeat(Request& request, const Slice& body);
  void read_body(Request& request, const Slice& body);
  void read_produced(Request& request, const Slice& body);
  void read_fetched(Request& request, const Slice& body);
  template <class Response>
  void read_committed(Request& request, const Slice& body);
  template <class Response>
  void read_joined(Request& request, const Slice& body);
  void read_answer(Request& request, const Slice& body);
  void follow_commits(const RequestPtr& request);
  bool is_progress(const Request& request) const;
  void add_member(const Request& request, const std::string& id);
  void record(const RequestPtr& request, Step (*describe)(const Request&, const Piece*));

  Stage& stage_;
  std::map<std::string, OffsetMap> offsets_;  ///< By group: the acknowledged commits.
  std::map<std::string, RequestPtr> staged_;  ///< By transactional id: the last commit.
};

}  // namespace taffrail::sim::outside
