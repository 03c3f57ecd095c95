starling_test(server PROGRAM cli_test
  SOURCES connect_test.cpp fields_test.cpp http_message_test.cpp response_schemas_test.cpp
    lasting_test.cpp loopback_test.cpp moments_test.cpp paged_stream_test.cpp routes_test.cpp
    tools_test.cpp lock_stream_test.cpp stored_json_test.cpp words_test.cpp http_memory_test.cpp)

if(TARGET starling_program)
  starling_script_test(step_routes LABELS cluster TIMEOUT 120
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/step_routes_test.py)
endif()
