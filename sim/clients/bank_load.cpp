#include "sim/clients/bank_load.hpp"

#include "node/calls/events.hpp"
#include "node/policy/policy.hpp"
#include "sim/world/voter_policy.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* transactions_serialize = "transactions_serialize";
constexpr const char* snapshots_are_whole = "snapshots_are_whole";
constexpr const char* events_follow_commits = "events_follow_commits";
constexpr const char* keys_come_free = "keys_come_free";
constexpr const char* transfer_type = "bank.moved";
constexpr std::uint64_t bank_pace_stream = 0x62616e00ULL << 32U;
constexpr std::uint64_t bank_choice_stream = 0x62616e01ULL << 32U;
constexpr Duration bank_settles = 8s;  // between its last operation and the lock of all keys

}  // namespace

BankLoad::BankLoad(const LoadSetup& setup, Findings& findings)
    : WorkerLoad(setup, findings, Pace(setup, bank_pace_stream),
                 Rng(setup.seed, bank_choice_stream), {}) {
    if (setup.rate == 0) return;
    expect({transactions_serialize, snapshots_are_whole, events_follow_commits, keys_come_free});
    for (std::uint64_t left = 2 + rng_.below(7); left > 0; --left) {
        keys_.push_back(std::string(bank_prefix) + std::to_string(keys_.size()));
    }
    after(setup.from / 2, [this] { apply_policy(); });
    after(std::max(setup.until, setup.healed_at) + bank_settles, [this] { lock_all(); });
}

// If the plan changes its voters, that policy has the same rule, and replaces this one.
void BankLoad::apply_policy() {
    WriteStep step = WriteStep::set(std::string(node::policy_key), bank_policy());
    step.if_version = "";
    ask(any_host(), node::WriteAsk{{step}}, [this](const Result<Written>& written) {
        if (!written && written.error().name != "conflict")
            after(200ms, [this] { apply_policy(); });
    });
}

// Operations come in bursts, so that they meet each other also on a fast network.
void BankLoad::add_task(std::uint64_t /*number*/) {
    for (std::uint64_t left = 1 + rng_.below(3); left > 0; --left) {
        const Duration spread = 1ms * (1U << rng_.below(8));
        after(rng_.between(Duration{}, spread), [this] {
            const std::uint32_t host = any_host();
            read_all(host, rng_.chance(1, 5),
                     [this, host](const Accounts& seen) { change(host, seen); });
        });
    }
}

BankLoad::Accounts BankLoad::accounts_in(const EntryPage& page) const {
    Accounts accounts(keys_.size());
    for (const Entry& entry : page.entries) {
        const Value value = entry.value();
        const auto key =
            static_cast<std::size_t>(std::ranges::find(keys_, entry.key) - keys_.begin());
        accounts.at(key) = {number_in(value["by"]), *value["balance"].as<std::int64_t>(),
                            entry.version};
    }
    return accounts;
}

void BankLoad::read_all(std::uint32_t host, bool latest,
                        const std::function<void(const Accounts&)>& then) {
    const auto on_read = [this, host, latest, then, began = now_](const Result<EntryPage>& page) {
        if (!page) return;
        const Accounts seen = accounts_in(*page);
        // A local snapshot may be stale, so it only proves that its writers have committed.
        SerialOperation read{.began = began};
        if (latest) read = {{}, {}, began, now_, SerialOperation::End::committed};
        std::int64_t total = 0;
        for (std::size_t key = 0; key < seen.size(); ++key) {
            total += seen[key].balance;
            read.reads[key] = seen[key].writer;
        }
        history_.push_back(std::move(read));
        findings_.looked(snapshots_are_whole);
        if (total != 0) {
            findings_.violated(snapshots_are_whole,
                               {now_, host, "the total is " + std::to_string(total)});
        }
        then(seen);
    };
    ask(host, node::GetManyAsk{keys_, latest}, on_read);
}

void BankLoad::read_one(std::size_t key) {
    ask(any_host(), node::LatestAsk{keys_[key], 4s},
        [this, key, began = now_](const Result<EntryPage>& page) {
            if (!page) return;
            history_.push_back({{{key, accounts_in(*page)[key].writer}},
                                {},
                                began,
                                now_,
                                SerialOperation::End::committed});
        });
}

void BankLoad::change(std::uint32_t host, const Accounts& seen) {
    const std::size_t index = history_.size();
    SerialOperation& operation = history_.emplace_back(SerialOperation{.began = now_});
    node::WriteAsk write{{}, {}, true};
    const auto add = [&](std::size_t key, std::optional<std::int64_t> amount) {
        const Value value = Value::Map{{"by", static_cast<std::int64_t>(index)},
                                       {"balance", seen[key].balance + amount.value_or(0)}};
        write.steps.push_back(amount ? WriteStep::set(keys_[key], value)
                                     : WriteStep::check(keys_[key]));
        write.steps.back().if_version = seen[key].version;
        operation.reads[key] = seen[key].writer;
        if (amount) operation.writes.insert(key);
    };
    const std::size_t first = rng_.below(keys_.size());
    const std::size_t second = (first + 1 + rng_.below(keys_.size() - 1)) % keys_.size();
    const std::uint64_t kind = rng_.below(4);
    const auto amount = static_cast<std::int64_t>(kind < 2 ? 0 : 1 + rng_.below(1000));
    add(first, -amount);
    if (kind == 0 && !seen[first].version.empty()) {  // the version shows that the key is strict
        write.is_transaction = false;
        host = any_host();  // which may lack the last transaction on the key
    } else {
        add(second, amount == 0 ? std::nullopt : std::optional(amount));
        if (rng_.chance(1, 2)) write.options.id = std::to_string(index);
        if (rng_.chance(1, 2)) write.options.waited = rng_.between(Duration{}, 1s);
    }
    if (kind == 3) {
        write.steps.push_back(
            WriteStep::publish({.type = transfer_type, .data = static_cast<std::int64_t>(index)}));
        publishers_.insert(index);
    }
    submit(host, index, write, 0);
}

void BankLoad::submit(std::uint32_t host, std::size_t index, const node::WriteAsk& write,
                      unsigned tries) {
    ++counts_.edits;
    ask(host, write, [=, this](const Result<Written>& written) {
        SerialOperation& operation = history_[index];
        ++(written ? counts_.answered : counts_.failed);
        if (written) {
            operation.end = SerialOperation::End::committed;
            operation.ended = now_;
            if (rng_.chance(1, 2)) read_one(*operation.writes.begin());
            return read_all(host, false, [](const Accounts&) {});
        }
        const Error& error = written.error();
        const bool is_certain = error.changed == Changed::no && error.name != "answer_malformed";
        // Under an id, a conflict also proves that no earlier try has committed.
        if (is_certain && (tries == 0 || error.name == "conflict")) {
            operation.end = SerialOperation::End::refused;
        } else if (!write.options.id.empty() && tries < 3 && now_ < setup_.until) {
            after(100ms, [=, this] { submit(any_host(), index, write, tries + 1); });
        }
    });
}

void BankLoad::lock_all() {
    node::WriteAsk all{{}, {.within = 10s}, true};
    for (const std::string& key : keys_) all.steps.push_back(WriteStep::check(key));
    const std::uint32_t host = any_host();
    ask(host, all, [this, host](const Result<Written>& written) {
        if (!written) return after(200ms, [this] { lock_all(); });
        has_locked_all_ = true;
        read_all(host, true, [this](const Accounts&) { has_read_last_ = !surveyed_; });
    });
}

void BankLoad::survey(Duration /*now*/, Clients& clients) {
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) list_events(host, {}, {});
}

void BankLoad::list_events(std::uint32_t host, const std::string& after,
                           std::multiset<std::size_t> found) {
    EventQuery query{.type = transfer_type, .after = after};
    if (after.empty()) query.since_ms = 0;
    ask(host, node::EventsAsk{query},
        [this, host, found = std::move(found)](const Result<EventPage>& page) {
            if (!page) return;
            std::multiset<std::size_t> all = found;
            for (const CloudEvent& event : page->events) all.insert(number_in(event.data));
            if (page->more) return list_events(host, page->last, std::move(all));
            events_[host] = std::move(all);
        });
}

void BankLoad::conclude(Duration now) {
    if (setup_.rate == 0) return;
    findings_.looked(transactions_serialize);
    if (const auto anomaly = anomaly_in(history_)) {
        findings_.violated(transactions_serialize, {now, 0, *anomaly});
    }
    if (std::max(setup_.until, setup_.healed_at) + 2 * bank_settles <= setup_.survey_at) {
        findings_.looked(keys_come_free);
        if (!has_locked_all_)
            findings_.violated(keys_come_free, {now, 0, "no transaction commits"});
    }
    if (!has_read_last_ || setup_.has_dropped_events()) return;
    const std::vector<bool> committed = committed_in(history_);
    for (const auto& [host, events] : events_) {
        for (const std::size_t index : publishers_) {
            findings_.looked(events_follow_commits);
            if (events.count(index) == (committed[index] ? 1U : 0U)) continue;
            findings_.violated(events_follow_commits,
                               {now, host,
                                "operation " + std::to_string(index) + " has " +
                                    std::to_string(events.count(index)) + " events"});
        }
    }
}

}  // namespace starling::sim
