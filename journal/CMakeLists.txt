# Sources by hand, one a line: target_sources(starling_journal PRIVATE NAME.cpp)
target_sources(starling_journal PRIVATE
  backup.cpp
  checked_vfs.cpp
  commit_log.cpp
  files.cpp
  journal.cpp
  journal_folding.cpp
  log_check.cpp
  log_file.cpp
  mending.cpp
  options.cpp
  permissions.cpp
  reads.cpp
  recent.cpp
  row.cpp
  shrinking.cpp
  value_files.cpp
  vfs_shim.cpp
)
