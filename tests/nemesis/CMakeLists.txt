if(NOT TARGET starling_program)
  return()
endif()

starling_script_test(nemesis_checkers LABELS cluster
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/checks_test.py)
# A short run; scripts/nightly has the long ones.
starling_script_test(nemesis LABELS cluster TIMEOUT 240
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/run.py
    --seed 4 --duration 15 --longest 5 --faults split kill stop)
set_tests_properties(nemesis PROPERTIES RUN_SERIAL ON)
