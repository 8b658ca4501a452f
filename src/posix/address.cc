#include "posix/address.h"

#include <arpa/inet.h>
#include <fmt/core.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>

#include <cstring>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include "runtime/log.h"

namespace taffrail::posix {

Endpoint Address::endpoint() const {
  char text[INET6_ADDRSTRLEN] = {};
  if (family() == AF_INET) {
    const auto* v4 = reinterpret_cast<const sockaddr_in*>(&storage);
    inet_ntop(AF_INET, &v4->sin_addr, text, sizeof text);
    return {text, ntohs(v4->sin_port)};
  }
  if (family() == AF_INET6) {
    const auto* v6 = reinterpret_cast<const sockaddr_in6*>(&storage);
    // A dual-stack listener sees IPv4 peers as ::ffff:10.0.0.1; people and access rules know them
    // without.
    if (IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr)) {
      inet_ntop(AF_INET, &v6->sin6_addr.s6_addr[12], text, sizeof text);
    } else {
      inet_ntop(AF_INET6, &v6->sin6_addr, text, sizeof text);
    }
    return {text, ntohs(v6->sin6_port)};
  }
  return {};
}

void Address::set_port(uint16_t port) {
  if (family() == AF_INET) reinterpret_cast<sockaddr_in*>(&storage)->sin_port = htons(port);
  if (family() == AF_INET6) reinterpret_cast<sockaddr_in6*>(&storage)->sin6_port = htons(port);
}

namespace {

// More names than that at once wait for each other.
constexpr size_t kLookupsMax = 32;
// How long to keep a result that no caller waited for.
constexpr Duration kKeepFor = 30_s;

// 0 or an EAI_ code.
int look_up(const std::string& host, uint16_t port, AddressUse use, int flags,
            std::vector<Address>& out) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV | (use == AddressUse::kListen ? AI_PASSIVE : 0);
  addrinfo* found = nullptr;
  const std::string service = fmt::format("{}", port);
  const int error =
      getaddrinfo(host.empty() ? nullptr : host.c_str(), service.c_str(), &hints, &found);
  if (error != 0) return error;
  for (const addrinfo* i = found; i != nullptr; i = i->ai_next) {
    Address address;
    address.size = i->ai_addrlen;
    std::memcpy(&address.storage, i->ai_addr, i->ai_addrlen);
    // "Every address" comes as 0.0.0.0 and ::. The latter takes both kinds, so it is tried first.
    if (use == AddressUse::kListen && host.empty() && i->ai_family == AF_INET6) {
      out.insert(out.begin(), address);
    } else {
      out.push_back(address);
    }
  }
  freeaddrinfo(found);
  return 0;
}

}  // namespace

// The loop's thread alone touches it, but for `error` and `found` while it is under way.
struct Resolver::Lookup {
  explicit Lookup(Key k) : key(std::move(k)) {}
  const Key key;
  int error = 0;
  std::vector<Address> found;
  size_t waiting = 0;
  bool begun = false;
  Instant ended{};
  Event done;
};

struct Resolver::Shared {
  std::mutex mutex;
  Loop* loop;          // Null once the resolver is gone.
  Resolver* resolver;  // Null when `loop` is. Used on the loop's thread only.
};

Resolver::Resolver(Loop& loop) : loop_(loop), shared_(new Shared{{}, &loop, this}) {}

Resolver::~Resolver() {
  shared_->resolver = nullptr;
  const std::lock_guard lock(shared_->mutex);
  shared_->loop = nullptr;
}

void Resolver::begin(const std::shared_ptr<Lookup>& lookup) {
  lookup->begun = true;
  ++under_way_;
  const auto work = [shared = shared_, lookup] {
    const auto& [host, port, use] = lookup->key;
    lookup->error = look_up(host, port, use, 0, lookup->found);
    const std::lock_guard lock(shared->mutex);
    if (shared->loop == nullptr) return;
    shared->loop->post([shared, lookup] {
      if (shared->resolver != nullptr) shared->resolver->finish(*lookup);
    });
  };
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  // The library speaks in exceptions; they end here.
  try {
    std::thread thread(work);
    pthread_setname_np(thread.native_handle(), "resolver");
    thread.detach();
  } catch (const std::system_error&) {
    lookup->error = EAI_AGAIN;
    loop_.post([shared = shared_, lookup] {
      if (shared->resolver != nullptr) shared->resolver->finish(*lookup);
    });
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

void Resolver::finish(Lookup& lookup) {
  --under_way_;
  lookup.ended = loop_.now();
  lookup.done.set();
  if (lookup.waiting > 0) lookups_.erase(lookup.key);
  if (queue_.empty()) return;
  const std::shared_ptr<Lookup> next = std::move(queue_.front());
  queue_.pop_front();
  begin(next);
}

Result<std::vector<Address>> Resolver::resolve(Task& task, const Endpoint& endpoint, AddressUse use,
                                               Instant deadline) {
  std::vector<Address> numeric;
  if (look_up(endpoint.host, endpoint.port, use, AI_NUMERICHOST, numeric) == 0 && !numeric.empty())
    return numeric;
  if (endpoint.host.find('\0') != std::string::npos)
    return fail(Errc::kNotFound,
                fmt::format("\"{}\" is not a valid host name", escaped(endpoint.host)));

  std::erase_if(lookups_, [&](const auto& known) {
    return known.second->done.is_set() && known.second->ended + kKeepFor < loop_.now();
  });
  const Key key(endpoint.host, endpoint.port, use);
  auto& known = lookups_[key];
  if (known == nullptr) {
    known = std::make_shared<Lookup>(key);
    if (under_way_ < kLookupsMax)
      begin(known);
    else
      queue_.push_back(known);
  }
  const std::shared_ptr<Lookup> lookup = known;
  ++lookup->waiting;
  const Result<> waited = lookup->done.wait(task, deadline);
  --lookup->waiting;
  if (!waited) {
    if (lookup->waiting == 0 && !lookup->begun) {
      std::erase(queue_, lookup);
      lookups_.erase(key);
    }
    if (waited.error().code != Errc::kTimedOut) return std::unexpected(waited.error());
    return fail(Errc::kTimedOut,
                fmt::format("the lookup of host {} timed out", escaped(endpoint.host)));
  }
  // An answer that was kept is heard once: addresses change.
  if (const auto kept = lookups_.find(key); kept != lookups_.end() && kept->second == lookup)
    lookups_.erase(kept);
  if (lookup->error != 0 || lookup->found.empty())
    return fail(Errc::kNotFound,
                fmt::format("host {}: {}", escaped(endpoint.host),
                            lookup->error == 0 ? "no address" : gai_strerror(lookup->error)));
  return lookup->found;
}

}  // namespace taffrail::posix
