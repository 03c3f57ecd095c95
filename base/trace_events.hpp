// The closed list of trace events: STARLING_EVENT(identifier, "folder.verb", level, "field names").
//
// One section per folder; a name is a sentence's verb.  The last argument names the record's fields
// in order; node ids appear as the first eight bytes.
#pragma once

// clang-format off
// NOLINTBEGIN
#define STARLING_TRACE_EVENTS(STARLING_EVENT)                                                     \
    /* node: links, frames, driver */                                                             \
    STARLING_EVENT(frame_refused, "node.frame_refused", warn, "from kind verdict size")           \
    STARLING_EVENT(link_dialled, "node.link_dialled", debug, "peer link attempt")                 \
    STARLING_EVENT(link_up, "node.link_up", debug, "peer link")                                   \
    STARLING_EVENT(link_down, "node.link_down", debug, "peer link reason")                        \
    STARLING_EVENT(link_heard, "node.link_heard", debug, "peer link boot")                        \
    STARLING_EVENT(peer_refused, "node.peer_refused", warn, "peer reason detail")                 \
    STARLING_EVENT(mesh_foreign, "node.mesh_foreign", error, "peer their_mesh our_mesh")          \
    STARLING_EVENT(send_dropped, "node.send_dropped", warn, "peer kind reason")                   \
    STARLING_EVENT(certificate_learned, "node.certificate_learned", info, "node curve")           \
    STARLING_EVENT(node_started, "node.started", info, "node boot members")                       \
    STARLING_EVENT(node_ready, "node.ready", info, "node members")                                \
    STARLING_EVENT(node_degraded, "node.degraded", warn, "oldest_batch_ms last_turn_ms")          \
    STARLING_EVENT(node_recovered, "node.recovered", info, "oldest_batch_ms last_turn_ms")        \
    STARLING_EVENT(disk_low, "node.disk_low", error, "free_bytes")                                \
    STARLING_EVENT(key_refused, "node.key_refused", warn, "curve address")                        \
    STARLING_EVENT(disk_put_back, "node.disk_put_back", error, "peer mark mark_on_disk")          \
    STARLING_EVENT(backup_restored, "node.backup_restored", warn, "taken_ms")                     \
    STARLING_EVENT(mesh_recovered, "node.mesh_recovered", warn, "floor registers tasks")          \
    STARLING_EVENT(recovery_refused, "node.recovery_refused", warn, "voters")                     \
    STARLING_EVENT(recovery_adopted, "node.recovery_adopted", warn, "node floor")                 \
    STARLING_EVENT(node_failed, "node.failed", error, "free_bytes")                               \
    /* gossip */                                                                                  \
    STARLING_EVENT(member_joined, "gossip.member_joined", info, "node boot incarnation")          \
    STARLING_EVENT(member_alive, "gossip.member_alive", info, "node boot incarnation")            \
    STARLING_EVENT(member_suspect, "gossip.member_suspect", warn, "node boot incarnation accusers")\
    STARLING_EVENT(member_dead, "gossip.member_dead", warn, "node boot incarnation cause")        \
    STARLING_EVENT(member_left, "gossip.member_left", info, "node boot incarnation")              \
    STARLING_EVENT(member_draining, "gossip.member_draining", info, "node boot incarnation")      \
    STARLING_EVENT(member_forgotten, "gossip.member_forgotten", info, "node boot incarnation")    \
    STARLING_EVENT(opinion_given, "gossip.opinion_given", info, "about verdict sequence")         \
    STARLING_EVENT(opinion_heard, "gossip.opinion_heard", debug, "about by verdict")              \
    STARLING_EVENT(claim_refuted, "gossip.claim_refuted", warn, "boot incarnation")               \
    STARLING_EVENT(claim_refused, "gossip.claim_refused", warn, "node verdict")                   \
    STARLING_EVENT(isolated, "gossip.isolated", warn, "silent links")                             \
    STARLING_EVENT(heal_dialled, "gossip.heal_dialled", debug, "node")                            \
    STARLING_EVENT(table_reconciled, "gossip.table_reconciled", debug, "peer entries")            \
    /* crdt */                                                                                    \
    STARLING_EVENT(batch_committed, "crdt.batch_committed", debug,                                \
                   "origin counter operations boot")                                              \
    STARLING_EVENT(batch_applied, "crdt.batch_applied", debug,                                    \
                   "origin counter operations boot")                                              \
    STARLING_EVENT(batch_refused, "crdt.batch_refused", warn, "origin counter verdict")           \
    STARLING_EVENT(batch_waiting, "crdt.batch_waiting", debug, "origin counter have")             \
    STARLING_EVENT(values_conflicted, "crdt.values_conflicted", info, "key_hash winner loser")    \
    STARLING_EVENT(origin_forked, "crdt.origin_forked", error, "origin counter")                  \
    STARLING_EVENT(log_full, "crdt.log_full", error, "bytes")                                     \
    STARLING_EVENT(range_wanted, "crdt.range_wanted", debug, "origin from to")                    \
    STARLING_EVENT(clock_ahead, "crdt.clock_ahead", warn, "origin ahead_ms")                      \
    STARLING_EVENT(want_refused, "crdt.want_refused", warn, "from origin verdict")                \
    /* quorum */                                                                                  \
    STARLING_EVENT(register_changed, "quorum.register_changed", debug, "name_hash version round") \
    STARLING_EVENT(round_lost, "quorum.round_lost", debug, "name_hash round rival")               \
    STARLING_EVENT(outcome_unknown, "quorum.outcome_unknown", warn, "name_hash round")            \
    STARLING_EVENT(quorum_missing, "quorum.quorum_missing", warn, "name_hash reachable needed")   \
    STARLING_EVENT(lease_granted, "quorum.lease_granted", info, "name_hash fence")                \
    STARLING_EVENT(lease_ended, "quorum.lease_ended", info, "name_hash fence reason")             \
    STARLING_EVENT(decision_closed, "quorum.decision_closed", info, "name_hash outcome votes")    \
    STARLING_EVENT(vote_refused, "quorum.vote_refused", warn, "name_hash verdict")                \
    STARLING_EVENT(ballot_refused, "quorum.ballot_refused", warn, "name_hash from round verdict") \
    STARLING_EVENT(records_damaged, "quorum.records_damaged", error, "records")                   \
    STARLING_EVENT(decision_opened, "quorum.decision_opened", info, "name_hash electors")         \
    /* auction */                                                                                 \
    STARLING_EVENT(task_offered, "auction.task_offered", info, "task skill_hash")                 \
    STARLING_EVENT(task_recorded, "auction.task_recorded", debug, "task custodians")              \
    STARLING_EVENT(task_called, "auction.task_called", debug, "task epoch invited")               \
    STARLING_EVENT(task_awarded, "auction.task_awarded", info, "task epoch winner cost")          \
    STARLING_EVENT(task_agreed, "auction.task_agreed", debug, "task epoch winner")                \
    STARLING_EVENT(task_started, "auction.task_started", info, "task epoch")                      \
    STARLING_EVENT(task_reported, "auction.task_reported", info, "task epoch outcome")            \
    STARLING_EVENT(task_accepted, "auction.task_accepted", info, "task epoch winner")             \
    STARLING_EVENT(result_stale, "auction.result_stale", warn, "task epoch highest")              \
    STARLING_EVENT(task_reassigned, "auction.task_reassigned", warn, "task epoch cause")          \
    STARLING_EVENT(task_adopted, "auction.task_adopted", warn, "task epoch announcer")            \
    STARLING_EVENT(task_waiting, "auction.task_waiting", info, "task reason")                     \
    STARLING_EVENT(task_dead_lettered, "auction.task_dead_lettered", error, "task attempts reason")\
    STARLING_EVENT(task_cancelled, "auction.task_cancelled", info, "task")                        \
    STARLING_EVENT(task_rehomed, "auction.task_rehomed", warn, "task generation custodians")      \
    STARLING_EVENT(task_superseded, "auction.task_superseded", warn, "task epoch highest")        \
    STARLING_EVENT(task_fenced, "auction.task_fenced", warn, "task epoch")                        \
    STARLING_EVENT(task_completed_twice, "auction.task_completed_twice", error, "task generation")\
    /* node, later: numbers are for ever */                                                     \
    STARLING_EVENT(protocol_differs, "node.protocol_differs", warn, "peer theirs ours")           \
    STARLING_EVENT(volume_dropped, "crdt.volume_dropped", debug, "number log_bytes")              \
    STARLING_EVENT(snapshot_begun, "crdt.snapshot_begun", info, "from")                           \
    STARLING_EVENT(snapshot_came, "crdt.snapshot_came", info, "from parts slots_that_differ")     \
    STARLING_EVENT(snapshot_broke_off, "crdt.snapshot_broke_off", info, "from parts")             \
    STARLING_EVENT(origins_retired, "crdt.origins_retired", info, "node boot count")              \
    STARLING_EVENT(electorate_changed, "quorum.electorate_changed", warn, "epoch seated seats")   \
    STARLING_EVENT(keys_dropped, "auction.keys_dropped", info, "epoch tasks")                     \
    STARLING_EVENT(keys_copied, "auction.keys_copied", info, "epoch tasks")                       \
    STARLING_EVENT(result_collected, "auction.result_collected", debug, "task pieces bytes")      \
    STARLING_EVENT(result_missing, "auction.result_missing", warn, "task pieces have")            \
    STARLING_EVENT(dead_letter_evicted, "auction.dead_letter_evicted", warn, "task kept")         \
    STARLING_EVENT(events_dropped, "crdt.events_dropped", debug, "volume log_bytes")              \
    STARLING_EVENT(events_missed, "crdt.events_missed", info, "origins")                          \
    STARLING_EVENT(events_came, "node.events_came", info, "from events")                          \
    STARLING_EVENT(events_lost, "node.events_lost", warn, "group_hash events")                    \
    STARLING_EVENT(mail_lost, "node.mail_lost", warn, "messages log_bytes")                       \
    STARLING_EVENT(log_borrowed, "node.log_borrowed", info, "group_hash peer events")             \
    STARLING_EVENT(slot_taken, "node.slot_taken", info, "group_hash slot next_output")            \
    STARLING_EVENT(slot_lost, "node.slot_lost", info, "group_hash slot next_output")              \
    STARLING_EVENT(event_rejected, "node.event_rejected", warn, "group_hash slot attempts")       \
    STARLING_EVENT(unreached, "gossip.unreached", warn, "links")                                  \
    STARLING_EVENT(descriptors_out, "node.descriptors_out", error, "limit turned_away")           \
    STARLING_EVENT(policy_has_warnings, "node.policy_has_warnings", warn, "version warnings")   \
    STARLING_EVENT(task_quoted, "auction.task_quoted", debug, "task epoch asked")                 \
    STARLING_EVENT(breaker_opened, "auction.breaker_opened", warn,                                \
                   "skill_hash agent_hash pause_ms")                                              \
    STARLING_EVENT(member_removed, "gossip.member_removed", warn, "node")                         \
    STARLING_EVENT(authority_rotated, "gossip.authority_rotated", warn, "rotations key")          \
    STARLING_EVENT(task_suspended, "auction.task_suspended", info, "task epoch")                  \
    STARLING_EVENT(task_woken, "auction.task_woken", info, "task epoch")                          \
    STARLING_EVENT(level_raised, "node.level_raised", info, "level")                              \
    STARLING_EVENT(record_undecodable, "node.record_undecodable", error, "table key_hash")        \
    STARLING_EVENT(secret_unknown, "node.secret_unknown", warn, "our_mesh")                       \
    STARLING_EVENT(peers_foreign, "node.peers_foreign", warn, "our_mesh peers")                   \
    STARLING_EVENT(journal_missing, "node.journal_missing", warn, "peers")                        \
    STARLING_EVENT(journal_deleted, "node.journal_deleted", error, "node")                        \
    STARLING_EVENT(journal_on_tmpfs, "node.journal_on_tmpfs", warn, "node")                       \
    STARLING_EVENT(journal_on_network, "node.journal_on_network_file_system", warn, "node")       \
    STARLING_EVENT(memory_low, "node.memory_low", error, "used_bytes limit_bytes")                \
    STARLING_EVENT(finished_evicted, "auction.finished_evicted", warn, "tasks results step_logs") \
    STARLING_EVENT(address_changed, "node.address_changed", info, "incarnation")                  \
    STARLING_EVENT(voter_needed, "node.voter_needed", warn, "working needed")                     \
    STARLING_EVENT(values_not_handed_over, "node.values_not_handed_over", error, "values")        \
    STARLING_EVENT(volatile_full, "node.volatile_full", warn, "keys")                             \
    STARLING_EVENT(relays_silent, "node.relays_silent", warn, "silent working")                  \
    STARLING_EVENT(link_routed, "node.link_routed", debug, "peer via hops")                       \
    STARLING_EVENT(map_started, "node.map_started", info, "by")                                   \
    STARLING_EVENT(map_ended, "node.map_ended", info, "hops")                                     \
    STARLING_EVENT(hop_silent, "node.hop_silent", info, "peer")
// NOLINTEND
// clang-format on
