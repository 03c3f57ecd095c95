starling_test(contracts PROGRAM cli_test
  SOURCES schema_test.cpp schema_changes_test.cpp schema_suite_test.cpp schema_keywords_test.cpp
    schema_patterns_test.cpp schema_soundness_test.cpp)

# The public test suite lies beside the tree, or where STARLING_SCHEMA_SUITE says.
starling_script_test(schema_suite LABELS unit clockless COMMAND cli_test "[suite]")
