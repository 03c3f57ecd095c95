// Agents that act on two records (starling/state.hpp, WriteStep::begin), without the leases that
// keep them apart: so one often begins while another one is at work, as after a long cut.
//
//      begin ──> get: whose acts broke off? ──> end, with a field of its own
//                                          └──> one in four dies without a word
//
// Invariants:
//   broken_acts_are_told   an act that began, and whose end nobody asked for, is told to one that
//                          began later, or stands in the record in the end
//   acts_end_in_turn       an act does not end once another one began behind it
//
// Not thread safe.
#pragma once

#include "node/calls/state.hpp"
#include "sim/clients/paced_load.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace starling::sim {

class ActLoad final : public PacedLoad {
public:
    ActLoad(const LoadSetup& setup, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

private:
    enum class Deed : std::uint8_t { begin, look, end, last_look };

    struct Act {
        std::string key;
        Duration asked{};
        std::optional<Duration> began{};  // told by then
        bool has_asked_to_end = false;
    };

    struct Asked {
        Deed deed{};
        std::uint64_t number = 0;
        Duration at{};
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;

    void write(std::uint32_t host, WriteStep step, Asked asked);
    template <class Ask>
    void ask(std::uint32_t host, const Ask& request, Asked asked);
    void on_written(std::uint32_t host, const Asked& asked, const Result<Written>& answer,
                    Duration now);
    void on_ended(std::uint32_t host, const Asked& asked, Duration now);
    void learn(const EntryPage& page, const std::string& own);

    std::map<std::uint64_t, Act> acts_;
    std::set<std::string> told_;     // ids of acts that somebody read of
    std::set<std::string> crowded_;  // records that had more broken acts than they keep
    std::size_t looks_ = 0;          // of the end
    std::map<CallKey, Asked> waiting_;
};

}  // namespace starling::sim
