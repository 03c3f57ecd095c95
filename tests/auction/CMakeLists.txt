starling_test_world(auction_world world.cpp world_faults.cpp)

starling_test(auction PROGRAM auction SOURCES
  again_test.cpp
  checks_test.cpp
  contents_test.cpp
  crash_points_test.cpp
  custodian_test.cpp
  distance_test.cpp
  faults_test.cpp
  keys_test.cpp
  late_answers_test.cpp
  life_test.cpp
  long_results_test.cpp
  matching_test.cpp
  messages_test.cpp
  open_rounds_test.cpp
  outages_test.cpp
  participant_test.cpp
  parts_test.cpp
  proposer_test.cpp
  busy_digests_test.cpp
  step_log_test.cpp
  swarm_test.cpp
  voters_test.cpp
  waiting_test.cpp)
