# The tests that only the preset release has. They download packages, or other presets would only
# repeat them more slowly.
set(scripts ${PROJECT_SOURCE_DIR}/scripts)

# starling_swarm_test(name count option...): randomized scenarios from `count` fresh seeds.
function(starling_swarm_test name count)
  starling_script_test(${name} LABELS swarm TIMEOUT 1200
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/sim/swarm.py ${name} ${count}
      $<TARGET_FILE:starling_program> sim sweep --swarm --jobs 1
      --plans-out ${PROJECT_SOURCE_DIR}/build/swarm ${ARGN})
endfunction()
starling_swarm_test(swarm_a 20 --double 5%)
starling_swarm_test(swarm_b 20 --double 5%)
starling_swarm_test(swarm_20_nodes 4 --nodes 20)  # too many for all to be neighbours

add_subdirectory(budgets budgets.dir)

starling_script_test(python_packages LABELS install TIMEOUT 600
  COMMAND ${scripts}/python --install PROPERTIES FIXTURES_SETUP python_packages)
file(GLOB_RECURSE files CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/python/tests/test_*.py)
set(options_of_python_docs -k "not guides")
set(options_of_python_receipts --sim-jobs 1 --sim-hang 3600)
set(labels_of_python_receipts clockless)  # it only simulates
foreach(name python_event_reports python_merged_patches python_ordered_tasks python_retry_settings
    python_skill_figures python_task_costs python_whole_types)
  set(options_of_${name} --sim-jobs 1 --sim-hang 3600)
  set(labels_of_${name} clockless)
endforeach()
set(labels_of_python_type_checkers clockless)
foreach(file IN LISTS files)
  string(REGEX REPLACE ".*/test_(.+)\\.py" "python_\\1" name ${file})
  starling_script_test(${name} LABELS python ${labels_of_${name}} TIMEOUT 180
    COMMAND ${scripts}/python --file ${file} ${options_of_${name}}
    PROPERTIES FIXTURES_REQUIRED python_packages)
endforeach()
starling_script_test(python_guides LABELS python
  COMMAND ${scripts}/python --file ${PROJECT_SOURCE_DIR}/python/tests/distribution/test_docs.py
    -k guides
  PROPERTIES FIXTURES_REQUIRED python_packages)
set_tests_properties(python_guides python_wheel PROPERTIES COST 1000 TIMEOUT 1800)
set_tests_properties(python_large_values PROPERTIES RUN_SERIAL ON)  # it saturates the machine
starling_script_test(generated_programs LABELS python clockless TIMEOUT 300
  COMMAND ${scripts}/python --file ${CMAKE_CURRENT_SOURCE_DIR}/programs/test_programs.py
    --sim-jobs 1 --sim-hang 3600
  PROPERTIES FIXTURES_REQUIRED python_packages)
starling_script_test(combinations LABELS python clockless TIMEOUT 600
  COMMAND ${scripts}/python --file ${CMAKE_CURRENT_SOURCE_DIR}/combinations/test_table.py
    --sim-jobs 1 --sim-hang 3600
  PROPERTIES FIXTURES_REQUIRED python_packages)
starling_script_test(kinds_of_change LABELS python TIMEOUT 600
  COMMAND ${PROJECT_SOURCE_DIR}/build/python/bin/python -B
    ${CMAKE_CURRENT_SOURCE_DIR}/replay/deploys.py --every 9
  PROPERTIES FIXTURES_REQUIRED python_packages)

# The fixture python_packages also builds the TypeScript package.
starling_script_test(typescript LABELS typescript TIMEOUT 400
  COMMAND ${scripts}/typescript test PROPERTIES FIXTURES_REQUIRED python_packages)
starling_script_test(typescript_check LABELS typescript clockless TIMEOUT 300
  COMMAND ${scripts}/typescript check PROPERTIES FIXTURES_REQUIRED python_packages)
starling_script_test(typescript_rules LABELS typescript TIMEOUT 300
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/replay/rules.py --workers typescript
  PROPERTIES FIXTURES_REQUIRED python_packages)
starling_script_test(typescript_refunds LABELS typescript TIMEOUT 400
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/replay/refunds.py --typescript
    --kill worker
  PROPERTIES FIXTURES_REQUIRED python_packages)
starling_script_test(released_tasks LABELS python TIMEOUT 400
  COMMAND ${PROJECT_SOURCE_DIR}/build/python/bin/python -B
    ${CMAKE_CURRENT_SOURCE_DIR}/released/tasks_test.py
  PROPERTIES FIXTURES_REQUIRED python_packages)

starling_script_test(console_packages LABELS install TIMEOUT 600
  COMMAND ${scripts}/console install PROPERTIES FIXTURES_SETUP console_packages)
starling_script_test(console_check LABELS console clockless
  COMMAND ${scripts}/console check PROPERTIES FIXTURES_REQUIRED console_packages)
starling_script_test(console_screens LABELS console TIMEOUT 400
  COMMAND ${scripts}/console screens PROPERTIES FIXTURES_REQUIRED console_packages PROCESSORS 2)

starling_script_test(lint_shell LABELS lint COMMAND ${scripts}/lint --shell)
starling_script_test(lint_python LABELS lint TIMEOUT 300
  COMMAND ${scripts}/ci/lint_python PROPERTIES FIXTURES_REQUIRED python_packages)
