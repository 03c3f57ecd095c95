# The cases are in folders by subject, and the simulated meshes that they share are here. The order
# of the sources decides which of them are compiled as one unit.
starling_test_world(village village.cpp)

starling_test(node_capacity PROGRAM node_test
  SOURCES membership/departure_test.cpp large_values/disk_values_test.cpp
    events/event_losses_test.cpp events/mail_room_test.cpp core/pools_test.cpp core/room_test.cpp
    tasks/task_queues_test.cpp tasks/task_retention_test.cpp core/year_test.cpp
    groups/departed_floors_test.cpp groups/long_backlog_test.cpp large_values/held_values_test.cpp)

starling_test(node_fleets PROGRAM node_test
  SOURCES membership/ephemeral_test.cpp coordination/lease_queues_test.cpp
    tasks/local_tasks_test.cpp membership/stopping_voters_test.cpp core/stall_guard_test.cpp
    state/volatile_keys_test.cpp state/volatile_order_test.cpp)

starling_test(node_test PROGRAM node_test SOURCES
  coordination/act_scopes_test.cpp
  coordination/acts_test.cpp
  membership/agents_test.cpp
  features/asking_test.cpp
  tasks/attempts_test.cpp
  tasks/bids_test.cpp
  steps/builds_test.cpp
  steps/fresh_starts_test.cpp
  steps/call_history_test.cpp
  features/causes_test.cpp
  core/checks_test.cpp
  membership/cloned_disk_test.cpp
  state/conflicts_test.cpp
  features/ladder_test.cpp
  state/contract_calls_test.cpp
  state/contracts_test.cpp
  core/core_test.cpp
  features/doctor_test.cpp
  features/overview_test.cpp
  network/envelope_test.cpp
  events/event_identity_test.cpp
  events/message_twins_test.cpp
  events/event_keeper_test.cpp
  events/event_rules_test.cpp
  events/events_test.cpp
  state/expiry_test.cpp
  features/fading_marks_test.cpp
  features/features_test.cpp
  membership/founding_test.cpp
  groups/group_outputs_test.cpp
  groups/group_pipelining_test.cpp
  groups/group_reset_test.cpp
  groups/group_retries_test.cpp
  groups/group_sets_test.cpp
  groups/groups_test.cpp
  state/history_test.cpp
  coordination/holds_test.cpp
  coordination/claims_test.cpp
  membership/joining_test.cpp
  state/key_turns_test.cpp
  large_values/large_values_test.cpp
  large_values/slow_values_test.cpp
  state/nested_fields_test.cpp
  features/scan_test.cpp
  coordination/limits_test.cpp
  network/links_test.cpp
  features/listings_test.cpp
  events/mail_calls_test.cpp
  events/mail_test.cpp
  membership/marks_test.cpp
  tasks/outages_test.cpp
  state/position_test.cpp
  features/questions_test.cpp
  network/reach_test.cpp
  features/schedules_test.cpp
  policy/scopes_test.cpp
  features/search_test.cpp
  core/service_calls_test.cpp
  membership/removals_test.cpp
  membership/voters_test.cpp
  groups/seen_by_test.cpp
  core/services_test.cpp
  tasks/skill_limits_test.cpp
  groups/slot_queue_test.cpp
  steps/owned_waits_test.cpp
  steps/task_budgets_test.cpp
  steps/step_faults_test.cpp
  steps/step_ids_test.cpp
  steps/receipts_test.cpp
  steps/step_waits_test.cpp
  steps/steps_test.cpp
  steps/choices_test.cpp
  state/strict_keys_test.cpp
  steps/suspended_tasks_test.cpp
  tasks/ordered_tasks_test.cpp
  steps/task_costs_test.cpp
  tasks/task_graphs_test.cpp
  steps/task_lives_test.cpp
  tasks/tasks_test.cpp
  groups/group_backlog_test.cpp
  policy/older_rules_test.cpp policy/policy_writes_test.cpp
  core/undecodable_test.cpp
  membership/upgrade_test.cpp
  coordination/votes_test.cpp
  core/wakeups_test.cpp
  network/large_mesh_test.cpp
  groups/group_prefetch_test.cpp
  core/mesh_time_test.cpp
  core/wrong_clocks_test.cpp)

starling_test(node_routes PROGRAM node_test SOURCES
  network/long_link_test.cpp route_world.cpp network/routed_mesh_test.cpp network/routes_test.cpp)
starling_test(node_transactions PROGRAM node_test
  SOURCES features/task_output_test.cpp features/task_tree_output_test.cpp
    state/transactions_test.cpp)
starling_test(node_allocation PROGRAM node_test SOURCES tasks/allocation_test.cpp)
starling_test(node_task_frames PROGRAM node_test SOURCES tasks/task_frames_test.cpp)
starling_script_test(transaction_model LABELS unit
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/state/transaction_model_test.py)
