// The program's version, filled in by the build (cmake/install.cmake).
#pragma once

#include <string_view>

namespace taffrail {

/// "0.3.0".
std::string_view program_version();
/// The commit that it was built from: "0893c37d12ab", with "+changes" behind it if the tree had
/// some; "unknown" where there was no repository.
std::string_view source_commit();

}  // namespace taffrail
