// Goal: documents and code do not drift apart. Method: what code cites by name (invariants,
// documents) must stand in its document, and what documents link to must exist.
#include <gtest/gtest.h>

#include <algorithm>
#include <cctype>
#include <regex>

#include "tidy/support/tree.h"

namespace taffrail::tidy {
namespace {

std::set<std::string> all_matches(const std::string& text, const std::regex& pattern,
                                  std::string_view hints) {
  std::set<std::string> found;
  for (const Match& match : find_matches(text, pattern, hints)) found.insert(match.group);
  return found;
}

const std::string& paper(const std::string& path) { return Tree::get().papers().at(path).text; }

/// The rows of docs/internals/invariants.md, by the name that they begin with.
std::map<std::string, std::string> listed_invariants() {
  std::map<std::string, std::string> rows;
  for (const Match& row : find_matches(paper("docs/internals/invariants.md"),
                                       std::regex(R"(^\| (I-[A-Z][0-9]+) [^\n]*)"), "|"))
    EXPECT_TRUE(rows.emplace(row.group, row.text).second) << row.group << " is listed twice";
  return rows;
}

std::map<std::string, std::string> cited_invariants() {
  std::map<std::string, std::string> cited;  // And where.
  for (const auto& [path, file] : Tree::get().sources())
    for (const std::string& name :
         all_matches(file.text, std::regex(R"(\b(I-[A-Z][0-9]+)\b)"), "I-"))
      cited.emplace(name, path);
  return cited;
}

TEST(Docs, EveryInvariantThatIsCitedIsListedAndNotCalledUnchecked) {
  const std::map<std::string, std::string> listed = listed_invariants();
  EXPECT_GT(listed.size(), 20u);
  for (const auto& [name, path] : cited_invariants()) {
    const auto row = listed.find(name);
    ASSERT_NE(row, listed.end()) << path << " cites " << name
                                 << ", which docs/internals/invariants.md does not list";
    EXPECT_EQ(row->second.find("Not checked yet"), std::string::npos)
        << path << " cites " << name
        << ", which docs/internals/invariants.md says is not checked yet";
  }
}

TEST(Docs, EveryInvariantThatIsListedIsCitedOrCalledUnchecked) {
  const std::map<std::string, std::string> cited = cited_invariants();
  for (const auto& [name, row] : listed_invariants())
    EXPECT_TRUE(cited.contains(name) || row.find("Not checked yet") != std::string::npos)
        << "docs/internals/invariants.md lists " << name << ", which no code names";
}

/// What stands in the first column of the table below a heading: `word`, one or several a row.
std::set<std::string> words_of_table(const std::string& page, const std::string& heading) {
  const std::string& text = paper(page);
  const size_t begin = text.find("\n## " + heading + "\n");
  EXPECT_NE(begin, std::string::npos) << page << " has no section \"" << heading << "\"";
  const std::string section = text.substr(begin, text.find("\n## ", begin + 1) - begin);
  std::set<std::string> words;
  for (const Match& row : find_matches(section, std::regex(R"(^\| (`[^|]*) \|)"), "|"))
    words.merge(all_matches(row.group, std::regex("`([^`]+)`"), "`"));
  return words;
}

TEST(Docs, FaultsAreThoseThatThereAre) {
  std::set<std::string> kinds;
  for (const char* path : {"sim/faults/faults.cc", "sim/kafka/kafka_faults.cc"})
    kinds.merge(all_matches(Tree::get().sources().at(path).text,
                            std::regex(R"re(\{\w+::k\w+, "(\w+)", )re"), "::k"));
  EXPECT_GT(kinds.size(), 60u);
  EXPECT_EQ(kinds, words_of_table("docs/reference/scenarios.md", "Faults"));
}

/// The names that violated() is called with, also where the word is one of two,
/// `? "poll-skip" : "nonmonotonic-poll"`.
std::set<std::string> oracles_of(const std::string& text) {
  const std::string word = "([a-zA-Z0-9]+(?:-[a-z]+)*)";
  std::set<std::string> words =
      all_matches(text, std::regex("(?:violated\\(|^ +)\"" + word + "\","), "\"");
  for (const char* choice : {"\\? \"", "\\? \"[^\"]*\" : \""})
    words.merge(all_matches(text, std::regex(choice + word + "\""), "?"));
  return words;
}

TEST(Docs, OraclesAreThoseThatThereAre) {
  const std::set<std::string> listed = words_of_table("docs/reference/scenarios.md", "Oracles");
  const std::set<std::string> of_history =
      oracles_of(Tree::get().sources().at("sim/kafka/checkers/history.cc").text);
  EXPECT_TRUE(of_history.contains("nonmonotonic-poll"));
  std::set<std::string> written;
  for (const auto& [path, file] : Tree::get().sources())
    if (path.starts_with("sim/")) written.merge(oracles_of(file.text));
  for (const std::string& name : of_history) EXPECT_TRUE(listed.contains(name)) << name;
  for (const std::string& name : listed) EXPECT_TRUE(written.contains(name)) << name;
}

TEST(Docs, TheReadmeLeadsToEveryPage) {
  for (const auto& [path, file] : Tree::get().papers())
    if (path.starts_with("docs/") && path.ends_with(".md")) {
      EXPECT_NE(paper("README.md").find("](" + path + ")"), std::string::npos) << path;
    }
}

TEST(Docs, DocumentsThatCodeNamesExist) {
  const std::regex named(R"(\b(docs/[\w/-]+\.md)\b)");
  const auto look = [&](const std::string& path, const std::string& text) {
    for (const std::string& document : all_matches(text, named, "docs/"))
      EXPECT_TRUE(Tree::get().exists(document)) << path << " names " << document;
  };
  for (const auto& [path, file] : Tree::get().sources())
    if (!path.starts_with("tests/tidy/")) look(path, file.text);
  for (const auto& [path, file] : Tree::get().papers()) look(path, file.text);
}

TEST(Docs, NobodyRefersToADocumentThatOnlyItsAuthorHad) {
  const std::regex named(R"re(\(([A-Z]{4,}), (?:section|"))re");
  for (const auto& [path, file] : Tree::get().sources())
    for (const std::string& document : all_matches(file.text, named, "("))
      EXPECT_TRUE(Tree::get().exists("docs/" + document + ".md"))
          << path << " refers to " << document;
}

/// The anchors of a page, as they are made of its headings: "Who may include whom" is
/// "#who-may-include-whom".
std::set<std::string> anchors(const std::string& text) {
  std::set<std::string> out{""};
  for (const std::string& heading : all_matches(text, std::regex(R"(^#+ ([^\n]+))"), "#")) {
    std::string anchor = "#";
    for (const char c : heading) {
      if (std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '-' || c == '_')
        anchor.push_back(static_cast<char>(std::tolower(static_cast<unsigned char>(c))));
      else if (c == ' ')
        anchor.push_back('-');
    }
    out.insert(anchor);
  }
  return out;
}

TEST(Docs, LinksLeadSomewhere) {
  const std::regex link(R"(\]\(([^)\s:]+)\))");
  for (const auto& [path, file] : Tree::get().papers()) {
    if (!path.ends_with(".md")) continue;
    const std::string folder = path.substr(0, path.rfind('/') + 1);
    for (const std::string& target : all_matches(file.text, link, "](")) {
      const size_t hash = std::min(target.find('#'), target.size());
      const std::string page = hash == 0 ? path : folder + target.substr(0, hash);
      EXPECT_TRUE(Tree::get().exists(page)) << path << " links to " << target;
      if (Tree::get().papers().contains(page)) {
        EXPECT_TRUE(anchors(paper(page)).contains(target.substr(hash)))
            << path << " links to " << target;
      }
    }
  }
}

TEST(Docs, SourceFilesThatDocumentsNameExist) {
  const std::regex named(
      R"(`((?:src|net|storage|consensus|sim|tests|fuzz)/[\w./-]+\.(?:cc|h|txt|py))`)");
  for (const auto& [path, file] : Tree::get().papers()) {
    if (!path.ends_with(".md")) continue;
    for (const std::string& source : all_matches(file.text, named, "`"))
      EXPECT_TRUE(Tree::get().exists(source)) << path << " names " << source;
  }
}

}  // namespace
}  // namespace taffrail::tidy
