// Checks the requests, quotes and awards of rounds of quotes.
//
// Invariants:
//   plain_tasks_skip_quotes  quotes are asked only for a task that has `require` or `prefer`, whose
//                            workers bid, whose skill had an open breaker, that a worker failed, or
//                            that only some builds may take
//   running_tasks_stay       a runner that hears that a node has the task already awards it to no
//                            other worker in that round
//   quotes_are_counted_down  a runner awards a worker no more tasks during a round than the free
//                            slots that the worker quoted in it
//   best_bid_wins            no worker with a free slot and a closed breaker had a lower score than
//                            the winner, unless a worker has failed or declined the task. In joint
//                            auctions, that worker may have won another task at the same moment
//   joint_total_is_lowest    and then a swap of their workers would not make the two tasks cheaper
//
// A round is not judged if its runner refused a frame or saw a member die while it was open.
// A runner does not wait for a node that has missed earlier rounds, so that node's answers do not
// count if they arrive in the turn of the award.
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
    // Only workers of `skill` may bid, and `is_joint` says whether its auctions can be joint.
    QuoteCheck(std::string skill, bool is_joint, Findings& findings);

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
        std::map<NodeId, Duration> unawaited{};  // when those answered that had been silent
        std::map<auction::WorkerKey, std::uint32_t> awarded{};  // other tasks, since it began
    };

    struct Sale {
        Violation place;  // where and when it was made
        Duration began{};
        auction::WorkerKey winner;
        std::map<auction::WorkerKey, std::int64_t> scores{};  // of healthy workers with a slot
        std::optional<std::int64_t> winning{};
        bool has_failed = false;
    };

    // It counts unless a trace of the same turn excuses it.
    struct Suspicion {
        const char* invariant = nullptr;
        Violation violation;
        Duration since{};
    };

    struct Silence {
        Duration from{};
        Duration until{};
    };

    // Returns the last silence of the frame's sender, which may end with this frame.
    Silence on_answered(const Told& frame);
    void on_wanted(const Told& frame, const auction::QuoteWanted& message);
    void on_award(const Told& frame, const auction::AcceptProposal& message);
    void judge(const Told& frame, const TaskId& task, const Round& round,
               const auction::WorkerKey& winner);

    void judge_price(const Sale& sale);

    std::string bidding_skill_;
    bool is_joint_;
    Findings& findings_;
    Decoder decoder_;
    std::map<std::uint32_t, std::map<TaskId, Round>> rounds_;  // by runner
    std::map<std::uint32_t, Duration> disturbed_;              // when each runner last was
    // By runner and peer: when the oldest request was sent that the peer has not answered.
    std::map<std::pair<std::uint32_t, NodeId>, Duration> unanswered_;
    std::map<std::pair<std::uint32_t, NodeId>, Silence> silences_;  // the last of each pair
    std::set<std::uint64_t> failed_tasks_;
    std::set<std::uint64_t> broken_skills_;
    std::vector<Sale> sales_;  // not yet compared with the others of their moment
    std::vector<Suspicion> suspicions_;
};

}  // namespace starling::sim
