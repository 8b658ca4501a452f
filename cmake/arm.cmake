# The toolchain of the preset arm: Debian's cross compiler, with the libraries that tests/arm/libraries has unpacked.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
set(CMAKE_CXX_COMPILER aarch64-linux-gnu-g++)
cmake_path(SET CMAKE_SYSROOT NORMALIZE ${CMAKE_CURRENT_LIST_DIR}/../build/arm/root)
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
foreach(kind INCLUDE LIBRARY PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
# The program finds that folder by itself, because it starts its gateway without the variables that would direct qemu there.
set(CMAKE_EXE_LINKER_FLAGS_INIT "-Wl,--dynamic-linker=${CMAKE_SYSROOT}/lib/ld-linux-aarch64.so.1,--disable-new-dtags \
  -Wl,-rpath,${CMAKE_SYSROOT}/lib/aarch64-linux-gnu,-rpath,${CMAKE_SYSROOT}/usr/lib/aarch64-linux-gnu")
