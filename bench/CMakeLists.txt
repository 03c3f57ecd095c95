# Programs that measure parts by themselves; what measures a mesh is a script.
starling_objects(components crdt journal)
add_executable(bench_values EXCLUDE_FROM_ALL values.cpp)
starling_compile(bench_values)
set_target_properties(bench_values PROPERTIES
  OUTPUT_NAME values RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bench)
target_link_libraries(bench_values PRIVATE ${components})

# What a program with a node of its own does; the script beside it measures.
foreach(bench durable_sets events limits)
  add_executable(bench_${bench} ${bench}/node.cpp)
  set_target_properties(bench_${bench} PROPERTIES OUTPUT_NAME ${bench} CXX_EXTENSIONS OFF
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bench)
  target_compile_options(bench_${bench} PRIVATE -Wall -Wextra -Wpedantic)
  target_link_libraries(bench_${bench} PRIVATE starling::starling Threads::Threads)
  if(TARGET PkgConfig::jemalloc)
    target_link_libraries(bench_${bench} PRIVATE PkgConfig::jemalloc)  # as the program and Redis do
  endif()
endforeach()

add_executable(bench_causes EXCLUDE_FROM_ALL causes.cpp)
set_target_properties(bench_causes PROPERTIES OUTPUT_NAME causes CXX_EXTENSIONS OFF
  RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bench)
target_compile_options(bench_causes PRIVATE -Wall -Wextra -Wpedantic)
target_link_libraries(bench_causes PRIVATE starling::starling Threads::Threads)

add_executable(bench_console_load EXCLUDE_FROM_ALL console/load.cpp)
set_target_properties(bench_console_load PROPERTIES OUTPUT_NAME console_load CXX_EXTENSIONS OFF
  RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bench)
target_compile_options(bench_console_load PRIVATE -Wall -Wextra -Wpedantic)
target_link_libraries(bench_console_load PRIVATE starling::starling Threads::Threads)

add_executable(bench_wide EXCLUDE_FROM_ALL wide_parts/cpp_client.cpp)
set_target_properties(bench_wide PROPERTIES OUTPUT_NAME wide CXX_EXTENSIONS OFF
  RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bench)
target_compile_options(bench_wide PRIVATE -Wall -Wextra -Wpedantic)
target_link_libraries(bench_wide PRIVATE starling::starling Threads::Threads)

if(TARGET warehouse_floor)
  add_executable(bench_robots EXCLUDE_FROM_ALL robots.cpp)
  set_target_properties(bench_robots PROPERTIES OUTPUT_NAME robots CXX_EXTENSIONS OFF
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bench)
  target_link_libraries(bench_robots PRIVATE warehouse_floor)
endif()
