// Lists tasks with filters, counts, or the newest first. Every node filters its own tasks.
//
//   query ──tasks_sought──> up to 64 nodes ──tasks_found──> merged, cut where it is complete
//
// Invariants:
//   I1  A search is answered once. It is partial unless every live node responded in time.
//   I2  A page with `more` is never empty: the search continues until it has a task.
//   I3  A node scans its tasks for one search per turn, so that many searches do not stall it.
//
// Errors: invalid, task_malformed, not_found (the node), overloaded.
// Not thread safe.
#pragma once

#include "auction/listing/search.hpp"
#include "base/kinds.hpp"
#include "node/calls/listings.hpp"
#include "node/kit/member_survey.hpp"
#include "node/kit/service.hpp"

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <tuple>
#include <utility>

namespace starling::node {

struct TasksSought {
    static constexpr Kind kind = Kind::tasks_sought;
    static constexpr std::string_view name = "tasks_sought";
    static constexpr std::size_t body_bytes = 80 * 1024;

    std::uint64_t round = 0;
    auction::SearchRequest request{};

    STARLING_FIELDS(round, request)
};

struct TasksFound {
    static constexpr Kind kind = Kind::tasks_found;
    static constexpr std::string_view name = "tasks_found";
    static constexpr std::size_t body_bytes = limits::body_bytes;

    std::uint64_t round = 0;
    auction::SearchResult result{};

    STARLING_FIELDS(round, result)
};

class TaskSearchService final : public Service {
public:
    using Asks = std::tuple<TaskSearchAsk>;
    using Frames = std::tuple<TasksSought, TasksFound>;

    static constexpr std::size_t searches_max = 256;  // open here, and waiting for a scan here
    static constexpr Duration answer_within = std::chrono::seconds{2};

    explicit TaskSearchService(const Cores& cores);

    void on(CallId call, const TaskSearchAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;

    void on(const NodeId& from, const TasksSought& sought, const Turn& turn);
    void on(const NodeId& from, const TasksFound& found, const Turn& turn);

    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input_before_deadline; }

private:
    struct Search {
        CallId call{};
        auction::SearchRequest request{};
        std::size_t max = 0;
        MemberSurvey survey{};
        std::map<TaskId, auction::TaskView> views{};
        std::optional<auction::ListPlace> through{};
        std::array<auction::TallySum, auction::tally_count> sums{};
        bool has_counts = false;
        bool partial = false;
    };

    [[nodiscard]] Result<auction::SearchRequest> request_for(const TaskQuery& query) const;
    void begin_round(Search search, const Turn& turn);
    void end_round(std::uint64_t round, const Turn& turn);
    [[nodiscard]] static TaskPage page_of(const Search& search);
    [[nodiscard]] static TaskCounts counts_of(Search& search);

    const gossip::Gossip& gossip_;
    const auction::Auctions& auctions_;
    Moment ticked_;  // relates the two clocks
    std::uint64_t last_round_;
    std::map<std::uint64_t, Search> searches_;  // by round
    std::deque<std::pair<NodeId, TasksSought>> scans_;
};

}  // namespace starling::node
