# The library for small devices, its port to Linux, and the agent swarmkeep-lite (docs/devices/small-devices.md):
#
#   cmake -S embedded -B build && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(swarmkeep VERSION 0.8.0 LANGUAGES C ASM)

option(SWARMKEEP_TESTS "Build the programs in test/" OFF)

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE MinSizeRel CACHE STRING "The type of the build" FORCE)
endif()
set(CMAKE_C_STANDARD 99)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

# The linker drops the unused parts of the dependencies, together with their references to files that are not compiled.
add_compile_options(-ffunction-sections -fdata-sections)
add_link_options(-Wl,--gc-sections)

include(cmake/dependencies.cmake)

# Applies the rules for our own code to a target.
function(swarmkeep_strict target)
  set_target_properties(${target} PROPERTIES C_EXTENSIONS OFF)
  target_compile_options(${target} PRIVATE -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wvla -Wformat=2
                                           -Wstrict-prototypes -Wmissing-prototypes -Werror)
endfunction()

# Adds a library of all C files in a folder.
function(swarmkeep_library target folder)
  file(GLOB sources CONFIGURE_DEPENDS ${folder}/*.c)
  add_library(${target} STATIC ${sources})
  swarmkeep_strict(${target})
endfunction()

swarmkeep_library(swarmkeep src)
target_include_directories(swarmkeep PUBLIC include)

swarmkeep_library(swarmkeep_linux port/linux)
target_sources(swarmkeep_linux PRIVATE port/primitives.c)
target_include_directories(swarmkeep_linux PUBLIC port port/linux)
target_compile_definitions(swarmkeep_linux PUBLIC _DEFAULT_SOURCE _FILE_OFFSET_BITS=64)
target_compile_options(swarmkeep_linux PUBLIC -fstack-protector-strong)
target_link_libraries(swarmkeep_linux PUBLIC swarmkeep blst sodium mbedcrypto)

file(GLOB sources CONFIGURE_DEPENDS agent/*.c)
add_executable(swarmkeep-lite ${sources})
swarmkeep_strict(swarmkeep-lite)
target_compile_definitions(swarmkeep-lite PRIVATE LITE_VERSION="${PROJECT_VERSION}")
target_link_libraries(swarmkeep-lite PRIVATE swarmkeep_linux)
install(TARGETS swarmkeep-lite)

if(SWARMKEEP_TESTS)
  add_subdirectory(test)
endif()
