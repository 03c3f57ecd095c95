#include "cli/task_steps/block_log.hpp"

#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace starling::cli {
namespace {

constexpr std::string_view reopened_infix = "/again-";

std::string name_of_opening(const std::string& name, std::size_t number) {
    return number == 0 ? name : fmt::format("{}{}{}", name, reopened_infix, number);
}

bool begins_block(const Value& step) {
    const std::string kind = text_at(step, "kind");
    return kind == "lock" || kind == "reservation";
}

}  // namespace

void BlockLog::start(const Value& task) {
    if (std::ranges::none_of(list_at(task, "steps"), begins_block)) return;
    for (const Value& step : list_at(task, "steps")) note_acquired(step);
    for (const Value& choice : list_at(at(task, "replay"), "choices")) {
        if (text_at(choice, "how") != "began") continue;
        log_.append(RunLog::kind_for("began", text_at(choice, "name")),
                    Value::Map{{"number", number_at(choice, "number")}});
    }
}

void BlockLog::note_acquired(const Value& step) {
    const std::string name = text_at(step, "name");
    if (!begins_block(step) || !details_of(name, 0).is_null()) return;
    log_.append(RunLog::kind_for("details", name), at(step, "details"));
    if (text_at(step, "kind") == "lock") log_.append("lock", Value::Map{{"name", name}});
}

void BlockLog::enter(const Value& step) {
    note_acquired(step);
    if (begins_block(step)) log_.append("entered", Value::Map{{"name", at(step, "name")}});
}

void BlockLog::leave(const std::string& name) {
    log_.append("left", name);
}

std::vector<std::string> BlockLog::open_blocks() {
    std::vector<std::string> names;
    for (const Value& each : log_.all("entered")) {
        if (!log_.has("left", at(each, "name"))) names.push_back(text_at(each, "name"));
    }
    return names;
}

Value BlockLog::details_of(const std::string& name, std::size_t number) {
    return log_.last(RunLog::kind_for("details", name_of_opening(name, number)));
}

std::int64_t BlockLog::began(const std::string& call) {
    const Value choice = log_.last(RunLog::kind_for("began", call));
    return choice.is_null() ? -1 : number_at(choice, "number");
}

std::size_t BlockLog::last_number(const std::string& name) {
    std::size_t number = 0;
    while (log_.has("released", name_of_opening(name, number)) &&
           !details_of(name, number + 1).is_null()) {
        ++number;
    }
    return number;
}

std::string BlockLog::last_opening(const std::string& name) {
    return name_of_opening(name, last_number(name));
}

void BlockLog::note_replayed(const std::string& call) {
    for (const std::string& name : open_blocks()) {
        const std::string kind = RunLog::kind_for("oldest", name);
        const Value oldest = log_.last(kind);
        const std::int64_t number = began(call);
        if (oldest.is_null() || number < number_at(oldest, "number")) {
            log_.append(kind, Value::Map{{"number", number}});
        }
    }
}

Value BlockLog::wait_before(const std::string& call) {
    for (const std::string& name : open_blocks()) {
        const std::size_t last = last_number(name);
        const std::string next = name_of_opening(name, last + 1);
        // The program ended the block while this call was open, so it belongs to another branch.
        const bool has_outlived_block = began(call) >= 0 && began(next) < 0 &&
                                        log_.last(RunLog::kind_for("earlier", call)).is_null();
        if (!log_.has("released", name_of_opening(name, last)) || has_outlived_block) continue;
        const Value held = details_of(name, 0);
        if (!at(held, "key").is_null()) {
            return Value::Map{{"name", next}, {"kind", "lock"}, {"key", at(held, "key")}};
        }
        const Value::Map wanted{{"limit", at(held, "limit")}, {"amount", at(held, "amount")}};
        Value::Map wait{{"name", next}, {"kind", "reservation"}, {"reservation", wanted}};
        if (!at(held, "timeout_ms").is_null()) wait["duration_ms"] = at(held, "timeout_ms");
        return wait;
    }
    return {};
}

Value BlockLog::interruption() {
    for (const std::string& name : open_blocks()) {
        const Value oldest = log_.last(RunLog::kind_for("oldest", name));
        if (oldest.is_null() || log_.has("released", last_opening(name))) continue;
        const auto tenure = [&](std::size_t n) { return text_at(details_of(name, n), "tenure"); };
        std::size_t first = last_number(name);
        while (first > 0 && tenure(first - 1) == tenure(first)) --first;
        const std::int64_t since = began(name_of_opening(name, first));
        if (first == 0 || (since >= 0 && number_at(oldest, "number") >= since)) continue;
        const std::string reason = fmt::format(
            "lock_interrupted: another task has held the lock '{}' since the earlier steps of its "
            "block; to repeat the block and all later steps, requeue it with --from-step {}",
            printable(text_at(details_of(name, 0), "key")), shell_word(name));
        return Value::Map{
            {"reason", reason}, {"retry", false}, {"step", name}, {"escaped", Value::List{name}}};
    }
    return {};
}

std::vector<HeldTaskLock> BlockLog::held_locks() {
    std::vector<HeldTaskLock> held;
    for (const Value& each : log_.all("lock")) {
        const std::string opening = text_at(each, "name");
        if (log_.has("released", opening) || log_.has("unlease", opening)) continue;
        const std::string first = opening.substr(0, opening.rfind(reopened_infix));
        held.push_back({last_opening(first) == opening ? first : opening, opening,
                        text_at(details_of(opening, 0), "key")});
    }
    return held;
}

}  // namespace starling::cli
