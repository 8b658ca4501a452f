# The builds that are optimised by a profile: ./dev package and ./dev sim-build. Each is compiled twice in one folder. With
# TAFFRAIL_PROFILE=generate the program counts what it runs, and with TAFFRAIL_PROFILE=use it is optimised by those counts,
# across its libraries. Only the batches that match TAFFRAIL_PROFILED take part. All others are compiled as in the preset
# gcc-release, so ccache serves them once that is built. No other program can be linked in such a folder.
if(NOT TAFFRAIL_PROFILE)
  return()
endif()

if(TAFFRAIL_PACKAGE)
  set(flags -O2 -g0 -fno-plt)
  # A broker has several threads. Fibers need no care, because they never change their thread.
  set(flags_generate -fprofile-update=atomic)
  # No training covers every use of a broker. By default g++ optimises for size what has run rarely or never.
  set(flags_use -fprofile-partial-training --param=hot-bb-count-ws-permille=1000)
else()
  set(flags -O2 -g0 -fno-plt -fomit-frame-pointer)
  set(flags_generate -fprofile-update=single)
  # After a small change, `cmake --build build/campaign --target taffrail` reuses the counts of the unchanged functions.
  set(flags_use -Wno-coverage-mismatch -Wno-missing-profile)
endif()
if(TAFFRAIL_PROFILE STREQUAL "generate")
  list(APPEND flags -fprofile-generate ${flags_generate})
  install(CODE [[message(FATAL_ERROR "This program is instrumented. Run ./dev package to its end.")]] ALL_COMPONENTS)
elseif(TAFFRAIL_PROFILE STREQUAL "use")
  list(APPEND flags -fprofile-use -fprofile-correction -flto=auto ${flags_use})
else()
  message(FATAL_ERROR "TAFFRAIL_PROFILE is generate, use or empty")
endif()

# The linker keeps the first copy of an inline function that it meets, and another batch's copy would be neither counted nor
# optimised. So the profiled batches leave their libraries, and become the program's own sources.
set(empty_source ${PROJECT_BINARY_DIR}/batches/empty.cc)
file(CONFIGURE OUTPUT ${empty_source} CONTENT "")
set(profiled)
get_directory_property(targets BUILDSYSTEM_TARGETS)
foreach(target IN LISTS targets)
  get_target_property(sources ${target} SOURCES)
  set(moved ${sources})
  list(FILTER moved INCLUDE REGEX "/(${TAFFRAIL_PROFILED})[^/]*\\.cc$")
  if(moved)
    list(REMOVE_ITEM sources ${moved})
    set_property(TARGET ${target} PROPERTY SOURCES ${sources} ${empty_source})
    get_property(definitions TARGET ${target} PROPERTY COMPILE_DEFINITIONS)
    set_property(SOURCE ${moved} APPEND PROPERTY COMPILE_DEFINITIONS ${definitions})
    list(APPEND profiled ${moved})
  endif()
endforeach()
target_sources(taffrail PRIVATE ${profiled})
# This drops the precompiled header, with which g++ 12 ignores the profile of a batch that uses intrinsics.
set_source_files_properties(${profiled} PROPERTIES COMPILE_OPTIONS "${flags}" OBJECT_DEPENDS "")
# g++ 12 crashes if the link asks for debug information that the objects lack, and warns wrongly of short strings.
target_link_options(taffrail PRIVATE ${flags} -Wno-stringop-overflow)

if(TAFFRAIL_PROFILE STREQUAL "use")
  foreach(source IN LISTS profiled)
    string(REPLACE "${PROJECT_BINARY_DIR}/" "" name ${source})
    set(counts ${PROJECT_BINARY_DIR}/CMakeFiles/taffrail.dir/${name}.gcda)
    if(NOT EXISTS ${counts})
      message(FATAL_ERROR "The training left no profile of ${name}: ${counts} is missing.")
    endif()
    set_property(SOURCE ${source} PROPERTY OBJECT_DEPENDS ${counts})
  endforeach()
  if(TAFFRAIL_PACKAGE)
    # The link of taffrail keeps the objects that LTO has made, so that the tarball's program gets the same machine code.
    target_link_options(taffrail PRIVATE -save-temps)
    add_custom_command(TARGET taffrail PRE_LINK COMMAND sh -c "rm -f taffrail.ltrans*" VERBATIM)
    add_custom_command(TARGET taffrail POST_BUILD VERBATIM
      COMMAND sh -c "ls -v taffrail.ltrans*.ltrans.o >optimised_objects && rm -f taffrail.ltrans*.s taffrail.ltrans*[0-9].o")
    taffrail_portable(taffrail @optimised_objects)
    # The symbols stay, for backtraces and perf. The same option of mold 1.10 would remove them.
    foreach(program taffrail taffrail-portable)
      add_custom_command(TARGET ${program} POST_BUILD COMMAND ${CMAKE_STRIP} --strip-debug $<TARGET_FILE:${program}>)
    endforeach()
  endif()
endif()
