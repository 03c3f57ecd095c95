# The protocol's parts, each alone.
starling_test(gossip_parts PROGRAM gossip_test
  SOURCES beats_test.cpp detector_test.cpp heartbeats_test.cpp identity_test.cpp members_test.cpp
    pace_test.cpp parts_test.cpp wire_test.cpp)
# Whole meshes on virtual time.
starling_test(gossip_mesh PROGRAM gossip_test LABELS sim
  SOURCES dissemination_test.cpp failure_test.cpp life_test.cpp schedules_test.cpp)
