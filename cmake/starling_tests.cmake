include_guard()

# Registers tests with ctest. Each one runs through tests/support/launch.py, which isolates it,
# records its time and checks its skips.
#
# The label `clockless` marks a test whose result cannot depend on how fast it runs. scripts/test
# runs those at the lowest priority, in the time that the other tests spend waiting.

if(STARLING_BUILD_TESTS)
  # The shim of a version manager takes longer to start than Python itself.
  execute_process(COMMAND ${Python3_EXECUTABLE} -c "import sys; print(sys.executable, end='')"
    OUTPUT_VARIABLE Python3_EXECUTABLE COMMAND_ERROR_IS_FATAL ANY)
  # The scripts that a test starts use the same Python.
  set(starling_test_path ${PROJECT_BINARY_DIR}/test_path)
  file(MAKE_DIRECTORY ${starling_test_path})
  file(CREATE_LINK ${Python3_EXECUTABLE} ${starling_test_path}/python3 SYMBOLIC)
  set(starling_launcher ${Python3_EXECUTABLE} -S ${PROJECT_SOURCE_DIR}/tests/support/launch.py
    ${PROJECT_BINARY_DIR}/test_times)
endif()

# starling_label(label): the target tests_<label> builds every test program with this label.
function(starling_label label)
  if(NOT TARGET tests_${label})
    add_custom_target(tests_${label})
  endif()
endfunction()

# starling_script_test(name COMMAND python3 FILE.py ... [LABELS unit] [TIMEOUT 120]
#                      [PROPERTIES name value ...])
function(starling_script_test name)
  cmake_parse_arguments(PARSE_ARGV 1 test "" "TIMEOUT" "COMMAND;LABELS;PROPERTIES")
  list(POP_FRONT test_COMMAND program)
  if(TARGET ${program})
    set(program $<TARGET_FILE:${program}>)
  endif()
  if(test_LABELS MATCHES "^(lint|sim|swarm|tree)$")
    list(APPEND test_LABELS clockless)
  endif()
  add_test(NAME ${name} COMMAND ${starling_launcher} ${name} ${program} ${test_COMMAND})
  starling_common_test_properties(${name} "${test_LABELS}" "${test_TIMEOUT}")
  if(test_PROPERTIES)
    set_tests_properties(${name} PROPERTIES ${test_PROPERTIES})
  endif()
endfunction()

# Completes the test that runs the C++ target of the same name.
function(starling_test_properties name labels timeout)
  # CMake has the property TEST_LAUNCHER only from version 3.29 on.
  set_property(TARGET ${name} PROPERTY CROSSCOMPILING_EMULATOR ${starling_launcher} ${name})
  if(NOT labels)
    set(labels unit)
  endif()
  # The components below the runtime read no clock.
  get_target_property(libraries ${name} LINK_LIBRARIES)
  if(NOT starling_runtime IN_LIST libraries)
    list(APPEND labels clockless)
  endif()
  starling_common_test_properties(${name} "${labels}" "${timeout}")
endfunction()

# `timeout` ends a test that hangs. It is given for a release build that has the machine to itself.
function(starling_common_test_properties name labels timeout)
  if(NOT labels)
    set(labels unit)
  endif()
  if(NOT timeout)
    set(timeout 120)
  endif()
  # The tests that may take longest start first, so that no processor is idle at the end.
  set(cost ${timeout})
  if(STARLING_SANITIZE)
    math(EXPR timeout "${timeout} * 10")
  else()
    math(EXPR timeout "${timeout} * 3")  # six tests share two processors
  endif()
  if(clockless IN_LIST labels)
    math(EXPR timeout "${timeout} + 3600")  # it may get no processor until the others have ended
  endif()
  set(environment STARLING_SOURCE_DIR=${PROJECT_SOURCE_DIR}
    STARLING_TEST_PROGRAMS=${PROJECT_BINARY_DIR}/tests/cluster)
  if(STARLING_SANITIZE MATCHES thread)
    set(suppressions ${PROJECT_SOURCE_DIR}/tests/tsan_suppressions.txt)
    list(APPEND environment
      "TSAN_OPTIONS=ignore_noninstrumented_modules=1 suppressions=${suppressions}")
  endif()
  if(STARLING_POINTER_CHECKS)
    list(APPEND environment STARLING_POINTER_CHECKS=1)
  endif()
  if(TARGET starling_program)
    list(APPEND environment STARLING_PROGRAM=$<TARGET_FILE:starling_program>)
  endif()
  set_tests_properties(${name} PROPERTIES
    LABELS "${labels}" TIMEOUT ${timeout} COST ${cost} ENVIRONMENT "${environment}"
    ENVIRONMENT_MODIFICATION PATH=path_list_prepend:${starling_test_path} SKIP_RETURN_CODE 77)
endfunction()

# starling_test(name SOURCES NAME_test.cpp ... COMPONENTS gossip ... [LIBRARIES rapidcheck ...]
#               [LABELS unit] [TIMEOUT 120] [COST 120] [OPTIMIZED])
# One program tests/<name> and one ctest entry; the components it names bring all they use.
# OPTIMIZED is for a test that spends most of its time in its own code.
function(starling_test name)
  cmake_parse_arguments(PARSE_ARGV 1 test
    OPTIMIZED "TIMEOUT;COST" "SOURCES;COMPONENTS;LIBRARIES;LABELS")
  if(NOT test_SOURCES)
    return()
  endif()
  starling_objects(components ${test_COMPONENTS})
  if(STARLING_MUTANTS)
    list(APPEND test_SOURCES ${PROJECT_SOURCE_DIR}/tests/chosen_mutant.cpp)
  endif()
  set(cases ${name}_cases)
  add_library(${cases} OBJECT ${test_SOURCES})
  starling_compile(${cases})
  set_target_properties(${cases} PROPERTIES UNITY_BUILD_BATCH_SIZE 24)
  # What is tested is optimized; the test itself need only compile soon.
  if(STARLING_SANITIZE OR CMAKE_BUILD_TYPE MATCHES "^Rel")
    target_compile_options(${cases} PRIVATE $<IF:$<BOOL:${test_OPTIMIZED}>,-O1,-O0>)
    if(NOT test_OPTIMIZED)
      # The other sources are simulated worlds, whose loops run millions of times.
      set(worlds ${test_SOURCES})
      list(FILTER worlds EXCLUDE REGEX "_test\\.cpp$")
      set_property(SOURCE ${worlds} PROPERTY COMPILE_OPTIONS -O1)
    endif()
  elseif(NOT test_OPTIMIZED)
    # In other builds, the worlds keep the level that the user chose.
    set(plain ${test_SOURCES})
    list(FILTER plain INCLUDE REGEX "_test\\.cpp$")
    set_property(SOURCE ${plain} PROPERTY COMPILE_OPTIONS -O0)
  endif()
  target_link_libraries(${cases} PUBLIC tl::expected Catch2::Catch2WithMain ${test_LIBRARIES})
  # The cases come last, so that the linker keeps the optimized copy of each inline function.
  add_executable(${name})
  target_link_libraries(${name} PRIVATE ${components} ${cases})
  set_target_properties(${name} PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
  set(selection "")
  if(STARLING_SANITIZE MATCHES address AND NOT STARLING_POINTER_CHECKS)
    set(selection "~[bulk]~[.]")  # the presets release and asan-all run these cases
  endif()
  add_test(NAME ${name} COMMAND ${name} ${selection})
  starling_test_properties(${name} "${test_LABELS}" "${test_TIMEOUT}")
  if(test_COST)
    set_tests_properties(${name} PROPERTIES COST ${test_COST})
  endif()
  get_test_property(${name} LABELS labels)
  foreach(label IN LISTS labels)
    starling_label(${label})
    add_dependencies(tests_${label} ${name})
  endforeach()
endfunction()
