// Every bound in one place.  Each has a test at the bound and one past it.
//
// Exceeding one is loud: an error to the caller, a counter, a trace.  Sizes in bytes.
#pragma once

#include "base/moment.hpp"

#include <cstddef>
#include <cstdint>

namespace starling::limits {

using namespace std::chrono_literals;

// Wire and codec
inline constexpr std::size_t frame_bytes = 256 * 1024;  // a whole frame, header included
inline constexpr std::size_t frame_header_bytes = 10;
inline constexpr std::size_t body_bytes = frame_bytes - frame_header_bytes;
inline constexpr std::size_t batch_bytes = 128 * 1024;
inline constexpr std::size_t value_bytes = 64 * 1024;  // a longer value is stored as a blob
inline constexpr std::size_t large_value_bytes = 16 * 1024 * 1024;
inline constexpr std::size_t result_value_bytes = 160 * 1024;  // a longer result goes in pieces
inline constexpr std::size_t long_result_value_bytes = large_value_bytes;  // what a worker reports
inline constexpr std::size_t key_bytes = 256;
inline constexpr std::size_t name_bytes = 256;  // agent, reason, skill, trace id
inline constexpr std::size_t address_bytes = 256;
inline constexpr std::size_t list_entries = 256;  // longer lists are chunked
inline constexpr std::size_t codec_array = 4096;
inline constexpr std::size_t call_bytes = large_value_bytes + frame_bytes;
inline constexpr std::size_t response_bytes = 4 * large_value_bytes;  // of its large values
inline constexpr std::size_t codec_bytes = response_bytes + frame_bytes;
inline constexpr std::size_t codec_text = codec_bytes;
inline constexpr std::size_t codec_items = 2 * 1024 * 1024;  // of all lists and maps together
inline constexpr std::size_t codec_depth = 16;
inline constexpr std::size_t certificate_bytes = 1024;
inline constexpr std::size_t claim_bytes = 2048;

// Links
inline constexpr std::size_t link_queue_frames = 1024;  // in each lane
inline constexpr std::size_t link_queue_bytes = 4 * 1024 * 1024;
inline constexpr std::size_t all_queues_bytes = 64 * 1024 * 1024;
inline constexpr std::size_t push_sockets = 64;
inline constexpr std::size_t addresses_per_member = 4;
inline constexpr std::size_t frames_per_turn = 512;
inline constexpr std::size_t calls_per_turn = 512;
inline constexpr Duration probe_timeout = 1s;
inline constexpr Duration dial_timeout = 3500ms;    // until TCP has connected
inline constexpr Duration handshake_timeout = 15s;  // after that
inline constexpr Duration backlog_awaited = 60s;    // by a request whose response waits in it
inline constexpr Duration redial_base = 20ms;
inline constexpr Duration redial_cap = 5s;

// Driver and journal
inline constexpr std::size_t journal_batches_waiting = 4096;
inline constexpr std::size_t fetch_bytes = 200 * 1024;
inline constexpr std::uint64_t disk_low_bytes = 64ULL * 1024 * 1024;
inline constexpr std::uint64_t disk_floor_bytes = 16ULL * 1024 * 1024;  // not even deletions below
inline constexpr Duration degraded_after = 1s;
inline constexpr Duration turn_within = 30s;  // or the node gives up
inline constexpr Duration turn_healthy_within = 5s;
inline constexpr Duration close_within = 2s;
inline constexpr std::size_t events_undelivered = 10'000;

// Causes
inline constexpr std::uint64_t causes_bytes = 1024ULL * 1024 * 1024;
inline constexpr Duration causes_kept = 30 * 24h;

// Gossip
inline constexpr std::size_t members = 16'384;
inline constexpr std::uint32_t incarnation_jump = 1U << 20U;
// Who tells a node of a higher boot of its own may have missed as many later ones.
inline constexpr std::uint64_t boots_missed = 1ULL << 20U;
inline constexpr Duration heartbeat_period = 500ms;
inline constexpr Duration ack_timeout_min = 250ms;
inline constexpr Duration pause_tolerance = 1s;                 // T_min
inline constexpr Duration suspicion_max = 6 * pause_tolerance;  // T_max
inline constexpr Duration lateness_tolerated = 100ms;
inline constexpr Duration heal_period = 5s;
inline constexpr Duration seed_period = 30s;
inline constexpr Duration tombstone_kept = 24h;
inline constexpr Duration away_time = 30s;      // an away member is not judged for this long
inline constexpr Duration linger_time = 1s;     // a node that left answers at most this long
inline constexpr Duration left_link_kept = 2s;  // a link to a member that left
// While nobody else can be met, this long after the start a node counts as alone by choice.
inline constexpr Duration alone_after = 2s;

// Marks of journals (node/links/rollback_marks.hpp).
inline constexpr Duration mark_period = 250ms;      // between two of one node
inline constexpr Duration mark_stored_after = 10s;  // between two records of a peer's
inline constexpr Duration recalled_within = 6s;     // a node's silent peers are waited for

// State
inline constexpr std::uint64_t log_bytes = 256ULL * 1024 * 1024;  // unless a node is told otherwise
inline constexpr std::uint64_t log_bytes_min = 1024;
inline constexpr std::uint64_t log_volumes = 16;                   // that a full log has
inline constexpr std::uint64_t event_bytes_part = 4;               // of the log's bytes, for events
inline constexpr std::uint64_t events_bytes = 2ULL << 30U;         // unless the policy sets it
inline constexpr std::uint64_t event_volume_bytes = 32ULL << 20U;  // at most
inline constexpr Duration events_kept = 24h;                       // unless their bytes are spent
inline constexpr std::uint64_t event_volumes = 8;                  // that a full log of events has
inline constexpr std::size_t event_volumes_max = 4096;             // when single events leave them
inline constexpr std::size_t event_gaps_asked = 1024;              // origins, at a time
inline constexpr std::size_t operations_per_batch = 256;
inline constexpr std::size_t value_in_batch = 1024;     // a longer one stands beside it
inline constexpr std::size_t joined_bytes = 48 * 1024;  // of writes that share a batch
inline constexpr std::size_t origins = 65'536;
inline constexpr std::size_t origins_retired_at_once = 64;
inline constexpr std::size_t members_asked_to_retire = 16;            // at a time
inline constexpr Duration retire_period = 5s;                         // between two such questions
inline constexpr std::size_t encoded_value_bytes = value_bytes + 16;  // a text of value_bytes
inline constexpr std::size_t snapshot_part_bytes = 128 * 1024;        // and one slot more
inline constexpr std::size_t snapshot_part_items = 2048;
inline constexpr std::size_t snapshots_given = 4;  // at a time
inline constexpr std::size_t slots_joined_per_turn = 1024;
inline constexpr std::size_t bytes_joined_per_turn = 2 * 1024 * 1024;  // of old and new values
inline constexpr std::size_t bytes_ahead_of_disk = 64 * 1024;  // of catching up, and two steps
inline constexpr Duration disk_look = 10ms;         // between two looks whether it keeps up again
inline constexpr Duration snapshot_patience = 10s;  // between two parts
inline constexpr std::size_t dependencies_per_batch = 1024;
inline constexpr std::size_t dots_per_operation = 2048;  // siblings or elements that it ends
inline constexpr std::size_t origins_per_batch = 2048;
inline constexpr std::size_t batches_per_frame = 2048;
inline constexpr std::size_t batches_waiting = 4096;  // for an earlier batch or a dependency
inline constexpr std::size_t batches_waiting_bytes = 32 * 1024 * 1024;
inline constexpr std::size_t batches_waiting_per_origin = 256;
inline constexpr std::size_t ranges_per_want = 16;
inline constexpr std::size_t pulls_per_peer = 4;  // ranges asked of one peer at a time
inline constexpr std::size_t pulls = 16;
inline constexpr std::size_t serves_per_peer = 2 * pulls_per_peer;
inline constexpr std::size_t serves = 64;
inline constexpr std::size_t copies_waiting = 1024;  // local batches that wait for k copies
inline constexpr Duration pull_timeout = 2s;
inline constexpr Duration reconcile_period = 1s;  // between two exchanges with one peer
inline constexpr Duration copies_period = 1s;     // between two questions for copies
inline constexpr std::size_t position_dots = 8;   // of what a node has seen, in what it says
inline constexpr std::size_t position_bytes = 512;
inline constexpr std::size_t encoded_result_bytes = result_value_bytes + 16;
inline constexpr std::size_t result_bytes = encoded_result_bytes + position_bytes + 4;  // of a task
inline constexpr std::size_t long_result_bytes =
    result_bytes - result_value_bytes + long_result_value_bytes;

// Large values (node/blobs)
inline constexpr std::size_t blob_bytes = large_value_bytes + encoded_value_bytes - value_bytes;
inline constexpr std::size_t blob_piece_bytes = 128 * 1024;
inline constexpr std::uint64_t blobs_stored_bytes = 32ULL << 30U;    // then new ones are refused
inline constexpr std::uint64_t blobs_unwritten_bytes = 1ULL << 30U;  // in memory
inline constexpr Duration blob_pinned = 10min;        // a new blob, until a record refers to it
inline constexpr Duration blob_grace = 1min;          // after its last owner or reader
inline constexpr Duration blob_patience = 10s;        // without a piece; then it is unavailable
inline constexpr std::uint64_t event_blob_part = 16;  // of its size counts in the events' budget

// Registers
inline constexpr std::uint64_t register_bytes = 256ULL * 1024 * 1024;  // all records of a voter
inline constexpr std::size_t register_window = 64;
inline constexpr std::uint64_t promise_ceiling_step = 1ULL << 20U;
inline constexpr Duration operation_lifetime = 60s;
inline constexpr std::size_t voters = 7;
inline constexpr std::size_t operation_stream_bytes = 64;  // who numbers its operations
inline constexpr std::size_t register_waiting = 256;       // operations of one node on one register
inline constexpr std::size_t operations_waiting = 4096;    // of one node, on all registers
inline constexpr std::size_t listings_waiting = 256;       // pages of names
inline constexpr std::size_t registers_remembered = 1024;  // idle registers a proposer has hints of
inline constexpr std::size_t promises_without_record = 1024;
inline constexpr std::uint64_t round_jump = 1ULL << 48U;  // past a voter's promise ceiling
inline constexpr std::uint64_t round_max = 1ULL << 62U;
inline constexpr Duration lease_term_min = 100ms;
inline constexpr Duration lease_term_max = 1h;
inline constexpr std::size_t leases_observed = 4096;
inline constexpr std::size_t decision_options = 16;
inline constexpr std::size_t decision_electors = 64;
inline constexpr std::size_t decision_question_bytes = 4096;
inline constexpr Duration decision_duration_max = 24h;
inline constexpr std::size_t decisions_watched = 1024;
inline constexpr Duration decision_name_held = 24h;   // after it closed; then the name is free
inline constexpr Duration decision_kept = 400 * 24h;  // after it closed; then it is deleted
inline constexpr Duration ended_name_kept = 5s;  // what was removed or released, before it is free
inline constexpr Duration seat_kept = 72h;       // of a voter that is away, before it is vacated
inline constexpr Duration voter_replaced_after = 30s;  // by a spare, unless the policy differs
inline constexpr Duration spare_after = 10s;           // as a live member

// Auctions and tasks
inline constexpr std::size_t tasks_finished_kept = 1'000'000;  // a tenth of them in memory
inline constexpr Duration tasks_finished_for = 24h;
inline constexpr std::size_t task_tombstones = 1'000'000;  // then an offline voter loses its seat
inline constexpr std::uint64_t results_kept_bytes = 8ULL << 30U;  // on the disk
// Of an ended task: a longer result, or payload of a dead letter, lies on the disk alone.
inline constexpr std::size_t contents_in_memory = 1024;
inline constexpr std::size_t contents_read = 16;       // at a time
inline constexpr std::size_t late_questions = 16'384;  // that wait for the disk
inline constexpr std::size_t late_questions_bytes = 32 * 1024 * 1024;
// Results in pieces.  Less than one largest frame of each is on its way at any time.
inline constexpr std::size_t result_piece_bytes = 64 * 1024;
inline constexpr std::size_t result_pieces = long_result_bytes / result_piece_bytes + 1;
inline constexpr std::size_t pieces_asked = 2;        // of a result, at a time
inline constexpr std::size_t pieces_written = 4;      // of a new result, in one commit
inline constexpr std::size_t pieces_given = 64;       // read from the disk at a time
inline constexpr std::size_t results_collected = 4;   // at a time
inline constexpr std::size_t results_awaited = 1024;  // those, and others in turn
inline constexpr std::size_t results_read = 4;        // for programs, at a time
inline constexpr std::size_t auctions_open = 10'000;
inline constexpr std::size_t holds = 1024;
inline constexpr std::size_t turned_away = 256;  // calls remembered until a worker is free
inline constexpr std::size_t bids_per_auction = 64;
inline constexpr std::size_t skills_per_node = 64;
inline constexpr std::size_t custodians = 3;
inline constexpr std::size_t tasks_in_custody = 65'536;   // not finished, per custodian
inline constexpr std::size_t dead_letters_kept = 10'000;  // per custodian, whatever their age
inline constexpr std::size_t tasks_watched = 10'000;      // not run here, awaited by local programs
inline constexpr std::size_t inquiries = 1024;
inline constexpr std::size_t tasks_concluded = 1024;  // shown until their custodians know it too
inline constexpr std::size_t tasks_concluded_bytes = 8 * 1024 * 1024;  // of their results
inline constexpr std::size_t nodes_asked = 64;
inline constexpr std::size_t workers = 4096;
inline constexpr std::size_t assignments = 256;
inline constexpr std::size_t attempts_kept = 32;
inline constexpr std::size_t attempts_lost = 16;     // without the worker's fault
inline constexpr std::size_t crashes_tolerated = 2;  // nodes; the third makes a task poison
inline constexpr std::uint8_t task_failures = 32;
inline constexpr std::uint32_t task_rounds = 1U << 31U;
inline constexpr Duration task_duration_max = 30 * 24h;

// Steps and waits
inline constexpr std::size_t task_steps = 10'000;
inline constexpr std::size_t task_choices = 100'000;
inline constexpr std::size_t choice_value_bytes = 16 * 1024;
inline constexpr std::size_t traceback_bytes = 16 * 1024;
inline constexpr std::size_t task_steps_bytes = response_bytes;  // with payload and saved value
inline constexpr std::size_t saved_in_head = 16 * 1024;          // a longer value is a blob
inline constexpr std::size_t waits_in_head_bytes = 48 * 1024;
inline constexpr std::size_t waits_shown = 32;
inline constexpr std::size_t steps_shown = 256;
inline constexpr std::size_t task_predecessors = 256;
inline constexpr Duration task_wait_max = 366 * 24h;
inline constexpr Duration stuck_after_default = 10min;
inline constexpr std::size_t tasks_waiting = 1'000'000;         // on the disk of a node
inline constexpr std::uint64_t steps_kept_bytes = 8ULL << 30U;  // of ended tasks

// Bids
inline constexpr std::size_t labels = 16;          // of a worker
inline constexpr std::size_t labels_bytes = 1024;  // all of them, encoded
inline constexpr std::size_t description_bytes = 1024;
inline constexpr std::size_t require_bytes = 1024;
inline constexpr Duration bid_within_default = 1s;
inline constexpr Duration bid_within_max = 30s;
inline constexpr std::size_t bid_table_bytes = 2048;  // stored with a task
inline constexpr std::size_t quotes_per_node = 256;   // the best ones are sent
inline constexpr std::size_t quote_rounds = 1024;     // that a node answers at a time

// Local calls
inline constexpr std::size_t page_items = 1000;        // of a listing
inline constexpr std::size_t page_bytes = 160 * 1024;  // a page ends here even when it is not full

}  // namespace starling::limits
