// The two ways in which a transaction waits: for several registers at once, and for a condition.
//
// Invariants:
//   I1  Each continuation runs once, in on_tick(), and at the latest at its deadline.
//
// Not thread safe.
#pragma once

#include "node/kit/service.hpp"
#include "quorum/quorum.hpp"

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class IntentCalls {
public:
    using Changes = std::vector<std::pair<std::string, quorum::Change>>;
    using Ends = std::vector<quorum::CallEnded>;  // in the order of the changes
    using Ended = std::function<void(const Ends& ends, const Turn& turn)>;
    using Test = std::function<bool(const Turn& turn)>;
    using Then = std::function<void(bool succeeded, const Turn& turn)>;

    static constexpr Duration tested_every = std::chrono::milliseconds{25};

    explicit IntentCalls(const Cores& cores) : quorum_(cores.quorum), calls_(cores.calls) {}

    // REQUIRES: there is at least one change.
    void ask(Changes changes, BootTime deadline, Ended then, const Turn& turn);

    // The test runs after every input of the node, and at least once in `tested_every`.
    void when(Test test, BootTime deadline, Then then);

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] static bool are_applied(const Ends& ends);

    // Null unless this node is a voter, and has accepted an intent for the key.
    [[nodiscard]] const quorum::Intent* intent_here(const std::string& key) const;

private:
    struct Gathering {
        Ends ends;
        std::size_t left = 0;
        Ended then;
    };

    struct Wait {
        Test test;
        BootTime deadline;
        Then then;
    };

    quorum::Quorum& quorum_;
    ServiceCalls& calls_;
    std::map<CallId, std::pair<std::shared_ptr<Gathering>, std::size_t>> asked_;
    std::list<Wait> waits_;
    BootTime tests_at_{};
};

}  // namespace starling::node
