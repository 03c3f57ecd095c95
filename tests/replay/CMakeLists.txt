if(NOT TARGET starling_program)
  return()
endif()

# Short runs; scripts/nightly has the full sizes.
starling_script_test(generated_handlers LABELS cluster TIMEOUT 240
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/generated.py --seeds 0..9)
starling_script_test(refund_pipeline LABELS cluster TIMEOUT 400
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/refunds.py --kill worker)

add_executable(rules_worker rules_worker.cpp)
starling_compile(rules_worker)
target_compile_options(rules_worker PRIVATE -O0)
target_link_libraries(rules_worker PRIVATE starling::starling Threads::Threads)
# It plays a hundred deploys at once. Beside other tests, the node's lookups of tasks can time out.
starling_script_test(replay_rules LABELS cluster TIMEOUT 480
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/rules.py
    --cpp $<TARGET_FILE:rules_worker>
  PROPERTIES RUN_SERIAL ON)
starling_script_test(fake_task_rules LABELS cluster TIMEOUT 300
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/rules.py --random 0..59)
