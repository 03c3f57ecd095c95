starling_test(transport PROGRAM runtime_test LABELS io
  SOURCES bundle_test.cpp disturbances_test.cpp slow_link_test.cpp transport_test.cpp)
starling_test(io PROGRAM runtime_test LABELS io SOURCES
  address_test.cpp
  identity_test.cpp
  invitation_test.cpp
  journal_thread_test.cpp
  memory_test.cpp
  mesh_file_test.cpp
  peer_list_test.cpp
  trace_log_test.cpp
  watchdog_test.cpp)
starling_test(driver PROGRAM runtime_test LABELS io
  SOURCES driver_test.cpp)
