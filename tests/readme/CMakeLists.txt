# The README's C++ example is compiled from the README's own text.
if(NOT TARGET starling_program)
  return()
endif()

set(script ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/example_test.py)
set(source ${CMAKE_CURRENT_BINARY_DIR}/example.cpp)
add_custom_command(OUTPUT ${source} COMMAND ${script} extract ${source}
  DEPENDS example_test.py ${PROJECT_SOURCE_DIR}/README.md VERBATIM)
add_executable(readme_example ${source})
set_target_properties(readme_example PROPERTIES CXX_EXTENSIONS OFF)
target_compile_options(readme_example PRIVATE -O0 -Wall -Wextra -Wpedantic -Werror)
target_link_libraries(readme_example PRIVATE starling::starling Threads::Threads)
starling_script_test(readme_example LABELS cluster
  COMMAND ${script} run $<TARGET_FILE:readme_example>)
