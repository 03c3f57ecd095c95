# Plans that once found something, and one that must fail: starling sim run of each.
if(NOT TARGET starling_program)
  return()
endif()

starling_script_test(plans LABELS sim TIMEOUT 600
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/run.py)
add_dependencies(tests_sim starling_program)
