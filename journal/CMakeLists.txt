# Sources by hand, one a line: target_sources(starling_journal PRIVATE NAME.cpp)
target_sources(starling_journal PRIVATE
  backup.cpp
  checked_vfs.cpp
  journal.cpp
  journal_records.cpp
  log_check.cpp
  mending.cpp
  permissions.cpp
  recent.cpp
  shrinking.cpp
  vfs_shim.cpp
)
