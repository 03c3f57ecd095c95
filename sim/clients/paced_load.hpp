// The base of the simulated clients in this folder: what they share, and the order of a run.
//
//      work(), whenever an operation or a timer is due ──> survey(), once ──> conclude()
//
// A load with a rate of 0 is idle. Not thread safe.
#pragma once

#include "base/codec.hpp"
#include "sim/checks/check.hpp"
#include "sim/clients/pace.hpp"
#include "sim/clients/workload.hpp"

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace starling::sim {

class PacedLoad : public Workload {
public:
    // The next operation, timer or survey; nothing after the survey.
    [[nodiscard]] std::optional<Duration> next_time() const override {
        if (setup_.rate == 0 || surveyed_) return std::nullopt;
        return soonest({setup_.survey_at, pace_.next(), next_timer()});
    }

    void act(Duration now, Clients& clients) final {
        clients_ = &clients;
        work(now, clients);
        if (surveyed_ || now < setup_.survey_at) return;
        surveyed_ = true;
        survey(now, clients);
    }

    [[nodiscard]] LoadCounts counts() const final { return counts_; }

protected:
    using CallKey = std::pair<std::uint32_t, CallId>;  // host and call

    PacedLoad(const LoadSetup& setup, Findings& findings, const Pace& pace)
        : setup_(setup), findings_(findings), pace_(pace) {}

    // Does everything that is due.
    virtual void work(Duration now, Clients& clients) = 0;

    // Asks the nodes for their final state, which conclude() checks.
    virtual void survey(Duration /*now*/, Clients& /*clients*/) {}

    // The earliest of the load's own timers.
    [[nodiscard]] virtual std::optional<Duration> next_timer() const { return std::nullopt; }

    // Names the invariants that a run must look at.
    void expect(std::initializer_list<const char*> invariants) {
        for (const char* each : invariants) findings_.expect(each);
    }

    [[nodiscard]] bool is_due(Duration now) const { return pace_.next() && *pace_.next() <= now; }

    [[nodiscard]] static std::optional<Duration> soonest(
        std::initializer_list<std::optional<Duration>> times) {
        std::optional<Duration> first;
        for (const auto& time : times) {
            if (time && (!first || *time < *first)) first = time;
        }
        return first;
    }

    template <class Item>
    [[nodiscard]] static std::optional<Duration> first_of(
        const std::multimap<Duration, Item>& timers) {
        if (timers.empty()) return std::nullopt;
        return timers.begin()->first;
    }

    // Forgets the calls to a host that crashed, and returns their number.
    template <class Item>
    static std::size_t drop_calls(std::map<CallKey, Item>& calls, std::uint32_t host) {
        return std::erase_if(calls, [&](const auto& each) { return each.first.first == host; });
    }

    static std::size_t drop_calls(std::set<CallKey>& calls, std::uint32_t host) {
        return std::erase_if(calls, [&](const CallKey& each) { return each.first == host; });
    }

    LoadSetup setup_;
    Findings& findings_;
    Pace pace_;
    Decoder decoder_;
    LoadCounts counts_;
    Clients* clients_ = nullptr;  // set by the first act()
    bool surveyed_ = false;
};

}  // namespace starling::sim
