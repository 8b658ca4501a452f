#include "cli/backup/settings_files.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/strings.h"
#include "cli/node/node_file.h"
#include "cli/security/cluster_files.h"
#include "cli/security/loader.h"
#include "cli/security/own_certificate.h"
#include "cli/security/sources.h"
#include "posix/owners.h"

namespace taffrail::cli {
namespace {

bool is_in_host_name(char c) { return is_alphanumeric(c, ".-_"); }

std::string folder_of_file(const std::string& file) { return file.substr(0, file.rfind('/') + 1); }

// Returns the file of the certificate that has to be issued; empty if there is none.
Result<std::string> find_certificate(Task& task, const SettingsFiles& files, const NodePlan& plan,
                                     const NodeConfig& moved) {
  std::string found;
  const CredentialSources none;
  Entropy& entropy = files.session.runtime.entropy();
  const auto read = [&](const Source& source) {
    return read_source(task, files.session.host, source);
  };
  for (const auto& [name, tls] :
       (plan.credential_sources ? *plan.credential_sources : none).listeners) {
    const std::string chain = TRY(read_tls_options(entropy, tls, read)).own->chain_pem;
    const ListenerConfig& listener = moved.listeners.at(name);
    const std::string& host =
        listener.advertised.host.empty() ? listener.bind.host : listener.advertised.host;
    if (!files.authority.empty() && !tls.key.is_set() &&
        tls.certificate.path == folder_of_file(files.node_file) + "node.pem" &&
        chain.contains(TRY(read({"--authority", files.authority + "/ca.pem"}))))
      found = tls.certificate.path;
    else if (!files.moves.empty() &&
             !is_valid_for(TRY(crypto::describe_certificates(entropy, chain)).at(0), host))
      return fail(Errc::kInvalid,
                  fmt::format("the certificate of the listener {} is not valid for {}. Give "
                              "--authority with this cluster's directory of `taffrail secure "
                              "init`, or first replace {}",
                              name, host, tls.certificate.path));
  }
  if (found.empty() && !files.authority.empty())
    return fail(Errc::kInvalid,
                fmt::format("this node has no node.pem from the authority in {}", files.authority));
  return found;
}

bool names_address(std::string_view text, const std::string& name) {
  return with_moves(text, {{name, ""}}) != text;
}

// A node that keeps an old address by mistake dials the original cluster, or sends clients there.
// `text` has the files that are rewritten. They already name NEW if the command is repeated.
Result<> check_moves(const Moves& moves, const std::string& text, const NodeConfig& config) {
  if (moves.empty()) return {};
  for (const auto& [from, to] : moves)
    if (!names_address(text, from) && !names_address(text, to))
      return fail(Errc::kInvalid,
                  fmt::format("--move {0}={1}: this node's files do not name {0}. Correct it, or "
                              "leave it out if it is another node that is no seed",
                              from, to));
  std::vector<Endpoint> dialled = config.seeds;
  const auto add = [&](const ListenerConfig& at) {
    dialled.push_back(at.advertised.host.empty() ? at.bind : at.advertised);
  };
  add(config.internal);
  for (const auto& [name, listener] : config.listeners) add(listener);
  for (const Endpoint& at : dialled) {
    const auto concerns = [&](const auto& move) {
      return names_address(at.text(), move.first) || names_address(at.text(), move.second);
    };
    if (std::ranges::none_of(moves, concerns))
      return fail(
          Errc::kInvalid,
          fmt::format("no --move names the address {0}. Add --move {0}=HOST:PORT, or --move "
                      "{0}={0} if it stays the same",
                      at.text()));
  }
  return {};
}

}  // namespace

Result<Moves> parse_moves(const std::vector<std::string>& words) {
  Moves moves;
  for (const std::string& word : words) {
    const size_t at = word.find('=');
    const auto is_plain = [](char c) {
      return is_in_host_name(c) || std::string_view("=:[]").contains(c);
    };
    if (std::ranges::count(word, '=') != 1 || at == 0 || at + 1 == word.size() ||
        !std::ranges::all_of(word, is_plain))
      return fail(Errc::kInvalid,
                  fmt::format("--move {}: give OLD=NEW, with two hosts or two addresses", word));
    moves.emplace_back(word.substr(0, at), word.substr(at + 1));
  }
  for (const auto& [from, to] : moves)
    if (std::ranges::count(moves, from, &Moves::value_type::first) > 1 ||
        (from != to && std::ranges::count(moves, to, &Moves::value_type::first) > 0))
      return fail(Errc::kInvalid,
                  fmt::format("--move {}={}: each old name may appear only once", from, to));
  return moves;
}

// A host counts only before a port, because its name may also be a word in a key or a path.
std::string with_moves(std::string_view text, const Moves& moves) {
  std::string out;
  for (size_t at = 0; at < text.size();) {
    const auto move = std::ranges::find_if(moves, [&](const auto& one) {
      if ((at > 0 && is_in_host_name(text[at - 1])) || !text.substr(at).starts_with(one.first))
        return false;
      const std::string_view rest = text.substr(at + one.first.size());
      return one.first.contains(':') ? rest.empty() || !is_in_host_name(rest.front())
                                     : rest.starts_with(':');
    });
    out += move == moves.end() ? text.substr(at, 1) : std::string_view(move->second);
    at += move == moves.end() ? 1 : move->first.size();
  }
  return out;
}

Result<> SettingsFiles::write(Task& task, const std::string& path, std::string_view text) const {
  const bool is_new = !TRY(session.host.path_exists(task, path));
  if (const std::string folder = folder_of_file(path); !folder.empty())
    TRY(session.host.make_directories(task, folder));
  TRY(session.host.write_private_file(task, path, text, IfExists::kReplace));
  if (is_new || posix::owner_of(path).empty()) TRY(posix::give_to(path, owner));
  return session.out.say(task, "wrote  " + printable(path));
}

Result<> SettingsFiles::add_missing(Task& task, const Archive& archive) const {
  for (const Archive::Member& member : archive.members()) {
    const std::string& name = member.name;
    const std::string rest = name.substr(name.find('/') + 1);
    const std::string path = name.starts_with(kElsewhereMember)  ? "/" + rest
                             : node_file.empty()                 ? ""
                             : name.starts_with(kNodeFileMember) ? node_file
                             : name.starts_with(kBesideMember)   ? folder_of_file(node_file) + rest
                                                                 : "";
    if (path.empty()) continue;
    const std::string saved = TRY(archive.read(task, name));
    const Result<std::string> present = session.host.read_whole_file(task, path, 16_MiB);
    if (!present && present.error().code != Errc::kNotFound)
      return std::unexpected(present.error());
    // The package installs the example, which configures nothing of the operator's.
    if (!present || (*present == example_node_file() && *present != saved))
      TRY(write(task, path, saved));
    else if (*present != saved && *present != with_moves(saved, moves))
      TRY(session.out.note(
          task, fmt::format("{} differs from the backup's, and is kept", printable(path))));
  }
  return {};
}

Result<> SettingsFiles::adapt(Task& task, const NodePlan& plan) const {
  if (moves.empty() && authority.empty()) return {};
  if (node_file.empty())
    return fail(Errc::kInvalid, "--move and --authority need a node's file: give --config");
  Host& host = session.host;
  const std::string text = TRY(host.read_whole_file(task, node_file, 1_MiB));
  NodeConfig moved = plan.config;
  for (auto& [name, listener] : moved.listeners)
    for (Endpoint* at : {&listener.bind, &listener.advertised})
      if (const std::string to = with_moves(at->text(), moves); to != at->text())
        *at = TRY(Endpoint::parse(to));
  const std::string login = folder_of_file(node_file) + "client.properties";
  const bool has_login = TRY(host.path_exists(task, login));
  std::string login_text;
  if (has_login || (!authority.empty() && TRY(host.path_exists(task, authority + kClientFile))))
    login_text =
        TRY(host.read_whole_file(task, has_login ? login : authority + kClientFile, 1_MiB));
  TRY(check_moves(moves, text + "\n" + login_text, plan.config));
  const std::string certificate = TRY(find_certificate(task, *this, plan, moved));
  if (!certificate.empty())
    TRY(write(task, certificate, TRY(issue_node_certificate(task, session, authority, moved))));
  if (const std::string changed = with_moves(text, moves); changed != text)
    TRY(write(task, node_file, changed));
  return login_text.empty() ? Result<>() : write(task, login, with_moves(login_text, moves));
}

}  // namespace taffrail::cli
