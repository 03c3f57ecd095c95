# Real processes on this machine: few and slow.
if(NOT TARGET starling_program)
  return()
endif()

# starling_cluster_program(name SOURCES .. LIBRARIES ..): a process that takes part in a test.
function(starling_cluster_program name)
  cmake_parse_arguments(PARSE_ARGV 1 program "" "" "SOURCES;LIBRARIES")
  add_executable(${name} ${program_SOURCES})
  starling_compile(${name})
  set_target_properties(${name} PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/cluster)
  target_link_libraries(${name} PRIVATE ${program_LIBRARIES})
  add_dependencies(tests_cluster ${name})
endfunction()

starling_label(cluster)
add_dependencies(tests_cluster starling_program)

starling_objects(io_objects runtime)
set(io_libraries ${io_objects} cppzmq ${STARLING_HASHES} fmt::fmt SQLite::SQLite3
  Threads::Threads ${STARLING_MSGPACK})
starling_cluster_program(slow_member
  SOURCES slow_member.cpp ../journal/faulty_disk.cpp LIBRARIES ${io_libraries})
starling_cluster_program(garbage_peer SOURCES garbage_peer.cpp LIBRARIES ${io_libraries})
starling_cluster_program(blocked_program SOURCES blocked_program.cpp LIBRARIES starling)

foreach(topic detection calm life dev dev_meshes restart load registers bad_input full_disk put_back
    namespaces networks fleet far invite results soak retention twelve)
  starling_script_test(cluster_${topic} LABELS cluster TIMEOUT 300
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${topic}_test.py)
endforeach()
set_property(TEST cluster_load APPEND PROPERTY LABELS quick)
# These saturate the machine.
set_tests_properties(cluster_calm cluster_registers cluster_soak cluster_retention
  PROPERTIES RUN_SERIAL ON COST 2000)
