starling_test(journal
  SOURCES backup_test.cpp commit_log_test.cpp journal_test.cpp recent_test.cpp damage_test.cpp
    faulty_disk.cpp files_in_memory.cpp
  COMPONENTS journal
  LIBRARIES SQLite::SQLite3)
