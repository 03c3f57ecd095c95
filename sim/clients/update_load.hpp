// Agents at several hosts update one shared key at once. Each appends a number of its own to the
// key's list, with `if_version`, and tries again after a conflict. Each key gets a few updates.
//
// Invariants:
//   updates_are_kept    every acknowledged number is in the final value, or in a listed conflict
//   updates_are_atomic  in a run without faults or loss, it is in the final value
//
// Not thread safe.
#pragma once

#include "node/calls/state.hpp"
#include "sim/clients/paced_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

namespace starling::sim {

class UpdateLoad final : public PacedLoad {
public:
    UpdateLoad(const LoadSetup& setup, const Plan& plan, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;

    void on_crash(std::uint32_t host) override { drop_calls(calls_, host); }

    void conclude(Duration now) override;

private:
    struct Update {
        std::uint32_t host = 0;
        std::string key;
        std::int64_t number = 0;
        Duration began{};
    };

    struct Key {
        std::map<std::int64_t, std::string> versions;  // of the acknowledged numbers
        std::set<Bytes> in_value;                      // at the survey
        std::set<Bytes> listed;
        int looks = 0;
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;

    template <class Ask, class Then>
    void ask(std::uint32_t host, const Ask& request, Then then);
    void read(const Update& update);
    void write(const Update& update, const EntryPage& page, Duration now);

    Rng rng_;
    bool is_calm_;
    std::int64_t last_number_ = 0;
    std::map<CallKey, std::function<void(ByteView body, Duration now)>> calls_;
    std::map<std::string, Key> keys_;
};

}  // namespace starling::sim
