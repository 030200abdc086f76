# The programs of test/embedded. Each compiles our sources again with its own instrumentation, and shares the
# dependencies with the agent.
get_target_property(library swarmkeep SOURCES)
get_target_property(port swarmkeep_linux SOURCES)
list(TRANSFORM port PREPEND ${PROJECT_SOURCE_DIR}/ REGEX "^port/")
set(sanitizers -fsanitize=address,undefined -fno-sanitize-recover=all)

file(GLOB driver CONFIGURE_DEPENDS *.c)
add_executable(swarmkeep-driver EXCLUDE_FROM_ALL ${driver})
swarmkeep_strict(swarmkeep-driver)
target_include_directories(swarmkeep-driver PRIVATE ../src)
target_link_libraries(swarmkeep-driver PRIVATE swarmkeep_linux)
if(NOT CMAKE_CROSSCOMPILING)
  target_sources(swarmkeep-driver PRIVATE ${library} ${port})
  target_compile_options(swarmkeep-driver PRIVATE -O0 -g ${sanitizers})
  target_link_options(swarmkeep-driver PRIVATE ${sanitizers})
endif()

add_executable(swarmkeep-smallest-driver EXCLUDE_FROM_ALL ${driver} ${library})
swarmkeep_strict(swarmkeep-smallest-driver)
target_include_directories(swarmkeep-smallest-driver PRIVATE ../src)
target_link_libraries(swarmkeep-smallest-driver PRIVATE swarmkeep_linux)
target_compile_options(swarmkeep-smallest-driver PRIVATE -O0)
target_compile_definitions(swarmkeep-smallest-driver PRIVATE SK_WITH_CODES=0 SK_WITH_X509=0 SK_WITH_LISTS=0)
set_target_properties(swarmkeep-smallest-driver PROPERTIES EXPORT_COMPILE_COMMANDS OFF)

# The slots of the port for firmware, on this machine.
add_executable(swarmkeep-flash EXCLUDE_FROM_ALL flash/kinds.c ../port/psa/flash_slots.c ../src/state.c ../src/bytes.c)
swarmkeep_strict(swarmkeep-flash)
target_include_directories(swarmkeep-flash PRIVATE ../port/psa)
target_link_libraries(swarmkeep-flash PRIVATE swarmkeep_linux)
target_compile_options(swarmkeep-flash PRIVATE ${sanitizers})
target_link_options(swarmkeep-flash PRIVATE ${sanitizers})

# libFuzzer needs Clang, whichever compiler builds the rest. This library only states the flags, also for clang-tidy.
file(GLOB targets CONFIGURE_DEPENDS fuzz/*.c)
add_library(fuzz-targets OBJECT EXCLUDE_FROM_ALL ${targets})
swarmkeep_strict(fuzz-targets)
target_include_directories(fuzz-targets PRIVATE ../src ../agent)
target_link_libraries(fuzz-targets PRIVATE swarmkeep_linux)

set(SWARMKEEP_FUZZ_FLAGS "" CACHE STRING "Further flags of the fuzzer, as a list, such as those for coverage")
file(GLOB headers CONFIGURE_DEPENDS fuzz/*.h ../include/*.h ../src/*.h ../port/*.h ../port/linux/*.h ../agent/*.h)
file(GLOB agent_parsers ../agent/http_head.c ../agent/http_body.c ../agent/http_proxy.c)
set(fuzzed ${targets} ${library} ${port} ${agent_parsers})
add_custom_command(OUTPUT swarmkeep-fuzz
  COMMAND clang-22 -std=c99 -O1 -gline-tables-only -fsanitize=fuzzer ${sanitizers} ${SWARMKEEP_FUZZ_FLAGS}
          $<TARGET_PROPERTY:fuzz-targets,COMPILE_OPTIONS>
          "-D$<JOIN:$<TARGET_PROPERTY:fuzz-targets,COMPILE_DEFINITIONS>,;-D>"
          "-isystem$<JOIN:$<TARGET_PROPERTY:fuzz-targets,INCLUDE_DIRECTORIES>,;-isystem>"
          ${fuzzed} $<TARGET_FILE:blst> $<TARGET_FILE:sodium> $<TARGET_FILE:mbedcrypto> -Wl,--gc-sections
          -o swarmkeep-fuzz
  DEPENDS ${fuzzed} ${headers} blst sodium mbedcrypto
  COMMAND_EXPAND_LISTS VERBATIM)
add_custom_target(fuzzer DEPENDS swarmkeep-fuzz)
