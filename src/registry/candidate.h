// A client's schema beside the versions that its subject had at one moment. Parsing and comparing
// take time, so they work on this copy, and is_current() says whether their results still hold.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "registry/contract.h"
#include "registry/decisions.h"
#include "registry/parser.h"
#include "registry/registry.h"

namespace taffrail::registry {

class Store;

class Candidate {
 public:
  /// The arguments outlive it. prepare() is called first.
  Candidate(const Store& store, Parser& parser, const Access& access, const std::string& subject,
            const Registration& wanted)
      : store_(store), parser_(parser), access_(access), subject_(subject), wanted_(wanted) {}

  /// Copies the subject's versions, and resolves the references, which the caller must be allowed
  /// to read. Errors: 42201, 42209.
  Outcome<> prepare(Task& task, Runtime& runtime);
  /// The version that has this schema: the highest, and if possible one that is not deleted.
  Outcome<std::optional<Version>> find_equal(Task& task, bool deleted);
  /// Why the schema may not follow the subject's versions, or only the version `number`; empty if
  /// it may. Errors: also 40402.
  Outcome<std::vector<std::string>> find_incompatibilities(Task& task,
                                                           std::optional<int32_t> number);
  Outcome<Addition> addition(Task& task);

  Level level() const { return *config_.level; }
  bool is_current(const Table& table) const;

 private:
  Outcome<> check_references(Task& task, Runtime& runtime) const;
  Outcome<> parse(Task& task);
  /// The versions that the request may mean, the preferred one first.
  std::vector<const Version*> eligible_versions(bool deleted) const;
  bool has_same_contract(const Version& version) const;
  /// Compares all but the text.
  bool has_same_parts(const Version& version) const;
  Outcome<bool> has_same_text(Task& task, const Version& version);
  Outcome<std::vector<std::string>> compare(Task& task, const Version& version);

  const Store& store_;
  Parser& parser_;
  const Access& access_;
  const std::string& subject_;
  const Registration& wanted_;

  std::vector<Version> history_;  ///< The highest first.
  int64_t next_version_ = 0;
  Config config_;
  bool normalize_ = false;
  Source source_;  ///< Its definition has what it inherits from the latest version.
  FairTurns::Held admission_;
  std::optional<Parser::Parsed> parsed_;
  uint32_t checksum_ = 0;
  Contract sent_contract_;
  Contract full_contract_;  ///< With what is inherited.
};

}  // namespace taffrail::registry
