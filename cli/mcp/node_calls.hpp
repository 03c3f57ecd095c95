// Requests to the running node, each on a connection of its own, over restarts of the node.
//
//   get, post ──> connected ──> answered once
//        ^──pause── nobody is there: for as long as the patience lasts
//
// Invariants:
//   I1  A request whose answer got lost is repeated only if that does nothing twice: a GET.
//   I2  Each request is answered once, unless it is dropped; the node sees that nobody waits.
//   I3  At most 256 are under way.
//
// Not thread safe: one loop owns it.
#pragma once

#include "server/http/channel.hpp"
#include "server/http/lasting.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace starling::cli {

class NodeCalls {
public:
    using Clock = HttpChannel::Clock;
    using Answered = std::function<void(const Result<Value>& document)>;
    using Find = std::function<Result<std::string>()>;  // the node's socket, looked up each time
    static constexpr std::size_t calls_max = 256;

    // `patience`: how long a node that restarts may be away.
    NodeCalls(Find find, std::chrono::milliseconds patience)
        : find_(std::move(find)), patience_(patience) {}

    // The result names the call for drop(); 0: `answered` was called already.
    std::uint64_t get(const std::string& target, Answered answered);
    std::uint64_t post(const std::string& target, const Value& body, Answered answered);

    void drop(std::uint64_t number);

    [[nodiscard]] bool has(std::uint64_t number) const { return calls_.contains(number); }

    [[nodiscard]] bool is_idle() const;

    // For a poll() loop: what to look after, until when at the latest, and what to do then.
    void add_to(std::vector<Pollable*>& polled) const;
    [[nodiscard]] std::chrono::milliseconds until_due() const;
    void turn();

private:
    enum class Repeat : std::uint8_t { never, when_lost };

    struct Call {
        std::string request;
        Repeat repeat{};
        Answered answered;
        Clock::time_point patient_until{};
        Clock::time_point due{};  // of the answer, or of the next attempt
        Pauses pauses{};
        std::unique_ptr<HttpChannel> channel{};
    };

    std::uint64_t begin(std::string request, Repeat repeat, Answered answered);
    void attempt(std::uint64_t number);
    void take(std::uint64_t number, const Result<HttpReply>& reply);
    void end(std::uint64_t number, const Result<Value>& document);

    Find find_;
    std::chrono::milliseconds patience_;
    std::map<std::uint64_t, Call> calls_;
    std::vector<std::unique_ptr<HttpChannel>> spent_;  // closed, but a callback may run in them
    std::uint64_t last_ = 0;
};

}  // namespace starling::cli
