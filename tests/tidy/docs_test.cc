// Goal: documents and code do not drift apart. Method: what code cites by name (invariants,
// documents) must stand in its document, and what documents link to must exist.
#include <gtest/gtest.h>

#include <cctype>
#include <filesystem>
#include <regex>
#include <sstream>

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
  std::set<std::string> listed = words_of_table("docs/reference/scenarios.md", "Faults");
  listed.merge(words_of_table("docs/internals/simulator.md", "Scripted faults"));
  EXPECT_EQ(kinds, listed);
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
  std::set<std::string> listed = words_of_table("docs/reference/scenarios.md", "Oracles");
  listed.merge(words_of_table("docs/internals/simulator.md", "Further oracles"));
  const std::set<std::string> of_history =
      oracles_of(Tree::get().sources().at("sim/kafka/checkers/history.cc").text);
  EXPECT_TRUE(of_history.contains("nonmonotonic-poll"));
  std::set<std::string> written;
  for (const auto& [path, file] : Tree::get().sources())
    if (path.starts_with("sim/")) written.merge(oracles_of(file.text));
  for (const std::string& name : of_history) EXPECT_TRUE(listed.contains(name)) << name;
  for (const std::string& name : listed) EXPECT_TRUE(written.contains(name)) << name;
}

TEST(Docs, NobodyRefersToADocumentThatOnlyItsAuthorHad) {
  const std::regex named(R"re(\(([A-Z]{4,}), (?:section|"))re");
  for (const auto& [path, file] : Tree::get().sources())
    for (const std::string& document : all_matches(file.text, named, "("))
      EXPECT_TRUE(Tree::get().exists("docs/" + document + ".md"))
          << path << " refers to " << document;
}

/// The anchors of a page, as they are made of its headings: "Who may include whom" is
/// "#who-may-include-whom". A comment in a block of code is no heading.
std::set<std::string> anchors(const std::string& text) {
  std::set<std::string> out;
  std::istringstream lines(text);
  bool in_code = false;
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("```")) in_code = !in_code;
    if (in_code || !line.starts_with('#')) continue;
    std::string anchor = "#";
    for (const char c : line.substr(line.find(' ') + 1)) {
      if (std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '-' || c == '_')
        anchor.push_back(static_cast<char>(std::tolower(static_cast<unsigned char>(c))));
      else if (c == ' ')
        anchor.push_back('-');
    }
    out.insert(anchor);
  }
  return out;
}

/// The target of a link on `page`, as a path from the root with the link's anchor.
std::string resolve_link(const std::string& page, const std::string& link) {
  if (link.starts_with('#')) return page + link;
  return (std::filesystem::path(page).parent_path() / link).lexically_normal().generic_string();
}

std::set<std::string> link_targets(const std::string& page) {
  std::set<std::string> targets;
  for (const std::string& link : all_matches(paper(page), std::regex(R"(\]\(([^)\s:]+)\))"), "]("))
    targets.insert(resolve_link(page, link));
  return targets;
}

/// Whether the tree has this file, and the file has the heading that an anchor names.
bool target_exists(const std::string& target) {
  const size_t hash = target.find('#');
  if (hash == std::string::npos) return !target.starts_with("..") && Tree::get().exists(target);
  const std::string page = target.substr(0, hash);
  return Tree::get().papers().contains(page) && anchors(paper(page)).contains(target.substr(hash));
}

TEST(Docs, AnchorsAreCheckedAcrossFolders) {
  const std::string page = "docs/use/queues.md";
  EXPECT_TRUE(target_exists(resolve_link(page, "../reference/settings.md#group-configs")));
  EXPECT_FALSE(target_exists(resolve_link(page, "../reference/settings.md#no-such-heading")));
  EXPECT_FALSE(target_exists(resolve_link(page, "../settings.md")));
  EXPECT_EQ(anchors("## A `b`, c\n```sh\n# comment\n```\n"), std::set<std::string>{"#a-b-c"});
}

TEST(Docs, LinksLeadSomewhere) {
  for (const auto& [path, file] : Tree::get().papers()) {
    if (!path.ends_with(".md")) continue;
    for (const std::string& target : link_targets(path))
      EXPECT_TRUE(target_exists(target)) << path << " links to " << target;
  }
}

TEST(Docs, PagesAndHeadingsThatCodeNamesExist) {
  const std::regex named(R"(\b(docs/[\w/-]+\.md\b(?:#[\w-]+)?))");
  const auto look = [&](const std::string& path, const std::string& text) {
    for (const std::string& target : all_matches(text, named, "docs/"))
      EXPECT_TRUE(target_exists(target)) << path << " names " << target;
  };
  for (const auto& [path, file] : Tree::get().sources())
    if (!path.starts_with("tests/tidy/")) look(path, file.text);
  for (const auto& [path, file] : Tree::get().papers()) look(path, file.text);
}

TEST(Docs, EveryPageIsListedForItsReadersWithinTwoLinksOfTheReadme) {
  const std::set<std::string> readme = link_targets("README.md");
  const std::set<std::string> for_users = link_targets("docs/README.md");
  const std::set<std::string> for_contributors = link_targets("CONTRIBUTING.md");
  EXPECT_TRUE(readme.contains("docs/README.md") && readme.contains("CONTRIBUTING.md"));
  for (const auto& [path, file] : Tree::get().papers()) {
    if (!path.starts_with("docs/") || !path.ends_with(".md") || path == "docs/README.md") continue;
    if (path.starts_with("docs/internals/")) {
      EXPECT_TRUE(for_contributors.contains(path)) << "CONTRIBUTING.md does not list " << path;
      EXPECT_FALSE(for_users.contains(path) || readme.contains(path))
          << path << " is listed for users";
    } else {
      EXPECT_TRUE(for_users.contains(path)) << "docs/README.md does not list " << path;
    }
  }
}

TEST(Docs, ThePagesForUsersHaveAtMost45000Words) {
  size_t words = 0;
  for (const auto& [path, file] : Tree::get().papers()) {
    const bool is_page = path.starts_with("docs/") && path.ends_with(".md");
    if (path != "README.md" && (!is_page || path.starts_with("docs/internals/"))) continue;
    std::istringstream text(file.text);
    for (std::string word; text >> word;) ++words;
  }
  EXPECT_LE(words, 45'000U) << "move reasons and rare cases to docs/internals";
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
