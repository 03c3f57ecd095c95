starling_test(contracts
  SOURCES schema_test.cpp schema_changes_test.cpp schema_suite_test.cpp
    schema_keywords_test.cpp schema_patterns_test.cpp schema_soundness_test.cpp
  COMPONENTS cli
  LIBRARIES cppzmq ${STARLING_MSGPACK} ${STARLING_HASHES} SQLite::SQLite3 spdlog::spdlog
    Boost::program_options nlohmann_json::nlohmann_json fmt::fmt Threads::Threads
    PkgConfig::seccomp)

# The public test suite lies beside the tree, or where STARLING_SCHEMA_SUITE says.
starling_script_test(schema_suite LABELS unit clockless COMMAND contracts "[suite]")
