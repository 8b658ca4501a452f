// Continues each real connection inside the world, with a fiber for each direction. It splits the
// streams into frames, shows them to the audit and to the faults, and changes no byte.
#pragma once

#include "sim/kafka/outside/processes.h"
#include "sim/kafka/outside/traffic.h"

namespace taffrail::sim::outside {

class Bridge {
 public:
  Bridge(Stage& stage, Processes& processes, Traffic& traffic)
      : stage_(stage), processes_(processes), traffic_(traffic) {}

  // The pump's reports. Unknown connections are ignored.
  void opened(uint64_t connection, Entrance entrance, uint32_t broker);
  void received(uint64_t connection, std::string_view bytes);
  void closed(uint64_t connection);

  /// It is called before a request with an aim is delivered, and again before its response is.
  /// While it waits, the frames behind that one wait too. False closes the connection instead.
  std::function<bool(Task&, const RequestPtr&)> intercept;

  /// Drops all that the process has sent and that is not yet delivered, as a power cut does.
  void cut_off(uint64_t process);
  /// Closes the connections to a broker.
  void reset(uint32_t broker);
  bool is_connected(uint64_t process) const;
  /// Whether a write or a commit of the application waits for its response.
  bool has_pending_change() const;

 private:
  struct Link;
  using LinkPtr = std::shared_ptr<Link>;

  void carry_inwards(Task& task, const LinkPtr& link);
  void carry_outwards(Task& task, Link& link);
  std::optional<Slice> next_frame(Task& task, Link& link);
  bool deliver(Task& task, Link& link, const Slice& frame);
  bool respond(Task& task, Link& link, const Slice& frame);
  void close(Link& link);
  void complain(std::string sentence);

  Stage& stage_;
  Processes& processes_;
  Traffic& traffic_;
  std::map<uint64_t, LinkPtr> links_;  ///< Those whose real connection is open.
};

}  // namespace taffrail::sim::outside
