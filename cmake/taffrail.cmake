# The rules every folder builds by. A folder is one library; its files are found, not listed, so that
# adding a file is adding a file.

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()
# Asserts (CHECK) are the product's own and stay on everywhere.
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -g1 -DNDEBUG")
set(CMAKE_CXX_FLAGS_DEBUG "-O0 -g1")

find_program(CCACHE ccache)
if(CCACHE)
  # Normalised paths: a second clone of the tree hits what the first one compiled. Huge pages speed compilers up.
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR}
      GLIBC_TUNABLES=glibc.malloc.hugetlb=1 CCACHE_NOHASHDIR=1 CCACHE_SLOPPINESS=pch_defines,time_macros ${CCACHE})
endif()

add_library(taffrail_flags INTERFACE)
target_compile_options(taffrail_flags INTERFACE
  -Wall -Wextra -Werror -Wshadow -Wnon-virtual-dtor -Wundef
  -ffp-contract=off -fno-omit-frame-pointer -ffile-prefix-map=${PROJECT_SOURCE_DIR}/=)
target_include_directories(taffrail_flags INTERFACE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/src)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # TRY() is a statement expression, which both compilers have and neither standard does.
  # clang takes what std::stable_sort of g++ 12's library calls for deprecated.
  target_compile_options(taffrail_flags INTERFACE -fsized-deallocation -Wno-gnu-statement-expression -Wno-deprecated-declarations
    -Wthread-safety)
else()
  # g++ 12 reports the first two inside the standard library (PR 105562, 105651), and the third for
  # every intrusive list whose nodes live on the stack that waits in it.
  # -Wsubobject-linkage takes a source that is compiled together with others for a header.
  target_compile_options(taffrail_flags INTERFACE -Wno-maybe-uninitialized -Wno-restrict -Wno-dangling-pointer
    -Wno-subobject-linkage)
  # A batch outgrows the default heap at once, and g++ then collects garbage again and again.
  target_compile_options(taffrail_flags INTERFACE --param=ggc-min-heapsize=786432)
endif()
if(TAFFRAIL_SANITIZE)
  target_compile_options(taffrail_flags INTERFACE -fsanitize=${TAFFRAIL_SANITIZE} -fno-sanitize-recover=all)
  target_link_options(taffrail_flags INTERFACE -fsanitize=${TAFFRAIL_SANITIZE})
  target_compile_definitions(taffrail_flags INTERFACE TAFFRAIL_SANITIZED=1)
endif()
include(plants)
find_program(MOLD mold)
if(MOLD)
  target_link_options(taffrail_flags INTERFACE -fuse-ld=mold)
endif()

include(libraries)

# Optimising is half of a build, so each source gets as much of it as its job needs. The first pattern that matches
# counts, and the rest is warm. Every record passes through the hot sources. The cold ones run once for a command.
# Tests spend their time in the product's code.
set(taffrail_hot_sources net/[^/]*$ storage/ consensus/ sim/world/ src/base/ src/runtime/ src/record/ src/posix/
  src/partition/ src/queue/ src/protocol/messages_data src/protocol/wire src/protocol/walks src/protocol/fields src/protocol/frame
  src/protocol/api src/api/requests/produce src/api/requests/fetch src/api/fetch_sessions src/api/dispatch src/api/common
  "src/api/requests/share_(fetch|acknowledge)" "src/api/share_(sessions|turns|work|piece|request)"
  src/api/jobs src/api/access src/crypto/tls_session src/json/
  src/schema/avro/decoder src/schema/avro/encoder src/schema/avro/reals
  src/schema/protobuf/decode src/schema/protobuf/encode src/schema/protobuf/scalars src/schema/protobuf/wire)
list(APPEND taffrail_hot_sources "src/query/(datum|expressions|guard|json_|row|table)" src/client/fetched
  "src/gateway/records/(filter|scan_forward|topic_reader)")
set(taffrail_warm_sources src/api/guards/partitions src/cli/produce src/cli/consume src/cli/record_ src/cli/sql/ src/protocol/messages_cluster)
set(taffrail_cold_sources src/admin/ src/api/guards/ src/cli/ src/controller/commands src/monitoring/ src/settings/
  "src/registry/(adopt|candidate|decisions|parser|references|schema_text|store|topic)" src/gateway/registry_routes_settings
  "src/schema/json_schema/(compare|documents|load)"
  src/protocol/messages_ src/client/.*admin sim/kafka/run/ sim/kafka/access/probes_ sim/kafka/registry/ sim/kafka/queues/ sim/explore/ sim/viewer/
  src/schema/avro/ src/schema/protobuf/)
list(APPEND taffrail_cold_sources src/gateway/console/ src/gateway/consumers src/gateway/record_routes "src/gateway/records/(committed|consumer_|lists)")
foreach(request alter create de elect incremental list_[^o] sasl update)
  list(APPEND taffrail_cold_sources src/api/requests/${request})
endforeach()
set(taffrail_tests_sources tests/ src/protocol/testing/)

# A file that is moved must not lose its optimisation in silence, so each pattern has to match a source.
set(folders src net storage consensus sim tests)
list(TRANSFORM folders APPEND /*.cc)
file(GLOB_RECURSE all_sources RELATIVE ${PROJECT_SOURCE_DIR} ${folders})
foreach(class hot warm cold tests)
  foreach(pattern IN LISTS taffrail_${class}_sources)
    set(matched ${all_sources})
    list(FILTER matched INCLUDE REGEX "^${pattern}")
    if(NOT matched)
      message(FATAL_ERROR "cmake/taffrail.cmake: the pattern ${pattern} of the ${class} sources matches no file")
    endif()
  endforeach()
  list(JOIN taffrail_${class}_sources "|^" taffrail_${class}_sources)
  string(PREPEND taffrail_${class}_sources "^")
endforeach()

if(TAFFRAIL_SANITIZE)
  # Instrumented code is slow to optimise, and only the lower libraries run long under sanitizers.
  set(taffrail_hot_flags -O1)
  set(taffrail_warm_flags -O0)
  set(taffrail_cold_flags -O0)
  set(taffrail_tests_flags -O0)
else()
  set(taffrail_warm_flags -O1 -g0)
  set(taffrail_cold_flags -Og -g0)
  set(taffrail_tests_flags -Og -g0)
endif()

# g++ takes one precompiled header at all these levels. Only third parties are in it, so no edit makes it stale.
function(taffrail_precompile name)
  if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU" OR TAFFRAIL_SANITIZE)
    return()
  endif()
  list(TRANSFORM ARGN REPLACE ".+" "#include <\\0>\n")
  string(JOIN "" text ${ARGN})
  set(header ${PROJECT_BINARY_DIR}/batches/${name}.h)
  file(CONFIGURE OUTPUT ${header} CONTENT "${text}")
  string(TOUPPER ${CMAKE_BUILD_TYPE} type)
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_${type}}")
  add_custom_command(OUTPUT ${header}.gch DEPENDS ${header} DEPFILE ${header}.d COMMAND_EXPAND_LISTS
    COMMAND ${CMAKE_CXX_COMPILER_LAUNCHER} ${CMAKE_CXX_COMPILER} -std=c++23 -DFMT_SHARED ${flags}
      "$<TARGET_PROPERTY:taffrail_flags,INTERFACE_COMPILE_OPTIONS>" -MD -MF ${header}.d -x c++-header -c ${header} -o ${header}.gch)
  add_custom_target(${name} DEPENDS ${header}.gch)
endfunction()
set(standard_headers algorithm array atomic charconv deque expected functional list map memory optional set span string
  variant vector fmt/core.h)
taffrail_precompile(product_headers ${standard_headers})
taffrail_precompile(test_headers ${standard_headers} gmock/gmock.h gtest/gtest.h)

function(taffrail_use_precompiled target name)
  if(TARGET ${name})
    add_dependencies(${target} ${name})
    target_compile_options(${target} PRIVATE -fpch-preprocess "SHELL:-include ${PROJECT_BINARY_DIR}/batches/${name}.h")
  endif()
endfunction()

# Sets `result` to sources that include `ARGN`, about ten in each: most of what a file costs is the headers that all of a
# folder read. So a name in an anonymous namespace is unique in its folder. Which files go together depends on their
# names alone: a new file changes one batch, not all. Paths are relative, so that ccache knows them in another clone.
function(taffrail_batches result target)
  foreach(source ${ARGN})
    file(RELATIVE_PATH path ${PROJECT_SOURCE_DIR} ${source})
    set(its_class warm)
    foreach(class hot warm cold tests)
      if(path MATCHES "${taffrail_${class}_sources}")
        set(its_class ${class})
        break()
      endif()
    endforeach()
    list(APPEND paths_${its_class} ${path})
  endforeach()
  set(files)
  foreach(class hot warm cold tests)
    list(LENGTH paths_${class} count)
    math(EXPR batches "(${count} + 11) / 12")
    foreach(path ${paths_${class}})
      get_filename_component(name ${path} NAME_WE)
      string(MD5 hash ${name})
      string(SUBSTRING ${hash} 0 6 hash)
      math(EXPR batch "0x${hash} % ${batches}")
      taffrail_use_planted(path)
      string(APPEND text_${class}_${batch} "#include \"${path}\"\n")
    endforeach()
    foreach(batch RANGE ${batches})
      if(DEFINED text_${class}_${batch})
        set(file ${PROJECT_BINARY_DIR}/batches/${target}_${class}_${batch}.cc)
        file(CONFIGURE OUTPUT ${file} CONTENT "${text_${class}_${batch}}" @ONLY)
        if(CMAKE_BUILD_TYPE STREQUAL "Release")
          set_source_files_properties(${file} PROPERTIES COMPILE_OPTIONS "${taffrail_${class}_flags}")
        endif()
        list(APPEND files ${file})
      endif()
    endforeach()
  endforeach()
  set(${result} ${files} PARENT_SCOPE)
endfunction()

# taffrail_library(name folder NEEDS lib... USES third-party... WITHOUT subfolder...)
function(taffrail_library name folder)
  cmake_parse_arguments(ARG "" "" "NEEDS;USES;WITHOUT" ${ARGN})
  file(GLOB sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/${folder}/*.cc
       ${PROJECT_SOURCE_DIR}/${folder}/*/*.cc)
  file(GLOB headers CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/${folder}/*.h
       ${PROJECT_SOURCE_DIR}/${folder}/*/*.h)
  foreach(subfolder ${ARG_WITHOUT})  # A library of its own.
    list(FILTER sources EXCLUDE REGEX "/${folder}/${subfolder}/")
    list(FILTER headers EXCLUDE REGEX "/${folder}/${subfolder}/")
  endforeach()
  set(scope PUBLIC)
  if(sources)
    taffrail_batches(batches ${name} ${sources})
    add_library(${name} STATIC ${batches})
    taffrail_use_precompiled(${name} product_headers)
    target_compile_options(${name} PRIVATE $<TARGET_PROPERTY:taffrail_flags,INTERFACE_COMPILE_OPTIONS>)
  else()
    add_library(${name} INTERFACE)
    set(scope INTERFACE)
  endif()
  target_link_libraries(${name} ${scope} $<BUILD_INTERFACE:taffrail_flags> ${ARG_NEEDS})
  foreach(use ${ARG_USES})
    target_link_libraries(${name} ${scope} ${taffrail_use_${use}})
  endforeach()
  if(headers)
    target_sources(${name} ${scope} FILE_SET HEADERS BASE_DIRS ${PROJECT_SOURCE_DIR} FILES ${headers})
    set_target_properties(${name} PROPERTIES VERIFY_INTERFACE_HEADER_SETS ON)
  endif()
endfunction()

function(taffrail_main name source)
  cmake_parse_arguments(ARG "" "" "NEEDS" ${ARGN})
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${source})
    add_executable(${name} ${source})
    # The linker keeps the first copy of an inline function that it meets, so the hot libraries stand first.
    if("cli" IN_LIST ARG_NEEDS)
      target_link_libraries(${name} PRIVATE base runtime record net storage consensus partition posix sim_world api)
    endif()
    target_link_libraries(${name} PRIVATE ${ARG_NEEDS})
  endif()
endfunction()

# taffrail_tests(module NEEDS lib... SUPPORT module...): one executable from tests/<module>/*_{test,prop,sim}.cc and the
# support folders of these modules.
function(taffrail_tests module)
  cmake_parse_arguments(ARG "" "TIMEOUT" "NEEDS;SUPPORT" ${ARGN})
  file(GLOB sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/${module}/*_test.cc
       ${PROJECT_SOURCE_DIR}/tests/${module}/*_prop.cc ${PROJECT_SOURCE_DIR}/tests/${module}/*_sim.cc
       ${PROJECT_SOURCE_DIR}/tests/${module}/support/*.cc)
  if(NOT sources)
    return()
  endif()
  foreach(other ${ARG_SUPPORT})
    file(GLOB support CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/${other}/support/*.cc)
    list(APPEND sources ${support})
  endforeach()
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 600)
  endif()
  taffrail_batches(batches ${module}_tests ${sources})
  add_executable(${module}_tests ${batches})
  taffrail_use_precompiled(${module}_tests test_headers)
  if(TAFFRAIL_PLANTS)  # With a main that takes --plant=ID.
    target_sources(${module}_tests PRIVATE ${PROJECT_BINARY_DIR}/tests/planted_main.cc)
    target_link_libraries(${module}_tests PRIVATE ${ARG_NEEDS} tree_paths rapidcheck gmock gtest base)
  else()
    target_link_libraries(${module}_tests PRIVATE ${ARG_NEEDS} tree_paths rapidcheck gmock gtest gtest_main)
  endif()
  target_include_directories(${module}_tests PRIVATE ${PROJECT_SOURCE_DIR}/tests)
  target_link_libraries(${module}_tests PRIVATE unfinished_bodies)
  add_test(NAME ${module} COMMAND ${module}_tests --gtest_brief=1)
  set_tests_properties(${module} PROPERTIES TIMEOUT ${ARG_TIMEOUT})
endfunction()
