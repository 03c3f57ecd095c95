// Clients that move amounts between a few strict keys. Beside transfers, they write one key on the
// condition that another is unchanged (write skew), write single keys, and read snapshots.
//
// Invariants:
//   transactions_serialize  transactions, single writes and latest reads are strictly serializable
//   snapshots_are_whole     the balances in every snapshot add up to zero, also in a local one
//   events_follow_commits   a node has the event of a transfer once if it committed, and else not
//   keys_come_free          after the last fault, one transaction over all keys commits
//
// Not thread safe.
#pragma once

#include "node/calls/state.hpp"
#include "sim/checks/serial_history.hpp"
#include "sim/clients/worker_load.hpp"

#include <functional>
#include <map>
#include <string>
#include <vector>

namespace starling::sim {

class BankLoad final : public WorkerLoad {
public:
    BankLoad(const LoadSetup& setup, Findings& findings);

    void conclude(Duration now) override;

private:
    struct Account {
        std::size_t writer = 0;
        std::int64_t balance = 0;
        std::string version{};
    };

    using Accounts = std::vector<Account>;

    void add_task(std::uint64_t number) override;

    void on_news(std::uint32_t /*host*/, const node::AssignmentNews& /*news*/) override {}

    void drop_runs(std::uint32_t /*host*/) override {}

    void survey(Duration now, Clients& clients) override;

    void apply_policy();
    [[nodiscard]] Accounts accounts_in(const EntryPage& page) const;
    void read_all(std::uint32_t host, bool latest,
                  const std::function<void(const Accounts&)>& then);
    void read_one(std::size_t key);
    void change(std::uint32_t host, const Accounts& seen);
    void submit(std::uint32_t host, std::size_t index, const node::WriteAsk& write, unsigned tries);
    void lock_all();
    void list_events(std::uint32_t host, const std::string& after,
                     std::multiset<std::size_t> found);

    std::vector<std::string> keys_;
    std::vector<SerialOperation> history_{1};
    std::set<std::size_t> publishers_;
    std::map<std::uint32_t, std::multiset<std::size_t>> events_;  // by host
    bool has_locked_all_ = false;
    bool has_read_last_ = false;
};

}  // namespace starling::sim
