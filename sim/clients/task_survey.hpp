// In the end clients ask which tasks there are, page by page, as `starling task ls` does.
//
//      ask for all | open | dead ones ──> page ──more behind it──> next page ..──> whole
//
// Invariants:
//   pages_go_on       ids rise within a page and from page to page, and whoever is told that there
//                     is more is told from where on
//   tasks_are_listed  a list for which everybody answered has each task with its end, as those who
//                     were asked about it alone say; the list of dead ones has just those, and that
//                     of open ones none that ended in a mesh that had been calm for a while: a
//                     custodian that missed both the end and the news of it looks for itself, but
//                     after 10 s and more; a new voter asks about the tasks that it copies
//
// Not thread safe.
#pragma once

#include "base/codec.hpp"
#include "node/calls/work.hpp"
#include "sim/checks/check.hpp"
#include "sim/clients/pace.hpp"
#include "sim/clients/task_load.hpp"
#include "sim/clients/workload.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace starling::sim {

class TaskSurvey final : public Workload {
public:
    // `tasks`: who offers them; outlives the survey.
    TaskSurvey(const LoadSetup& setup, const TaskLoad& tasks, Findings& findings);

    [[nodiscard]] std::optional<Duration> next_time() const override;
    void act(Duration now, Clients& clients) override;
    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

    [[nodiscard]] LoadCounts counts() const override { return {}; }

private:
    enum class Wanted : std::uint8_t { all, open, dead };

    struct Listing {
        Wanted wanted{};
        std::uint32_t host = 0;
        std::optional<CallId> call;              // for the page that is still to come
        std::string last;                        // the id that the page ended with
        std::map<std::string, TaskState> tasks;  // by id
        bool whole = false;
    };

    void ask(Listing& listing);
    void take(Listing& listing, const TaskPage& page, Duration now);
    void check(const Listing& listing, Duration now);
    // Every custodian has heard of an end by then.
    [[nodiscard]] bool is_known(const TaskLoad::End& end) const;

    LoadSetup setup_;
    const TaskLoad& tasks_;
    Findings& findings_;
    Decoder decoder_;
    Clients* clients_ = nullptr;
    std::vector<Listing> listings_;
    std::uint32_t page_ = 0;  // tasks
};

}  // namespace starling::sim
