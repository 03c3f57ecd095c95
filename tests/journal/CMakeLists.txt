starling_test_world(faulty_disk faulty_disk.cpp)
target_link_libraries(faulty_disk PUBLIC SQLite::SQLite3)

starling_test(journal PROGRAM journal
  SOURCES backup_test.cpp commit_log_test.cpp journal_test.cpp recent_test.cpp damage_test.cpp
    files_in_memory.cpp value_files_test.cpp)
