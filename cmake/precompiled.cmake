# Precompiled headers. The project's own headers cost a batch up to 14 seconds, because their structs instantiate standard
# containers; precompiled, they cost g++ a quarter and clang almost nothing. Each layer has a set of its own, so that a suite waits
# only for its layers, and an edit of a header rebuilds nothing below it. A set holds only headers that most of its batches read
# anyway, because g++ still instantiates the templates that its inline functions use in every batch.
# tests/tidy checks who may include whom, and the debug builds, which precompile nothing, find missing includes.

if(taffrail_is_clang)
  set(taffrail_precompiled_ending pch)
  execute_process(COMMAND ${PROJECT_SOURCE_DIR}/cmake/remove_stale_precompiled ${PROJECT_BINARY_DIR})
else()
  set(taffrail_precompiled_ending gch)
endif()

# taffrail_precompile(name HEADERS header... FOR target...). The result serves every level of optimisation.
function(taffrail_precompile name)
  cmake_parse_arguments(ARG "" "" "HEADERS;FOR" ${ARGN})
  if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR (TAFFRAIL_SANITIZE AND NOT taffrail_is_clang))
    return()
  endif()
  list(TRANSFORM ARG_HEADERS REPLACE ".+" "#include <\\0>\n")
  string(JOIN "" text ${ARG_HEADERS})
  set(header ${PROJECT_BINARY_DIR}/batches/${name}.h)
  set(output batches/${name}.h.${taffrail_precompiled_ending})
  file(CONFIGURE OUTPUT ${header} CONTENT "${text}")
  string(TOUPPER ${CMAKE_BUILD_TYPE} type)
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_${type}}")
  get_target_property(third_parties taffrail_flags INTERFACE_SYSTEM_INCLUDE_DIRECTORIES)
  get_target_property(of_fmt fmt::fmt INTERFACE_INCLUDE_DIRECTORIES)
  list(PREPEND third_parties ${of_fmt})
  list(REMOVE_DUPLICATES third_parties)
  list(REMOVE_ITEM third_parties ${CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES})
  list(TRANSFORM third_parties PREPEND -isystem)
  set(launcher ${CMAKE_CXX_COMPILER_LAUNCHER})
  if(taffrail_is_clang)
    list(APPEND flags -fpch-instantiate-templates)
    # clang's file holds absolute paths, so ccache must not keep it. cmake/compile gives ccache a checksum to read in its place.
    list(REMOVE_ITEM launcher ${CCACHE})
  endif()
  add_custom_command(OUTPUT ${PROJECT_BINARY_DIR}/${output} DEPENDS ${header} DEPFILE ${header}.d JOB_POOL compilers COMMAND_EXPAND_LISTS
    COMMAND ${launcher} ${CMAKE_CXX_COMPILER} -std=c++23 -DFMT_SHARED ${flags}
      -I${PROJECT_SOURCE_DIR} -I${PROJECT_SOURCE_DIR}/src ${third_parties}
      "$<TARGET_PROPERTY:taffrail_flags,INTERFACE_COMPILE_OPTIONS>"
      -MD -MF batches/${name}.h.d -x c++-header -c ${header} -o ${output})
  add_custom_target(${name} DEPENDS ${PROJECT_BINARY_DIR}/${output})
  foreach(target ${ARG_FOR})
    set(taffrail_headers_of_${target} ${name} PARENT_SCOPE)
  endforeach()
endfunction()

# Compiles the sources in `ARGN` with the set that names `target`, or else with the set `name`.
function(taffrail_use_precompiled target name)
  if(taffrail_headers_of_${target})
    set(name ${taffrail_headers_of_${target}})
  endif()
  if(TARGET ${name})
    set(header ${PROJECT_BINARY_DIR}/batches/${name}.h)
    if(taffrail_is_clang)
      # clang would refuse the file at another level of optimisation, or with a fuzzer's counters. Neither changes the headers' meaning.
      set(options -include-pch ${header}.pch -Xclang -fno-validate-pch)
    else()
      set(options -Winvalid-pch -fpch-preprocess -include ${header})
    endif()
    add_dependencies(${target} ${name})
    set_property(SOURCE ${ARGN} APPEND PROPERTY COMPILE_OPTIONS ${options})
    # g++ does not list what it took from a precompiled header among the dependencies of a batch.
    set_property(SOURCE ${ARGN} APPEND PROPERTY OBJECT_DEPENDS ${header}.${taffrail_precompiled_ending})
  endif()
endfunction()

set(of_all algorithm array atomic charconv deque expected functional list map memory optional ranges set span string
  variant vector fmt/format.h fmt/ranges.h base/bytes.h base/check.h base/ids.h base/result.h runtime/runtime.h
  runtime/sync.h)
set(of_replicas coordinator/replica.h queue/config.h record/records.h storage/store.h)
set(of_clients client/admin/admin.h client/admin/cluster_admin.h client/consumer/fetched.h client/admin/group_admin.h client/consumer/group_member.h
  client/security.h client/producer/transactional_producer.h client/admin/txn_admin.h protocol/messages/list_offsets.h security/acl.h
  security/users.h)
set(of_brokers ${of_replicas} ${of_clients} api/common.h api/handler.h group/service.h node/shard/shard.h partition/queues/queues.h
  protocol/frame.h protocol/messages.h security/credentials.h)
set(of_tests gmock/gmock.h gtest/gtest.h rapidcheck/gtest.h sim/world/world.h)

taffrail_precompile(basic_headers HEADERS ${of_all})
# partition must not see the coordinator: at -O2, g++ would call its methods directly, and need its library.
taffrail_precompile(replica_headers HEADERS ${of_all} ${of_replicas} FOR controller coordinator group txn settings)
taffrail_precompile(client_headers HEADERS ${of_all} ${of_clients} FOR client admin registry query pipe gateway cli_outside)
taffrail_precompile(broker_headers HEADERS ${of_all} ${of_brokers} FOR api mirror tier node monitoring sim sim_outside cli with_simulator)
taffrail_precompile(test_headers HEADERS ${of_all} ${of_tests})
taffrail_precompile(cluster_test_headers HEADERS ${of_all} ${of_brokers} ${of_tests} gateway/gateway.h sim/kafka/cluster.h
  FOR access_tests broker_tests cli_tests mirror_tests tier_tests)
taffrail_precompile(client_test_headers HEADERS ${of_all} ${of_clients} gmock/gmock.h gtest/gtest.h sim/kafka/cluster.h
  FOR audit_tests console_tests gateway_tests monitoring_tests partition_tests pipe_tests proxy_tests query_tests
    outside_tests registry_tests regressions_tests sim_tests)
