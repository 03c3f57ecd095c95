// The values of bidding: prices, preferences, quotes, and the table that is stored with a task.
//
// A worker is one agent's handler of one skill. A quote is what a node says about one of its
// workers in one round. All numbers are integers that count millionths, so that every node ranks
// the same quotes in the same order.
//
// Values: thread safe to read.
#pragma once

#include "base/bytes.hpp"
#include "base/codec.hpp"
#include "base/ids.hpp"

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::auction {

inline constexpr std::int64_t one_whole = 1'000'000;
inline constexpr std::int64_t price_max = 1'000'000'000 * one_whole;  // of cost and seconds
inline constexpr std::int64_t weight_max = 1000 * one_whole;          // so a score fits 64 bits

// One serve call at one node. Its slots are shared by all of its skills.
using AgentId = Ordinal<struct AgentTag, std::uint64_t>;

struct WorkerKey {
    NodeId node;
    AgentId id;

    friend auto operator<=>(const WorkerKey&, const WorkerKey&) = default;
};

struct WorkerName {
    AgentId id;
    std::string agent;
    std::string tag{};  // level 17: see TaskAttempt::tag

    friend bool operator==(const WorkerName&, const WorkerName&) = default;

    void encode(Writer& out) const;
    static bool decode(Reader& in, WorkerName& name);
};

// A valid bid. Decoding rejects numbers that are out of range.
struct Price {
    std::optional<std::int64_t> cost{};
    std::optional<std::int64_t> seconds{};
    std::optional<std::int64_t> confidence{};
    std::string reason{};

    friend bool operator==(const Price&, const Price&) = default;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Price& price);
};

// The weights of a score.
struct Preference {
    std::int64_t cost = 0;
    std::int64_t seconds = 0;
    std::int64_t confidence = 0;
    std::int64_t reliability = 0;

    friend bool operator==(const Preference&, const Preference&) = default;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Preference& preference);
};

inline constexpr Preference cheapest{.cost = one_whole};

// Lower is better. Empty if the price lacks a field that has a weight.
[[nodiscard]] std::optional<std::int64_t> score_of(const Price& price, std::int64_t reliability,
                                                   const Preference& preference);

// In the order of a table. A node reports a valid bid as `lost`, and the runner picks the winner.
enum class BidOutcome : std::uint8_t {
    won,
    lost,
    breaker_open,
    busy,
    declined,
    unmatched,
    late,
    failed,
};
[[nodiscard]] std::string_view name_of(BidOutcome outcome);

enum class Breaker : std::uint8_t { closed, open, half_open };
[[nodiscard]] std::string_view name_of(Breaker breaker);

// Why only an acceptance can give the task to a worker. If no other worker bids, the task waits as
// `diverged`.
struct Obstacle {
    enum Kind : std::uint8_t { none, other_build, over_limit, declined_records };

    Kind kind = none;
    std::string build{};  // with other_build: the worker's

    [[nodiscard]] std::string reason() const;

    friend bool operator==(const Obstacle&, const Obstacle&) = default;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Obstacle& obstacle);
};

struct Quote {
    WorkerName worker;
    BidOutcome outcome = BidOutcome::lost;
    Price price{};      // its reason also explains an outcome without a bid
    bool bids = false;  // the worker has a fixed bid or a bid function
    // It passes the terms of `require` that do not depend on the payload.
    bool is_candidate = false;
    Breaker breaker{};
    std::int64_t reliability = one_whole;
    std::uint32_t free = 0;  // slots, when the request arrived
    std::uint32_t slots = 0;
    // Of a bid function: RosterEntry::workload when it was called. Otherwise zero.
    std::uint64_t workload = 0;
    bool starts_afresh = false;  // the worker would discard the records of the task
    // It would exceed the limit of fresh starts. Only the runner knows whether a decline lifts it.
    bool is_over_limit = false;
    std::optional<Obstacle> obstacle{};  // level 17, if unmatched; read it with obstacle_of()
    // The runner fills these in. They are not sent.
    NodeId node{};
    Boot boot{};
    std::optional<std::int64_t> score{};
    std::string note{};       // why it did not win
    bool is_resting = false;  // it would take the task, but for the delay after its agent's outage

    [[nodiscard]] WorkerKey key() const { return {node, worker.id}; }

    void encode(Writer& out) const;
    static bool decode(Reader& in, Quote& quote);
};

[[nodiscard]] Obstacle obstacle_of(const Quote& quote);

// The winner's node uses these to tell whether a bid is stale, and whether a new one still wins.
struct BidBasis {
    std::uint64_t workload = 0;
    std::int64_t reliability = one_whole;
    std::optional<std::int64_t> ceiling{};  // the highest score that wins; empty: any bid does

    void encode(Writer& out) const;
    static bool decode(Reader& in, BidBasis& basis);
};

// The worker that an award names.
struct Chosen {
    AgentId worker;
    std::optional<Price> price{};     // empty: the worker does not bid
    bool despite_breaker = false;     // no matching worker has a closed breaker
    std::optional<BidBasis> basis{};  // if its quote had a workload

    void encode(Writer& out) const;
    static bool decode(Reader& in, Chosen& chosen);
};

// Quotes with their final outcomes, best first.
struct QuoteTable {
    std::vector<Quote> rows;
    std::uint32_t omitted = 0;
    std::size_t nodes_asked = 0;
    std::size_t nodes_unasked = 0;  // although they have the skill
};

// Puts the notes before the workers' own reasons. If nodes were not asked, the first row says so.
void merge_notes(QuoteTable& table);

// Returns the first rows that fit into limits::bid_table_bytes, with the fields that people see.
[[nodiscard]] Bytes stored_table(const QuoteTable& table, bool with_obstacles);
// Malformed or empty bytes give an empty table.
[[nodiscard]] QuoteTable table_from(ByteView stored);
// The stored table after its winner has replaced the bid `before` with `price`.
[[nodiscard]] Bytes with_new_bid(ByteView stored, const Price& before, const Price& price,
                                 const Preference& preference);

// A digest's summary of the workers of one skill at one node, apart from their slots.
struct WorkerMarks {
    std::uint64_t version = 0;  // changes when a waiting task may get a different answer
    bool has_bids = false;
    bool has_open_breaker = false;

    friend bool operator==(const WorkerMarks&, const WorkerMarks&) = default;
};

}  // namespace starling::auction
