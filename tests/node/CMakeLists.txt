starling_test_world(village village.cpp)

starling_test(node_capacity PROGRAM node_test
  SOURCES departure_test.cpp disk_values_test.cpp event_losses_test.cpp mail_room_test.cpp
    pools_test.cpp room_test.cpp task_queues_test.cpp task_retention_test.cpp year_test.cpp
    departed_floors_test.cpp long_backlog_test.cpp held_values_test.cpp)

starling_test(node_fleets PROGRAM node_test
  SOURCES ephemeral_test.cpp lease_queues_test.cpp local_tasks_test.cpp stopping_voters_test.cpp
    stall_guard_test.cpp volatile_keys_test.cpp volatile_order_test.cpp)

starling_test(node_test PROGRAM node_test SOURCES
  act_scopes_test.cpp
  acts_test.cpp
  agents_test.cpp
  asking_test.cpp
  attempts_test.cpp
  bids_test.cpp
  builds_test.cpp
  fresh_starts_test.cpp
  call_history_test.cpp
  causes_test.cpp
  checks_test.cpp
  cloned_disk_test.cpp
  conflicts_test.cpp
  ladder_test.cpp
  contract_calls_test.cpp
  contracts_test.cpp
  core_test.cpp
  doctor_test.cpp
  overview_test.cpp
  envelope_test.cpp
  event_identity_test.cpp
  message_twins_test.cpp
  event_keeper_test.cpp
  event_rules_test.cpp
  events_test.cpp
  expiry_test.cpp
  fading_marks_test.cpp
  features_test.cpp
  founding_test.cpp
  group_outputs_test.cpp
  group_pipelining_test.cpp
  group_reset_test.cpp
  group_retries_test.cpp
  group_sets_test.cpp
  groups_test.cpp
  history_test.cpp
  holds_test.cpp
  joining_test.cpp
  key_turns_test.cpp
  large_values_test.cpp
  slow_values_test.cpp
  nested_fields_test.cpp
  scan_test.cpp
  limits_test.cpp
  links_test.cpp
  listings_test.cpp
  mail_calls_test.cpp
  mail_test.cpp
  marks_test.cpp
  outages_test.cpp
  position_test.cpp
  questions_test.cpp
  reach_test.cpp
  schedules_test.cpp
  scopes_test.cpp
  search_test.cpp
  service_calls_test.cpp
  removals_test.cpp
  voters_test.cpp
  seen_by_test.cpp
  services_test.cpp
  skill_limits_test.cpp
  slot_queue_test.cpp
  owned_waits_test.cpp
  task_budgets_test.cpp
  step_faults_test.cpp
  step_ids_test.cpp
  receipts_test.cpp
  step_waits_test.cpp
  steps_test.cpp
  choices_test.cpp
  strict_keys_test.cpp
  suspended_tasks_test.cpp
  ordered_tasks_test.cpp
  task_costs_test.cpp
  task_graphs_test.cpp
  task_lives_test.cpp
  tasks_test.cpp
  group_backlog_test.cpp
  older_rules_test.cpp policy_writes_test.cpp
  undecodable_test.cpp
  upgrade_test.cpp
  votes_test.cpp
  wakeups_test.cpp
  large_mesh_test.cpp
  group_prefetch_test.cpp
  mesh_time_test.cpp
  wrong_clocks_test.cpp)

starling_test(node_routes PROGRAM node_test SOURCES
  long_link_test.cpp route_world.cpp routed_mesh_test.cpp routes_test.cpp)
starling_test(node_transactions PROGRAM node_test
  SOURCES task_output_test.cpp task_tree_output_test.cpp transactions_test.cpp)
starling_test(node_allocation PROGRAM node_test SOURCES allocation_test.cpp)
starling_test(node_task_frames PROGRAM node_test SOURCES task_frames_test.cpp)
starling_script_test(transaction_model LABELS unit
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/transaction_model_test.py)
