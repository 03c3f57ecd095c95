# Every program compiles the small world it plays in once.
starling_test(crdt_store
  SOURCES world.cpp store_test.cpp types_test.cpp schedules_test.cpp catch_up_test.cpp
          bounds_test.cpp events_test.cpp given_ids_test.cpp snapshot_test.cpp retirement_test.cpp
          pace_test.cpp expiry_test.cpp fading_test.cpp
  COMPONENTS crdt LABELS unit)
starling_test(crdt_wire
  SOURCES world.cpp wire_test.cpp
  COMPONENTS crdt LABELS unit)
starling_test(crdt_values
  SOURCES world.cpp packed_test.cpp values_test.cpp
  COMPONENTS crdt LABELS unit)
starling_test(crdt_laws
  SOURCES world.cpp model.cpp play.cpp laws_test.cpp
  COMPONENTS crdt LIBRARIES rapidcheck LABELS unit)
