// Agents that act on a few records (starling/act.hpp).
//
//      acquired ──> works for a while ──> ends the act, with a field of its own
//          ├──> one in four dies
//          ├──> one in eight closes its stream, and then tries to end the act
//          └──> its node crashes: it resumes the act, or ends it without resuming
//
// An agent that learns that its act is lost tries to end it anyway. One agent in three writes the
// steps itself (WriteStep::begin), without a lease and on a record of their own. So one often
// begins while another is at work, as after a long partition.
//
// Invariants:
//   acts_are_exclusive       no two agents can be certain of an act on one record at the same time
//   acts_end_in_turn         an act does not end once another one began behind it
//   broken_acts_are_told     an act that began, and whose end nobody asked for, reaches one that
//                            began later, or stands in the record in the end
//   lost_acts_write_nothing  the field of an act that was reported lost is never written
//
// Not thread safe.
#pragma once

#include "node/calls/locks.hpp"
#include "sim/clients/lock_reliance.hpp"
#include "sim/clients/paced_load.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

class ActLoad final : public PacedLoad {
public:
    ActLoad(const LoadSetup& setup, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

private:
    enum class Deed : std::uint8_t { hold, begin, look, end, last_look };

    struct Act {
        std::string key;
        LockReliance reliance;
        bool has_lease = true;            // false: it writes the steps itself
        std::optional<Duration> began{};  // told by then
        std::optional<CallId> stream{};
        std::uint64_t fence = 0;
        bool has_asked_to_end = false;
        bool is_lost = false;  // the node knows that it must not write
    };

    struct Asked {
        Deed deed{};
        std::uint64_t number = 0;
        Duration at{};
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;

    [[nodiscard]] std::optional<Duration> next_timer() const override { return first_of(ends_); }

    template <class Ask>
    std::optional<CallId> ask(std::uint32_t host, const Ask& request, Asked asked);
    void hold(std::uint64_t number, Duration now);
    void write(std::uint32_t host, WriteStep step, Asked asked);
    void begin_work(std::uint64_t number, Duration now);
    void finish(std::uint64_t number, Duration now);
    void leave(Act& act);
    void on_item(std::uint64_t number, const Result<node::ActAnswer>& item, Duration now);
    void on_looked(const Asked& asked, const EntryPage& page, Duration now);
    void on_ended(const Asked& asked, const Result<Written>& answer, Duration now);
    void learn(const std::string& key, const std::vector<starling::Act>& acts,
               const std::string& own);

    std::map<std::uint64_t, Act> acts_;
    std::multimap<Duration, std::uint64_t> ends_;  // when an agent has done its work
    std::set<std::string> told_;                   // ids of acts that somebody read of
    std::set<std::string> crowded_;        // records that had more broken acts than they keep
    std::map<std::string, Value> finals_;  // the records in the end
    std::map<CallKey, Asked> waiting_;
};

}  // namespace starling::sim
