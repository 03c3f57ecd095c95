# Each example is a program of its own that uses only the installed headers; each runs as a test.

# starling_example(name source library...): the program examples/<name>.
function(starling_example name source)
  add_executable(example_${name} ${source})
  set_target_properties(example_${name} PROPERTIES
    OUTPUT_NAME ${name} CXX_EXTENSIONS OFF RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/examples)
  # The library does the work, and optimizing an example would take longer than it runs.
  target_compile_options(example_${name} PRIVATE -O0 -Wall -Wextra -Wpedantic)
  target_link_libraries(example_${name} PRIVATE ${ARGN})
endfunction()

foreach(source share_state.cpp offer_work.cpp)
  cmake_path(GET source STEM name)
  starling_example(${name} ${source} starling::starling Threads::Threads)
  if(STARLING_BUILD_TESTS)
    starling_script_test(example_${name} LABELS cluster TIMEOUT 30 COMMAND ${CMAKE_COMMAND}
      -DEXAMPLE=$<TARGET_FILE:example_${name}>
      -DSCRATCH=${CMAKE_CURRENT_BINARY_DIR}/${name}.scratch
      -P ${CMAKE_CURRENT_SOURCE_DIR}/run.cmake)
  endif()
endforeach()

# Agents in simulated meshes: each says by its exit code whether it saw what it shows.
if(TARGET starling::sim)
  foreach(source sell_seats.cpp quote_prices.cpp)
    cmake_path(GET source STEM name)
    starling_example(${name} ${source} starling::sim)
    if(STARLING_BUILD_TESTS)
      starling_script_test(example_${name} LABELS sim COMMAND example_${name})
    endif()
  endforeach()

  starling_example(drones drones/drones.cpp starling::sim Threads::Threads)
  if(STARLING_BUILD_TESTS AND TARGET starling_program)
    starling_script_test(example_drones LABELS cluster
      COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tests/cli/drones_test.py
        $<TARGET_FILE:example_drones>)
  endif()

  # bench/robots.cpp measures the same robots.
  add_library(warehouse_floor OBJECT warehouse/floor.cpp)
  target_include_directories(warehouse_floor PUBLIC ${PROJECT_SOURCE_DIR})
  target_compile_options(warehouse_floor PUBLIC -Wall -Wextra -Wpedantic)
  target_link_libraries(warehouse_floor PUBLIC starling::sim)
  set_target_properties(warehouse_floor PROPERTIES CXX_EXTENSIONS OFF)
  starling_example(warehouse warehouse/main.cpp warehouse_floor)
  if(STARLING_BUILD_TESTS)
    # The data set lies beside the source tree, if it is there at all.
    file(GLOB maze ${PROJECT_SOURCE_DIR}/../shared/data/lorr-multirobot)
    starling_script_test(example_warehouse LABELS sim COMMAND example_warehouse ${maze})
  endif()
endif()

if(TARGET warehouse_floor AND TARGET starling::server)
  starling_example(warehouse_robot warehouse/real.cpp warehouse_floor starling::server)
  if(STARLING_BUILD_TESTS AND TARGET starling_program)
    starling_script_test(example_warehouse_robot LABELS cluster
      COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tests/cli/embedded_test.py
        $<TARGET_FILE:example_warehouse_robot>)
  endif()
endif()

# This example needs a running node, so its test starts one.
starling_example(connected_worker connected_worker.cpp starling::starling Threads::Threads)
if(STARLING_BUILD_TESTS AND TARGET starling_program)
  starling_script_test(example_connected_worker LABELS cluster
    COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tests/cli/connect_test.py
      $<TARGET_FILE:example_connected_worker>)
endif()
