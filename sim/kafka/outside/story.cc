#include "sim/kafka/outside/story.h"

#include "base/printable.h"
#include "base/text/strings.h"
#include "record/batch.h"

namespace taffrail::sim::outside {

std::string node_name(uint32_t broker) { return fmt::format("n{}", broker + 1); }

std::string shown(std::string_view text, size_t bytes_max) {
  std::string line;
  while (!text.empty() && line.size() < bytes_max) {
    const std::string_view before = text;
    (void)take_character(text);
    const std::string_view character = before.substr(0, before.size() - text.size());
    line += character == "\n" ? "\\x0a" : printable(character);
  }
  return text.empty() ? line : line + "...";
}

std::vector<std::string> Request::names() const {
  if (aim == Aim::kEndTxn) return {transactional_id};
  if (aim == Aim::kCommit || aim == Aim::kJoin) return {group};
  std::vector<std::string> topics;
  for (const Piece& piece : pieces)
    if (topics.empty() || topics.back() != piece.at.topic) topics.push_back(piece.at.topic);
  return topics;
}

std::string Request::text() const {
  if (aim == Aim::kProduce) return "the write to " + shown(pieces[0].at.text());
  if (aim == Aim::kFetch) return "the fetch from " + shown(pieces[0].at.text());
  if (aim == Aim::kCommit) return "the commit of group " + shown(group);
  if (aim == Aim::kJoin) return "the request to join group " + shown(group);
  return aborts ? "the abort of the transaction" : "the commit of the transaction";
}

Step step_of_sending(const Request& request, const Piece* piece) {
  Step step{request.sent, ' ', kApp, "sends " + request.text()};
  if (request.aim == Aim::kProduce)
    step.text = fmt::format("sends {} to {}{}",
                            count_of(BatchView::of(piece->batch)->record_count(), "record"),
                            shown(piece->at.text()),
                            request.acks < 0 ? "" : fmt::format(" with acks={}", request.acks));
  if (request.aim == Aim::kCommit)
    step.text =
        fmt::format("asks to commit offset {} of {}", piece->end.value, shown(piece->at.text()));
  return step;
}

Step step_of_answer(const Request& request, const Piece* piece) {
  Step step{request.answered, ' ', node_name(request.broker), "accepts " + request.text()};
  const protocol::ErrorCode error = piece != nullptr ? piece->error : request.error;
  const std::string partition = piece != nullptr ? shown(piece->at.text()) : "";
  if (error != protocol::ErrorCode::kNone) {
    step.text =
        fmt::format("refuses {}: {}",
                    request.aim == Aim::kProduce ? "the write to " + partition : request.text(),
                    protocol::error_name(error));
  } else if (request.aim == Aim::kProduce) {
    step.text =
        fmt::format("acknowledges the write to {} at offset {}", partition, piece->first.value);
  } else if (request.aim == Aim::kCommit) {
    step.text = fmt::format("stores offset {} of {} for group {}{}", piece->end.value, partition,
                            shown(request.group),
                            request.transactional_id.empty() ? "" : ", in a transaction");
  } else if (request.aim == Aim::kFetch) {
    step.who = kApp;
    step.text = piece->end - piece->first == 1
                    ? fmt::format("is sent {} offset {}", partition, piece->first.value)
                    : fmt::format("is sent {} offsets {}..{}", partition, piece->first.value,
                                  piece->end.value - 1);
  }
  return step;
}

Step step_of_seek(const Seek& seek) {
  return {seek.when, ' ', kApp,
          fmt::format("resumes {} at offset {}", shown(seek.at.text()), seek.to.value)};
}

}  // namespace taffrail::sim::outside
