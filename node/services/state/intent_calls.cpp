#include "node/services/state/intent_calls.hpp"

#include "quorum/names.hpp"

#include <algorithm>

namespace starling::node {

void IntentCalls::ask(Changes changes, BootTime deadline, Ended then, const Turn& turn) {
    const auto all = std::make_shared<Gathering>(
        Gathering{Ends(changes.size()), changes.size(), std::move(then)});
    std::size_t place = 0;
    for (auto& [name, change] : changes) {
        const CallId call = calls_.next_id();
        asked_.try_emplace(call, all, place++);
        quorum_.transact({call, name, deadline}, std::move(change), turn.now, turn.out);
    }
}

void IntentCalls::when(Test test, BootTime deadline, Then then) {
    waits_.push_back({std::move(test), deadline, std::move(then)});
    tests_at_ = {};
}

void IntentCalls::on_tick(const Turn& turn) {
    for (quorum::CallEnded& ended : quorum_.take_transacts()) {
        const auto asked = asked_.extract(ended.call);
        const auto& [all, place] = asked.mapped();
        all->ends[place] = std::move(ended);
        if (--all->left == 0) all->then(all->ends, turn);
    }
    // A continuation may satisfy a test that comes before it.
    for (bool has_ended = true; std::exchange(has_ended, false);) {
        tests_at_ = turn.now.boot_time + tested_every;
        for (auto wait = waits_.begin(); wait != waits_.end();) {
            const bool holds = wait->test(turn);
            if (!holds && turn.now.boot_time < wait->deadline) {
                tests_at_ = std::min(tests_at_, wait->deadline);
                ++wait;
                continue;
            }
            wait->then(holds, turn);
            wait = waits_.erase(wait);
            has_ended = true;
        }
    }
}

std::optional<BootTime> IntentCalls::next_deadline() const {
    if (quorum_.has_transacts()) return BootTime{};
    return waits_.empty() ? std::nullopt : std::optional(tests_at_);
}

bool IntentCalls::are_applied(const Ends& ends) {
    return std::ranges::all_of(ends, [](const quorum::CallEnded& each) {
        return each.outcome == quorum::Outcome::applied;
    });
}

const quorum::Intent* IntentCalls::intent_here(const std::string& key) const {
    const quorum::Acceptor* acceptor = quorum_.registers().acceptor();
    return acceptor == nullptr ? nullptr : acceptor->intent_under(quorum::plain_name(key));
}

}  // namespace starling::node
