# What leaves the checkout: the commit that a program names, `cmake --install`, and `cpack`.

set(TAFFRAIL_COMMIT "" CACHE STRING "The commit that `taffrail version` names; empty: git is asked at each build")
set(commit_source ${PROJECT_BINARY_DIR}/commit.cc)
set(write_commit ${CMAKE_COMMAND} -D OUT=${commit_source} -D SOURCE=${PROJECT_SOURCE_DIR}
    -D VERSION=${PROJECT_VERSION} -D COMMIT=${TAFFRAIL_COMMIT} -P ${PROJECT_SOURCE_DIR}/cmake/commit.cmake)
add_custom_target(write_commit COMMAND ${write_commit} BYPRODUCTS ${commit_source} VERBATIM)
add_library(commit STATIC ${commit_source})
target_link_libraries(commit PRIVATE taffrail_flags)
add_dependencies(commit write_commit)
target_link_libraries(cli PRIVATE commit)

if(TAFFRAIL_QUICK)
  install(CODE [[message(FATAL_ERROR "This build lacks the simulator. Run ./dev build taffrail first.")]] ALL_COMPONENTS)
endif()

# The program writes its own man page, completions and example. With --strip it is stripped.
install(TARGETS taffrail RUNTIME DESTINATION bin)
# `taffrail bench` starts these programs. A folder that is built with a profile cannot link them, and takes those of the release.
set(TAFFRAIL_BENCHMARKS ${PROJECT_BINARY_DIR} CACHE PATH "The build folder whose benchmarks are installed, if they were built")
install(PROGRAMS ${TAFFRAIL_BENCHMARKS}/taffrail-bench ${TAFFRAIL_BENCHMARKS}/taffrail-ceiling DESTINATION libexec/taffrail OPTIONAL)
install(CODE "set(source \"${PROJECT_SOURCE_DIR}\")\nset(made \"${PROJECT_BINARY_DIR}/install\")")
install(CODE "set(program \"$<TARGET_FILE:taffrail>\")")
install(SCRIPT ${PROJECT_SOURCE_DIR}/cmake/install_files.cmake)

# ./dev package runs cpack, which makes a package for the Debian that it is built on.
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME taffrail)
set(CPACK_PACKAGE_CONTACT "The Taffrail maintainers")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Distributed log that speaks the Kafka protocol")
set(CPACK_PACKAGE_DESCRIPTION "A broker for Kafka's clients, its command line, and the simulator that tests it.")
set(CPACK_PACKAGE_DIRECTORY ${PROJECT_BINARY_DIR})
set(CPACK_SET_DESTDIR ON)
set(CPACK_INSTALL_PREFIX /usr)
if(NOT TAFFRAIL_PACKAGE)
  set(CPACK_STRIP_FILES ON)
endif()
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS ca-certificates)  # For the keys of OAuth tokens.
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(debian ${PROJECT_SOURCE_DIR}/deploy/debian)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${debian}/postinst ${debian}/prerm ${debian}/conffiles)
include(CPack)
