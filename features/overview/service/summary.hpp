// Adds up the reports of the members and this node's own view to an overview.
//
// Invariants:
//   I1  A figure without samples is empty. A member whose figures are lacking is `missing`, unless
//       it has left or was never met.
//   I2  An overview fits into one response, whatever the size of the mesh.
//
// Pure functions, thread safe.
#pragma once

#include "features/overview/service/overview_frames.hpp"
#include "node/policy/policy.hpp"
#include <starling/group.hpp>
#include <starling/overview.hpp>
#include <starling/question.hpp>
#include <starling/state.hpp>
#include <starling/status.hpp>
#include <starling/task.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::node {

struct ReceivedReport {
    ActivityReport report{};
    Duration round_trip{};
};

struct MeshSurvey {
    ActivityWindow window{};
    std::uint64_t now_ms = 0;
    Status status{};
    std::map<NodeId, OverviewNode> members{};    // as the membership table shows them
    std::map<NodeId, ReceivedReport> reports{};  // each with one tally per point of the window
    QuestionPage questions{};
    ContestPage conflicts{};
    TaskPage stuck{};                   // only its counts matter
    TaskPage diverged{};                // likewise
    std::optional<GroupList> groups{};  // nothing: the first measurement is still running
    std::vector<std::string> former_workers{};
    std::set<std::string> stalled{};  // ids of members that have paused for their disks
    std::size_t local_reads =
        0;  // of status, questions, conflicts and tasks that are not answered yet

    [[nodiscard]] Duration step() const { return Activity::steps.at(window.ring); }

    [[nodiscard]] Duration length() const {
        return step() * static_cast<std::int64_t>(window.points);
    }
};

[[nodiscard]] Overview summary_of(const MeshSurvey& survey, const Policy& policy);

}  // namespace starling::node
