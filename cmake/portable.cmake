# The programs of the tarball (deploy/tarball) need only glibc 2.34. They contain all third-party libraries but CRoaring, of which
# Debian has no archive, and which the tarball holds in lib/taffrail.

set(taffrail_archives)
foreach(name protobuf re2 sqlite3 yaml expat ssl crypto zstd lz4 snappy z boost_context)
  find_library(ARCHIVE_${name} lib${name}.a)
  if(ARCHIVE_${name})
    list(APPEND taffrail_archives ${ARCHIVE_${name}})
  endif()
endforeach()

add_library(portable OBJECT EXCLUDE_FROM_ALL deploy/portable/fmt_and_spdlog.cc deploy/portable/glibc.cc)
target_link_libraries(portable PRIVATE taffrail_flags spdlog::spdlog)
# LTO makes fmt's tables strong symbols, so the copies here must be weak.
target_compile_options(portable PRIVATE $<$<CXX_COMPILER_ID:GNU>:-fno-gnu-unique>)

# taffrail_portable(program object...) adds PROGRAM-portable, which links these objects with the libraries of the program.
# mold takes a symbol from the first library that has it, and --as-needed then drops the shared twins of the archives.
function(taffrail_portable program)
  add_executable(${program}-portable EXCLUDE_FROM_ALL $<TARGET_OBJECTS:portable>)
  get_target_property(libraries ${program} LINK_LIBRARIES)
  target_link_libraries(${program}-portable PRIVATE ${taffrail_archives} ${libraries})
  target_link_options(${program}-portable PRIVATE ${ARGN} -static-libstdc++ -static-libgcc LINKER:--as-needed)
  add_dependencies(${program}-portable ${program})
  set_target_properties(${program}-portable PROPERTIES LINK_DEPENDS ${PROJECT_BINARY_DIR}/${program}
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR} BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH $ORIGIN/../lib/taffrail)
endfunction()
