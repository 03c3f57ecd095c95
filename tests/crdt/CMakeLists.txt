starling_test_world(crdt_world world.cpp model.cpp play.cpp)

starling_test(crdt_store PROGRAM crdt_test
  SOURCES store_test.cpp types_test.cpp schedules_test.cpp catch_up_test.cpp bounds_test.cpp
    events_test.cpp given_ids_test.cpp snapshot_test.cpp retirement_test.cpp pace_test.cpp
    expiry_test.cpp fading_test.cpp checks_test.cpp deletes_test.cpp staged_slots_test.cpp
    slow_link_test.cpp)
starling_test(crdt_wire PROGRAM crdt_test
  SOURCES wire_test.cpp)
starling_test(crdt_values PROGRAM crdt_test
  SOURCES packed_test.cpp values_test.cpp)
starling_test(crdt_laws PROGRAM crdt_test
  SOURCES laws_test.cpp)
