# One table: each kind of handler, times each way in which it can end, times each client.
if(NOT TARGET starling_program)
  return()
endif()

starling_cluster_program(handler_worker SOURCES worker.cpp)
starling_script_test(handlers LABELS cluster TIMEOUT 240
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/handlers_test.py
    $<TARGET_FILE:handler_worker>
  PROPERTIES PROCESSORS 3)  # it runs 16 workers at once
