// The tables of the manual and of docs/internals that are made from the code.
#pragma once

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>

#include "support/tree_paths.h"

namespace taffrail::tests {

/// `page` is a path from the root of the tree.
inline std::string read_page(const std::string& page) {
  std::stringstream read;
  read << std::ifstream(source_dir() + "/" + page).rdbuf();
  return read.str();
}

/// Expects `table` between the lines of `page` that begin with "<!-- NAME" and "<!-- /NAME". With
/// TAFFRAIL_REWRITE_DOCS=1 in the environment, it writes the table there instead. No name may be
/// the beginning of another name on its page.
inline void expect_table(const std::string& page, const std::string& name,
                         const std::string& table) {
  std::string text = read_page(page);
  const size_t opening = text.find("<!-- " + name);
  const size_t begin = text.find('\n', opening) + 1;
  const size_t end = text.find("<!-- /" + name, begin);
  ASSERT_TRUE(opening != std::string::npos && end != std::string::npos)
      << page << " has no place for the table \"" << name << "\"";
  if (std::getenv("TAFFRAIL_REWRITE_DOCS") != nullptr) {
    text.replace(begin, end - begin, table);
    std::ofstream(source_dir() + "/" + page) << text;
    return;
  }
  EXPECT_EQ(text.substr(begin, end - begin), table)
      << page << ": if the change is intended, run this test with TAFFRAIL_REWRITE_DOCS=1";
}

}  // namespace taffrail::tests
