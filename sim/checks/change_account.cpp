#include "sim/checks/change_account.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

constexpr const char* updates_are_kept = "updates_are_kept";
constexpr const char* updates_are_atomic = "updates_are_atomic";
constexpr const char* patches_take_effect = "patches_take_effect";
constexpr const char* deletes_take_effect = "deletes_take_effect";
constexpr const char* unseen_writes_survive = "unseen_writes_survive";

struct ChangeJudge {
    const ChangedKey& key;
    const ShownKey& shown;
    std::uint32_t host;
    Duration now;
    Findings& findings;

    void require(const char* invariant, bool holds, const std::string& otherwise) const {
        findings.looked(invariant);
        if (!holds) findings.violated(invariant, {now, host, key.name + ' ' + otherwise});
    }

    [[nodiscard]] bool shows(const std::string& field) const {
        return std::ranges::any_of(shown.values,
                                   [&](const Value& value) { return !value[field].is_null(); });
    }

    [[nodiscard]] bool is_unseen(const SentChange& write) const {
        return std::ranges::all_of(key.changes, [&](const SentChange& each) {
            return !each.is_delete || each.saw_only_base || each.ended < write.began;
        });
    }

    [[nodiscard]] bool has_late_write() const {
        return std::ranges::any_of(key.changes, [](const SentChange& each) {
            return each.is_set_aside && !each.is_delete;
        });
    }

    void check_update(const SentChange& update) const {
        const auto has_it = [&](const Value& value) {
            const auto* sold = value["sold"].as<Value::List>();
            return sold != nullptr &&
                   std::ranges::count(*sold, Value(std::int64_t{update.number})) > 0;
        };
        const std::string lack = "lacks update " + std::to_string(update.number);
        const bool is_shown = !shown.values.empty() && has_it(shown.values.front());
        if (key.is_calm) require(updates_are_atomic, is_shown, lack);
        require(updates_are_kept,
                is_shown || std::ranges::any_of(shown.listed, has_it, &Rival::value), lack);
    }

    void check_patch(const SentChange& patch) const {
        const Value map = shown.values.empty() ? Value() : shown.values.front();
        const Value& robot = map["robots"][robot_field(patch.number)];
        require(
            patches_take_effect,
            !robot[done_field(patch.number)].is_null() && robot[todo_field(patch.number)].is_null(),
            "lacks patch " + std::to_string(patch.number));
    }

    void check_record(const SentChange& change) const {
        if (change.is_delete) {
            if (has_late_write()) return;
            require(deletes_take_effect,
                    shown.values.empty() || std::ranges::any_of(shown.listed, &Rival::deleted),
                    "outlived a delete that is not listed");
            require(deletes_take_effect, !shows(todo_field(0)), "shows a deleted field");
        } else if (is_unseen(change)) {
            require(unseen_writes_survive, shows(done_field(change.number)),
                    "lacks write " + std::to_string(change.number));
        }
    }

    void check_counter(const SentChange& change) const {
        if (change.is_delete) {
            if (has_late_write()) return;
            require(deletes_take_effect, (shown.sum & change.seen_sum) == 0,
                    "has an addition that a delete had seen");
        } else if (is_unseen(change)) {
            require(unseen_writes_survive, (shown.sum & amount_of_addition(change.number)) != 0,
                    "lacks addition " + std::to_string(change.number));
        }
    }

    void check_witness() const {
        std::int64_t unseen = 0;
        for (const Value& element : shown.values) {
            if (const auto* amount = element.as<std::int64_t>()) unseen += *amount;
        }
        const std::string sums = "is " + std::to_string(shown.sum) +
                                 ", but the unseen additions make " + std::to_string(unseen);
        require(unseen_writes_survive, (unseen & ~shown.sum) == 0, sums);
        if (!has_late_write()) require(deletes_take_effect, (shown.sum & ~unseen) == 0, sums);
        require(unseen_writes_survive, shown.listed.empty(), "is listed as a conflict");
    }
};

}  // namespace

std::string robot_field(std::uint32_t number) {
    return "r" + std::to_string(number % 3);
}

std::string todo_field(std::uint32_t number) {
    return "todo" + std::to_string(number);
}

std::string done_field(std::uint32_t number) {
    return "done" + std::to_string(number);
}

void expect_changes(Findings& findings) {
    for (const char* each : {updates_are_kept, updates_are_atomic, patches_take_effect,
                             deletes_take_effect, unseen_writes_survive}) {
        findings.expect(each);
    }
}

void check_changes(const ChangedKey& key, const ShownKey& shown, std::uint32_t host, Duration now,
                   Findings& findings) {
    const ChangeJudge judge{key, shown, host, now, findings};
    if (key.shape == KeyShape::counter) judge.check_witness();
    for (const SentChange& change : key.changes) {
        if (!change.must_be_kept) continue;
        if (key.shape == KeyShape::list) judge.check_update(change);
        if (key.shape == KeyShape::map) judge.check_patch(change);
        if (key.shape == KeyShape::record) judge.check_record(change);
        if (key.shape == KeyShape::counter) judge.check_counter(change);
    }
}

}  // namespace starling::sim
