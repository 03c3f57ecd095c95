# What `scripts/test` without arguments compiles and runs. After scripts/demo, that must take no
# longer than the demo's build. All other tests get the label `gate`.
set(starling_default_tests
  # The four cores
  auction crdt_laws crdt_store crdt_values crdt_wire gossip_mesh gossip_parts quorum_churn
  quorum_schedules quorum_test
  # Stored scenarios of whole meshes. The last one must fail.
  plan_bidders_while_runners_crash plan_bids_from_afar plan_changes_across_partitions
  plan_crashed_before_delivery plan_handlers_fail_under_faults plan_joined_after_a_crash
  plan_leases_held_unawares plan_mail_acknowledged_late plan_moved_beyond_a_partition
  plan_recovery_after_a_lost_majority plan_rotten_after_a_full_disk plan_steps_outlive_voters
  plan_updates_take_turns plan_voters_come_and_go plan_votes_while_coordinators_fail
  plan_equivocate
  # Real meshes
  cluster_detection cluster_life cluster_load released_mesh
  # C++
  example_connected_worker example_offer_work readme_example
  # Python, with the examples of the README and the tutorial
  python_bids python_docs python_events python_locks python_state python_steps python_tasks
  python_votes
  # TypeScript, the command line and HTTP
  typescript everyday work http_clients)
