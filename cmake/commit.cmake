# Writes OUT, by which the program knows its version and commit. Runs at each build, and leaves the
# file alone where the answer is the same.
#
#   cmake -D OUT=FILE -D SOURCE=TREE -D VERSION=0.3.0 [-D COMMIT=...] -P commit.cmake
if(NOT COMMIT AND EXISTS ${SOURCE}/.git)
  # Named, not looked for: git refuses a clone that it finds under another owner, as a build by root or
  # in a container does, and a hook's GIT_DIR would be somebody else's.
  set(git git --git-dir=${SOURCE}/.git --work-tree=${SOURCE})
  execute_process(COMMAND ${git} rev-parse --short=12 HEAD WORKING_DIRECTORY ${SOURCE}
                  OUTPUT_VARIABLE COMMIT OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  if(COMMIT)
    execute_process(COMMAND ${git} diff --quiet HEAD WORKING_DIRECTORY ${SOURCE} RESULT_VARIABLE changed
                    ERROR_QUIET)
    if(changed)
      string(APPEND COMMIT "+changes")
    endif()
  endif()
endif()
if(NOT COMMIT)
  set(COMMIT unknown)
endif()
set(text "#include \"cli/version.h\"

namespace taffrail {
std::string_view program_version() { return \"${VERSION}\"; }
std::string_view source_commit() { return \"${COMMIT}\"; }
}  // namespace taffrail
")
if(EXISTS ${OUT})
  file(READ ${OUT} old)
endif()
if(NOT "${old}" STREQUAL "${text}")
  file(WRITE ${OUT} "${text}")
endif()
