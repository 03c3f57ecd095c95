// Acts (starling/act.hpp): the lease act/KEY excludes other acts, and a note in the record outlives
// a crash.
//
//   waiting ──lease──> beginning ──note written, record read──> running ──end written──> released
//                          └── the caller left: the note is        ├── lease lost: lease_lost
//                              removed again                       └── the caller left: unfinished
//
// The node stores only the lease. After a restart a client resumes its act, or ends it
// without resuming: the lease then shows whether the act still runs. A client can
// do both at another node.
//
// Invariants:
//   I1  The service writes the end of an act only while the act has its lease.
//   I2  While an end is in flight, the stream reports no loss: the response to the end decides.
//   I3  A caller that leaves before the act is acquired leaves no unfinished act behind.
//   I4  An act that a task step repeats ends without changes, if the first one has written its own.
//
// Not thread safe.
#pragma once

#include "node/calls/agreement.hpp"
#include "node/calls/locks.hpp"
#include "node/kit/position.hpp"
#include "node/kit/service.hpp"
#include "node/kit/step_context.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace starling::node {

class ActService final : public Service {
public:
    using Asks = std::tuple<ActAsk, ActEndAsk>;

    explicit ActService(const Cores& cores)
        : setup_(cores.setup),
          calls_(cores.calls),
          decisions_(cores.decisions),
          rules_(cores.rules),
          store_(cores.store),
          causes_(cores.causes),
          step_ids_(cores.step_ids),
          position_(cores.store) {}

    void on(CallId call, const ActAsk& ask, const Turn& turn);
    void on(CallId call, const ActEndAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    using Name = std::pair<std::string, std::string>;  // the key, and the id of the act
    enum class Stage : std::uint8_t { waiting, beginning, running };

    struct Section {
        ActOptions options;
        std::optional<CallId> caller;  // empty once the stream has ended
        CallId hold{};                 // of the lease
        Stage stage = Stage::waiting;
        std::uint64_t fence = 0;
        Duration until{};  // by the boot-time clock; zero once the lease is lost
        std::uint32_t ends_in_flight = 0;
        bool may_have_ended = false;         // the outcome of an end is unknown
        std::vector<crdt::Dot> lacked{};     // the last writer had seen these, and this node not
        std::string begun{};                 // the version of the key that has the note of this act
        StepId step = 0;                     // the cause of the calls that are made during it
        std::vector<std::uint64_t> marks{};  // node/kit/act_marks.hpp
    };

    // An act that stopped running without an end.
    struct Lost {
        Name name;
        bool may_have_ended = false;
    };

    struct Ending {
        CallId caller;
        ActEndAsk ask;
        WriteOptions options{};
        std::uint64_t fence = 0;      // 0: the act has no lease
        bool is_counted = false;      // in Section::ends_in_flight
        bool may_have_moved = false;  // its client may have begun the act at another node
        std::optional<StepContext> step{};
        std::string write_id{};          // derived from the step or the chosen id
        std::optional<Error> refusal{};  // the act ends without its changes, and gets this

        [[nodiscard]] Name name() const { return {ask.key, ask.id}; }
    };

    // The client has reconnected before this node noticed that its old stream is gone.
    void replace_caller(const Name& name, CallId call, const Turn& turn);
    void report_renewal(const Name& name, const Section& act, const Turn& turn) const;
    void on_lease(const Name& name, const Result<LeaseAnswer>& answer, const Turn& turn);
    void begin(const Name& name, Section& act, const Turn& turn);
    void on_begun(const Name& name, const Result<Written>& written, const Result<EntryPage>& page,
                  const Turn& turn);
    // Records what the act has read. Returns the cause of the calls that are made during it.
    std::string record_read(Section& act, const Entry& entry, const Turn& turn);
    // Removes the note of an act that its caller never acquired, then closes the act.
    void withdraw(const Name& name);
    // Sends the last item of the stream.
    template <class Body>
    void finish_stream(Section& act, const Body& body, const Turn& turn);
    void lose(const Name& name, const Turn& turn);
    void release(const Name& name, const Turn& turn);
    // Releases the lease and forgets the act.
    void close(const Name& name);
    void close_unfinished(const Name& name);

    void check_lease(const Ending& ending);
    // Gives the changes their id, and writes them unless a receipt of their step prevents it.
    void identify_and_write(Ending ending, const Turn& turn);
    void end_after_hold(const Ending& ending, const std::optional<Error>& error, const Turn& turn);
    void end(Ending ending, const Turn& turn);
    void write_end(const Ending& ending);
    [[nodiscard]] bool repeats_earlier_act(const Name& name, const Result<Written>& written) const;
    void on_end_written(const Ending& ending, Result<Written> written, const Turn& turn);

    const Setup& setup_;
    ServiceCalls& calls_;
    DecisionMetrics& decisions_;
    const StandingRules& rules_;
    crdt::Store& store_;
    CauseLog& causes_;
    StepIds& step_ids_;
    Position position_;
    std::map<Name, Section> acts_;
    std::map<CallId, Name> streams_;
    // The release of a lease may be delayed, so the lease alone does not show that an act is lost.
    std::deque<Lost> lost_;
};

}  // namespace starling::node
