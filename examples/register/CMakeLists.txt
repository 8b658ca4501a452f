# Builds against an installed Taffrail: see docs/simulate/tutorial.md.
cmake_minimum_required(VERSION 3.25)
project(register LANGUAGES CXX)

find_package(Taffrail 0.4.0 REQUIRED)

add_executable(register register.cc model.cc)
target_link_libraries(register PRIVATE Taffrail::simulator)
target_compile_options(register PRIVATE -Wall -Wextra)
