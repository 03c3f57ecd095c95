# One folder per component, each with its own list: starling_test(name PROGRAM .. SOURCES ..).
# The binary folders get another name, so that a test may be called like its folder.
starling_link_quickly()
include(catch_programs.cmake)
foreach(folder
    base contracts crdt gossip quorum auction scenarios node journal runtime api sim plans
    server cli cluster handlers released services nemesis replay readme)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder} ${folder}.dir)
  endif()
endforeach()

# The tree checks itself.
starling_script_test(tidy LABELS tree
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/tidy.py ${PROJECT_SOURCE_DIR})
starling_script_test(tidy_self_test LABELS tree
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/tidy.py --self-test)
starling_script_test(mutants_table LABELS tree
  COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/scripts/measure/mutants --check)
starling_script_test(format LABELS tree COMMAND ${PROJECT_SOURCE_DIR}/scripts/format --check)
starling_script_test(nightly_stages LABELS tree
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/nightly_test.py)
starling_script_test(test_stages LABELS tree
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/stages_test.py)
starling_script_test(manual_checks LABELS tree
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/manual_test.py)
starling_script_test(comparisons LABELS tree
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/comparisons_test.py)
starling_script_test(build_jobs LABELS tree COMMAND ${CMAKE_COMMAND}
  -DSCRATCH=${CMAKE_CURRENT_BINARY_DIR}/jobs -P ${CMAKE_CURRENT_SOURCE_DIR}/jobs_test.cmake)
starling_script_test(scripts LABELS tree
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/scripts_test.py)
starling_script_test(publish LABELS tree
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/publish_test.py)
starling_script_test(launcher LABELS tree
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/support/launch_test.py)
starling_script_test(named_errors LABELS tree
  COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/scripts/named_errors --check)
starling_script_test(vocabulary LABELS cluster
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/vocabulary_test.py)
set(snippet_folders "$<TARGET_PROPERTY:Catch2::Catch2,INTERFACE_INCLUDE_DIRECTORIES>"
  "$<TARGET_PROPERTY:tl::expected,INTERFACE_INCLUDE_DIRECTORIES>")
list(JOIN snippet_folders "$<SEMICOLON>" snippet_folders)
starling_script_test(cpp_snippets LABELS consumer clockless
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/snippets.py ${CMAKE_CXX_COMPILER}
    "$<JOIN:${snippet_folders},:>")
if(TARGET starling_program)
  starling_script_test(manual LABELS cluster
    COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/scripts/docs --check)
  starling_script_test(parity LABELS cluster
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/parity_test.py)
  starling_script_test(interfaces LABELS cluster
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/interfaces/check.py)
  starling_script_test(demo LABELS cluster COMMAND ${CMAKE_COMMAND} -E env
    STARLING_PROGRAM=$<TARGET_FILE:starling_demo> ${PROJECT_SOURCE_DIR}/scripts/demo)
endif()

string(COMPARE EQUAL ${PROJECT_BINARY_DIR} ${PROJECT_SOURCE_DIR}/build/release is_release_preset)
if(is_release_preset AND TARGET starling_program)
  include(release_only.cmake)
  # A renamed test must not drop out of scripts/test unnoticed.
  get_property(found GLOBAL PROPERTY STARLING_DEFAULT_TESTS_FOUND)
  set(absent ${starling_default_tests})
  list(REMOVE_ITEM absent ${found})
  if(absent AND STARLING_BUILD_EXAMPLES)
    message(FATAL_ERROR "tests/default_tests.cmake names tests that do not exist: ${absent}")
  endif()
endif()

# A stranger's project builds against the installed tree.
if(STARLING_INSTALL AND EXISTS ${PROJECT_SOURCE_DIR}/include/starling/starling.hpp)
  set(consumer_flags "")
  if(STARLING_SANITIZE)
    set(consumer_flags -fsanitize=${STARLING_SANITIZE})
  endif()
  # The preset release alone can share its objects with the preset shared.
  starling_script_test(consumer LABELS consumer TIMEOUT 1200
    NEEDS starling starling_simulation starling_serving COMMAND ${CMAKE_COMMAND}
    -DBUILD=${PROJECT_BINARY_DIR} -DSCRATCH=${CMAKE_CURRENT_BINARY_DIR}/consumer
    -DCOMPILER=${CMAKE_CXX_COMPILER} -DFLAGS=${consumer_flags}
    -DSHARED=${is_release_preset} -DCCACHE=${STARLING_CCACHE} -DUNITY=${STARLING_UNITY}
    -P ${CMAKE_CURRENT_SOURCE_DIR}/consumer/run.cmake)
endif()

# tests/nightly/test_tracing.py builds this agent when it runs.
add_executable(tracing_agent EXCLUDE_FROM_ALL nightly/tracing_agent.cpp)
target_link_libraries(tracing_agent PRIVATE starling::starling Threads::Threads)
