starling_test_world(quorum_world world.cpp world_mutations.cpp mesh.cpp)

starling_test(quorum_test PROGRAM quorum_test SOURCES
  acceptor_test.cpp
  calls_test.cpp
  decision_test.cpp
  duel_test.cpp
  freeing_test.cpp
  history_test.cpp
  homes_test.cpp
  hostile_test.cpp
  lease_test.cpp
  listing_test.cpp
  named_schedules_test.cpp
  past_decisions_test.cpp
  record_test.cpp
  seats_test.cpp
  voters_test.cpp)

# These take longer than all the others. The history checks need nothing of the simulator's world.
starling_test(quorum_schedules PROGRAM quorum_test TIMEOUT 600 OPTIMIZED
  SOURCES schedules_test.cpp ${PROJECT_SOURCE_DIR}/sim/checks/check_chain.cpp
    ${PROJECT_SOURCE_DIR}/sim/checks/check_linearizable.cpp)
starling_test(quorum_churn PROGRAM quorum_test OPTIMIZED
  SOURCES churn_test.cpp)
