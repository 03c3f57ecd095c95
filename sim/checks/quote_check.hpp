// Checks the requests, quotes and awards of rounds of quotes.
//
// Invariants:
//   plain_tasks_skip_quotes  quotes are asked only for a task that has `require` or `prefer`, whose
//                            workers bid, whose skill had an open breaker, or that a worker failed
//   running_tasks_stay       a runner that hears that a node has the task already awards it to no
//                            other worker in that round
//   quotes_are_counted_down  a runner awards a worker no more tasks during a round than the free
//                            slots that the worker quoted in it
//   best_bid_wins            no worker with a free slot and a closed breaker had a lower score than
//                            the winner, unless a worker has failed or declined the task
//
// A round is not judged if its runner refused a frame or saw a member die while it was open.
//
// Not thread safe.
#pragma once

#include "auction/messages/quote_messages.hpp"
#include "base/codec.hpp"
#include "sim/checks/check.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

class QuoteCheck final : public Check {
public:
    // Only workers of `bidding_skill` may bid.
    QuoteCheck(std::string bidding_skill, Findings& findings);

    void on_traced(std::uint32_t host, const TraceRecord& record, Duration now) override;
    void on_started(std::uint32_t host, Boot boot, Duration now) override;

    void on_fault(const Fault& /*fault*/, Phase /*phase*/, Duration /*now*/) override {}

    [[nodiscard]] bool wants_words() const override { return true; }

    [[nodiscard]] bool wants_heartbeats() const override { return false; }

    void on_said(const Told& frame) override;
    void on_heard(const Told& frame) override;
    [[nodiscard]] std::optional<Duration> next_time() const override;
    void on_time(Duration now) override;

private:
    struct Round {
        std::uint64_t request = 0;
        auction::Epoch epoch;
        auction::Preference preference;
        Duration began{};
        std::map<NodeId, auction::Quotes> answers{};
        std::map<auction::WorkerKey, std::uint32_t> awarded{};  // other tasks, since it began
    };

    // It counts unless a trace of the same turn excuses it.
    struct Suspicion {
        const char* invariant = nullptr;
        Violation violation;
        Duration since{};
    };

    void on_wanted(const Told& frame, const auction::QuoteWanted& message);
    void on_award(const Told& frame, const auction::AcceptProposal& message);
    void judge(const Told& frame, const TaskId& task, const Round& round,
               const auction::WorkerKey& winner);

    std::string bidding_skill_;
    Findings& findings_;
    Decoder decoder_;
    std::map<std::uint32_t, std::map<TaskId, Round>> rounds_;  // by runner
    std::map<std::uint32_t, Duration> disturbed_;              // when each runner last was
    std::set<std::uint64_t> failed_tasks_;
    std::set<std::uint64_t> broken_skills_;
    std::vector<Suspicion> suspicions_;
};

}  // namespace starling::sim
