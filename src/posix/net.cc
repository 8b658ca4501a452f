#include "posix/net.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "base/check.h"
#include "posix/connection.h"
#include "posix/errors.h"

namespace taffrail::posix {

namespace {

constexpr int kBacklog = 1024;
// Another address of the same name is not kept waiting for longer than this by one that is silent.
constexpr Duration kAddressTimeout = 2_s;

bool out_of_descriptors(int error) {
  return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
}

// A new descriptor gets the lowest free number, which tells how many there are.
bool takes_what_files_need(int fd) {
  constexpr rlim_t kKeptMax = 512;
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return false;
  const rlim_t kept = std::min(limit.rlim_cur / 4, kKeptMax);
  return static_cast<rlim_t>(fd) >= limit.rlim_cur - kept;
}

// A client needs stacks and buffers. Without address space for them (overcommit_memory=2, ulimit
// -v) the process would end at one that is here already.
bool has_address_space() {
  constexpr size_t kWanted = 64 << 20;
  void* all = mmap(nullptr, kWanted, PROT_READ | PROT_WRITE,
                   MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (all == MAP_FAILED) return false;
  munmap(all, kWanted);
  return true;
}

// Best effort: a kernel that refuses it still carries bytes. Accepted sockets inherit it.
void send_without_delay(int fd) {
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

std::unexpected<Error> listen_failure(int error, const Endpoint& at) {
  Errc code = Errc::kInvalid;
  if (error == EADDRINUSE) code = Errc::kBusy;
  // The machine may still get the address, from DHCP or a VPN, so a restart can help.
  if (error == EADDRNOTAVAIL) code = Errc::kIo;
  if (error == EACCES || error == EPERM) code = Errc::kRefused;
  if (out_of_descriptors(error)) code = Errc::kUnavailable;
  return fail(code, fmt::format("listen on {}: {}", at.text(), errno_text(error)));
}

std::unexpected<Error> connect_failure(int error, const Endpoint& to) {
  Errc code = Errc::kRefused;
  if (error == ETIMEDOUT) code = Errc::kTimedOut;
  if (out_of_descriptors(error)) code = Errc::kUnavailable;
  return fail(code, Cause::kNotConnected,
              fmt::format("connect to {}: {}", to.text(), errno_text(error)));
}

}  // namespace

Result<Fd> ListenerGroups::join(const Address& address, Member member,
                                std::shared_ptr<Group>& out) {
  const std::lock_guard lock(mutex_);
  const Endpoint wanted = address.endpoint();
  std::shared_ptr<Group> group;
  for (const auto& g : groups_)
    if (wanted.port != 0 && g->at == wanted) group = g;
  if (group == nullptr) {
    Fd fd(socket(address.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!fd.valid()) return listen_failure(errno, wanted);
    const int on = 1;
    const int off = 0;
    setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (address.family() == AF_INET6)
      setsockopt(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    send_without_delay(fd.get());
    Address bound;
    if (bind(fd.get(), address.raw(), address.size) != 0 || ::listen(fd.get(), kBacklog) != 0 ||
        getsockname(fd.get(), bound.raw(), &bound.size) != 0)
      return listen_failure(errno, wanted);
    group = std::make_shared<Group>();
    group->socket = std::move(fd);
    group->at = bound.endpoint();
    groups_.push_back(group);
  } else if (std::any_of(group->members.begin(), group->members.end(),
                         [&](const Member& m) { return m.net == member.net; })) {
    return listen_failure(EADDRINUSE, wanted);
  }
  // A descriptor of its own for each shard: each closes when it likes.
  Fd mine(fcntl(group->socket.get(), F_DUPFD_CLOEXEC, 0));
  if (!mine.valid()) {
    const int error = errno;
    if (group->members.empty()) std::erase(groups_, group);
    return listen_failure(error, wanted);
  }
  group->members.push_back(member);
  out = std::move(group);
  return mine;
}

void ListenerGroups::leave(const std::shared_ptr<Group>& group, const Member& member) {
  const std::lock_guard lock(mutex_);
  std::erase_if(group->members, [&](const Member& m) {
    return m.net == member.net && m.listener == member.listener;
  });
  if (!group->members.empty()) return;
  group->socket.reset();
  std::erase(groups_, group);
}

ListenerGroups::Member ListenerGroups::take_turn(Group& group) {
  const std::lock_guard lock(mutex_);
  CHECK(!group.members.empty(), "who accepts is a member");
  return group.members[group.next++ % group.members.size()];
}

// One or several sockets: a name may have several addresses, and people dial any of them.
class PosixListener final : public Listener {
 public:
  PosixListener(PosixNet& net, uint64_t id) : net_(net), id_(id) {}
  ~PosixListener() override { close(); }

  Result<> open(const Address& address) {
    auto socket = std::make_unique<Socket>(waiting_);
    socket->fd = TRY(net_.groups_.join(address, self(), socket->group));
    // Every member wakes for every connection, and the first passes it to the member whose turn it
    // is. So a member that is not accepting never delays the others' connections.
    if (!net_.loop_.watch(socket->fd.get(), EPOLLIN | EPOLLET, *socket)) {
      net_.groups_.leave(socket->group, self());
      return listen_failure(ENOMEM, address.endpoint());
    }
    if (sockets_.empty()) at_ = socket->group->at;
    sockets_.push_back(std::move(socket));
    net_.listeners_[id_] = this;
    return {};
  }
  bool is_open() const { return !sockets_.empty(); }
  bool listens_at(const Endpoint& at) const {
    return std::ranges::any_of(sockets_,
                               [&](const auto& socket) { return socket->group->at == at; });
  }

  Result<std::unique_ptr<Connection>> accept(Task& task) override {
    for (;;) {
      if (task.cancelled()) return fail(Errc::kCancelled);
      if (sockets_.empty())
        return fail(Errc::kClosed, fmt::format("no longer listening on {}", at_.text()));
      if (!arrived_.empty()) {
        Arrived next = std::move(arrived_.front());
        arrived_.pop_front();
        ++net_.loop_.counters().accepts;
        return std::make_unique<PosixConnection>(net_.loop_, std::move(next.fd),
                                                 std::move(next.peer));
      }
      if (!TRY(accept_one())) TRY(waiting_.wait(task));
    }
  }

  void leave_some_for_others() override { leaves_some_ = true; }

  // The first address of those that it listens at.
  Endpoint local() const override { return at_; }

  void close() override {
    if (sockets_.empty()) return;
    for (const auto& socket : sockets_) {
      net_.loop_.unwatch(socket->fd.get());
      net_.groups_.leave(socket->group, self());
    }
    net_.listeners_.erase(id_);
    sockets_.clear();
    arrived_.clear();
    waiting_.notify_all();
  }

  void arrive(Fd fd, const Endpoint& peer) {
    arrived_.push_back({std::move(fd), peer});
    waiting_.notify_one();
  }

 private:
  struct Arrived {
    Fd fd;
    Endpoint peer;
  };
  struct Socket final : Watch {
    explicit Socket(WaitQueue& waiting) : woken(waiting) {}
    void on_events(uint32_t) override { woken.notify_all(); }
    WaitQueue& woken;
    Fd fd;
    std::shared_ptr<ListenerGroups::Group> group;
  };
  ListenerGroups::Member self() const { return {&net_.loop_, &net_, id_}; }

  // Takes in one connection, or finds out that nobody is there: false. Each socket has its turn.
  Result<bool> accept_one() {
    for (size_t empty = 0; empty < sockets_.size();) {
      Socket& socket = *sockets_[next_socket_++ % sockets_.size()];
      Address from;
      Fd fd(accept4(socket.fd.get(), from.raw(), &from.size, SOCK_NONBLOCK | SOCK_CLOEXEC));
      if (fd.valid()) {
        if (leaves_some_) TRY(check_enough_is_left(fd, *socket.group));
        const ListenerGroups::Member to = net_.groups_.take_turn(*socket.group);
        if (to.net == &net_) {
          arrived_.push_back({std::move(fd), from.endpoint()});
        } else {
          to.loop->post([to, fd = std::move(fd), peer = from.endpoint()]() mutable {
            to.net->deliver(to.listener, std::move(fd), peer);
          });
        }
        return true;
      }
      if (errno == EAGAIN) {
        ++empty;
      } else if (out_of_descriptors(errno)) {
        return fail(Errc::kUnavailable,
                    fmt::format("accept on {}: {}", socket.group->at.text(), errno_text(errno)));
      }
      // Anything else is about a connection that died in the queue, or a network that is away for
      // the moment (accept(2), "Error handling"): the next one may be fine.
    }
    return false;
  }

  // Errors: kUnavailable; the connection is closed then.
  static Result<> check_enough_is_left(const Fd& fd, const ListenerGroups::Group& group) {
    const char* missing = takes_what_files_need(fd.get()) ? "descriptors (LimitNOFILE, ulimit -Hn)"
                          : has_address_space()           ? nullptr
                                                : "address space (ulimit -v, vm.overcommit_memory)";
    if (missing == nullptr) return {};
    return fail(Errc::kUnavailable,
                fmt::format("refusing new connections to {}: the rest of the process's {} is "
                            "reserved for existing connections and for files",
                            group.at.text(), missing));
  }

  PosixNet& net_;
  const uint64_t id_;
  std::vector<std::unique_ptr<Socket>> sockets_;
  size_t next_socket_ = 0;
  bool leaves_some_ = false;
  Endpoint at_;
  std::deque<Arrived> arrived_;  // Bounded by the process's descriptors.
  WaitQueue waiting_;
};

PosixNet::PosixNet(Loop& loop, ListenerGroups& groups)
    : loop_(loop), groups_(groups), resolver_(loop) {}

PosixNet::~PosixNet() { CHECK(listeners_.empty(), "a net outlives its listeners"); }

void PosixNet::deliver(uint64_t listener, Fd fd, const Endpoint& peer) {
  const auto found = listeners_.find(listener);
  if (found != listeners_.end()) found->second->arrive(std::move(fd), peer);
}

Result<std::unique_ptr<Listener>> PosixNet::listen(Task& task, const Endpoint& at) {
  const std::vector<Address> addresses =
      TRY(resolver_.resolve(task, at, AddressUse::kListen, Instant::never()));
  // A free port of the first address may be taken at the next one.
  constexpr int kTries = 10;
  for (int i = 1;; ++i) {
    auto listener = listen_at(addresses, /*all=*/!at.host.empty());
    const bool again = !listener && listener.error().code == Errc::kBusy && at.port == 0;
    if (!again || i == kTries) return listener;
  }
}

// `all` of them, or the first that can be bound: "every address" comes as two, and the first takes
// both kinds.
Result<std::unique_ptr<Listener>> PosixNet::listen_at(const std::vector<Address>& addresses,
                                                      bool all) {
  auto listener = std::make_unique<PosixListener>(*this, next_listener_++);
  Result<> failed;
  for (Address address : addresses) {
    if (listener->is_open() && !all) break;
    if (listener->is_open()) address.set_port(listener->local().port);
    if (listener->listens_at(address.endpoint())) continue;  // Named twice.
    const Result<> opened = listener->open(address);
    if (opened) continue;
    // An address that is taken is taken. But a machine without IPv6 still resolves "::".
    if (opened.error().code == Errc::kBusy) return std::unexpected(opened.error());
    failed = opened;
  }
  if (!listener->is_open()) return std::unexpected(failed.error());
  return listener;
}

Result<std::unique_ptr<Connection>> PosixNet::connect(Task& task, const Endpoint& to,
                                                      Instant deadline) {
  const std::vector<Address> addresses =
      TRY(resolver_.resolve(task, to, AddressUse::kConnect, deadline));
  for (size_t i = 0;; ++i) {
    const bool last = i + 1 == addresses.size();
    const Duration left =
        deadline == Instant::never() ? Duration{INT64_MAX} : deadline - loop_.now();
    const Instant until = last ? deadline : loop_.now() + std::min(left / 2, kAddressTimeout);
    auto connected = connect_one(task, addresses[i], until);
    if (connected || last || connected.error().code == Errc::kCancelled) return connected;
  }
}

namespace {

// Waits for one event of a descriptor. The fiber's own, so it lives on its stack.
class Readiness final : public Watch {
 public:
  explicit Readiness(Loop& loop, int fd) : loop_(loop), fd_(fd) {}
  ~Readiness() {
    if (watched_) loop_.unwatch(fd_);
  }
  Readiness(const Readiness&) = delete;
  Readiness& operator=(const Readiness&) = delete;

  bool start(uint32_t events) { return watched_ = loop_.watch(fd_, events, *this); }
  Result<> wait(Task& task, Instant deadline) { return ready_.wait(task, deadline); }

 private:
  void on_events(uint32_t) override { ready_.set(); }
  Loop& loop_;
  int fd_;
  bool watched_ = false;
  Event ready_;
};

}  // namespace

Result<std::unique_ptr<Connection>> PosixNet::connect_one(Task& task, const Address& address,
                                                          Instant deadline) {
  if (task.cancelled()) return fail(Errc::kCancelled);
  const Endpoint to = address.endpoint();
  ++loop_.counters().connects;
  Fd fd(socket(address.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!fd.valid()) return connect_failure(errno, to);
  send_without_delay(fd.get());
  if (::connect(fd.get(), address.raw(), address.size) != 0) {
    // EINTR: the attempt goes on by itself (connect(2)).
    if (errno != EINPROGRESS && errno != EINTR) return connect_failure(errno, to);
    Readiness ready(loop_, fd.get());
    if (!ready.start(EPOLLOUT)) return connect_failure(errno, to);
    if (const Result<> waited = ready.wait(task, deadline); !waited) {
      if (waited.error().code != Errc::kTimedOut) return std::unexpected(waited.error());
      return connect_failure(ETIMEDOUT, to);
    }
    int error = 0;
    socklen_t size = sizeof error;
    if (getsockopt(fd.get(), SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
    if (error != 0) return connect_failure(error, to);
  }
  return std::make_unique<PosixConnection>(loop_, std::move(fd), to);
}

std::unique_ptr<Connection> PosixNet::adopt(std::unique_ptr<Connection> detached) {
  return std::make_unique<PosixConnection>(loop_, static_cast<PosixConnection&>(*detached));
}

}  // namespace taffrail::posix
