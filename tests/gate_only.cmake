# The tests that `scripts/test` without arguments leaves to the gate. They get the label `gate`.
# docs/internals/testing.md also lists the tests that run there in a smaller size.
set(starling_gate_only
  # Linters
  console_check format lint_python lint_shell python_type_checkers tidy typescript_check
  # Packaging
  python_install python_wheel
  # Examples, and checks that take far longer to compile than to run
  example_drones example_quote_prices example_warehouse example_warehouse_robot python_guides
  python_typescript typescript_refunds
  released_frames released_layouts
  # Random seeds, and random faults on real nodes
  nemesis rolling_upgrade swarm_20_nodes swarm_b
  # Fleets in network namespaces
  cluster_changing_network cluster_fleet cluster_graphs cluster_networks
  # Loads that saturate the machine, so that nothing else can run meanwhile
  cluster_calm cluster_registers cluster_retention cluster_soak python_large_values
  # The stored scenarios that take at least 1.5 processor seconds
  plan_all_its_neighbours_moved plan_announcement_of_a_read_message
  plan_asked_itself_behind_a_stall plan_behind_a_busy_mesh plan_burst_of_dials
  plan_burst_of_new_registers plan_busy_group_on_slow_disks plan_disk_lost_between_pages_of_events
  plan_events_dropped_while_looked_at plan_events_given_to_an_earlier_boot
  plan_events_of_a_clock_set_back plan_failure_overtaken_by_a_cancellation plan_far_groups_catch_up
  plan_hold_left_behind plan_key_copied_from_a_slow_clock plan_key_put_back_with_a_disk
  plan_late_events_of_a_lost_disk plan_lease_open_at_the_end plan_liar_believed
  plan_lock_refused_after_a_fallback plan_long_values_catch_up plan_many_results_in_pieces
  plan_message_moved_while_given plan_offer_restarts_its_own_task plan_outbid_by_far_rivals
  plan_outputs_given_up_in_a_partition plan_predecessor_unknown_to_a_minority
  plan_queued_task_read_before_its_check plan_restarted_while_fetching_events
  plan_schedule_offered_twice_before_an_upgrade plan_snapshot_from_a_busy_peer
  plan_throttled_and_far_behind plan_told_by_who_restarts plan_told_of_what_it_was_told
  plan_walk_resumes_after_an_outage plan_walkers_take_turns)
