# Included by the sample's build.
add_executable(probe.elf ${CMAKE_CURRENT_LIST_DIR}/probe.c)
target_link_libraries(probe.elf PRIVATE board)

# The same with all parts, chosen as an SDK does. The linker takes this library first, and so nothing of the board's.
foreach(part CODES X509 COMPANY LISTS NEIGHBOURS)
  set(CONFIG_SWARMKEEP_${part} y)
endforeach()
add_library(all_parts STATIC)
swarmkeep_firmware(all_parts KCONFIG)
target_link_libraries(all_parts PUBLIC sdk)
add_executable(probe-all.elf ${CMAKE_CURRENT_LIST_DIR}/probe.c)
target_link_libraries(probe-all.elf PRIVATE $<TARGET_FILE:all_parts> board)
add_dependencies(probe-all.elf all_parts)

# The library's share of a firmware: the public functions of its parts and what they need, except PSA and TLS.
file(STRINGS ${CMAKE_CURRENT_LIST_DIR}/../../include/swarmkeep.h roots REGEX "^[a-z].*sk_[a-z_]+\\(")
list(TRANSFORM roots REPLACE "^[^(]*(sk_[a-z_]+)\\(.*" "-u\\1")
list(FILTER roots INCLUDE REGEX "^-u")
list(REMOVE_ITEM roots -usk_recall_list) # of the part LISTS
separate_arguments(flags UNIX_COMMAND "${CMAKE_C_FLAGS} ${CMAKE_EXE_LINKER_FLAGS}")
add_custom_target(share ALL
  COMMAND ${CMAKE_C_COMPILER} ${flags} ${roots} -esk_psa_open $<TARGET_FILE:swarmkeep>
          -Wl,--unresolved-symbols=ignore-all,--emit-relocs,-Map=share.map -o share.elf
  DEPENDS swarmkeep)
