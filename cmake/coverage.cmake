# The coverage of simulated runs (tests/coverage/run). Only the libraries that keep and replicate data count their branches.
# All others are compiled as in the preset gcc-release, so ccache serves them once that is built.

if(TAFFRAIL_COVERAGE)
  foreach(library consensus storage partition coordinator group txn queue controller mirror tier node)
    get_target_property(batches ${library} SOURCES)
    list(FILTER batches INCLUDE REGEX "\\.cc$")
    # Early inlining would count the branches of the standard library as ours.
    set_property(SOURCE ${batches} APPEND PROPERTY COMPILE_OPTIONS
      -O1 -g0 --coverage -fno-early-inlining -fprofile-update=single "-fprofile-filter-files=[.]cc$")
    target_link_options(${library} INTERFACE --coverage)
  endforeach()
endif()
