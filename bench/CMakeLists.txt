# `taffrail bench` starts taffrail-bench, which starts taffrail-ceiling from its own folder.
add_executable(taffrail-ceiling ceiling.cc ceiling_log.cc)
taffrail_link(taffrail-ceiling record)

file(GLOB sources CONFIGURE_DEPENDS *.cc)
list(FILTER sources EXCLUDE REGEX "/ceiling[^/]*$")
taffrail_batches(batches bench ${sources})
add_executable(taffrail-bench ${batches})
taffrail_use_precompiled(taffrail-bench basic_headers ${batches})
taffrail_link(taffrail-bench protocol crypto client net_s3 posix)
# Where the benchmarks exist, the whole program does too, so they never measure the quick build.
add_dependencies(taffrail-bench taffrail-ceiling taffrail)

foreach(program taffrail-bench taffrail-ceiling)
  set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
  get_target_property(optimised_objects ${program} LINK_OPTIONS)
  taffrail_portable(${program} ${optimised_objects} $<TARGET_OBJECTS:${program}>)
endforeach()
