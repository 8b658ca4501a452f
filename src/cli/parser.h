// Parses a command line against a tree of subcommands, and describes that tree. It knows none of
// the subcommands.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cli/completion.h"
#include "cli/subcommand.h"

namespace taffrail::cli {

class Parser {
 public:
  /// `version` is the line that --version prints. `footer` follows the root's help.
  Parser(std::string name, std::string description, std::string version, std::string footer);
  ~Parser();

  Subcommand root();
  /// May be called once. Help, the version and mistakes come back as Parsed::answer.
  Parsed parse(const std::vector<std::string>& arguments);
  /// The path and the help of every subcommand.
  std::string all_help();
  CommandWords words();

 private:
  std::unique_ptr<CommandTree> tree_;
};

}  // namespace taffrail::cli
