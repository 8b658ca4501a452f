# taffrail-portable is the program of the tarball (deploy/tarball). It has the machine code of taffrail, but contains the
# third-party libraries that exist as archives, and looks for the others beside itself.

# The link of taffrail keeps the objects that LTO has made, so that they need not be made again.
target_link_options(taffrail PRIVATE -save-temps)
add_custom_command(TARGET taffrail PRE_LINK COMMAND sh -c "rm -f taffrail.ltrans*" VERBATIM)
add_custom_command(TARGET taffrail POST_BUILD VERBATIM
  COMMAND sh -c "ls -v taffrail.ltrans*.ltrans.o >optimised_objects && rm -f taffrail.ltrans*.s taffrail.ltrans*[0-9].o")

# The C++ library stays shared, because Debian's fmt and spdlog need it and have no archives.
set(archives)
foreach(name protobuf re2 sqlite3 yaml expat ssl crypto zstd lz4 snappy z boost_context)
  find_library(ARCHIVE_${name} lib${name}.a)
  if(ARCHIVE_${name})
    list(APPEND archives ${ARCHIVE_${name}})
  endif()
endforeach()

# mold takes a symbol from the first library that has it, and --as-needed then drops the shared twins of the archives.
add_executable(taffrail-portable EXCLUDE_FROM_ALL ${empty_source})
get_target_property(libraries taffrail LINK_LIBRARIES)
target_link_libraries(taffrail-portable PRIVATE ${archives} ${libraries})
target_link_options(taffrail-portable PRIVATE @optimised_objects LINKER:--as-needed)
add_dependencies(taffrail-portable taffrail)
set_target_properties(taffrail-portable PROPERTIES LINK_DEPENDS ${PROJECT_BINARY_DIR}/taffrail
  BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH $ORIGIN/../lib/taffrail)
