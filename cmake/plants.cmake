# Planted bugs (tests/plants/README.md). With TAFFRAIL_PLANTS, a batch includes a patched copy in place of each source
# that a bug changes. All other batches and all command lines are those of the release, so ccache serves them.

set(taffrail_planted_sources)
if(TAFFRAIL_PLANTS)
  execute_process(COMMAND ${PROJECT_SOURCE_DIR}/tests/plants/apply ${PROJECT_BINARY_DIR}/batches/planted
    OUTPUT_VARIABLE taffrail_planted_sources OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  string(REPLACE "\n" ";" taffrail_planted_sources "${taffrail_planted_sources}")
  file(GLOB taffrail_bugs CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/plants/bugs/*.toml)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS
    ${taffrail_bugs} ${taffrail_planted_sources} tests/plants/apply tests/plants/catalog.py)
endif()

# Replaces the path of a source in `variable` by the path of its copy from the folder of the batches, if it has a copy.
# The two paths must differ, because ccache does not notice a new file that hides an included one.
function(taffrail_use_planted variable)
  if("${${variable}}" IN_LIST taffrail_planted_sources)
    set(${variable} planted/${${variable}} PARENT_SCOPE)
  endif()
endfunction()
