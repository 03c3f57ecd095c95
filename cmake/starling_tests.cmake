include_guard()

# Registers tests with ctest. Each one runs through tests/support/launch.py, which isolates it,
# records its time and checks its skips.
#
# The label `clockless` marks a test whose result cannot depend on how fast it runs. scripts/test
# runs those at the lowest priority, in the time that the other tests spend waiting.
#
# A test that needs more than the program gets the label `compiled`; scripts/test starts the others
# first. The target tests_<label> builds what the tests with that label need. The label `default`
# marks those of tests/default_tests.cmake. The label `core` marks the C++ tests of the components
# below the node, which do not need the program.

if(STARLING_BUILD_TESTS)
  include(${PROJECT_SOURCE_DIR}/tests/default_tests.cmake)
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

# starling_script_test(name COMMAND python3 FILE.py ... [LABELS unit] [TIMEOUT 120]
#                      [NEEDS target ...] [PROPERTIES name value ...])
# NEEDS lists the targets that the test uses without naming them in its command.
function(starling_script_test name)
  cmake_parse_arguments(PARSE_ARGV 1 test "" "TIMEOUT" "COMMAND;LABELS;NEEDS;PROPERTIES")
  list(POP_FRONT test_COMMAND program)
  if(TARGET ${program})
    set(program $<TARGET_FILE:${program}>)
  endif()
  if(NOT test_LABELS)
    set(test_LABELS unit)
  elseif(test_LABELS MATCHES "^(lint|sim|swarm|tree)$")
    list(APPEND test_LABELS clockless)
  endif()
  string(REGEX MATCHALL "TARGET_FILE:[^>]+" named "${program};${test_COMMAND}")
  list(TRANSFORM named REPLACE TARGET_FILE: "")
  list(REMOVE_ITEM named starling_program)
  add_test(NAME ${name} COMMAND ${starling_launcher} ${name} ${program} ${test_COMMAND})
  starling_test_properties(${name} "${test_LABELS}" "${test_TIMEOUT}" ${named} ${test_NEEDS})
  if(test_PROPERTIES)
    set_tests_properties(${name} PROPERTIES ${test_PROPERTIES})
  endif()
endfunction()

# starling_test_properties(name labels timeout target...): the targets are those that the test needs
# beside the program. `timeout` ends a test that hangs. It is given for a release build that has the
# machine to itself.
function(starling_test_properties name labels timeout)
  if(ARGN)
    list(APPEND labels compiled)
  endif()
  if(name IN_LIST starling_default_tests)
    list(APPEND labels default)
    set_property(GLOBAL APPEND PROPERTY STARLING_DEFAULT_TESTS_FOUND ${name})
  else()
    list(APPEND labels gate)
  endif()
  foreach(label IN LISTS labels)
    if(NOT TARGET tests_${label})
      add_custom_target(tests_${label})
      if(TARGET starling_program AND NOT label STREQUAL core)
        add_dependencies(tests_${label} starling_program)
      endif()
    endif()
    if(ARGN)
      add_dependencies(tests_${label} ${ARGN})
    endif()
  endforeach()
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

# starling_test_objects(target level source...): compiles code of the tests at this level of
# optimization. A build for debugging keeps the level that the user chose, unless this one is -O0.
function(starling_test_objects target level)
  add_library(${target} OBJECT ${ARGN})
  starling_compile(${target})
  if(level STREQUAL -O0 OR STARLING_SANITIZE OR CMAKE_BUILD_TYPE MATCHES "^Rel")
    target_compile_options(${target} PRIVATE ${level})
  endif()
  target_link_libraries(${target} PUBLIC tl::expected Catch2::Catch2)
  if(STARLING_UNITY)
    # The other folders add their sources later.
    cmake_language(EVAL CODE "cmake_language(DEFER DIRECTORY [[${PROJECT_SOURCE_DIR}]]
      CALL starling_test_units ${target})")
  endif()
endfunction()

# starling_test_units(target): replaces the sources by units that include them. CMake's own units
# have absolute paths, so another clone would not find them in the compiler cache.
function(starling_test_units target)
  get_target_property(sources ${target} SOURCES)
  get_target_property(folder ${target} SOURCE_DIR)
  get_target_property(size ${target} STARLING_SOURCES_PER_UNIT)
  if(NOT size)
    list(LENGTH sources size)
  endif()
  set(units "")
  set(index 0)
  foreach(source IN LISTS sources)
    cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${folder} NORMALIZE)
    cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
    math(EXPR unit "${index} / ${size}")
    math(EXPR index "${index} + 1")
    string(APPEND text_${unit} "#include \"${source}\"\n")
  endforeach()
  foreach(number RANGE ${unit})
    set(file ${PROJECT_BINARY_DIR}/test_units/${target}_${number}.cpp)
    file(CONFIGURE OUTPUT ${file} CONTENT "${text_${number}}")
    list(APPEND units ${file})
  endforeach()
  set_target_properties(${target} PROPERTIES SOURCES "${units}" UNITY_BUILD OFF)
endfunction()

# starling_test_world(name source...): a simulated world or a fake that test programs share. It is
# optimized, because its loops run millions of times.
function(starling_test_world name)
  starling_test_objects(${name} -O1 ${ARGN})
endfunction()

# starling_test_program(name COMPONENTS gossip ... [WORLDS village ...] [LIBRARIES rapidcheck ...]
#                       [SOURCES_PER_UNIT 30])
# The Catch2 program tests/<name>, to which starling_test adds cases. The components bring all that
# they use. With STARLING_UNITY its cases are one unit, unless SOURCES_PER_UNIT divides them.
function(starling_test_program name)
  cmake_parse_arguments(PARSE_ARGV 1 program "" SOURCES_PER_UNIT "COMPONENTS;WORLDS;LIBRARIES")
  starling_objects(components ${program_COMPONENTS})
  starling_test_objects(${name}_cases -O0)
  target_link_libraries(${name}_cases PUBLIC Catch2::Catch2WithMain ${program_LIBRARIES})
  if(program_SOURCES_PER_UNIT)
    set_target_properties(${name}_cases PROPERTIES
      STARLING_SOURCES_PER_UNIT ${program_SOURCES_PER_UNIT})
  endif()
  if(STARLING_MUTANTS)
    target_sources(${name}_cases PRIVATE ${PROJECT_SOURCE_DIR}/tests/chosen_mutant.cpp)
  endif()
  add_executable(${name})
  # The cases come last, so that the linker keeps the optimized copy of each inline function.
  target_link_libraries(${name} PRIVATE
    ${components} ${program_WORLDS} $<TARGET_NAME_IF_EXISTS:${name}_optimized> ${name}_cases)
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
endfunction()

# starling_selection(out program source...): the filter of Catch2 for the cases in these sources.
# The first test of a program instead gets every case that no later test selects, so a case cannot
# be left out, wherever it is defined.
function(starling_selection out program)
  set(visible "~[.]")
  if(STARLING_SANITIZE MATCHES address AND NOT STARLING_POINTER_CHECKS)
    string(APPEND visible "~[bulk]")  # the presets release and asan-all run these cases
  endif()
  get_target_property(has_test ${program} STARLING_HAS_TEST)
  if(NOT has_test)
    set_target_properties(${program} PROPERTIES STARLING_HAS_TEST ON)
    set(${out} "${visible}$<TARGET_PROPERTY:${program},STARLING_SELECTED>" PARENT_SCOPE)
    return()
  endif()
  set(filters "")
  list(FILTER ARGN INCLUDE REGEX "_test\\.cpp$")
  foreach(source IN LISTS ARGN)
    cmake_path(GET source STEM stem)
    list(APPEND filters "[#${stem}]${visible}")
    set_property(TARGET ${program} APPEND_STRING PROPERTY STARLING_SELECTED "~[#${stem}]")
  endforeach()
  list(JOIN filters , filters)
  set(${out} "${filters}" PARENT_SCOPE)
endfunction()

# starling_test(name PROGRAM program SOURCES NAME_test.cpp ... [LABELS unit] [TIMEOUT 120]
#               [COST 120] [OPTIMIZED])
# Adds the sources to a program of tests/catch_programs.cmake, and runs their cases as one test.
# OPTIMIZED is for cases that spend most of their time in their own code.
function(starling_test name)
  cmake_parse_arguments(PARSE_ARGV 1 test OPTIMIZED "PROGRAM;TIMEOUT;COST" "SOURCES;LABELS")
  set(cases ${test_PROGRAM}_cases)
  if(test_OPTIMIZED)
    set(cases ${test_PROGRAM}_optimized)
    if(NOT TARGET ${cases})
      starling_test_objects(${cases} -O1)
    endif()
  endif()
  target_sources(${cases} PRIVATE ${test_SOURCES})
  if(NOT test_LABELS)
    set(test_LABELS unit)
  endif()
  # The components below the runtime read no clock.
  get_target_property(libraries ${test_PROGRAM} LINK_LIBRARIES)
  if(NOT starling_runtime IN_LIST libraries)
    list(APPEND test_LABELS clockless)
  endif()
  if(NOT starling_node IN_LIST libraries)
    list(APPEND test_LABELS core)
  endif()
  starling_selection(selection ${test_PROGRAM} ${test_SOURCES})
  add_test(NAME ${name} COMMAND ${starling_launcher} ${name}
    $<TARGET_FILE:${test_PROGRAM}> --filenames-as-tags ${selection})
  starling_test_properties(${name} "${test_LABELS}" "${test_TIMEOUT}" ${test_PROGRAM})
  if(test_COST)
    set_tests_properties(${name} PROPERTIES COST ${test_COST})
  endif()
endfunction()
