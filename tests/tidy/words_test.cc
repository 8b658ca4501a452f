// Goal: a programmer who knows the field reads names, comments and messages once. Method: a search
// of all sources for words that once had a private meaning here.
#include <gtest/gtest.h>

#include <regex>

#include "tidy/support/tree.h"

namespace taffrail::tidy {
namespace {

struct PrivateWord {
  const char* pattern;
  const char* hints;
  const char* example;
  const char* instead;
};

// "strangers" in quotes is a word of scenario files, and stays for their sake.
constexpr PrivateWord kPrivateWords[] = {
    {"[Gg]uest", "guest Guest", "guests_", "caller"},
    {"[Hh]urr[iy]", "hurr Hurr", "hurry_clock", "wake, retry now"},
    {"[Pp]atien(t|ce)", "atien", "kPatience", "timeout, low priority"},
    {"[Dd]oor", "door Door", "door_", "anchor, dispatcher"},
    {R"(Visit \w+\(|[Vv]isitors)", "isit", "Visit visit(*this)", "caller"},
    {R"([Ss]tranger(?!s"|s 1))", "tranger", "a stranger", "unknown member, foreign broker"},
    {R"((\b|_)room|Room)", "room Room", "make_room", "space, memory"},
    {R"(NodePart\b|\b[Pp]arts? of (a|the) (node|request)\b)", "NodePart node request", "NodePart",
     "shard, piece"},
};

TEST(Words, NoneHasAPrivateMeaning) {
  for (const PrivateWord& word : kPrivateWords) {
    const std::regex pattern(word.pattern);
    EXPECT_FALSE(find_matches(word.example, pattern, word.hints).empty()) << word.example;
    for (const auto& [path, file] : Tree::get().sources()) {
      if (path == "tests/tidy/words_test.cc") continue;
      for (const Match& found : find_matches(file.text, pattern, word.hints))
        ADD_FAILURE() << path << ":" << line_of(file.text, found.position) << ": \"" << found.text
                      << "\": say " << word.instead;
    }
  }
}

}  // namespace
}  // namespace taffrail::tidy
