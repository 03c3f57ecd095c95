# What the released version sent and stored is read by this one.
starling_test(released_frames PROGRAM released_test
  SOURCES frames_test.cpp)

starling_test(released_layouts PROGRAM released_test
  SOURCES layouts_test.cpp)

if(TARGET starling_program)
  foreach(topic node mesh policy services values)
    starling_script_test(released_${topic} LABELS cluster TIMEOUT 240
      COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${topic}_test.py)
  endforeach()
  foreach(release defe4e27 9372c7f2 346b8df2 ac2cbd52)
    starling_script_test(released_work_${release} LABELS cluster TIMEOUT 240
      COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/work_test.py ${release})
  endforeach()
  # It must read a deleted register before the node frees it, five seconds after its start.
  set_tests_properties(released_node PROPERTIES RUN_SERIAL ON COST 2000)
endif()
