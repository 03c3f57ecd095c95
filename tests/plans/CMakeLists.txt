# Plans that once found something, and one that must fail: starling sim run of each.
if(NOT TARGET starling_program)
  return()
endif()

file(GLOB_RECURSE plans CONFIGURE_DEPENDS *.plan)
foreach(plan IN LISTS plans)
  cmake_path(GET plan STEM name)
  starling_script_test(plan_${name} LABELS sim TIMEOUT 100
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/run.py ${plan})
endforeach()
set_property(TEST plan_bidders_while_runners_crash plan_crashed_before_delivery plan_equivocate
  plan_handlers_fail_under_faults plan_moved_beyond_a_partition APPEND PROPERTY LABELS quick)
add_dependencies(tests_sim starling_program)
