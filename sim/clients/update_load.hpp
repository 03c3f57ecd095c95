// Agents at several hosts that update, patch and delete one shared key at once. Each operation of
// the load takes a new key, and changes it for a few seconds. sim/checks/change_account.hpp has the
// shapes of the keys, and the invariants, which are checked at every node.
//
//      list     three rounds of three updates, which are retried after a conflict
//      map      set ──> three rounds of three patches
//      record   set ──> a delete, and a write that requires the set's version ──> perhaps an update
//      counter  three rounds of additions, two of them around a delete
//
// Invariant:
//   counters_agree  every node shows the same sum, even if a clone excuses that sum
//
// Each change first reads its key at its host. A host that will be removed or retired takes no
// part, because it may have the only copy of a write.
//
// Not thread safe.
#pragma once

#include "node/calls/state.hpp"
#include "sim/checks/change_account.hpp"
#include "sim/clients/paced_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

class UpdateLoad final : public PacedLoad {
public:
    UpdateLoad(const LoadSetup& setup, const Plan& plan, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

private:
    struct Sent {
        SentChange change;
        std::string version{};  // empty unless it was acknowledged
    };

    struct Key {
        std::string name;
        KeyShape shape{};
        KeyType type{};
        std::string base{};                    // the version of the first set
        std::map<std::uint32_t, Sent> sent{};  // by number
    };

    // One change of a key.
    struct Job {
        Key* key = nullptr;
        std::uint32_t number = 0;
        std::uint32_t host = 0;
        Duration began{};
    };

    struct Replica {
        std::map<std::string, ShownKey> keys;
        int whole_listings = 0;
    };

    using Step = void (UpdateLoad::*)(const Job& job, const Entry& entry, Duration now);

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;

    [[nodiscard]] std::optional<Duration> next_timer() const override { return first_of(timers_); }

    template <class Ask, class Then>
    bool ask(std::uint32_t host, const Ask& request, Then then);
    [[nodiscard]] std::uint32_t any_host();
    void begin(std::uint64_t number, Duration now);
    void set_base(Key& key, Value value);
    void plan_rounds(Key& key, Step step, Duration now);
    void plan_race(Key& key, Duration now);
    void plan_step(Key& key, std::uint32_t number, Step step, Duration at);
    void read(const Job& job, Step step);

    void update(const Job& job, const Entry& entry, Duration now);
    void patch(const Job& job, const Entry& entry, Duration now);
    void delete_record(const Job& job, const Entry& entry, Duration now);
    void write_record(const Job& job, const Entry& entry, Duration now);
    void rewrite_record(const Job& job, const Entry& entry, Duration now);
    void count(const Job& job, const Entry& entry, Duration now);
    void send(const Job& job, const node::WriteAsk& request, SentChange change, Duration now);

    void list_keys(std::uint32_t host, const std::string& after);
    void list_conflicts(std::uint32_t host, const std::string& after);
    [[nodiscard]] ChangedKey account_of(const Key& key) const;

    Rng rng_;
    std::vector<std::uint32_t> hosts_;      // that take part
    std::map<Duration, Duration> unquiet_;  // from, and until the mesh has recovered
    std::optional<Fault> clone_;            // the restore_disk of a disk that returns
    std::multimap<Duration, std::function<void(Duration now)>> timers_;
    std::map<CallKey, std::function<void(ByteView body, Duration now)>> calls_;
    std::map<std::string, Key> keys_;
    std::map<std::uint32_t, Replica> replicas_;
};

}  // namespace starling::sim
