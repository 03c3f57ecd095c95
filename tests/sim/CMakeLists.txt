starling_test(sim_parts PROGRAM sim_test SOURCES
  act_clients_test.cpp
  agreement_clients_test.cpp
  change_account_test.cpp
  checks_test.cpp
  clients_test.cpp
  cuts_test.cpp
  disk_test.cpp
  edit_clients_test.cpp
  event_queue_test.cpp
  fact_clients_test.cpp
  fading_clients_test.cpp
  fifo_test.cpp
  file_bytes_test.cpp
  graph_test.cpp
  host_clock_test.cpp
  latency_matrix_test.cpp
  lost_disk_checks_test.cpp
  lost_writes_test.cpp
  machine_test.cpp
  mail_clients_test.cpp
  memo_verifier_test.cpp
  name_survey_test.cpp
  network_test.cpp
  outbox_test.cpp
  plan_test.cpp
  plan_text_test.cpp
  platter_test.cpp
  quantity_test.cpp
  group_clients_test.cpp
  record_clients_test.cpp
  report_text_test.cpp
  rumour_checks_test.cpp
  service_clients_test.cpp
  shelf_test.cpp
  shelf_values_test.cpp
  shrink_odds_test.cpp
  shrink_test.cpp
  smaller_plan_test.cpp
  spin_check_test.cpp
  step_checks_test.cpp
  choice_checks_test.cpp
  swarm_test.cpp
  task_survey_test.cpp
  timings_test.cpp
  trace_hash_test.cpp
  transcript_test.cpp
  weather_test.cpp
  ballot_checks_test.cpp
  wire_checks_test.cpp)
starling_test(sim_world PROGRAM sim_test LABELS sim COST 240 SOURCES
  adversary_test.cpp
  faults_test.cpp
  machine_world_test.cpp
  newcomers_test.cpp
  report_page_test.cpp
  run_test.cpp
  state_check_test.cpp
  upgrade_test.cpp
  world_test.cpp)
starling_test(sim_routes PROGRAM sim_test LABELS sim COST 60 SOURCES route_targets_test.cpp)

# Agents, in simulated meshes and on real nodes.
starling_test(sim_agents PROGRAM agents_test LABELS sim SOURCES
  agents_causes_test.cpp
  agents_experiments_test.cpp
  agents_explore_test.cpp
  agents_gates_test.cpp
  agents_groups_test.cpp
  agents_locks_test.cpp
  agents_mail_test.cpp
  agents_network_test.cpp
  agents_outside_test.cpp
  agents_rules_test.cpp
  agents_same_test.cpp
  agents_world_test.cpp)

# Its one case fails, and must.
starling_test_program(sim_agents_planted COMPONENTS agents LIBRARIES ${runtime_libraries})
target_sources(sim_agents_planted_cases PRIVATE agents_planted_test.cpp)
starling_script_test(sim_agents_planted LABELS sim COMMAND ${CMAKE_COMMAND}
  -DPROGRAM=$<TARGET_FILE:sim_agents_planted> -P ${CMAKE_CURRENT_SOURCE_DIR}/agents_planted.cmake)
