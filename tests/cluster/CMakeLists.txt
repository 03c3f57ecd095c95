# Real processes on this machine: few and slow.
if(NOT TARGET starling_program)
  return()
endif()

# starling_cluster_program(name SOURCES .. [WORLDS ..]): a process that takes part in a test.
function(starling_cluster_program name)
  cmake_parse_arguments(PARSE_ARGV 1 program "" "" "SOURCES;WORLDS")
  starling_test_objects(${name}_main -O0 ${program_SOURCES})
  target_link_libraries(${name}_main PUBLIC ${runtime_libraries})
  starling_objects(components runtime)
  add_executable(${name})
  set_target_properties(${name} PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/cluster)
  target_link_libraries(${name} PRIVATE ${components} ${program_WORLDS} ${name}_main)
endfunction()

starling_cluster_program(slow_member SOURCES slow_member.cpp WORLDS faulty_disk)
starling_cluster_program(garbage_peer SOURCES garbage_peer.cpp)
starling_cluster_program(blocked_program SOURCES blocked_program.cpp)
set(programs_of_calm slow_member blocked_program)
set(programs_of_bad_input garbage_peer)

foreach(topic detection calm life dev dev_meshes restart load registers bad_input full_disk put_back
    namespaces networks fleet far invite results soak retention twelve container changing_network
    released_rehearsal graphs)
  starling_script_test(cluster_${topic} LABELS cluster TIMEOUT 300 NEEDS ${programs_of_${topic}}
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${topic}_test.py)
endforeach()
set_tests_properties(cluster_graphs PROPERTIES PROCESSORS 2)  # it counts false deaths
# These saturate the machine.
set_tests_properties(cluster_calm cluster_registers cluster_soak cluster_retention
  PROPERTIES RUN_SERIAL ON COST 2000)
