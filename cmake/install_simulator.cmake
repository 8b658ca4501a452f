# The simulator as a library for other programs (docs/simulate/tutorial.md). It is a component of its own, which neither a plain
# `cmake --install` nor the Debian package contains:
#
#   cmake --install build/release --component simulator --prefix DIRECTORY

add_library(simulator INTERFACE)
target_link_libraries(simulator INTERFACE cli_sim)
target_include_directories(simulator INTERFACE $<INSTALL_INTERFACE:include/taffrail/src>)
target_compile_options(simulator INTERFACE ${taffrail_fmt_options})
target_compile_features(simulator INTERFACE cxx_std_23)
# Of the project's own options a program needs only those that change the code of the headers.
target_compile_definitions(simulator INTERFACE $<$<BOOL:${TAFFRAIL_PLANTS}>:TAFFRAIL_PLANTS=1>)
if(TAFFRAIL_SANITIZE)
  target_compile_definitions(simulator INTERFACE TAFFRAIL_SANITIZED=1)
  target_compile_options(simulator INTERFACE -fsanitize=${TAFFRAIL_SANITIZE})
  target_link_options(simulator INTERFACE -fsanitize=${TAFFRAIL_SANITIZE})
endif()

set(component COMPONENT simulator EXCLUDE_FROM_ALL)
install(TARGETS simulator cli_sim cli_base posix sim_viewer sim_explore sim_faults sim_world runtime base EXPORT Taffrail
  ARCHIVE DESTINATION lib/taffrail ${component}
  FILE_SET HEADERS DESTINATION include/taffrail ${component})
install(EXPORT Taffrail NAMESPACE Taffrail:: FILE TaffrailTargets.cmake DESTINATION lib/cmake/Taffrail ${component})

file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/TaffrailConfig.cmake @ONLY CONTENT [[
include(CMakeFindDependencyMacro)
find_dependency(Threads)
find_dependency(fmt)
find_dependency(spdlog)
include(${CMAKE_CURRENT_LIST_DIR}/TaffrailTargets.cmake)
]])
# A project that asks for an earlier version is accepted. CHANGELOG.md lists the changes of the interface.
include(CMakePackageConfigHelpers)
write_basic_package_version_file(${PROJECT_BINARY_DIR}/TaffrailConfigVersion.cmake COMPATIBILITY SameMajorVersion)
install(FILES ${PROJECT_BINARY_DIR}/TaffrailConfig.cmake ${PROJECT_BINARY_DIR}/TaffrailConfigVersion.cmake
  DESTINATION lib/cmake/Taffrail ${component})
