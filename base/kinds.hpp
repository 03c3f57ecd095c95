// Every kind of frame between nodes, once.
//
// A kind takes one byte of the header. The numbers below 128 are those of level 16, and a new kind
// takes the next number from 128 on. A number is never reused. Thread safe: constants.
#pragma once

#include "base/protocol.hpp"

#include <array>
#include <cstddef>
#include <cstdint>

namespace starling {

enum class Kind : std::uint8_t {
    // links (node/)
    hello = 1,
    reject = 2,
    // 3 is reserved for an envelope with a longer kind, in case all numbers are taken
    mark = 4,      // how far my journal is
    recalled = 5,  // how far yours was, as I know

    // slow links
    backlog = 127,  // more bulk data is waiting for my link to you

    // large values
    blob_wanted = 6,  // it waits for the disk, which paces a download
    blob_piece = 7,
    blob_keep = 8,
    blob_kept = 9,

    // gossip
    ping = 10,
    pong = 11,
    cells = 12,         // claims, opinions, deaths: urgent lane
    table_digest = 13,  // bucket hashes of the membership table
    table_entries = 14,
    revocations = 119,     // removals, and rotations of the authority
    removal_notice = 120,  // the same, to the node that they bar

    // routes
    hop_news = 15,           // a beat of a hop, with reports for the map
    routed_membership = 16,  // a sealed packet of a routed link, in each lane
    routed_votes = 17,
    routed_ordinary = 18,
    routed_bulk = 19,

    // crdt
    batches = 20,          // signed batches of one origin, in order
    want = 21,             // missing range of an origin
    heads = 22,            // version vector entries
    copies = 23,           // this batch is durable here
    log_gone = 24,         // what you want is not stored any more
    snapshot_wanted = 25,  // a part of your state, please
    snapshot = 26,

    // volatile keys
    volatile_rows = 27,
    volatile_ack = 28,

    // conditional writes of shared keys
    turn_wanted = 75,  // to the home of a key
    turn_told = 84,    // it is queued, given or returned

    // quorum
    purge = 29,  // these names may come free
    prepare = 30,
    promise = 31,
    accept = 32,
    accepted = 33,
    conflict = 34,
    read = 35,
    read_ok = 36,
    decision_opened = 37,  // to its electors: look at this decision
    // 38 was used by release 0.3.0
    seats = 39,  // who votes, and what a voter that takes a seat must know

    // auction (FIPA names on the wire)
    cfp = 40,
    propose = 41,
    refuse = 42,
    accept_proposal = 43,
    reject_proposal = 44,
    agree = 45,
    inform = 46,  // winner's result
    failure = 47,
    cancel = 48,
    record = 49,  // custodian: keep this task
    recorded = 50,
    grant = 51,  // custodian: grant this epoch
    granted = 52,
    store_result = 53,
    stored_result = 54,
    renew = 55,  // lease of a running task
    query = 56,  // what does the ledger say
    query_answer = 57,
    digest = 58,  // skills and free workers of a node
    renewed = 59,
    informed = 60,      // answer to inform: accepted or refused as stale
    progress = 61,      // custodian duty hand-over and task state
    piece_wanted = 62,  // of a long result
    piece = 63,

    // quorum, again
    edit_asked = 64,  // to the home of a name: propose this
    edit_ended = 65,
    names_asked = 66,  // which names are there?
    names_told = 67,
    lease_wanted = 88,  // to the voters: my place in the queue of this lease
    lease_queue = 89,   // from a voter: whether that place is the first

    // auction, again
    quote_wanted = 68,  // what do your workers bid for this task?
    quotes = 69,
    tasks_waiting = 76,  // which priorities wait for your workers

    // the step logs of tasks
    log_write = 122,
    log_written = 123,
    log_wanted = 124,
    log_given = 125,
    output_wanted = 114,  // to the node of a worker: the chunks after these
    output_given = 115,

    // agents of other nodes
    agents_asked = 70,
    agents_told = 71,

    // causes
    steps_wanted = 72,  // search the steps that you store
    steps_given = 73,
    steps_copied = 74,  // keep a copy of these steps of the sender

    // filtered listings of tasks
    tasks_sought = 82,
    tasks_found = 83,

    // starling doctor
    checkup = 126,  // a probe, or the response to one

    // rolling upgrades
    level_check = 118,  // confirm the next level; or the confirmation, once it is durable

    // limits
    limit_inquiry = 96,  // report your share, and perhaps return its unused part
    limit_report = 97,
    limit_ids = 98,           // the reservation ids that the sender has granted
    limit_slice_stored = 99,  // to the sender itself: the record of a slice is durable
    limit_bequest = 102,      // take these reservations of a node that leaves for ever
    limit_inherited = 103,

    // schedules
    voter_time = 121,  // what does your wall clock show? Or the response

    // limits of skills
    permits_wanted = 100,  // to the gatekeeper of a skill
    permits_given = 101,

    // features
    feature_wanted = 104,  // to a node with a server: replace this value
    feature_told = 105,
    feature_clock = 106,  // what does the clock of that node show?

    // events that a node missed
    events_wanted = 80,
    events_given = 81,

    // the event log of a peer, for a group whose events this node has deleted
    group_log_wanted = 86,
    group_log_given = 87,

    // overviews and feeds
    activity_wanted = 77,
    activity_report = 78,
    feed_pulse = 79,

    // changing the voters
    electorate = 107,  // the latest one that the sender knows
    compare = 108,     // which of these registers differ at your replica?
    compared = 109,
    tasks_wanted = 110,  // a copy of tasks that have a key
    tasks_given = 111,
    tasks_ended = 112,  // confirm that none of these is unfinished at your replica
    ends_confirmed = 113,

    // backups and forced recovery
    salvage_wanted = 116,  // a page of the agreed data that you store
    salvage_given = 117,

    // consumer groups
    consumers_cut_off = 85,  // the sender cannot reach a quorum: take its partitions

    // consulting an agent by name
    handler_sought = 90,
    handler_found = 91,
    consult_opened = 92,
    consult_polled = 93,
    consult_replied = 94,
    consult_closed = 95,
};

// The level from which a node may send frames of this kind.
[[nodiscard]] constexpr std::uint8_t level_of(Kind kind) {
    return kind < Kind{128} ? protocol : level_17;
}

// Most frames: a node asks whether another one is there, and is answered.
[[nodiscard]] constexpr bool is_heartbeat(Kind kind) {
    return kind == Kind::ping || kind == Kind::pong;
}

// The frames of a link keep their order only within a lane (node/links/lanes.hpp).
enum class Lane : std::uint8_t { membership, votes, ordinary, bulk };

inline constexpr std::size_t lane_count = 4;

inline constexpr auto lanes_of_kinds = [] {
    std::array<Lane, 256> all{};
    all.fill(Lane::ordinary);
    const auto put = [&](Lane lane, auto... kinds) {
        ((all[static_cast<std::size_t>(kinds)] = lane), ...);
    };
    put(Lane::membership, Kind::hello, Kind::reject, Kind::mark, Kind::recalled, Kind::backlog,
        Kind::ping, Kind::pong, Kind::cells, Kind::table_digest, Kind::table_entries,
        Kind::hop_news, Kind::routed_membership);
    put(Lane::votes, Kind::purge, Kind::prepare, Kind::promise, Kind::accept, Kind::accepted,
        Kind::conflict, Kind::read, Kind::read_ok, Kind::decision_opened, Kind::seats,
        Kind::edit_asked, Kind::edit_ended, Kind::lease_wanted, Kind::lease_queue, Kind::electorate,
        Kind::routed_votes);
    // Like a vote, the acknowledgement of a replica is short, and a client waits for it.
    put(Lane::votes, Kind::copies);
    // Heads follow the batches that they name, so that nobody asks for what is on its way.
    put(Lane::bulk, Kind::batches, Kind::heads, Kind::log_gone, Kind::snapshot, Kind::blob_piece,
        Kind::piece, Kind::events_given, Kind::group_log_given, Kind::steps_copied,
        Kind::salvage_given, Kind::routed_bulk);
    return all;
}();

[[nodiscard]] constexpr Lane lane_of(Kind kind) {
    return lanes_of_kinds[static_cast<std::size_t>(kind)];
}

// The router's own frames, which only direct links carry (node/routes).
[[nodiscard]] constexpr bool is_routing(Kind kind) {
    return kind >= Kind::hop_news && kind <= Kind::routed_bulk;
}

// Whether a frame of this kind promises something and so waits until everything its sender knew
// when it was made is durable.  The others leave at once.
[[nodiscard]] constexpr bool promises(Kind kind) {
    constexpr std::array open = {
        Kind::hello, Kind::reject, Kind::recalled, Kind::backlog,
        // gossip
        Kind::ping, Kind::pong, Kind::cells, Kind::table_digest, Kind::table_entries,
        Kind::revocations,
        // routes: the frames inside a packet have passed their own gates
        Kind::hop_news, Kind::routed_membership, Kind::routed_votes, Kind::routed_ordinary,
        Kind::routed_bulk,
        // crdt
        Kind::want, Kind::heads, Kind::log_gone, Kind::snapshot_wanted,
        // quorum: what a proposer asks (its boot is durable, and no boot uses a round twice), and
        // a refusal: no outcome rests on it, only how soon and how high the next ballot goes
        Kind::prepare, Kind::accept, Kind::read, Kind::conflict, Kind::purge,
        // volatile keys, and the queues of leases and turns, are in memory only
        Kind::lease_wanted, Kind::lease_queue, Kind::volatile_rows, Kind::volatile_ack,
        Kind::turn_wanted,
        // what a majority keeps, or will
        Kind::edit_asked, Kind::edit_ended,
        // questions, and an electorate that a quorum has chosen
        Kind::names_asked, Kind::salvage_wanted, Kind::compare, Kind::electorate,
        // auction: bids, and what a runner says under an epoch that others granted
        Kind::cfp, Kind::propose, Kind::refuse, Kind::accept_proposal, Kind::reject_proposal,
        Kind::agree, Kind::failure, Kind::renew, Kind::renewed, Kind::query, Kind::digest,
        Kind::tasks_sought, Kind::record, Kind::grant, Kind::store_result, Kind::quote_wanted,
        Kind::quotes, Kind::tasks_waiting,
        // pieces of results: their hashes tell whether they are right
        Kind::piece_wanted, Kind::piece,
        // steps: the holder of an epoch asks for a vote, and hashes verify what is read
        Kind::log_write, Kind::log_wanted, Kind::log_given,
        // output is provisional until the step log has it
        Kind::output_wanted, Kind::output_given,
        // large values: pieces, and a request
        Kind::blob_piece, Kind::blob_keep,
        // features: they name only values that a quorum has stored
        Kind::feature_wanted, Kind::feature_told, Kind::feature_clock,
        // permits: a request binds no later boot
        Kind::permits_wanted,
        // agents and checkups: what is so now
        Kind::agents_asked, Kind::agents_told, Kind::checkup, Kind::voter_time,
        // causes: no outcome rests on them
        Kind::steps_wanted, Kind::steps_given, Kind::steps_copied,
        // overviews and feeds: figures that are in memory only
        Kind::activity_wanted, Kind::activity_report, Kind::feed_pulse,
        // consultations: nothing of them is stored
        Kind::handler_sought, Kind::handler_found, Kind::consult_opened, Kind::consult_polled,
        Kind::consult_replied, Kind::consult_closed,
        // events: a question, and a state that lasts a moment
        Kind::events_wanted, Kind::group_log_wanted, Kind::consumers_cut_off};
    for (const Kind each : open) {
        if (each == kind) return false;
    }
    return true;
}

}  // namespace starling
