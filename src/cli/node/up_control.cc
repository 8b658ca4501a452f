#include "cli/node/up_control.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/completion.h"
#include "cli/security/node_security.h"
#include "crypto/digest.h"

namespace taffrail::cli {
namespace {

constexpr const char* kUpControlFile = "/up.control";
constexpr size_t kUpConnectionsMax = 64;
constexpr Duration kUpTransferMax = 10_s;

struct UpActionName {
  UpAction action;
  std::string_view name;
  const char* help;
};

constexpr UpActionName kUpActions[] = {
    {UpAction::kShow, "show", "List the nodes and their states"},
    {UpAction::kKill, "kill", "Kill nodes, as in a crash"},
    {UpAction::kStop, "stop", "Shut nodes down in order"},
    {UpAction::kStart, "start", "Start nodes again, and wait until they serve"},
    {UpAction::kRestart, "restart", "Stop nodes, and start them again"},
    {UpAction::kPause, "pause", "Freeze nodes, which keep their connections open"},
    {UpAction::kResume, "resume", "Let paused nodes continue"}};

struct LocalOrder {
  std::string action;
  std::vector<int32_t> nodes;
  std::string data = kUpDirectory;
};

Result<std::string> read_up_message(Task& task, Connection& from, ByteCount limit,
                                    Instant deadline) {
  std::string text;
  while (!text.ends_with('\0')) {
    uint8_t piece[1024];
    const size_t size = TRY(from.read(task, piece, deadline));
    if (size == 0) return fail(Errc::kClosed, "the connection was closed");
    text.append(piece, piece + size);
    if (text.size() > limit) return fail(Errc::kTooLarge, "the message is too long");
  }
  text.pop_back();
  return text;
}

Result<> write_up_message(Task& task, Runtime& runtime, Connection& to, const std::string& text) {
  return to.write(task, Slice(std::string_view(text.c_str(), text.size() + 1)),
                  runtime.now() + kUpTransferMax);
}

Result<std::string> ask_up(Task& task, Session& session, const LocalOrder& order) {
  const std::string path = order.data + kUpControlFile;
  const auto not_running = [&] {
    session.out.suggest("wait until `taffrail up` is ready, and give its directory with --data");
    return fail(Errc::kUnavailable, fmt::format("no `taffrail up` is running in {}", order.data));
  };
  const Result<std::string> file = session.host.read_whole_file(task, path, 1_KiB);
  if (!file && file.error().code == Errc::kNotFound) return not_running();
  if (!file) return file;
  const std::vector<std::string_view> words = split_at(trimmed(*file), " ");
  const std::optional<uint16_t> port = parse_number<uint16_t>(words.front());
  if (!port || words.size() != 2)
    return fail(Errc::kInvalid, fmt::format("{} was not written by `taffrail up`", path));
  const auto to = session.runtime.net().connect(task, {"127.0.0.1", *port}, session.deadline());
  if (!to) return not_running();
  std::string request =
      fmt::format("{} {} {} {}", words[1], order.action, session.out.json() ? "json" : "table",
                  session.global.timeout_s);
  for (const int32_t id : order.nodes) request += fmt::format(" {}", id);
  TRY(write_up_message(task, session.runtime, **to, request));
  auto response = read_up_message(task, **to, 1_MiB, session.deadline() + kUpTransferMax);
  if (response) return response;
  if (response.error().code == Errc::kClosed) return not_running();
  return fail(response.error(), "waiting for `taffrail up`");
}

Result<ExitCode> run_local_order(Task& task, Session& session, const LocalOrder& order) {
  const std::string response = TRY(ask_up(task, session, order));
  std::string_view rest = response;
  const std::optional<uint8_t> status = take_number<uint8_t>(rest);
  const std::vector<std::string_view> texts = split_at(rest, "\f");
  if (!status || !rest.starts_with(' ') || texts.size() != 2)
    return fail(Errc::kInvalid,
                fmt::format("{}{} names the port of another program", order.data, kUpControlFile));
  for (const std::string_view line : split_at(texts[0].substr(1), "\n"))
    if (!line.empty()) TRY(session.out.raw(task, printable(line) + "\n"));
  for (const std::string_view line : split_at(texts[1], "\n"))
    if (!line.empty()) TRY(session.out.note(task, printable(line)));
  return static_cast<ExitCode>(*status);
}

}  // namespace

UpControl::UpControl(Session& session, UpNodes& nodes, const std::string& directory)
    : session_(session), nodes_(nodes), file_(directory + kUpControlFile) {}

Result<> UpControl::start(Task& task) {
  key_ = new_secret(session_.runtime.entropy());
  auto listener = TRY(session_.runtime.net().listen(task, {"127.0.0.1", 0}));
  TRY(session_.host.write_private_file(
      task, file_, fmt::format("{} {}\n", listener->local().port, key_), IfExists::kReplace));
  listener_ = std::move(listener);
  session_.runtime.spawn(scope_, "up/control", [this](Task& t) { accept_all(t); });
  return {};
}

void UpControl::stop(Task& task) {
  if (!listener_) return;
  scope_.cancel();
  scope_.join(task);
  if (!has_successor(task)) (void)session_.host.remove_tree(task, file_);
  listener_.reset();
}

bool UpControl::has_successor(Task& task) const {
  return listener_ &&
         !session_.host.read_whole_file(task, file_, 1_KiB).value_or(key_).contains(key_);
}

void UpControl::accept_all(Task& task) {
  do {
    while (connections_ < kUpConnectionsMax) {
      auto accepted = listener_->accept(task);
      if (!accepted || task.cancelled()) break;
      ++connections_;
      const std::shared_ptr<Connection> connection = *std::move(accepted);
      session_.runtime.spawn(scope_, "up/request", [this, connection](Task& t) {
        (void)respond(t, *connection);
        connection->close();
        --connections_;
      });
    }
  } while (session_.runtime.sleep_for(task, 50_ms));
}

Result<> UpControl::respond(Task& task, Connection& connection) {
  const std::string request =
      TRY(read_up_message(task, connection, 4_KiB, session_.runtime.now() + kUpTransferMax));
  const std::vector<std::string_view> words = split_at(request, " ");
  if (words.size() < 4 || !crypto::same_secret(words[0], key_)) return fail(Errc::kRefused);
  const Result<std::string> done = carry_out(task, words);
  if (task.cancelled()) return fail(Errc::kCancelled);
  return write_up_message(task, session_.runtime, connection,
                          done
                              ? *done
                              : fmt::format("{} \f{}", static_cast<int>(exit_code_of(done.error())),
                                            error_text(done.error())));
}

Result<std::string> UpControl::carry_out(Task& task, const std::vector<std::string_view>& words) {
  const auto* named = std::ranges::find(kUpActions, words[1], &UpActionName::name);
  const Format format = words[2] == "json" ? Format::kJson : Format::kTable;
  const std::optional<uint32_t> seconds = parse_number<uint32_t>(words[3]);
  std::vector<int32_t> ids(words.size() - 4);
  bool is_valid =
      named != std::end(kUpActions) && seconds && ids.empty() == (named->action == UpAction::kShow);
  for (size_t i = 0; i < ids.size(); ++i) is_valid &= read_number_into(words[i + 4], ids[i]);
  if (!is_valid) return fail(Errc::kUnsupported, "this `taffrail up` does not know the request");
  TRY(nodes_.act(task, named->action, ids, session_.runtime.now() + 1_s * int64_t{*seconds}));
  return fmt::format(
      "0 {}\f{}", render(nodes_.states(format), format),
      nodes_.has_majority() ? "" : "the cluster is unavailable until a majority of its nodes runs");
}

void add_local(Subcommand root) {
  const Subcommand local =
      root.add_group("local", "Kill, restart or pause the nodes of a running `taffrail up`");
  for (const UpActionName& each : kUpActions) {
    const Subcommand c = local.add(std::string(each.name), each.help);
    LocalOrder& o = c.runs(&run_local_order);
    o.action = each.name;
    if (each.action != UpAction::kShow)
      c.option("NODE", o.nodes, "The ids of the nodes").required();
    c.option("--data", o.data, "The cluster's directory, which `up` prints")
        .not_empty("must name a directory")
        .shows_default()
        .completes(kFileNames);
  }
}

}  // namespace taffrail::cli
