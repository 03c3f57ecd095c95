// Clients that write shared and strict keys with a ttl. Around the deadline of every second value,
// a client at any node overwrites it with a value that outlasts the run.
//
// Invariants, at the end of a run:
//   expiry_spares_later_writes  every node has a key whose lasting value was acknowledged
//   expired_values_are_hidden   no node shows a value whose deadline has passed on its own clock
//   expired_values_are_removed  no node shows a shared value that expired long ago on its writer's
//                               clock, however slow its own clock is
//   replicas_agree_on_expiry    a value that has expired on no clock is on all nodes or on none
//
// Strict keys need a policy, so they are left out if another client of the plan replaces the
// policy. Not thread safe.
#pragma once

#include "node/calls/state.hpp"
#include "sim/clients/paced_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::sim {

class ExpiryLoad final : public PacedLoad {
public:
    ExpiryLoad(const LoadSetup& setup, const Plan& plan, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

private:
    struct Write {
        std::uint32_t host = 0;
        WriteStep step;  // its value is the number of the host
        bool lasts = false;
        std::optional<Duration> overwritten_after{};
        std::optional<std::string> version{};  // once acknowledged
    };

    // A node's listing, taken at some time between two readings of its wall clock.
    struct Replica {
        CallId call;
        std::uint64_t asked_ms = 0;
        std::uint64_t answered_ms = 0;
        bool whole = false;
        std::map<std::string, Entry> entries{};
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;

    [[nodiscard]] std::optional<Duration> next_timer() const override { return first_of(due_); }

    [[nodiscard]] std::uint32_t any_writer(Duration now);
    void begin(std::uint64_t number, Duration now);
    void start(Write write);
    void send(std::size_t write);
    void on_probed(std::size_t write, const Result<EntryPage>& page);
    void on_written(std::size_t number, const Result<Written>& written, Duration now);
    void list(std::uint32_t host, const std::string& after);
    void check_entry(std::uint32_t host, const Entry& entry, std::uint64_t latest_ms, Duration now);

    Rng rng_;
    bool has_strict_keys_;
    bool has_policy_ = false;
    std::vector<Write> writes_;
    std::map<CallKey, std::size_t> probing_;  // whether the node knows that the key is strict
    std::map<CallKey, std::size_t> writing_;
    std::multimap<Duration, std::string> due_;  // keys to overwrite
    std::map<std::uint32_t, Replica> replicas_;
};

}  // namespace starling::sim
