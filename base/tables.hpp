// The journal's tables: what a node keeps over a restart.  Keys order as bytes do.
#pragma once

#include <cstdint>

namespace starling {

enum class Table : std::uint8_t {
    meta = 1,       // name -> value: boot, journal id, promise ceiling, mesh
    members = 2,    // node id -> claim and state, dead ones too
    batches = 3,    // origin (node, boot), counter -> frame as received
    values = 4,     // key, dot -> live value
    heads = 5,      // origin -> counter, chain hash
    registers = 6,  // name -> acceptor record
    tasks = 7,      // task id -> custodian record
    results = 8,    // task id -> participant's copy of a result not yet accepted
    dead_letters = 9,
    fences = 10,          // decisions and leases held by this node
    history = 11,         // key, newest first -> the batch that changed it
    write_ids = 12,       // since when, id with its keys -> the write under it; holds of ids
    volumes = 13,         // number, origin -> how far this volume of the log goes
    staged = 14,          // snapshot, key -> its rows at whoever gave the snapshot
    pieces = 16,          // dot -> a large value, as long as somebody may lack its batch
    joins = 15,           // snapshot, origin -> how far it was here and there
    contents = 17,        // task id, hash -> an ended task's long result, a dead letter's payload
    long_results = 18,    // task id, hash -> how many pieces of a result are here
    result_pieces = 19,   // task id, hash, number -> one of them
    forks = 20,           // origin, counter -> batch that contradicts the one in the log
    events = 24,          // number, in the order in which they came here -> event
    event_times = 25,     // volume, type, time, dot -> number
    event_volumes = 26,   // volume -> with which number it begins
    event_gaps = 27,      // origin -> which of its events never came; who is being asked for them
    event_streams = 28,   // what a group gives out -> how far this node has it
    event_losses = 29,    // group, slot -> the events that were deleted before it handled them
    revocations = 34,     // node id -> its removal; "rotations" -> those of the authority
    tombstones = 30,      // task id, offer -> life of a task that ended and is no longer kept
    salvage = 31,         // table, key -> agreed data for a backup or a forced recovery
    limit_shares = 32,    // limit -> this node's share of it
    reservations = 33,    // number, in the order of the grants -> reservation
    cause_chunks = 37,    // segment, number -> steps of one node
    cause_filters = 38,   // segment -> a filter of the ids, traces and subjects of its steps
    cause_segments = 39,  // segment -> its size and times
    blobs = 42,           // hash, size -> where the pieces of a large value are
    blob_pieces = 43,     // boot, serial, number -> one of them
    blob_owners = 44,     // table, key -> the blobs that this record refers to
    task_steps = 45,      // task id, number -> a segment of its step log
};

}  // namespace starling
