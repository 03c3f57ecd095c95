// Tests whether a wait has ended, and makes the log entry of its end. The node of a waiting handler
// and the voters of a suspended task use the same tests.
//
// Invariants:
//   I1  Time is what a majority of the voters' clocks has reached.
//   I2  An event that was published in time wins over the timeout, however late the test comes.
//   I3  `then` runs exactly once, perhaps inside probe().
//
// Not thread safe.
#pragma once

#include "auction/auctions.hpp"
#include "node/calls/steps.hpp"
#include "node/kit/service.hpp"
#include "node/services/steps/event_topics.hpp"

#include <functional>
#include <optional>

namespace starling::node {

struct Probed {
    enum class State : std::uint8_t {
        pending,
        succeeded,
        failed,   // a task that is not done, or a question that was withdrawn
        missing,  // no voter has the task or the question
    };

    State state{};
    auction::LogEntry entry{};       // of a wait that has succeeded or failed
    std::optional<Duration> left{};  // of a pending wait: until its time, or until a retry
    bool is_retry = false;
    bool is_shelved = false;  // a subtask that counts as missing until its parent resumes it

    [[nodiscard]] bool has_entry() const {
        return state == State::succeeded || state == State::failed;
    }
};

class WaitProbes {
public:
    using Then = std::function<void(Probed probed, const Turn& turn)>;

    explicit WaitProbes(const Cores& cores);

    void probe(const auction::Wait& wait, const Then& then, const Turn& turn);
    // For `awaits_handlers`, see TaskPeekAsk.
    void probe_task(const auction::Wait& wait, bool awaits_handlers, const Then& then,
                    const Turn& turn);

    // For callers that have followed the task or the question themselves.
    [[nodiscard]] Probed of_task(const auction::Wait& wait, const Result<TaskInfo>& task,
                                 const Turn& turn);
    [[nodiscard]] static Probed of_question(const auction::Wait& wait,
                                            const Result<HumanQuestion>& question, Moment now);

    EventTopics events;

private:
    void probe_event(const auction::Wait& wait, std::uint64_t now_ms, const Then& then);

    auction::Duties& duties_;
    const crdt::Store& store_;
    ServiceCalls& calls_;
    Blobs& blobs_;
    VoterClock& clock_;
};

// The ids of the questions that one life of a task asks begin with this.
[[nodiscard]] std::string question_prefix_of(const auction::Parent& task);

}  // namespace starling::node
