#include "gateway/console/sessions.h"

#include "base/base64.h"
#include "base/text/strings.h"
#include "crypto/digest.h"
#include "runtime/entropy.h"
#include "runtime/note.h"

namespace taffrail::gateway::console {
namespace {

const NoteKind kNoteSessionStart("gateway.session_start");
const NoteKind kNoteSessionEnd("gateway.session_end");

constexpr std::string_view kSessionScheme = "session ";

std::string key_of_session(std::string_view id) {
  return crypto::digest(crypto::Hash::kSha256, id);
}

std::unexpected<Refusal> session_is_over() {
  return refuse(401, "The session has ended. Log in again.");
}

}  // namespace

bool names_session(std::string_view authorization) {
  return equal_ignoring_case(authorization.substr(0, kSessionScheme.size()), kSessionScheme);
}

Outcome<std::string> Sessions::start(const std::string& user, const std::string& authorization,
                                     std::shared_ptr<SignedOn> signed_on) {
  std::erase_if(sessions_, [this](const auto& entry) { return is_over(*entry.second); });
  size_t of_user = 0;
  size_t of_tokens = 0;
  auto oldest = sessions_.end();
  for (auto each = sessions_.begin(); each != sessions_.end(); ++each) {
    const Session& other = *each->second;
    if (other.user.empty()) ++of_tokens;
    if (other.user != user) continue;
    if (user.empty() && !crypto::same_secret(other.authorization, authorization)) continue;
    if (of_user++ == 0 || other.used_at < oldest->second->used_at) oldest = each;
  }
  // The gateway does not know whose token it has, so all tokens together get only half.
  if (of_user >= kSessionsOfUserMax) {
    end(*oldest->second, "the user has too many");
    sessions_.erase(oldest);
  } else if (sessions_.size() >= kSessionsMax || (user.empty() && of_tokens >= kSessionsMax / 2)) {
    return refuse(503, "The gateway has as many sessions as it can hold. Try again later.");
  }
  if (prefix_.empty()) prefix_ = to_base64(runtime_.entropy().bytes(6), Base64::kUrl) + ".";
  std::string id = prefix_ + to_base64(runtime_.entropy().bytes(32), Base64::kUrl);
  const Instant now = runtime_.now();
  sessions_[key_of_session(id)] =
      std::make_shared<Session>(Session{user, authorization, now, now, std::move(signed_on)});
  runtime_.note(kNoteSessionStart,
                [&](Note& note) { note.says("starts a session of \"{}\"", escaped(user)); });
  return id;
}

Outcome<Sessions::SessionPtr> Sessions::find(std::string_view authorization) {
  if (!names_session(authorization))
    return refuse(401, "The header Authorization must have the form \"Session ID\".");
  const std::string_view id = authorization.substr(kSessionScheme.size());
  if (prefix_.empty() || !id.starts_with(prefix_))
    return refuse(401,
                  "The session is not of this gateway. Either the gateway has restarted, or a load "
                  "balancer does not keep this browser at one gateway. Log in again.");
  const auto found = sessions_.find(key_of_session(id));
  if (found == sessions_.end()) return session_is_over();
  TRY(use(*found->second));
  return found->second;
}

Outcome<> Sessions::use(Session& session) {
  if (is_over(session)) {
    end(session, "it has expired");
    return session_is_over();
  }
  session.used_at = runtime_.now();
  return {};
}

void Sessions::end(Session& session, std::string_view why) {
  if (std::exchange(session.authorization, {}).empty()) return;
  session.signed_on.reset();
  runtime_.note(kNoteSessionEnd, [&](Note& note) {
    note.says("ends a session of \"{}\", because {}", escaped(session.user), why);
  });
}

bool Sessions::is_over(const Session& session) const {
  if (session.authorization.empty()) return true;
  const Instant now = runtime_.now();
  return now - session.started_at >= kLifeTime || now - session.used_at >= kIdleTime;
}

}  // namespace taffrail::gateway::console
