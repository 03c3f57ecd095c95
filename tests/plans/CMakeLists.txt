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
