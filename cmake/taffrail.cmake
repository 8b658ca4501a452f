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

set(CMAKE_CXX_COMPILER_LAUNCHER ${PROJECT_SOURCE_DIR}/cmake/compile)
find_program(CCACHE ccache)
if(CCACHE)
  list(APPEND CMAKE_CXX_COMPILER_LAUNCHER ${CCACHE})
endif()

# A compiler takes up to 2 GiB, and more compilers than cores only take longer.
cmake_host_system_information(RESULT cores QUERY NUMBER_OF_LOGICAL_CORES)
cmake_host_system_information(RESULT memory_mib QUERY TOTAL_PHYSICAL_MEMORY)
math(EXPR compilers "${memory_mib} / 2300")
if(compilers GREATER cores)
  set(compilers ${cores})
elseif(compilers LESS 1)
  set(compilers 1)
endif()
set_property(GLOBAL PROPERTY JOB_POOLS compilers=${compilers})
set(CMAKE_JOB_POOL_COMPILE compilers)

add_library(taffrail_flags INTERFACE)
# A seed gives the same run on every processor only if all round alike, and agree on the sign of char.
target_compile_options(taffrail_flags INTERFACE
  -Wall -Wextra -Wshadow -Wnon-virtual-dtor -Wundef
  -ffp-contract=off -fsigned-char -fno-omit-frame-pointer -ffile-prefix-map=${PROJECT_SOURCE_DIR}/=)
target_include_directories(taffrail_flags INTERFACE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/src)
string(COMPARE EQUAL ${CMAKE_CXX_COMPILER_ID} Clang taffrail_is_clang)
if(taffrail_is_clang)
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
  target_compile_options(taffrail_flags INTERFACE --param=ggc-min-heapsize=1310720)
  # From g++ 13 on only -O2 implies these, so batches at other levels could not use the precompiled headers.
  if(CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 13 AND CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
    target_compile_options(taffrail_flags INTERFACE -munroll-only-small-loops -mvzeroupper)
  endif()
endif()
if(TAFFRAIL_SANITIZE)
  target_compile_options(taffrail_flags INTERFACE -fsanitize=${TAFFRAIL_SANITIZE} -fno-sanitize-recover=all -DTAFFRAIL_SANITIZED=1)
  target_link_options(taffrail_flags INTERFACE -fsanitize=${TAFFRAIL_SANITIZE})
endif()
include(plants)
find_program(MOLD mold)
if(MOLD AND NOT CMAKE_CROSSCOMPILING)  # A cross compiler does not find it.
  target_link_options(taffrail_flags INTERFACE -fuse-ld=mold)
endif()

include(libraries)
include(batches)
include(precompiled)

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
    taffrail_use_precompiled(${name} basic_headers ${batches})
    target_compile_options(${name} PRIVATE $<TARGET_PROPERTY:taffrail_flags,INTERFACE_COMPILE_OPTIONS>)
  else()
    add_library(${name} INTERFACE)
    set(scope INTERFACE)
  endif()
  target_link_libraries(${name} ${scope} $<BUILD_INTERFACE:taffrail_flags> ${ARG_NEEDS})
  set_property(TARGET ${name} PROPERTY TAFFRAIL_NEEDS "${ARG_NEEDS}")
  foreach(use ${ARG_USES})
    target_link_libraries(${name} ${scope} ${taffrail_use_${use}})
    set_property(TARGET ${name} APPEND PROPERTY COMPILE_DEFINITIONS ${taffrail_define_${use}})
  endforeach()
  if(headers)
    target_sources(${name} ${scope} FILE_SET HEADERS BASE_DIRS ${PROJECT_SOURCE_DIR} FILES ${headers})
    set_target_properties(${name} PROPERTIES VERIFY_INTERFACE_HEADER_SETS ON)
  endif()
endfunction()

# taffrail_object(name source NEEDS lib...): one source that is compiled once, and linked into several programs.
function(taffrail_object name source)
  cmake_parse_arguments(ARG "" "" "NEEDS" ${ARGN})
  add_library(${name} OBJECT ${source})
  taffrail_use_precompiled(${name} basic_headers ${source})
  target_link_libraries(${name} PUBLIC ${ARG_NEEDS})
  set_property(TARGET ${name} PROPERTY TAFFRAIL_NEEDS "${ARG_NEEDS}")
endfunction()

# taffrail_link(program lib...): links the libraries and those that they need. The linker keeps the first copy of an inline function
# that it meets, and one without optimisation would slow down all its callers. So the hot batches stand first, and then the warm.
function(taffrail_link program)
  target_link_libraries(${program} PRIVATE ${ARGN})
  if(TAFFRAIL_PROFILE)  # cmake/profile.cmake puts the profiled batches first.
    return()
  endif()
  set(libraries)
  set(unseen ${ARGN})
  while(unseen)
    list(POP_FRONT unseen library)
    get_target_property(needs ${library} TAFFRAIL_NEEDS)
    if(NOT library IN_LIST libraries AND NOT needs STREQUAL "needs-NOTFOUND")
      list(APPEND libraries ${library})
      list(APPEND unseen ${needs})
    endif()
  endwhile()
  foreach(class hot warm)
    foreach(library IN LISTS libraries)
      target_link_options(${program} PRIVATE "$<FILTER:$<TARGET_OBJECTS:${library}>,INCLUDE,/${library}_${class}_[^/]*$>")
    endforeach()
  endforeach()
endfunction()

function(taffrail_main name source)
  cmake_parse_arguments(ARG "" "" "NEEDS" ${ARGN})
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${source})
    add_executable(${name} ${source})
    target_link_libraries(${name} PRIVATE ${ARG_NEEDS})
  endif()
endfunction()

# taffrail_tests(module NEEDS lib... SUPPORT module...): one executable from tests/<module>/*_{test,prop,sim}.cc and the
# support folders of these modules.
function(taffrail_tests module)
  cmake_parse_arguments(ARG "" "TIMEOUT" "NEEDS;SUPPORT" ${ARGN})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/${module}/*_test.cc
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
  taffrail_use_precompiled(${module}_tests test_headers ${batches})
  taffrail_link(${module}_tests ${ARG_NEEDS})
  if(TAFFRAIL_PLANTS)  # With a main that takes --plant=ID.
    target_sources(${module}_tests PRIVATE ${PROJECT_BINARY_DIR}/tests/planted_main.cc)
    target_link_libraries(${module}_tests PRIVATE tree_paths rapidcheck gmock gtest base)
  else()
    target_link_libraries(${module}_tests PRIVATE tree_paths rapidcheck gmock gtest gtest_main)
  endif()
  target_include_directories(${module}_tests PRIVATE ${PROJECT_SOURCE_DIR}/tests)
  target_link_libraries(${module}_tests PRIVATE unfinished_bodies)
  add_test(NAME ${module} COMMAND ${module}_tests --gtest_brief=1)
  set_tests_properties(${module} PROPERTIES TIMEOUT ${ARG_TIMEOUT})
endfunction()
