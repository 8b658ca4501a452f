# Decides which sources are compiled together, and how much each is optimised.

# Optimising doubles the cost of a source, so each gets as much of it as its job needs. The first pattern that matches
# counts, and the rest is warm.
#
# Every record passes through these sources. They are hot, and the only ones that the quick build of ./dev run optimises.
set(taffrail_path_sources net/[^/]*$ "storage/(checkpointer|store|log/|segment/|wal/)" consensus/raft/
  "consensus/driver/(append|caching|contacts|deadlines|driver|durable|effects|group|heartbeats|send)"
  src/base/[^/]*$ src/runtime/ src/record/ src/json/ src/partition/[^/]*$ src/partition/producers/
  "src/posix/(connection|direct_writes|disk|large_blocks|loop|net|posix_runtime|small_blocks|staging_buffer)"
  "src/protocol/(messages_data|wire|walks|fields|frame|api)" "src/api/requests/(produce|fetch)" "src/api/(fetch_sessions|session_watches|dispatch|common)"
  "src/api/routing/(jobs|other_shard)" src/api/access/access src/crypto/tls_session)
set(taffrail_hot_sources storage/ consensus/ src/base/ src/posix/ src/partition/ src/queue/ sim/world/
  "src/api/requests/share_(fetch|acknowledge)" src/api/share/ "src/cli/records/(produce|consume|record_)" src/cli/sql/result_
  src/schema/avro/decoder src/schema/avro/encoder src/schema/avro/reals
  src/schema/protobuf/decode src/schema/protobuf/encode src/schema/protobuf/scalars src/schema/protobuf/wire
  "src/query/(comparing_functions|datum|expressions|guard|json_|number_functions|record_schema|row|table)" src/client/consumer/fetched
  "src/gateway/records/(filter|scan_forward|topic_reader)" bench/generator bench/queue_workers)
set(taffrail_warm_sources "src/api/guards/(groups|offsets|partitions|transactions)"
  "src/protocol/messages_(admin|cluster|groups|share_groups|transactions)")
# Seeds spend their time in these parts of the simulator.
list(APPEND taffrail_warm_sources "sim/kafka/(cluster.cc|wait.cc|checkers/|drawn/|watches/|tier/(judge|object|store)|workloads/)" "sim/kafka/audit/(audit|ledger).cc"
  "sim/kafka/aimed/(stage|node_strikes)" "sim/kafka/run/(run|settings|repairer).cc" sim/kafka/mirror/judge "sim/kafka/sites/(answers|branch|history|two_sites)"
  sim/kafka/queues/queue_watch sim/kafka/themes/steps sim/explore/run_summary)
# The cold sources run once for a command, or a few times in a simulated run.
set(taffrail_cold_sources src/admin/ src/api/guards/ src/cli/ src/controller/mirror/ src/controller/tier/ src/settings/
  "src/registry/(adopt|candidate|decisions|parser|references|schema_text|store|topic)" src/gateway/registry_routes_settings
  "src/schema/json_schema/(compare|documents|load)" src/schema/avro/ src/schema/protobuf/
  src/protocol/messages_ src/client/admin/ sim/kafka/ sim/explore/ sim/viewer/
  src/gateway/console/ src/gateway/consumers src/gateway/record_routes "src/gateway/records/(committed|consumer_|lists)")
foreach(request alter create de elect incremental list_[^o] sasl update)
  list(APPEND taffrail_cold_sources src/api/requests/${request})
endforeach()
# Tests spend their time in the product's code, except in the searches over Raft and over the tree's text.
list(APPEND taffrail_warm_sources tests/consensus/support/ tests/tidy/support/)
set(taffrail_tests_sources tests/ src/protocol/testing/)

# A file that is moved must not lose its optimisation in silence, so each pattern has to match a source.
set(folders src net storage consensus sim tests bench)
list(TRANSFORM folders APPEND /*.cc)
file(GLOB_RECURSE all_sources RELATIVE ${PROJECT_SOURCE_DIR} ${folders})
foreach(class path hot warm cold tests)
  foreach(pattern IN LISTS taffrail_${class}_sources)
    set(matched ${all_sources})
    list(FILTER matched INCLUDE REGEX "^${pattern}")
    if(NOT matched)
      message(FATAL_ERROR "cmake/batches.cmake: the pattern ${pattern} of the ${class} sources matches no file")
    endif()
    foreach(source IN LISTS matched)
      list(APPEND taffrail_classes_of_${source} ${class})
    endforeach()
  endforeach()
endforeach()

if(NOT CMAKE_BUILD_TYPE STREQUAL "Release")
  # All batches get the options of the build type.
elseif(TAFFRAIL_SANITIZE)
  # Instrumented code is slow to optimise, and only the lower libraries run long under sanitizers.
  set(taffrail_hot_flags -O1)
  set(taffrail_warm_flags -O0)
  set(taffrail_cold_flags -O0)
elseif(taffrail_is_clang)
  # clang's -O1 saves only a seventh of the time. Like g++, it need not give a frame to a function that calls no other.
  set(taffrail_hot_flags -momit-leaf-frame-pointer -fno-plt)
  set(taffrail_warm_flags ${taffrail_hot_flags} -g0)
  set(taffrail_cold_flags -O0 -g0)
else()
  # g++ compiles no faster at -O0.
  set(taffrail_warm_flags -O1 -g0)
  set(taffrail_cold_flags -Og -g0)
endif()
set(taffrail_tests_flags ${taffrail_cold_flags})
if(TAFFRAIL_QUICK)
  set(taffrail_hot_flags -O1 -g0)
endif()

# Most of a source's cost is the standard templates that its neighbours instantiate too, so larger batches make a clean
# build cheaper. The limit keeps the rebuild after an edit under a minute, and a compiler under 2 GiB.
set(TAFFRAIL_BATCH_KB 300 CACHE STRING "The most source text that an optimised batch should hold; less makes edits quicker")
# With optimisation, the table's template for every request costs as much as a batch. The benchmarks repeat their names.
set(taffrail_lone_sources "^(src/api/table.cc|bench/)")

# Sets `result` to the class of the source at `file`.
function(taffrail_class_of result file)
  set(classes ${taffrail_classes_of_${file}} warm)
  list(GET classes 0 class)
  if(class STREQUAL "path")
    set(class hot)
  elseif(TAFFRAIL_QUICK AND NOT file MATCHES "^(bench|tests)/")
    set(class cold)
  endif()
  set(${result} ${class} PARENT_SCOPE)
endfunction()

# Sets `result` to the most source text in a batch of this target and class.
function(taffrail_batch_bytes result target class)
  math(EXPR bytes "${TAFFRAIL_BATCH_KB} * 1000")
  # A line of a test or of the simulator takes longer to compile than a line of the broker.
  if(target MATCHES "_tests$")
    math(EXPR bytes "${bytes} * 55 / 100")
  elseif(target STREQUAL "sim")
    math(EXPR bytes "${bytes} * 70 / 100")
  endif()
  if(taffrail_is_clang AND "-O0" IN_LIST taffrail_${class}_flags)
    math(EXPR bytes "${bytes} * 5")
  elseif(taffrail_is_clang)
    math(EXPR bytes "${bytes} * 2")
  endif()
  set(${result} ${bytes} PARENT_SCOPE)
endfunction()

# Writes a source that includes the paths in `ARGN`, and appends it to `batches`. The paths are relative, so that ccache
# knows them in another clone.
function(taffrail_write_batch name class)
  set(text)
  foreach(path ${ARGN})
    taffrail_use_planted(path)
    string(APPEND text "#include \"${path}\"\n")
  endforeach()
  set(file ${PROJECT_BINARY_DIR}/batches/${name}.cc)
  file(CONFIGURE OUTPUT ${file} CONTENT "${text}" @ONLY)
  set_source_files_properties(${file} PROPERTIES COMPILE_OPTIONS "${taffrail_${class}_flags}")
  set(batches ${batches} ${file} PARENT_SCOPE)
endfunction()

# Sets `result` to the batches of the sources in `ARGN`. Any two of them may meet in a batch, so a name in an anonymous
# namespace has to be unique in its library. Neighbours by path go together, because they use the same types. All batches
# of a class hold equally many files, so that an edit rarely moves a file to another batch.
function(taffrail_batches result target)
  set(batches)
  foreach(source ${ARGN})
    file(RELATIVE_PATH path ${PROJECT_SOURCE_DIR} ${source})
    taffrail_class_of(class ${path})
    if(path MATCHES "${taffrail_lone_sources}" AND NOT class STREQUAL "cold")
      list(APPEND lone_${class} ${path})
    else()
      list(APPEND paths_${class} ${path})
      file(SIZE ${source} bytes)
      math(EXPR bytes_${class} "${bytes_${class}} + ${bytes}")
    endif()
  endforeach()
  foreach(class hot warm cold tests)
    if(paths_${class})
      list(LENGTH paths_${class} files)
      taffrail_batch_bytes(limit_bytes ${target} ${class})
      math(EXPR last "${bytes_${class}} / ${limit_bytes}")
      foreach(batch RANGE ${last})
        math(EXPR first "${files} * ${batch} / (${last} + 1)")
        math(EXPR count "${files} * (${batch} + 1) / (${last} + 1) - ${first}")
        if(count GREATER 0)
          list(SUBLIST paths_${class} ${first} ${count} paths)
          taffrail_write_batch(${target}_${class}_${batch} ${class} ${paths})
        endif()
      endforeach()
    endif()
    foreach(path ${lone_${class}})
      get_filename_component(name ${path} NAME_WE)
      taffrail_write_batch(${target}_${class}_${name} ${class} ${path})
    endforeach()
  endforeach()
  set(${result} ${batches} PARENT_SCOPE)
endfunction()
