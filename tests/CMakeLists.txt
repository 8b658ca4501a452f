configure_file(support/tree_paths.cc.in tree_paths.cc @ONLY)
configure_file(support/planted_main.cc.in planted_main.cc COPYONLY)
add_library(tree_paths STATIC ${CMAKE_CURRENT_BINARY_DIR}/tree_paths.cc)
target_include_directories(tree_paths PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
add_library(unfinished_bodies OBJECT support/unfinished_bodies.cc)
target_link_libraries(unfinished_bodies PRIVATE taffrail_flags)

# One executable per folder of the tree; a folder without tests yet is skipped.
taffrail_tests(base NEEDS base)
taffrail_main(crc32c_check arm/crc32c_check.cc NEEDS base)  # tests/arm/crc32c compiles it for ARM.
target_link_options(crc32c_check PRIVATE -Wl,--wrap=getauxval)
taffrail_tests(runtime NEEDS runtime)
taffrail_tests(posix NEEDS posix)
taffrail_tests(json NEEDS json)
taffrail_tests(avro NEEDS schema)
taffrail_main(avro_driver avro/driver.cc NEEDS schema)  # For tests/conformance/avro.
taffrail_tests(protobuf NEEDS schema)
taffrail_tests(json_schema NEEDS schema)
taffrail_tests(record NEEDS record)
taffrail_tests(protocol NEEDS protocol_testing)
taffrail_tests(crypto NEEDS crypto)
taffrail_tests(security NEEDS security)
taffrail_tests(storage NEEDS storage sim_world)
taffrail_tests(consensus NEEDS consensus sim_world)
taffrail_tests(net NEEDS net net_http sim_world)
taffrail_tests(queue NEEDS queue)
taffrail_tests(partition NEEDS partition sim)
taffrail_tests(controller NEEDS controller sim_world)
taffrail_tests(group NEEDS group)
taffrail_tests(txn NEEDS txn)
taffrail_tests(broker NEEDS node client sim posix protocol_testing SUPPORT storage)
taffrail_tests(access NEEDS sim monitoring protocol_testing)
taffrail_tests(client NEEDS client api sim_world)
taffrail_tests(http NEEDS net_http sim_world)
taffrail_tests(registry NEEDS sim SUPPORT gateway)
taffrail_tests(gateway NEEDS sim SUPPORT access)
taffrail_tests(proxy NEEDS sim SUPPORT gateway)
taffrail_tests(query NEEDS sim)
taffrail_tests(pipe NEEDS pipe sim)
taffrail_tests(mirror NEEDS sim SUPPORT access)
taffrail_tests(tier NEEDS sim SUPPORT access)
taffrail_tests(console NEEDS sim SUPPORT gateway)
taffrail_tests(sim NEEDS sim sim_viewer)
taffrail_tests(campaign NEEDS sim_explore)
taffrail_tests(audit NEEDS sim)
taffrail_tests(outside NEEDS sim_outside)
taffrail_tests(cli NEEDS with_simulator)
taffrail_tests(monitoring NEEDS with_simulator SUPPORT cli)
taffrail_tests(regressions NEEDS sim)
taffrail_tests(tidy NEEDS base)
taffrail_tests(plants NEEDS base)
add_dependencies(plants_tests taffrail)
add_dependencies(cli_tests taffrail)
if(TAFFRAIL_PLANTS)
  add_test(NAME planted_units COMMAND ${PROJECT_SOURCE_DIR}/tests/plants/units ${CMAKE_CURRENT_BINARY_DIR})
endif()

add_test(NAME campaign_commands COMMAND ${PROJECT_SOURCE_DIR}/tests/campaign/run $<TARGET_FILE:taffrail>)
add_test(NAME tutorial COMMAND ${PROJECT_SOURCE_DIR}/tests/campaign/tutorial ${PROJECT_BINARY_DIR})
set_tests_properties(campaign_commands tutorial PROPERTIES TIMEOUT 600)

add_test(NAME gateway_processes COMMAND ${PROJECT_SOURCE_DIR}/tests/gateway/processes $<TARGET_FILE:taffrail>)
add_test(NAME schema_commands COMMAND ${PROJECT_SOURCE_DIR}/tests/cli/schema_commands $<TARGET_FILE:taffrail> Commands)
add_test(NAME schema_migration COMMAND ${PROJECT_SOURCE_DIR}/tests/cli/schema_commands $<TARGET_FILE:taffrail> Migration)
set_tests_properties(gateway_processes schema_commands schema_migration PROPERTIES TIMEOUT 600)
add_test(NAME sql_command COMMAND ${PROJECT_SOURCE_DIR}/tests/cli/sql_command $<TARGET_FILE:taffrail>)
add_test(NAME apply_command COMMAND ${PROJECT_SOURCE_DIR}/tests/cli/apply_command $<TARGET_FILE:taffrail>)
add_test(NAME queue_commands COMMAND ${PROJECT_SOURCE_DIR}/tests/cli/queue_commands $<TARGET_FILE:taffrail>)
set_tests_properties(sql_command apply_command queue_commands PROPERTIES TIMEOUT 600)

add_test(NAME pipe_command COMMAND ${PROJECT_SOURCE_DIR}/tests/cli/pipe_command $<TARGET_FILE:taffrail>)
set_tests_properties(pipe_command PROPERTIES TIMEOUT 600)

add_test(NAME up_command COMMAND ${PROJECT_SOURCE_DIR}/tests/cli/up_command $<TARGET_FILE:taffrail>)
set_tests_properties(up_command PROPERTIES TIMEOUT 600)

add_test(NAME application_commands COMMAND ${PROJECT_SOURCE_DIR}/tests/cli/application_commands $<TARGET_FILE:taffrail>)
set_tests_properties(application_commands PROPERTIES TIMEOUT 600)

add_test(NAME restore_command COMMAND ${PROJECT_SOURCE_DIR}/tests/cli/restore_command $<TARGET_FILE:taffrail>)
set_tests_properties(restore_command PROPERTIES TIMEOUT 600)

add_test(NAME mirror_command COMMAND ${PROJECT_SOURCE_DIR}/tests/cli/mirror_command $<TARGET_FILE:taffrail>)
set_tests_properties(mirror_command PROPERTIES TIMEOUT 600)

if(NOT TAFFRAIL_SANITIZE)
  add_test(NAME allocators COMMAND ${PROJECT_SOURCE_DIR}/tests/posix/allocators $<TARGET_FILE:taffrail>)
endif()

# The commands of the manual, each page in a network of its own.
add_test(NAME manual COMMAND ${PROJECT_SOURCE_DIR}/tests/manual/run $<TARGET_FILE:taffrail>)
set_tests_properties(manual PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600)
add_test(NAME manual_names COMMAND ${PROJECT_SOURCE_DIR}/tests/manual/names $<TARGET_FILE:taffrail>)

add_executable(taffrail_without_simulator)
taffrail_link(taffrail_without_simulator main without_simulator)
add_test(NAME build COMMAND ${PROJECT_SOURCE_DIR}/tests/build_tools $<TARGET_FILE:taffrail> $<TARGET_FILE:taffrail_without_simulator>
  ${CMAKE_CXX_COMPILER})

# The longest suites start first. These scripts mostly wait, so the release preset runs three suites on two cores.
set_tests_properties(manual pipe_command PROPERTIES COST 200)

# `./dev test` builds the target NAME_tests for each suite that it runs. A suite that is a script needs the program.
get_directory_property(suites TESTS)
foreach(suite ${suites})
  if(NOT TARGET ${suite}_tests)
    add_custom_target(${suite}_tests DEPENDS taffrail)
  endif()
endforeach()
add_dependencies(build_tests taffrail_without_simulator)

# The budgets are those of one compiler and one processor.
if(taffrail_is_clang AND CMAKE_CXX_COMPILER_VERSION MATCHES "^19[.]" AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64"
   AND CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT (TAFFRAIL_SANITIZE OR TAFFRAIL_PLANTS OR TAFFRAIL_QUICK))
  add_test(NAME budget COMMAND ${PROJECT_SOURCE_DIR}/cmake/budget ${PROJECT_BINARY_DIR} ${PROJECT_SOURCE_DIR}/cmake/budgets.txt)
  list(TRANSFORM suites APPEND _tests OUTPUT_VARIABLE targets)
  add_custom_target(budget_tests)
  add_dependencies(budget_tests ${targets})
endif()

# Sanitizers slow the simulator by a factor of twenty or more.
if(TAFFRAIL_SANITIZE)
  set_tests_properties(${suites} PROPERTIES TIMEOUT 3000)
endif()
