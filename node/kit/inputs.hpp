// The inputs that a driver gives a node: its setup, link events, disk health and fetched records.
//
// Plain values, thread safe to read.
#pragma once

#include "base/bytes.hpp"
#include "base/crypto.hpp"
#include "base/ids.hpp"
#include "base/limits.hpp"
#include "base/memory_room.hpp"
#include "base/moment.hpp"
#include "base/protocol.hpp"
#include "base/swap.hpp"
#include "gossip/authority.hpp"
#include "gossip/certificate.hpp"
#include "gossip/genesis.hpp"
#include "gossip/messages.hpp"
#include <starling/member.hpp>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace starling::gossip {
struct Commons;
}

namespace starling::node {

// A member as a mesh file names it: enough to dial it.
using Contact = gossip::Introduction;

struct Setup {
    SigningKey key;
    gossip::Genesis genesis;
    gossip::Certificate certificate;  // this node's own
    JournalId journal;
    Boot boot;                           // persisted before the core is made
    std::vector<std::string> addresses;  // where others dial this node
    std::string name;                    // for people; may be empty
    gossip::Contacts contacts;           // members of the mesh file; null: none
    std::vector<std::string> seeds;      // --join: addresses that replace a contact's
    std::uint64_t random_seed = 0;       // jitter and choices, never keys
    // Shared with other cores of this process and mesh; null: this node has its own.
    std::shared_ptr<gossip::Commons> commons;
    // Stored changes of the state: how many bytes, and for how long; 0: the age does not matter.
    std::uint64_t history_bytes = limits::log_bytes;
    Duration history_age{};
    Duration events_age = limits::events_kept;  // for so long; 0: their age does not matter
    std::uint64_t events_bytes = 0;             // see own_events_bytes()
    Voting voting = Voting::spare;
    std::string api_endpoint{};     // see api_endpoint.hpp; empty: it serves no remote clients
    gossip::Rotations rotations{};  // of the mesh file
    std::uint64_t causes_bytes = limits::causes_bytes;  // of the stored steps; 0: none are recorded
    Duration causes_age = limits::causes_kept;          // 0: their age does not matter
    Levels levels = release_levels();
    std::uint8_t level = first_level;      // of the mesh file
    Duration ephemeral{};                  // see Options; the node then declines to vote
    std::size_t origins_kept = 32;         // see crdt::Membership
    std::vector<std::string> peer_list{};  // the entries of --peers, in lower case
    Swap* swap = nullptr;                  // see crdt::Setup

    [[nodiscard]] bool is_ephemeral() const { return ephemeral > Duration{}; }

    // The size of the event log, if the node has one of its own. Otherwise the policy sets it.
    [[nodiscard]] std::optional<std::uint64_t> own_events_bytes() const {
        if (events_bytes != 0) return events_bytes;
        if (history_bytes == limits::log_bytes) return std::nullopt;
        return history_bytes / limits::event_bytes_part;
    }
};

// What happened to an outgoing connection or a probe.  `link` is the one of the command.
enum class LinkNews : std::uint8_t {
    connected,       // handshake done: frames go out from now on
    lost,            // the connection ended
    refused,         // dial or probe: nobody listens there (errno in detail)
    unreachable,     // dial or probe: another network error (errno in detail)
    timed_out,       // dial or probe: no answer in time
    denied,          // dial: the other side refused our key
    probe_accepted,  // probe: somebody accepted; proves nothing about who
};

struct LinkEvent {
    NodeId peer;
    LinkId link;
    LinkNews news{};
    std::uint32_t detail = 0;
};

// A whole frame that has arrived over a routed link, whose seal proves the sender.
struct RoutedFrame {
    NodeId from;
    Bytes frame;
};

// What the driver knows about itself; PONG carries it to the neighbours.
struct DriverHealth {
    Duration oldest_batch{};  // age of the oldest batch not yet durable
    Duration last_turn{};
    std::uint64_t free_bytes = ~0ULL;  // once the journal has written all that it got
    std::uint64_t handed = 0;          // number of the last batch that the journal got
    std::uint64_t durable = 0;         // and of the last one that it made durable
    bool is_journal_deleted = false;   // its file is still open, but a restart would not find it
    std::uint64_t memory_used = 0;     // by the process
    std::uint64_t memory_allowed = 0;  // by its control group; 0: there is no limit
    std::uint64_t memory_claimed = 0;  // for large requests that are being received
    std::uint64_t admitted_bytes = 0;  // of the requests since this report; the node counts them

    // The lower one of that limit and the policy's. 0: there is none.
    [[nodiscard]] std::uint64_t memory_size(std::uint64_t setting) const {
        if (setting == 0 || memory_allowed == 0) return std::max(setting, memory_allowed);
        return std::min(setting, memory_allowed);
    }

    [[nodiscard]] MemoryUse memory(std::uint64_t setting) const {
        return {memory_size(setting), memory_used + memory_claimed};
    }

    // The rest is for reads, for running work, and for what other nodes have already written.
    [[nodiscard]] bool is_memory_low(std::uint64_t setting) const {
        const std::uint64_t size = memory_size(setting);
        return size > 0 && memory_used >= size / 10 * 9;
    }

    // In both cases the node refuses what it would have to store.
    [[nodiscard]] bool is_disk_low() const {
        return free_bytes < limits::disk_low_bytes || is_journal_deleted;
    }

    // Such a node takes no new work: its disk or its loop does not keep up.
    [[nodiscard]] bool is_degraded() const {
        return std::max(oldest_batch, last_turn) > limits::degraded_after;
    }
};

struct FetchedRecord {
    Bytes key;
    Bytes value;
};

}  // namespace starling::node
