# Sources by hand, one a line: target_sources(starling_sim PRIVATE NAME.cpp)
target_sources(starling_sim PRIVATE
  checks/admission_check.cpp
  network/adversary.cpp
  checks/award_check.cpp
  checks/ballot_check.cpp
  checks/check_chain.cpp
  checks/check_linearizable.cpp
  report/charts.cpp
  report/chronicle.cpp
  checks/custody_check.cpp
  checks/seat_check.cpp
  clients/act_load.cpp
  clients/claim_load.cpp
  clients/ask_load.cpp
  clients/conflict_load.cpp
  clients/bid_load.cpp
  clients/decision_load.cpp
  disk/disk.cpp
  clients/edit_load.cpp
  clients/expiry_load.cpp
  clients/fact_load.cpp
  clients/feature_load.cpp
  clients/group_load.cpp
  plan/fault_reader.cpp
  checks/head_check.cpp
  checks/history.cpp
  world/host.cpp
  world/host_threads.cpp
  world/identities.cpp
  network/latency_matrix.cpp
  clients/lease_load.cpp
  clients/limit_load.cpp
  clients/mail_load.cpp
  clients/mark_load.cpp
  clients/member_watch.cpp
  checks/membership_check.cpp
  network/liar.cpp
  network/liar_says.cpp
  checks/lost_writes.cpp
  world/machine.cpp
  world/memo_verifier.cpp
  network/network.cpp
  network/links.cpp
  network/strays.cpp
  world/newcomers.cpp
  world/voter_policy.cpp
  checks/overlay_check.cpp
  plan/plan.cpp
  plan/cursor.cpp
  plan/fields.cpp
  plan/flaw.cpp
  plan/reader.cpp
  plan/text.cpp
  disk/platter.cpp
  disk/platter_vfs.cpp
  plan/quantity.cpp
  plan/region_fields.cpp
  clients/name_survey.cpp
  clients/question_load.cpp
  clients/record_load.cpp
  clients/recovery_load.cpp
  clients/register_load.cpp
  report/page.cpp
  report/sheet.cpp
  report/text.cpp
  checks/quote_check.cpp
  checks/removal_check.cpp
  checks/rumour_check.cpp
  run.cpp
  disk/shelf.cpp
  scale.cpp
  shrink/shrink.cpp
  shrink/odds.cpp
  shrink/smaller_plan.cpp
  checks/spin_check.cpp
  clients/removal_load.cpp
  clients/retry_load.cpp
  clients/state_load.cpp
  clients/step_load.cpp
  clients/step_programs.cpp
  clients/step_workers.cpp
  checks/epoch_watch.cpp
  checks/step_account.cpp
  plan/swarm_steps.cpp
  plan/swarm_fading.cpp
  checks/survey.cpp
  report/svg.cpp
  plan/swarm.cpp
  plan/swarm_moves.cpp
  plan/swarm_newcomers.cpp
  plan/swarm_voters.cpp
  plan/swarm_outages.cpp
  plan/swarm_partitions.cpp
  plan/swarm_put_back.cpp
  plan/swarm_regions.cpp
  plan/swarm_strobe.cpp
  checks/task_check.cpp
  clients/task_load.cpp
  clients/task_survey.cpp
  clients/token_load.cpp
  clients/vote_load.cpp
  report/timings.cpp
  world/trace_hash.cpp
  report/transcript.cpp
  network/wan10.cpp
  clients/watch_load.cpp
  world/world.cpp
  world/faults.cpp
  checks/event_retention.cpp
  plan/deadlines.cpp
  plan/swarm_events.cpp
  plan/swarm_upgrade.cpp
  world/releases.cpp
  checks/upgrade_check.cpp
  clients/upgrade_load.cpp)

# The report uses the console's stylesheet. Plain CSS needs no bundler.
set(report_style "")
foreach(name tokens base shell controls cards charts narrow report)
  set(sheet ${PROJECT_SOURCE_DIR}/console/src/styles/${name}.css)
  file(READ ${sheet} text)
  string(APPEND report_style "${text}")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${sheet})
endforeach()
configure_file(report/style.cpp.in report_style.cpp @ONLY)
target_sources(starling_sim PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/report_style.cpp)
