include_guard()

# Registers tests with ctest.

# starling_label(label): the target tests_<label> builds every test program with this label.
function(starling_label label)
  if(NOT TARGET tests_${label})
    add_custom_target(tests_${label})
  endif()
endfunction()

# starling_script_test(name COMMAND python3 FILE.py ... [LABELS unit] [TIMEOUT 120])
function(starling_script_test name)
  cmake_parse_arguments(PARSE_ARGV 1 test "" "TIMEOUT" "COMMAND;LABELS")
  add_test(NAME ${name} COMMAND ${test_COMMAND})
  starling_test_properties(${name} "${test_LABELS}" "${test_TIMEOUT}")
endfunction()

# What every test gets. Exit code 77 of a script means skipped.
function(starling_test_properties name labels timeout)
  if(NOT labels)
    set(labels unit)
  endif()
  if(NOT timeout)
    set(timeout 120)
  endif()
  # A sanitizer takes up to twenty times as long, on a busy machine still longer.
  if(STARLING_SANITIZE)
    math(EXPR timeout "${timeout} * 10")
  endif()
  set(environment STARLING_SOURCE_DIR=${PROJECT_SOURCE_DIR})
  if(STARLING_SANITIZE MATCHES thread)
    set(suppressions ${PROJECT_SOURCE_DIR}/tests/tsan_suppressions.txt)
    list(APPEND environment
      "TSAN_OPTIONS=ignore_noninstrumented_modules=1 suppressions=${suppressions}")
  endif()
  if(TARGET starling_program)
    list(APPEND environment STARLING_PROGRAM=$<TARGET_FILE:starling_program>)
  endif()
  # Who may take longest, or says so (COST), begins first: no processor waits at the end.
  set_tests_properties(${name} PROPERTIES
    LABELS "${labels}" TIMEOUT ${timeout} COST ${timeout} ENVIRONMENT "${environment}"
    SKIP_RETURN_CODE 77)
endfunction()
