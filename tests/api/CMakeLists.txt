starling_test(api PROGRAM runtime_test
  SOURCES calls_test.cpp claims_test.cpp described_test.cpp draining_test.cpp host_test.cpp
    inbox_test.cpp named_errors_test.cpp service_errors_test.cpp stop_marks_test.cpp
    task_steps_test.cpp throwing_test.cpp value_test.cpp values_test.cpp winning_test.cpp
    typed_test.cpp own_writes_test.cpp task_locks_test.cpp)

starling_test(coroutines PROGRAM agents_test
  SOURCES coroutines_test.cpp coroutine_locks_test.cpp coroutine_tasks_test.cpp
    coroutine_calls_test.cpp)

add_executable(await_forms await_forms.cpp ${PROJECT_SOURCE_DIR}/runtime/api/pausable.cpp)
starling_compile(await_forms)
target_link_libraries(await_forms PRIVATE tl::expected)
starling_script_test(await_forms COMMAND await_forms)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 13)
  starling_script_test(plain_await
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/plain_await_test.py
      ${CMAKE_CXX_COMPILER} -I${PROJECT_SOURCE_DIR}/include)
endif()

# Headers say what code and tests know.
starling_script_test(header_errors
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/header_errors_test.py)
starling_script_test(every_call
  COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tests/consumer/every_call.py)
