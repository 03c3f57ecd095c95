// Bids: what a worker asks for a task, and the table that shows why one worker won.
//
//   node.serve({.skills = {"translate"},
//               .labels = {{"region", "eu"}},
//               .bidder = [](const BidRequest& job) { return Bid{.cost = 2}; }}, handler);
//   node.offer({.skill = "translate", .require = R"(.region == "eu")", .prefer = "fastest"});
//
// A worker is one agent's handler of one skill. Only a worker with a free slot is asked for a bid.
// A bid that is invalid, late or missing costs the task no attempt.
//
// Values: thread safe to read.
#pragma once

#include <starling/export.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling {

// Nodes round the numbers to millionths. A number outside its range, or NaN, fails the bid.
struct Bid {
    std::optional<double> cost{};        // 0 to 1e9, in a unit that the skill's workers agree on
    std::optional<double> seconds{};     // 0 to 1e9: the expected time until the result
    std::optional<double> confidence{};  // 0 to 1
    std::string reason{};                // for the table of bids; at most 256 bytes are kept
    bool declined = false;               // the worker does not want the task

    [[nodiscard]] static Bid decline(std::string why) {
        return {.reason = std::move(why), .declined = true};
    }

    friend bool operator==(const Bid&, const Bid&) = default;
};

// A task that a worker is asked to bid for.
struct BidRequest {
    std::string id;  // names this request in calls::answer_bid and calls::fail_bid
    std::string skill;
    Value payload{};
    std::string task{};  // empty if calls::bids asks, which creates no task
    std::string key{};
    std::string agent{};  // who offers the task
    std::string trace{};
    std::chrono::nanoseconds within{};  // an answer after this time is late
    std::string traceparent{};          // the step that offered the task (trace.hpp)
};

// One of several answers to bid requests, for calls::answer_bids.
struct BidAnswer {
    std::string request;  // BidRequest::id
    Bid bid{};
    bool failed = false;  // the bid function failed, and the reason of `bid` says why
};

struct BidReceipt {
    bool counts = false;  // false if the answer was late or invalid
    std::string error{};  // why it was invalid; the table shows such a bid as failed
};

struct BidReceipts {
    std::vector<BidReceipt> items;  // in the order of the answers
};

// A bid function. It should have no effects, because most bids lose. An exception fails the bid.
using Bidder = std::function<Bid(const BidRequest& request)>;

// One worker in a table of bids.
struct BidEntry {
    std::string agent;
    std::string node;  // 64 hexadecimal digits
    std::optional<double> cost{};
    std::optional<double> seconds{};
    std::optional<double> confidence{};
    double reliability{};  // the share of its last 50 attempts within an hour that were accepted
    // The lowest score wins. Empty if the worker did not bid, or lacks a field that `prefer` needs.
    std::optional<double> score{};
    std::string reason{};   // of an unmatched worker: the term of `require` that is false
    std::string outcome{};  // won, lost, declined, failed, late, busy, unmatched or breaker_open
};

struct BidTable {
    std::vector<BidEntry> bids;  // best first
    std::uint32_t omitted = 0;   // further workers, which rank below these
};

}  // namespace starling
