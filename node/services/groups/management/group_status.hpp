// Tells programs how far the consumer groups are, and which events they rejected.
//
//   call ──its turn──> the log, a page at a time (group_survey.hpp) ──> answer
//
// Invariants:
//   I1  One survey reads at a time.
//   I2  A survey of lags begins at the first event that the last one found open, unless a group
//       began, was reset or got events back since.  So metrics of groups that keep up cost little.
//   I3  An event is at least as old as its stay in this log, even if its time is in the future.
//   I4  A survey reads only the ranges for which an event summary does not give its result.
//
// Not thread safe.
#pragma once

#include "node/calls/groups.hpp"
#include "node/kit/service.hpp"
#include "node/services/groups/management/group_survey.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <tuple>

namespace starling::node {

class SurveyService final : public Service {
public:
    using Asks = std::tuple<GroupsAsk, DeadEventsAsk>;

    explicit SurveyService(const Cores& cores)
        : store_(cores.store),
          departed_(cores.departed),
          gossip_(cores.gossip),
          rules_(cores.rules),
          blobs_(cores.blobs),
          hooks_(cores.hooks) {}

    void on(CallId call, const GroupsAsk& ask, const Turn& turn);
    void on(CallId call, const DeadEventsAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;
    void on_tick(const Turn& turn) override;
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                    const Turn& turn) override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::store; }

private:
    struct Asked {
        CallId call;
        std::uint64_t next = 0;              // event
        std::optional<RejectedPage> dead{};  // nothing: it asks for lags
    };

    struct Reading {
        Asked asked;
        GroupSurvey survey;
        std::uint64_t end = 0;
        std::uint64_t first_open = 0;
        std::size_t bytes = 0;    // of the dead letters
        std::uint64_t until = 0;  // the end of the read that is under way
    };

    void begin(const Turn& turn);
    void go_on(const Turn& turn);
    [[nodiscard]] bool pass(const EventSummary& summary, Moment now);
    [[nodiscard]] GroupSurvey::Wait wait_of(const std::string& type, std::uint64_t number,
                                            std::uint64_t published_ms, Moment now) const;
    void look(std::uint64_t number, const crdt::StoredEvent& event, Moment now);

    crdt::Store& store_;
    DepartedFloors& departed_;
    const gossip::Gossip& gossip_;
    const StandingRules& rules_;
    const Blobs& blobs_;
    const WriteHooks& hooks_;
    EventSummaries summaries_;
    std::deque<Asked> asked_;
    std::optional<Reading> reading_;
    std::uint64_t imprint_ = 0;  // I2: of the last survey
    std::uint64_t first_open_ = 0;
    std::map<std::uint64_t, BootTime> arrivals_;  // I3: by when the log had reached each end
};

}  // namespace starling::node
