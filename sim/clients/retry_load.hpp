// A consumer group whose handlers fail, hang and wait, with batches, ordered or not.
//
//   poison    always fails            flaky    asks for three retries, and then fails once
//   hanging   ignores one timeout for a while       blocked   its subject waits for half the run
//
// The seed chooses the batch size, the ordering and the number of consumers. All subjects share
// one partition, so that the others have to pass the blocked one.
//
// Invariants:
//   only_the_guilty_are_dead   an event is dead-lettered for failing only after `max_attempts`
//                              deliveries of it alone have failed
//   runs_do_not_overlap        a consumer gets no event of a subject while its handler for that
//                              subject still runs, even after a timeout
//   events_are_handled         each acknowledged event was handled or is listed as a dead letter,
//                              if there was time for it after the last fault
//
// Not thread safe.
#pragma once

#include "node/calls/groups.hpp"
#include "sim/clients/paced_load.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

class RetryLoad final : public PacedLoad {
public:
    RetryLoad(const LoadSetup& setup, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

private:
    struct Fate {
        Duration at{};
        std::string version;  // empty: the publication was not acknowledged
        std::uint32_t deliveries = 0;
        std::uint32_t blamed = 0;  // deliveries alone, less those that surely did not fail
        bool is_handled = false;
        std::optional<std::string> dead;  // the reason
    };

    struct Run {
        WorkReport report;
        std::vector<std::uint64_t> events;
        std::set<std::string> subjects;
        bool hangs = false;  // until it gets a stop notice
    };

    using RunKey = std::pair<std::uint32_t, std::string>;  // host and delivery

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;
    [[nodiscard]] std::optional<Duration> next_timer() const override;

    void publish(std::uint64_t number, Duration now);
    void on_work(std::uint32_t host, const GroupWork& work, Duration now);
    void decide(Run& run, const CloudEvent& event, Duration now);
    void end(const RunKey& key);
    void list_dead(std::uint32_t host, const std::string& after);

    GroupOptions options_;
    std::uint32_t consumers_ = 0;
    std::vector<std::string> subjects_;  // the first is blocked
    Duration unblocked_at_{};
    std::optional<Duration> looks_;  // for consumers that are missing
    std::map<std::uint32_t, CallId> members_;
    std::map<std::uint64_t, Fate> fates_;  // by number
    std::map<CallKey, std::uint64_t> publishing_;
    std::map<RunKey, Run> runs_;
    std::multimap<Duration, RunKey> ends_;
    std::map<CallKey, std::uint64_t> excusing_;  // retries of one event
    std::set<CallKey> listing_;
    bool has_listed_ = false;
    std::uint64_t draws_ = 0;
};

}  // namespace starling::sim
