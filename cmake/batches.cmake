# Decides which sources are compiled together, and how much each is optimised.

# Optimising is half of a build, so each source gets as much of it as its job needs. The first pattern that matches
# counts, and the rest is warm. Every record passes through the hot sources. The cold ones run once for a command.
# Tests spend their time in the product's code.
set(taffrail_hot_sources net/[^/]*$ storage/ consensus/ sim/world/ src/base/ src/runtime/ src/record/ src/posix/
  src/partition/ src/queue/ src/protocol/messages_data src/protocol/wire src/protocol/walks src/protocol/fields src/protocol/frame
  src/protocol/api src/api/requests/produce src/api/requests/fetch src/api/fetch_sessions src/api/dispatch src/api/common
  "src/api/requests/share_(fetch|acknowledge)" src/api/share/
  src/api/routing/jobs src/api/routing/other_shard src/api/access/access src/crypto/tls_session src/json/
  src/schema/avro/decoder src/schema/avro/encoder src/schema/avro/reals
  src/schema/protobuf/decode src/schema/protobuf/encode src/schema/protobuf/scalars src/schema/protobuf/wire)
list(APPEND taffrail_hot_sources "src/query/(datum|expressions|guard|json_|number_functions|record_schema|row|table)" src/client/consumer/fetched
  "src/gateway/records/(filter|scan_forward|topic_reader)")
set(taffrail_warm_sources src/api/guards/partitions "src/cli/records/(produce|consume|record_)" src/cli/sql/result_
  src/protocol/messages_cluster)
set(taffrail_cold_sources src/admin/ src/api/guards/ src/cli/ src/controller/commands src/controller/mirror/ src/controller/tier/ src/monitoring/ src/settings/
  "src/registry/(adopt|candidate|decisions|parser|references|schema_text|store|topic)" src/gateway/registry_routes_settings
  "src/schema/json_schema/(compare|documents|load)"
  src/protocol/messages_ src/client/admin/ sim/kafka/run/ sim/kafka/outside/ sim/kafka/operator/ sim/kafka/access/probes_ sim/kafka/registry/ sim/explore/ sim/viewer/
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
      message(FATAL_ERROR "cmake/batches.cmake: the pattern ${pattern} of the ${class} sources matches no file")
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

# Most of a source's cost is the standard templates that its neighbours instantiate too, so larger batches make a clean
# build cheaper. The limit keeps the rebuild after an edit under a minute, and a compiler under 2 GiB.
set(TAFFRAIL_BATCH_KB 300 CACHE STRING "The most source text that a batch should hold; less makes edits quicker")
# Each of these instantiates a template for every request, and costs as much as a batch.
set(taffrail_lone_sources src/api/table.cc)
# Each folder that matches is a batch of its own.
set(taffrail_lone_folders "/(mirror|tier)(/|$)")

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
  if(CMAKE_BUILD_TYPE STREQUAL "Release")
    set_source_files_properties(${file} PROPERTIES COMPILE_OPTIONS "${taffrail_${class}_flags}")
  endif()
  set(batches ${batches} ${file} PARENT_SCOPE)
endfunction()

# Sets `result` to the batches of the sources in `ARGN`. Any two of them may meet in a batch, so a name in an anonymous
# namespace has to be unique in its library. Neighbours by path go together, because they use the same types. All batches
# of a class hold equally many files, so that an edit rarely moves a file to another batch.
function(taffrail_batches result target)
  set(batches)
  # A line of a test or of the simulator takes longer to compile than a line of the broker.
  math(EXPR limit_bytes "${TAFFRAIL_BATCH_KB} * 1000")
  if(target MATCHES "_tests$")
    math(EXPR limit_bytes "${limit_bytes} * 55 / 100")
  elseif(target STREQUAL "sim")
    math(EXPR limit_bytes "${limit_bytes} * 70 / 100")
  endif()
  foreach(source ${ARGN})
    file(RELATIVE_PATH path ${PROJECT_SOURCE_DIR} ${source})
    set(its_class warm)
    foreach(class hot warm cold tests)
      if(path MATCHES "${taffrail_${class}_sources}")
        set(its_class ${class})
        break()
      endif()
    endforeach()
    if(TAFFRAIL_QUICK AND its_class STREQUAL "hot")
      set(its_class warm)
    endif()
    get_filename_component(folder ${path} DIRECTORY)
    if(path IN_LIST taffrail_lone_sources OR folder MATCHES "^tests/(mirror|tier)$")
      list(APPEND lone_${its_class} ${path})
    elseif(folder MATCHES "${taffrail_lone_folders}")
      string(MAKE_C_IDENTIFIER ${folder} folder)
      list(APPEND folders_${its_class} ${folder})
      list(APPEND paths_${its_class}_${folder} ${path})
    else()
      list(APPEND paths_${its_class} ${path})
      file(SIZE ${source} bytes)
      math(EXPR bytes_${its_class} "${bytes_${its_class}} + ${bytes}")
    endif()
  endforeach()
  foreach(class hot warm cold tests)
    if(paths_${class})
      list(LENGTH paths_${class} files)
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
    list(REMOVE_DUPLICATES folders_${class})
    foreach(folder ${folders_${class}})
      taffrail_write_batch(${target}_${class}_${folder} ${class} ${paths_${class}_${folder}})
    endforeach()
    foreach(path ${lone_${class}})
      get_filename_component(name ${path} NAME_WE)
      taffrail_write_batch(${target}_${name} ${class} ${path})
    endforeach()
  endforeach()
  set(${result} ${batches} PARENT_SCOPE)
endfunction()
