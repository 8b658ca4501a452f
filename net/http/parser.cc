#include "net/http/parser.h"

#include <algorithm>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/status.hpp>
#include <charconv>

#include "base/text/strings.h"

namespace taffrail::http {
namespace {

namespace beast = boost::beast;

std::string_view std_view(beast::string_view text) { return {text.data(), text.size()}; }

std::unexpected<Error> malformed(std::string_view why) {
  return fail(Errc::kCorrupt, "the message is not valid HTTP: " + std::string(why));
}

// Beast takes an unknown Transfer-Encoding for an empty body, and accepts lists of lengths.
Result<> check_framing(const Head& head, bool needs_host) {
  constexpr std::string_view kSingle[] = {"host", "content-length", "transfer-encoding",
                                          "authorization", "content-type"};
  bool seen[std::size(kSingle)] = {};
  for (const Header& header : head.headers) {
    const size_t which = static_cast<size_t>(std::ranges::find(kSingle, header.name) - kSingle);
    if (which == std::size(kSingle)) continue;
    if (std::exchange(seen[which], true) && !head.method.empty())
      return malformed("the header " + header.name + " occurs twice");
    if (header.name == "content-length" && header.value.contains(','))
      return malformed("Content-Length must be one number");
    if (header.name != "transfer-encoding") continue;
    if (!equal_ignoring_case(header.value, "chunked") || head.is_1_0)
      return malformed("the only Transfer-Encoding that is supported is chunked, in HTTP/1.1");
  }
  if (needs_host && !seen[0] && !head.is_1_0) return malformed("the header Host is missing");
  return {};
}

bool is_last_chunk(std::string_view line) {
  const size_t other = line.find_first_not_of('0');
  return other == line.npos || !std::string_view("123456789abcdefABCDEF").contains(line[other]);
}

std::string with_returns(std::string_view lines) {
  std::string out;
  for (const char c : lines) {
    if (c == '\n' && !out.ends_with('\r')) out += '\r';
    out += c;
  }
  return out;
}

}  // namespace

// Beast's parser of one message.
class Parser::Engine {
 public:
  virtual ~Engine() = default;
  virtual Result<size_t> take(std::string_view bytes) = 0;
  virtual Result<> take_end() = 0;
  virtual bool has_ended() const = 0;
  virtual bool expects_chunk() const = 0;
  virtual uint64_t announced() const = 0;

  Head head;
  std::string* out = nullptr;  ///< For the body.
  bool had_chunk = false;
};

template <bool kIsRequest>
class Parser::EngineOf final : public Engine, beast::http::basic_parser<kIsRequest> {
 public:
  explicit EngineOf(bool has_no_body) {
    // Our own limits apply. Boost 1.74 takes "no limit" for a limit of zero.
    this->header_limit(UINT32_MAX);
    this->body_limit(UINT64_MAX);
    this->skip(has_no_body);
    head.headers.reserve(8);
  }

  Result<size_t> take(std::string_view bytes) override {
    Code code;
    const size_t count = this->put(boost::asio::const_buffer(bytes.data(), bytes.size()), code);
    if (!code) return count;
    if (code == beast::http::error::body_limit)
      return fail(Errc::kTooLarge, "the chunks of the body add up to more than 64 bits");
    const size_t version = bytes.substr(0, bytes.find('\n')).rfind(" HTTP/");
    if (code == beast::http::error::bad_version && version != bytes.npos &&
        !bytes.substr(version).starts_with(" HTTP/1."))
      return fail(Errc::kUnsupported, "only HTTP/1.1 is supported");
    return malformed(code.message());
  }
  Result<> take_end() override {
    Code code;
    this->put_eof(code);
    if (code) return malformed("it ends before the end of its body");
    return {};
  }
  bool has_ended() const override { return this->is_done(); }
  bool expects_chunk() const override { return this->chunked() && chunk_left_ == 0; }
  uint64_t announced() const override {
    return this->content_length_remaining().value_or(chunk_left_);
  }

 private:
  using Code = beast::error_code;
  using Text = beast::string_view;

  void on_request_impl(beast::http::verb, Text method, Text target, int version, Code&) override {
    head.method = std_view(method);
    head.target = std_view(target);
    head.is_1_0 = version == 10;
  }
  void on_response_impl(int status, Text, int version, Code&) override {
    head.status = status;
    head.is_1_0 = version == 10;
  }
  void on_field_impl(beast::http::field, Text name, Text value, Code&) override {
    if (this->is_header_done()) return;
    Header& header =
        head.headers.emplace_back(std::string(std_view(name)), std::string(std_view(value)));
    header.name = lower_case(header.name);
  }
  // Trailers are dropped. Older versions of Beast give them to on_field_impl() and lack this
  // function, so it cannot say `override`.
  void on_trailer_field_impl(beast::http::field, Text, Text, Code&) {}
  void on_header_impl(Code&) override {
    head.keeps_alive = this->keep_alive();
    if (const auto length = this->content_length()) head.length = *length;
  }
  void on_body_init_impl(const boost::optional<uint64_t>&, Code&) override {}
  size_t on_body_impl(Text bytes, Code&) override {
    out->append(std_view(bytes));
    return bytes.size();
  }
  void on_chunk_header_impl(uint64_t size, Text, Code&) override {
    chunk_left_ = size;
    had_chunk = true;
  }
  size_t on_chunk_body_impl(uint64_t, Text bytes, Code& code) override {
    chunk_left_ -= bytes.size();
    return on_body_impl(bytes, code);
  }
  void on_finish_impl(Code&) override {}

  uint64_t chunk_left_ = 0;
};

Parser::Parser(Kind kind, size_t head_size_max) : kind_(kind), head_size_max_(head_size_max) {}
Parser::~Parser() = default;

void Parser::feed(std::string_view bytes) {
  input_.erase(0, std::exchange(used_, 0));
  input_.append(bytes);
}

void Parser::consume(size_t size) {
  used_ += size;
  scanned_ = lines_ = 0;
}

// Beast gets a head, the line before a chunk, or the last chunk with its trailers only when they
// are whole, since it does not limit the last two. Returns their size.
Result<std::optional<size_t>> Parser::end_of_lines(bool is_chunk) {
  const std::string_view text = unread().substr(0, head_size_max_);
  // The line break after a chunk is read with the size of the next chunk.
  const size_t first = is_chunk && engine_->had_chunk ? 1 : 0;
  for (size_t end = text.find('\n', scanned_); end != text.npos; end = text.find('\n', scanned_)) {
    std::string_view line = text.substr(scanned_, end - scanned_);
    scanned_ = end + 1;
    const size_t number = lines_++;
    if (line.ends_with('\r'))
      line.remove_suffix(1);
    else if (is_chunk || kind_ != Kind::kOneRequest)
      return malformed("a line ends with LF instead of CR LF");
    if (line.contains('\r')) return malformed("a line contains CR");
    if (number < first) {
      if (!line.empty()) return malformed("a chunk is longer than its size");
      continue;
    }
    if (line.starts_with(' ') || line.starts_with('\t'))
      return malformed("a line begins with a space");
    if (line.empty() && number == first) return malformed("a line is empty");
    if (line.empty() || (is_chunk && number == first && !is_last_chunk(line))) return scanned_;
    if (number > kHeadersMax)
      return fail(is_chunk ? Errc::kCorrupt : Errc::kTooLarge,
                  "the message has more than " + std::to_string(kHeadersMax) + " headers");
  }
  if (text.size() < head_size_max_) return std::nullopt;
  if (is_chunk) return malformed("the extensions of a chunk or the trailers are too long");
  return fail(Errc::kTooLarge, "the first line and the headers exceed " +
                                   std::to_string(head_size_max_ / 1024) + " KiB");
}

Result<std::optional<Head>> Parser::head(bool answers_head) {
  // Some clients send a line break after a body.
  while (unread().starts_with("\r\n")) consume(2);
  const std::optional<size_t> size = TRY(end_of_lines(false));
  if (!size) return std::nullopt;
  if (kind_ == Kind::kResponses)
    engine_ = std::make_unique<EngineOf<false>>(answers_head);
  else
    engine_ = std::make_unique<EngineOf<true>>(false);
  const std::string_view lines = unread().substr(0, *size);
  TRY(kind_ == Kind::kOneRequest ? engine_->take(with_returns(lines)) : engine_->take(lines));
  consume(*size);
  TRY(check_framing(engine_->head, kind_ == Kind::kRequests));
  return std::move(engine_->head);
}

Result<> Parser::body(std::string& out) {
  while (!body_has_ended() && buffered() > 0) {
    const std::optional<size_t> size =
        engine_->expects_chunk() ? TRY(end_of_lines(true)) : buffered();
    if (!size) break;
    engine_->out = &out;
    consume(TRY(engine_->take(unread().substr(0, *size))));
  }
  return {};
}

bool Parser::body_has_ended() const { return engine_ == nullptr || engine_->has_ended(); }

uint64_t Parser::announced_bytes() const { return body_has_ended() ? 0 : engine_->announced(); }

Result<> Parser::end_of_input() { return body_has_ended() ? Result<>() : engine_->take_end(); }

Result<Request> request_of(Head head) {
  std::string_view target = head.target;
  Request request{
      .method = std::move(head.method), .path = "/", .headers = std::move(head.headers)};
  // A proxy is given the whole address, whose host then replaces the header.
  if (const size_t scheme = target.find("://"); !target.starts_with('/')) {
    if (scheme == target.npos) return malformed("the path must begin with a slash");
    target.remove_prefix(scheme + 3);
    const std::string_view host = target.substr(0, target.find_first_of("/?"));
    target.remove_prefix(host.size());
    std::erase_if(request.headers, [](const Header& header) { return header.name == "host"; });
    request.headers.push_back({"host", std::string(host)});
  }
  const size_t question = target.find('?');
  if (target.starts_with('/')) request.path = target.substr(0, question);
  if (question != target.npos) request.query = target.substr(question + 1);
  request.authorization = request.header("authorization").value_or("");
  return request;
}

bool append_header(std::string& out, std::string_view name, std::string_view value) {
  const auto in_name = [](char c) { return c > ' ' && c < '\x7f' && c != ':'; };
  const auto in_value = [](char c) { return static_cast<uint8_t>(c) >= ' ' || c == '\t'; };
  if (name.empty() || !std::ranges::all_of(name, in_name) || !std::ranges::all_of(value, in_value))
    return false;
  out.append(name).append(": ").append(value).append("\r\n");
  return true;
}

void append_chunk(std::string& out, std::string_view bytes) {
  char size[16];
  out.append(size, std::to_chars(size, std::end(size), bytes.size(), 16).ptr);
  out.append("\r\n").append(bytes).append("\r\n");
}

std::string_view reason_of(int status) {
  return std_view(beast::http::obsolete_reason(static_cast<beast::http::status>(status)));
}

}  // namespace taffrail::http
