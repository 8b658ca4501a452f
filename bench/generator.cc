#include "generator.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cmath>
#include <cstring>
#include <deque>
#include <memory>
#include <utility>

#include "protocol/messages/fetch.h"
#include "protocol/messages/produce.h"
#include "record/batch.h"
#include "record/builder.h"

namespace taffrail::bench {
namespace {

constexpr double kWaitMax = 60;

/// One connection, and the requests that wait for answers on it.
struct Line {
  std::unique_ptr<Link> link;
  std::deque<std::string_view> to_send;
  size_t sent = 0;             ///< When the first of them was sent.
  std::deque<double> waiting;  ///< When each began.
  std::vector<uint8_t> in = std::vector<uint8_t>(256 * 1024);
  size_t end = 0;
  bool writing = false;
  size_t next = 0;  ///< The partition that comes next.
  size_t index = 0;
};

/// Many lines and one loop. `on_answer` gets the whole answer, less its length.
class Lines {
 public:
  Lines(const Leaders& leaders, int connections) : epoll_(::epoll_create1(EPOLL_CLOEXEC)) {
    for (int i = 0; i < connections; ++i) {
      auto line = std::make_unique<Line>();
      line->index = all_.size();
      line->next = static_cast<size_t>(i) % leaders.port.size();
      line->link = std::make_unique<Link>(leaders.port[line->next]);
      if (!line->link->connected()) die("a broker refuses connections");
      ::fcntl(line->link->fd(), F_SETFL, ::fcntl(line->link->fd(), F_GETFL) | O_NONBLOCK);
      watch(*line, EPOLL_CTL_ADD);
      all_.push_back(std::move(line));
    }
  }
  ~Lines() { ::close(epoll_); }

  size_t count() const { return all_.size(); }
  Line& at(size_t i) { return *all_[i]; }
  std::function<void(Line&, ByteView)> on_answer;

  void queue(Line& line, std::string_view frame, double began) {
    line.to_send.push_back(frame);
    line.waiting.push_back(began);
    if (!line.writing) send(line);
  }
  // Waits at most until then.
  void turn(double until) {
    epoll_event events[64];
    const double left = std::max(0.0, until - now());
    const timespec wait{static_cast<time_t>(left),
                        static_cast<long>((left - std::floor(left)) * 1e9)};
    const long n = ::syscall(SYS_epoll_pwait2, epoll_, events, 64, &wait, nullptr, size_t{0});
    // epoll_wait counts in milliseconds, which would distort the latencies.
    if (n < 0 && errno != EINTR)
      die("the benchmarks need the system call epoll_pwait2, which Linux has from version 5.11 on");
    for (int i = 0; i < n; ++i) {
      Line& line = *all_[events[i].data.u32];
      if ((events[i].events & EPOLLOUT) != 0) send(line);
      if ((events[i].events & ~static_cast<uint32_t>(EPOLLOUT)) != 0)
        while (receive(line) && line.link->has_buffered()) continue;
    }
  }

 private:
  void watch(Line& line, int what) {
    epoll_event event{};
    event.events = line.writing ? EPOLLIN | EPOLLOUT : EPOLLIN;
    event.data.u32 = static_cast<uint32_t>(line.index);
    if (::epoll_ctl(epoll_, what, line.link->fd(), &event) != 0) die("epoll_ctl");
  }
  void send(Line& line) {
    while (!line.to_send.empty()) {
      const std::string_view frame = line.to_send.front();
      const ssize_t n = line.link->send(as_bytes(frame.substr(line.sent)));
      if (n < 0 && errno == EAGAIN) break;
      if (n <= 0) die("a broker closed a connection under load");
      line.sent += static_cast<size_t>(n);
      if (line.sent < frame.size()) continue;
      line.sent = 0;
      line.to_send.pop_front();
    }
    if (line.writing == !line.to_send.empty()) return;
    line.writing = !line.to_send.empty();
    watch(line, EPOLL_CTL_MOD);
  }
  // False if nothing had arrived.
  bool receive(Line& line) {
    const ssize_t n = line.link->receive(MutableBytes(line.in).subspan(line.end));
    if (n < 0 && errno == EAGAIN) return false;
    if (n <= 0) die("a broker closed a connection under load");
    line.end += static_cast<size_t>(n);
    size_t begin = 0;
    while (line.end - begin >= 4) {
      const size_t size = ByteReader(ByteView(line.in).subspan(begin, 4)).u32();
      if (line.end - begin - 4 < size) {
        if (4 + size > line.in.size()) line.in.resize(4 + size + 64 * 1024);
        break;
      }
      on_answer(line, ByteView(line.in).subspan(begin + 4, size));
      line.waiting.pop_front();
      begin += 4 + size;
    }
    if (begin > 0) std::memmove(line.in.data(), line.in.data() + begin, line.end - begin);
    line.end -= begin;
    return true;
  }

  int epoll_;
  std::vector<std::unique_ptr<Line>> all_;
};

// Turns random bytes into fields as JSON has them: names that recur, and digits that do not.
void make_compressible(std::string& value) {
  constexpr std::string_view kLayout =
      R"({"order":"########","customer":"######","status":"shipped","cents":#####,)"
      R"("trace":"################"},)";
  for (size_t i = 0; i < value.size(); ++i) {
    const char fixed = kLayout[i % kLayout.size()];
    value[i] = fixed == '#' ? "0123456789abcdef"[value[i] & 15] : fixed;
  }
}

void check_produced(ByteView answer) {
  if (const int16_t error = produce_error(answer); error != 0)
    die(fmt::format("a produce was refused with error {}", error));
}

std::string build_fetch(const std::string& topic, size_t partition, int64_t offset,
                        uint32_t max_bytes) {
  protocol::FetchRequest request;
  request.max_wait_ms = 500;
  request.min_bytes = 1;
  request.max_bytes = static_cast<int32_t>(max_bytes);
  request.topics.push_back({.topic = topic});
  request.topics[0].partitions.push_back({.partition = static_cast<int32_t>(partition),
                                          .fetch_offset = Offset(offset),
                                          .partition_max_bytes = static_cast<int32_t>(max_bytes)});
  const auto frame = protocol::encode_request(0, "bench", request, 4);
  if (!frame) die("encode: " + frame.error().text());
  return std::string(as_text(frame->flat()));
}

struct Fetched {
  size_t bytes = 0;
  int64_t next_offset = 0;
  int64_t high_watermark = 0;
};

Fetched read_fetched(ByteView answer, int64_t offset) {
  ByteReader in(answer);
  in.bytes(4 + 4 + 4);
  in.bytes(static_cast<size_t>(in.i16()));
  in.bytes(4 + 4);
  if (const int16_t error = in.i16(); error != 0)
    die(fmt::format("a fetch was refused with error {}", error));
  Fetched fetched{.next_offset = offset, .high_watermark = in.i64()};
  in.bytes(8);
  if (const int32_t aborted = in.i32(); aborted > 0)
    die("aborted transactions where there were none");
  ByteView records = in.sized();
  fetched.bytes = records.size();
  // Only the batches' heads: a client would look at every record.
  while (records.size() > BatchLayout::kHeaderSize) {
    const size_t size =
        BatchLayout::kLogOverhead + ByteReader(records.subspan(BatchLayout::kLength, 4)).u32();
    if (size > records.size()) break;
    fetched.next_offset = ByteReader(records.subspan(BatchLayout::kBaseOffset, 8)).i64() +
                          ByteReader(records.subspan(BatchLayout::kLastOffsetDelta, 4)).i32() + 1;
    records = records.subspan(size);
  }
  return fetched;
}

}  // namespace

Requests build_produces(const std::string& topic, int32_t partitions, uint32_t batch_bytes,
                        uint32_t record_bytes, Codec codec) {
  const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(
      std::chrono::system_clock::now().time_since_epoch());
  Requests out;
  for (int32_t p = 0; p < partitions; ++p) {
    BatchBuilder builder({.codec = codec});
    std::string value(record_bytes, 'x');
    uint64_t state = 88172645463325252u + static_cast<uint64_t>(p);
    do {
      for (char& c : value) {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        c = static_cast<char>(state);
      }
      if (codec != Codec::kNone) make_compressible(value);
      builder.add(ms.count(), {}, as_bytes(value));
    } while (builder.size_bytes() + record_bytes + 16 <= batch_bytes);
    out.records = static_cast<uint32_t>(builder.record_count());
    const Slice batch = builder.finish();
    out.batch_bytes = static_cast<uint32_t>(batch.size());
    protocol::ProduceRequest request;
    request.acks = -1;
    request.timeout_ms = 30'000;
    request.topic_data.push_back({.name = topic});
    request.topic_data[0].partition_data.push_back({.index = p, .records = batch});
    const auto frame = protocol::encode_request(p, "bench", request, 7);
    if (!frame) die("encode: " + frame.error().text());
    out.frames.emplace_back(as_text(frame->flat()));
  }
  return out;
}

double Latencies::quantile(double q) {
  if (all.empty()) return 0;
  const auto at =
      std::min(all.size() - 1, static_cast<size_t>(q * static_cast<double>(all.size())));
  std::nth_element(all.begin(), all.begin() + static_cast<ptrdiff_t>(at), all.end());
  return static_cast<double>(all[at]);
}

Outcome produce_closed(const Leaders& leaders, const Requests& requests, int connections, int depth,
                       uint64_t bytes, const std::function<void(uint32_t)>& on_sent) {
  Lines lines(leaders, connections);
  Outcome out;
  const uint64_t wanted = (bytes + requests.batch_bytes - 1) / requests.batch_bytes;
  out.latency.all.reserve(wanted);
  uint64_t begun = 0;
  double answered = now();
  const auto send_next = [&](Line& line) {
    if (begun == wanted) return;
    ++begun;
    const size_t partition = line.next;
    // Only partitions of the same leader come along one connection.
    do line.next = (line.next + static_cast<size_t>(connections)) % leaders.port.size();
    while (leaders.port[line.next] != leaders.port[partition]);
    on_sent(requests.batch_bytes);
    lines.queue(line, requests.frames[partition], now());
  };
  lines.on_answer = [&](Line& line, ByteView answer) {
    check_produced(answer);
    answered = now();
    out.latency.all.push_back(static_cast<float>(answered - line.waiting.front()));
    ++out.requests;
    send_next(line);
  };
  const double start = now();
  for (int d = 0; d < depth; ++d)
    for (size_t i = 0; i < lines.count(); ++i) send_next(lines.at(i));
  while (out.requests < wanted) {
    lines.turn(now() + 1);
    if (now() > answered + kWaitMax) die("a broker does not answer");
  }
  out.seconds = now() - start;
  out.bytes = out.requests * requests.batch_bytes;
  return out;
}

Outcome produce_open(const Leaders& leaders, const Requests& requests, int connections, double rate,
                     double seconds) {
  Lines lines(leaders, connections);
  Outcome out;
  const auto wanted = static_cast<uint64_t>(rate * seconds);
  out.latency.all.reserve(wanted);
  // Each partition uses the connections to its leader in turn.
  std::vector<std::vector<size_t>> to(leaders.port.size());
  for (size_t p = 0; p < to.size(); ++p)
    for (size_t i = 0; i < lines.count(); ++i)
      if (leaders.port[lines.at(i).next] == leaders.port[p]) to[p].push_back(i);
  lines.on_answer = [&](Line& line, ByteView answer) {
    check_produced(answer);
    out.latency.all.push_back(static_cast<float>(now() - line.waiting.front()));
    ++out.requests;
  };
  const double start = out.began = now();
  uint64_t begun = 0;
  while (out.requests < wanted) {
    while (begun < wanted && start + static_cast<double>(begun) / rate <= now()) {
      const size_t p = begun % to.size();
      if (to[p].empty()) die("more connections are needed: a leader has none");
      lines.queue(lines.at(to[p][begun / to.size() % to[p].size()]), requests.frames[p],
                  start + static_cast<double>(begun) / rate);
      ++begun;
    }
    lines.turn(begun < wanted ? start + static_cast<double>(begun) / rate : now() + 1);
    if (now() > start + seconds + kWaitMax) die("a broker does not answer");
  }
  out.seconds = now() - start;
  out.bytes = out.requests * requests.batch_bytes;
  return out;
}

Outcome fetch_closed(const Leaders& leaders, const std::string& topic, int connections,
                     uint32_t max_bytes, uint64_t bytes, std::optional<double> bytes_per_second) {
  Lines lines(leaders, connections);
  Outcome out;
  std::vector<int64_t> offsets(static_cast<size_t>(connections));
  std::vector<std::string> frames(static_cast<size_t>(connections));
  uint64_t asked = 0;
  const double start = now();
  const auto ask = [&](size_t i) {
    frames[i] = build_fetch(topic, lines.at(i).next, offsets[i], max_bytes);
    ++asked;
    lines.queue(lines.at(i), frames[i], now());
  };
  lines.on_answer = [&](Line& line, ByteView answer) {
    const size_t i = line.index;
    const Fetched fetched = read_fetched(answer, offsets[i]);
    out.bytes += fetched.bytes;
    offsets[i] = fetched.next_offset < fetched.high_watermark ? fetched.next_offset : 0;
    out.latency.all.push_back(static_cast<float>(now() - line.waiting.front()));
    ++out.requests;
    if (bytes_per_second) sleep_until(start + static_cast<double>(out.bytes) / *bytes_per_second);
    if (out.bytes < bytes) ask(i);
  };
  for (size_t i = 0; i < lines.count(); ++i) ask(i);
  while (out.requests < asked) {
    lines.turn(now() + 1);
    if (now() > start + kWaitMax) die("a broker does not answer");
  }
  out.seconds = now() - start;
  return out;
}

std::vector<Sample> deliver(const Leaders& leaders, const std::string& topic,
                            const Requests& requests, std::optional<double> rate,
                            const std::function<bool(uint64_t)>& goes_on) {
  constexpr size_t kInFlight = 5;
  struct Stream {
    std::deque<double> due;  ///< It has a time for each batch that the consumer lacks.
    int64_t offset = 0;
    std::string fetch;
  };
  std::vector<Stream> streams(leaders.port.size());
  // The producers' lines come first, and then the consumers'.
  Lines lines(leaders, static_cast<int>(2 * streams.size()));
  std::deque<Sample> samples;
  uint64_t sent = 0;
  uint64_t acknowledged = 0;
  const double start = now();
  double delivered_at = start;
  const auto produce = [&](size_t p, double due) {
    ++sent;
    streams[p].due.push_back(due);
    lines.queue(lines.at(p), requests.frames[p], due);
  };
  const auto fetch = [&](size_t p) {
    streams[p].fetch = build_fetch(topic, p, streams[p].offset, 1 << 20);
    lines.queue(lines.at(streams.size() + p), streams[p].fetch, now());
  };
  lines.on_answer = [&](Line& line, ByteView answer) {
    if (line.index < streams.size()) {
      check_produced(answer);
      ++acknowledged;
      if (!rate && goes_on(sent)) produce(line.next, now());
      return;
    }
    Stream& stream = streams[line.next];
    for (const int64_t end = read_fetched(answer, stream.offset).next_offset; stream.offset < end;
         stream.offset += requests.records) {
      if (stream.due.empty()) die("a consumer received records that were not sent");
      delivered_at = now();
      samples.push_back(
          {stream.due.front(), static_cast<float>(delivered_at - stream.due.front())});
      stream.due.pop_front();
    }
    fetch(line.next);
  };
  const auto turn = [&](double until) {
    lines.turn(until);
    if (now() > delivered_at + kWaitMax) die("a broker does not deliver");
  };
  for (size_t p = 0; p < streams.size(); ++p) fetch(p);
  if (rate) {
    const auto next_due = [&] { return start + static_cast<double>(sent) / *rate; };
    // The last round also sends every batch that was due before the end.
    for (bool more = true; more; turn(next_due())) {
      more = goes_on(sent);
      for (const double at = now(); next_due() <= at;) produce(sent % streams.size(), next_due());
    }
  } else {
    while (sent < kInFlight * streams.size()) produce(sent % streams.size(), now());
  }
  while (samples.size() < sent || acknowledged < sent) turn(now() + 1);
  return {samples.begin(), samples.end()};
}

}  // namespace taffrail::bench
