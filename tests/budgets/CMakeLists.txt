# The work of single operations. Sanitizers replace the allocator, so only `release` has this test.
starling_objects(components sim)
starling_test_objects(work_counts_main -O0 work_counts.cpp)
add_executable(work_counts)
target_link_libraries(work_counts PRIVATE ${components} work_counts_main)
set_target_properties(work_counts PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
starling_script_test(budgets LABELS sim
  COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/scripts/measure/budgets
    --program $<TARGET_FILE:work_counts>)
