add_executable(swarmkeep-driver driver.c)
swarmkeep_strict(swarmkeep-driver)
target_include_directories(swarmkeep-driver PRIVATE ../src)
target_link_libraries(swarmkeep-driver PRIVATE swarmkeep_linux)
