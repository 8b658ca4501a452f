// How the command line names schemas: by subject and version, or as a file.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/subcommand.h"
#include "registry/definition.h"

namespace taffrail::cli {

struct SchemaName {
  std::string subject;
  std::optional<int32_t> version = {};  ///< It may be registry::kLatest.
};

/// Reads "SUBJECT", "SUBJECT:3" or "SUBJECT:latest". "SUBJECT:all" is the same as "SUBJECT", for a
/// subject whose own name ends like a version. Errors: kInvalid.
Result<SchemaName> parse_schema_name(std::string_view word);
/// The same where a version makes no sense.
Result<std::string> parse_subject(std::string_view word);

/// Whether a word that may name either a subject or a file names a file: "-", a word with the
/// extension of a schema, or one that begins with "/", "./" or "../" and does not end in ":latest".
/// The disk is not consulted.
bool names_schema_file(std::string_view word);

struct SchemaFileOptions {
  std::string type = {};                     ///< Empty: by the extension.
  std::vector<std::string> references = {};  ///< "NAME=SUBJECT:VERSION".
  bool may_be_subject = false;               ///< The argument could also name a subject.
};
/// Declares --type and --reference.
void add_schema_file_flags(Subcommand command, SchemaFileOptions& options);

/// Reads the file, or for "-" standard input. The text has no byte-order mark, and "\n" ends its
/// lines. Errors: kNotFound, kIo, kTooLarge; kInvalid if the type is unknown, or if the file is
/// empty or not UTF-8.
Result<registry::Definition> read_schema_file(Task& task, Session& session, const std::string& path,
                                              const SchemaFileOptions& options);

}  // namespace taffrail::cli
