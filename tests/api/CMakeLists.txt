starling_test(api
  SOURCES calls_test.cpp claims_test.cpp described_test.cpp draining_test.cpp host_test.cpp
          inbox_test.cpp named_errors_test.cpp service_errors_test.cpp
          stop_marks_test.cpp task_steps_test.cpp throwing_test.cpp value_test.cpp values_test.cpp
          winning_test.cpp typed_test.cpp
  COMPONENTS runtime
  LIBRARIES cppzmq ${STARLING_MSGPACK} ${STARLING_HASHES} SQLite::SQLite3 fmt::fmt
    Threads::Threads)

starling_test(coroutines SOURCES coroutines_test.cpp coroutine_tasks_test.cpp
  COMPONENTS agents
  LIBRARIES cppzmq ${STARLING_MSGPACK} ${STARLING_HASHES} SQLite::SQLite3 fmt::fmt
    Threads::Threads)

# Headers say what code and tests know.
starling_script_test(header_errors
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/header_errors_test.py)
starling_script_test(every_call
  COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tests/consumer/every_call.py)
