# What a program over the objects of runtime links against.
set(io_libraries cppzmq ${STARLING_HASHES} fmt::fmt SQLite::SQLite3 Threads::Threads
  ${STARLING_MSGPACK})

starling_test(transport
  SOURCES disturbances_test.cpp transport_test.cpp
  COMPONENTS runtime
  LIBRARIES ${io_libraries}
  LABELS io)
starling_test(io
  SOURCES
    address_test.cpp
    identity_test.cpp
    invitation_test.cpp
    journal_thread_test.cpp
    link_queue_test.cpp
    memory_test.cpp
    mesh_file_test.cpp
    peer_list_test.cpp
    trace_log_test.cpp
    watchdog_test.cpp
    ../journal/faulty_disk.cpp
  COMPONENTS runtime
  LIBRARIES ${io_libraries}
  LABELS io)
starling_test(driver
  SOURCES driver_test.cpp ../journal/faulty_disk.cpp
  COMPONENTS runtime
  LIBRARIES ${io_libraries}
  LABELS io)
