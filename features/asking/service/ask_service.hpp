// Asks (starling/ask.hpp). Each agent that is asked gets one transient task, a part, which only
// workers of that name may take. A round of bids finds the agents.
//
//   search ──> parts ──answer──> enough answers, nobody left to ask, or the budget ends ──> result
//     ^          └─ failed or stranded: another agent stands in ─┐
//     └──────────────────────────────────────────────────────────┘
//
// Named agents need no search. Nor does the first part of a single ask, which any worker may take.
// The parts of an ask with an id have keyed tasks. If an earlier ask gave up on such a task, the
// part moves on to the next key of a fixed sequence, so all asks with that id find the same answer.
//
// Invariants:
//   I1  Every ask is answered once, at the latest when its budget ends.
//   I2  No agent has two parts of one ask.
//   I3  A result with fewer answers than were wanted is partial.
//   I4  A part's deadline is the end of the budget, so it ends even if this node does not return.
//
// Not thread safe.
#pragma once

#include "auction/auctions.hpp"
#include "auction/task/view.hpp"
#include "base/timers.hpp"
#include "features/asking/calls.hpp"
#include "features/asking/service/answer_cache.hpp"
#include "node/calls/work.hpp"
#include "node/kit/service.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class AskService final : public Service {
public:
    static constexpr std::size_t open_max = 4096;
    static constexpr std::size_t agents_max = 256;
    static constexpr std::size_t answers_bytes_max = 4 * 1024 * 1024;  // of one ask_all

    explicit AskService(const Cores& cores)
        : announcer_(cores.auctions.announcer()),
          calls_(cores.calls),
          decisions_(cores.decisions) {}

    // `allowed` is the budget that the parent task can pass on; empty: it sets no limit.
    void on(CallId call, const OneAnswerAsk& ask, std::optional<Duration> allowed,
            const Turn& turn);
    void on(CallId call, const AllAnswersAsk& ask, std::optional<Duration> allowed,
            const Turn& turn);
    void on_call_ended(CallId call) override;
    void on_tick(const Turn& turn) override;

    [[nodiscard]] std::optional<BootTime> next_deadline() const override { return timers_.next(); }

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    using PartId = std::pair<CallId, std::size_t>;  // the ask, and the place among its parts

    struct Part {
        std::optional<std::string> agent;  // empty: any, until it is known who ran it
        std::optional<CallId> offer{};     // while the part is open
        std::optional<TaskId> task{};      // once it is stored
        std::uint32_t renewals = 0;        // how many of its keys earlier asks have used up
    };

    struct Asking {
        CallId call;
        AllAnswersAsk ask;
        bool is_single = false;
        std::optional<Duration> max_age{};
        Duration budget{};
        BootTime until{};
        std::size_t width = 0;    // how many agents it asks; zero until a search has found all
        std::size_t unheard = 0;  // when all are asked: nodes and workers that the search missed
        std::vector<Part> parts{};
        AskAllResult result{};
        std::size_t answer_bytes = 0;
        std::optional<CallId> search{};
        bool must_search = false;  // a part has failed since the last search
        BootTime look_at{};
        Duration pause{};
        Rights rights{};  // only with an id, under which it may join the tasks of another agent

        [[nodiscard]] std::size_t wanted() const;
        [[nodiscard]] bool has_asked(const std::string& agent) const;
    };

    void begin(Asking fresh, std::optional<Duration> allowed, const Turn& turn);
    void advance(Asking& asking, const Turn& turn);
    [[nodiscard]] std::optional<auction::TaskView> view_of(const Part& part, BootTime now) const;
    // How many more agents should be asked now.
    [[nodiscard]] std::size_t shortage(const Asking& asking, BootTime now) const;

    void search(Asking& asking, BootTime now);
    void on_found(CallId call, const Result<BidTable>& table, const Turn& turn);
    void ask_everybody(Asking& asking, const BidTable& table, BootTime now);

    void add_part(Asking& asking, std::optional<std::string> agent, BootTime now);
    void offer_part(Asking& asking, std::size_t place, BootTime now);
    void end_declined_parts(Asking& asking, BootTime now);
    void on_part(const PartId& id, const Result<TaskInfo>& task, const Turn& turn);
    static void end_part(Asking& asking, Part& part, const Result<TaskInfo>& task);

    void finish(Asking& asking, const Turn& turn);
    [[nodiscard]] static std::string shortfall_of(const Asking& asking);
    void answer_single(const Asking& asking, const Turn& turn);
    // The time since this node first received the answer to an ask with an id.
    Duration age_of_repeat(const AllAnswersAsk& ask, const std::string& agent, BootTime now);
    void refuse(Asking& asking, Error error, const Turn& turn);
    // Ends the calls of the ask, and destroys it. Without `cancels`, its tasks run to their end.
    void close(Asking& asking, bool cancels);

    const auction::Announcer& announcer_;
    ServiceCalls& calls_;
    DecisionMetrics& decisions_;
    std::map<CallId, Asking> asks_;
    // Offers whose tasks are cancelled once they have an id.
    std::map<PartId, std::pair<CallId, Rights>> unneeded_;
    Timers<CallId> timers_;
    AnswerCache cache_;
    AnswerCache receipts_;  // of answers to asks with an id, without their values
};

}  // namespace starling::node
