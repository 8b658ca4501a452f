# Finds the third-party libraries, in the system or under CMAKE_PREFIX_PATH. `taffrail_use_NAME` holds what a folder links
# if it names NAME after USES. The least versions are those of Debian 12.

# Finds a library for which some systems have no CMake package, and appends it to taffrail_use_${use}. Without a third
# argument the library has only headers.
function(taffrail_find use header)
  string(MAKE_C_IDENTIFIER "FOLDER_OF_${header}" folder)
  find_path(${folder} ${header})
  if(NOT ${folder})
    message(FATAL_ERROR "The header ${header} is missing. CONTRIBUTING.md lists the libraries to install.")
  endif()
  target_include_directories(taffrail_flags SYSTEM INTERFACE ${${folder}})
  foreach(name IN LISTS ARGN)
    find_library(LIBRARY_${name} ${name} REQUIRED)
    list(APPEND taffrail_use_${use} ${LIBRARY_${name}})
  endforeach()
  set(taffrail_use_${use} ${taffrail_use_${use}} PARENT_SCOPE)
endfunction()

# Most packages refuse a request for an older major version, so find_package() cannot check a lower bound.
function(taffrail_require name found least)
  if(found VERSION_LESS least)
    message(FATAL_ERROR "Taffrail needs ${name} ${least} or newer, but version ${found} was found.")
  endif()
  message(STATUS "Using ${name} ${found}")
endfunction()

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  taffrail_require(g++ "${CMAKE_CXX_COMPILER_VERSION}" 12)
elseif(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  taffrail_require(clang "${CMAKE_CXX_COMPILER_VERSION}" 19)
endif()

find_package(Threads REQUIRED)
set(taffrail_use_threads Threads::Threads)

find_package(fmt REQUIRED)
taffrail_require(fmt "${fmt_VERSION}" 9.1)
set(taffrail_use_fmt fmt::fmt)
# From 12.2 on, <fmt/core.h> declares fmt::format only on request. With fmt 9 it compiles faster than <fmt/format.h>.
if(fmt_VERSION VERSION_GREATER_EQUAL 12.2)
  set(taffrail_fmt_options -DFMT_DEPRECATED_HEAVY_CORE)
  target_compile_options(taffrail_flags INTERFACE ${taffrail_fmt_options})
endif()
find_package(spdlog REQUIRED)
taffrail_require(spdlog "${spdlog_VERSION}" 1.10)
set(taffrail_use_spdlog spdlog::spdlog)

find_package(OpenSSL 3.0 REQUIRED)
set(taffrail_use_openssl OpenSSL::SSL OpenSSL::Crypto)
find_package(SQLite3 3.40 REQUIRED)
taffrail_find(sqlite sqlite3.h sqlite3)

# The shared library adds 2 ms and 2.3 MiB to the start of a process. The static library would save only 1 ms and 0.5 MiB
# of that, and would not get the system's security updates.
# From version 22 on Protobuf needs Abseil, which only its own CMake package knows. Debian's 3.21 has no such package.
find_package(Protobuf CONFIG QUIET)
if(NOT Protobuf_FOUND)
  find_package(Protobuf MODULE REQUIRED)
endif()
taffrail_require(Protobuf "${Protobuf_VERSION}" 3.21)
set(taffrail_use_protobuf protobuf::libprotobuf)
# The parser is in libprotobuf, but Debian has its header in libprotoc-dev.
taffrail_find(protobuf google/protobuf/compiler/parser.h)

taffrail_find(boost_context boost/context/detail/fcontext.hpp boost_context)
taffrail_find(compression zstd.h zstd)
taffrail_find(compression lz4frame.h lz4)
taffrail_find(compression snappy.h snappy)
taffrail_find(compression zlib.h z)
taffrail_find(re2 re2/re2.h re2)
taffrail_find(roaring roaring/roaring64map.hh roaring)
taffrail_find(xxhash xxhash.h)
if(CMAKE_CXX_FLAGS MATCHES "-Og")  # At this level g++ refuses the inlining that xxHash demands.
  set(taffrail_define_xxhash XXH_NO_INLINE_HINTS=1)
endif()
taffrail_find(json nlohmann/json.hpp)
taffrail_find(toml toml++/toml.h)
taffrail_find(yaml yaml.h yaml)
taffrail_find(expat expat.h expat)
taffrail_find(cli11 CLI/CLI.hpp)

# Suites link these by name. The program can be built without them.
foreach(name rapidcheck gmock gtest gtest_main)
  find_library(LIBRARY_${name} ${name})
  if(LIBRARY_${name})
    add_library(${name} UNKNOWN IMPORTED)
    set_target_properties(${name} PROPERTIES IMPORTED_LOCATION ${LIBRARY_${name}})
  endif()
endforeach()
