// Goal: the page of a run holds the run as data, never as markup. tests/viewer/run opens a page in
// a browser. Method: hand-made recordings.
#include "sim/viewer/viewer.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "base/printable.h"

namespace taffrail::sim {
namespace {

// What a browser takes for the content of the element that holds the run.
std::string data_of_page(const std::string& page) {
  const std::string opening = R"(<script id="run" type="application/json">)";
  const size_t begin = page.find(opening) + opening.size();
  return page.substr(begin, page.find("</script", begin) - begin);
}

TEST(Viewer, TextOfTheRunStaysText) {
  const std::string markup = "</script><!--<img src=x> \"@RUN@\\";
  Recording recording{{markup}, {}};
  recording.notes.push_back({{}, 0, 0, markup, markup, {markup, {subject::topic(markup)}, {}, {}}});
  const ExplanationLine line{.who = markup, .text = markup};
  const std::string data =
      data_of_page(page_of_run({markup, markup, "a\n" + markup + "\xff\n"}, recording, {&line, 1}));
  EXPECT_FALSE(data.contains('<'));
  const auto run = nlohmann::json::parse(data);
  EXPECT_EQ(run["title"], printable(markup));
  EXPECT_EQ(run["scenario"][1], printable(markup + "\xff"));
  EXPECT_EQ(run["recording"]["notes"][0]["text"], printable(markup));
}

TEST(Viewer, ALaterBeginningKeepsRolesFaultsAndCitedNotes) {
  Recording recording{{"n1"}, {}};
  for (const char* kind : {"log.append", "raft.role", "world.kill", "log.cited", "log.late"})
    recording.notes.push_back({Instant{std::ssize(recording.notes)}, 0, 0, kind, "", {}});
  recording.notes[1].note.value("role", 2);
  const ExplanationLine line{.who = "n1", .text = "", .note = 3};
  const auto run = nlohmann::json::parse(
      data_of_page(page_of_run({"", "", "", Instant{4}}, recording, {&line, 1})))["recording"];
  ASSERT_EQ(run["notes"].size(), 4u);
  EXPECT_EQ(run["notes"][0]["kind"], "raft.role");
  EXPECT_EQ(run["notes"][run["explanation"][0]["note"].get<size_t>()]["kind"], "log.cited");
}

}  // namespace
}  // namespace taffrail::sim
