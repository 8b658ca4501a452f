# One libFuzzer target per decoder; corpora grow beside the build, not in the tree. Configure with
# clang++, -DTAFFRAIL_FUZZ=ON and -DTAFFRAIL_SANITIZE=address,undefined.

if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  message(FATAL_ERROR "fuzz targets need clang++: libFuzzer is its runtime")
endif()

# taffrail_fuzz(name SHARES body.cc NEEDS lib...): the body is the one that a property test runs, too.
function(taffrail_fuzz name)
  cmake_parse_arguments(ARG "" "" "SHARES;NEEDS" ${ARGN})
  list(TRANSFORM ARG_SHARES PREPEND ${PROJECT_SOURCE_DIR}/tests/)
  add_executable(${name} ${name}.cc ${ARG_SHARES})
  target_link_libraries(${name} PRIVATE ${ARG_NEEDS})
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR}/tests)
  target_compile_options(${name} PRIVATE -fsanitize=fuzzer)
  target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  # The code under test has to report where it has been, as well.
  foreach(library ${ARG_NEEDS} record base)
    target_compile_options(${library} PRIVATE -fsanitize=fuzzer-no-link)
  endforeach()
endfunction()

taffrail_fuzz(fuzz_batch SHARES record/support/batch_body.cc NEEDS record)
taffrail_fuzz(fuzz_gateway NEEDS registry schema json net_http)
# These parsers need only base, so the rest of the gateway is not built for them.
foreach(parser cursor splitter)
  target_sources(fuzz_gateway PRIVATE ${PROJECT_SOURCE_DIR}/src/gateway/records/${parser}.cc)
endforeach()
taffrail_fuzz(fuzz_object NEEDS tier partition controller)
taffrail_fuzz(fuzz_relay NEEDS tier crypto)
taffrail_fuzz(fuzz_request SHARES protocol/support/request_body.cc NEEDS protocol_testing protocol)
taffrail_fuzz(fuzz_security NEEDS security crypto)
taffrail_fuzz(fuzz_sql SHARES query/support/expression_body.cc NEEDS query sim_world)
taffrail_fuzz(fuzz_stored SHARES broker/support/stored_body.cc NEEDS node api controller group partition queue consensus storage net)
