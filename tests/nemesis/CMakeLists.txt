if(NOT TARGET starling_program)
  return()
endif()

starling_script_test(nemesis_checkers LABELS cluster
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/checks_test.py)
# A short run; scripts/nightly has the long ones.
starling_script_test(nemesis LABELS cluster TIMEOUT 240
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/run.py
    --seed 4 --duration 15 --longest 5 --faults split kill stop
  PROPERTIES PROCESSORS 2)

# The same program with one more level. It costs one small object and a link. A shared library
# hides the table of levels, so it cannot be replaced there.
if(NOT BUILD_SHARED_LIBS)
  add_executable(starling_next next_levels.cpp $<TARGET_OBJECTS:starling_program>)
  starling_compile(starling_next)
  get_target_property(program_libraries starling_program LINK_LIBRARIES)
  target_link_libraries(starling_next PRIVATE ${program_libraries})
  set_target_properties(starling_next PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
  set(slowdown 1)
  if(STARLING_SANITIZE)
    set(slowdown 8)  # at the full rate, five such nodes overload two processors
  endif()
  starling_script_test(rolling_upgrade LABELS cluster TIMEOUT 300
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/run.py
      --upgrade-to $<TARGET_FILE:starling_next> --slowdown ${slowdown}
    PROPERTIES RUN_SERIAL ON COST 2000)  # it compares the errors of two phases under equal load
  starling_script_test(upgrade_commands LABELS cluster
    COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tests/cluster/upgrade_test.py
      $<TARGET_FILE:starling_next>)
endif()
