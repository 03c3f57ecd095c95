// Agents that write one key at several hosts at once, under a policy with a conflict ladder.
//
//   ladder/judged/N   the writers or the arbiter choose the union of all values; another agent may
//                     overwrite the key at the moment of that choice
//   ladder/asked/N    both pass; people then answer, resolve and overwrite at the same moment
//
// Invariants:
//   escalations_end_once       no two nodes ever show different ends of one escalation
//   escalations_agree          in the end every node shows the ends that any node showed
//   resolutions_lose_no_write  a judged key has every acknowledged write that no client replaced
//
// Not thread safe.
#pragma once

#include "features/consults/calls.hpp"
#include "features/ladder/calls.hpp"
#include "sim/clients/paced_load.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::sim {

class ConflictLoad final : public PacedLoad {
public:
    ConflictLoad(const LoadSetup& setup, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

private:
    using Then = std::function<void(ByteView body, Duration now)>;

    struct JudgedKey {
        std::map<std::string, std::string> versions;  // of acknowledged writes, by agent
        bool is_overwritten = false;
        std::set<Bytes> found;  // at the survey
        int looks = 0;
    };

    struct End {
        Bytes shown;
        Duration seen{};
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;

    [[nodiscard]] std::optional<Duration> next_timer() const override { return first_of(timers_); }

    // `then` gets each successful answer and its time.
    template <class Ask, class Use>
    bool ask(std::uint32_t host, const Ask& request, Use then);

    [[nodiscard]] std::uint32_t any_host();
    void round(Duration now);
    void serve(std::uint32_t host, const std::string& agent);
    void write(const std::string& key, const std::string& agent, bool is_blind);
    void choose(std::uint32_t host, const std::string& agent, const Consultation& request);
    void list(std::uint32_t host, EscalationQuery query, bool is_survey);
    void note(std::uint32_t host, const Escalation& escalation, Duration now);
    void intervene(const Escalation& escalation);

    Rng rng_;
    std::multimap<Duration, std::function<void(Duration now)>> timers_;
    std::map<CallKey, Then> calls_;
    std::set<std::pair<std::uint32_t, std::string>> serving_;  // host and agent
    bool has_policy_ = false;
    std::map<std::string, JudgedKey> judged_;
    std::map<std::string, End> ends_;                               // by the id of the escalation
    std::map<std::uint32_t, std::set<std::string>> surveyed_ends_;  // by host
    std::set<std::uint32_t> wholly_surveyed_;
};

}  // namespace starling::sim
