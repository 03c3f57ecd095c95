#include "node/services/builds/held_calls.hpp"

#include "auction/steps/call_pattern.hpp"
#include "base/characters.hpp"
#include "node/services/tasks/declarations.hpp"
#include "node/services/tasks/divergence.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace starling::node {
namespace {

using auction::CallPattern;
using auction::label_of_call;
using auction::pattern_for_call;
using auction::Takeover;
using CallNames = std::vector<std::string>;

constexpr std::size_t listed_options_bytes = 400;       // a longer list of names becomes a star
constexpr std::string_view shared_prefix = "shared: ";  // of HeldCall::differs

std::string call_in_words(const std::string& name) {
    return '\'' + printable(shortened(name, 60)) + '\'';
}

std::string options_for(std::string_view option, const CallNames& names) {
    std::string text;
    for (const std::string& name : names)
        text += ' ' + std::string(option) + ' ' + shell_word(pattern_for_call(name));
    return text.size() > listed_options_bytes ? std::string(option) + " '*'" : text.substr(1);
}

std::optional<Error> fault_in_held(const HeldCalls& held) {
    constexpr auto kinds = std::to_array<std::string_view>(
        {"step", "sleep", "event", "human", "subtask", "lock", "reservation", "vote"});
    const auto is_name = [](const std::string& name) {
        return !name.empty() && name.size() <= limits::name_bytes;
    };
    const auto is_call = [&](const HeldCall& call) {
        return is_name(call.name) && std::ranges::count(kinds, call.kind) > 0;
    };
    if (std::ranges::all_of(held.unreached, is_name) && std::ranges::all_of(held.calls, is_call))
        return std::nullopt;
    return Error{ErrorCode::invalid, "step_malformed", "a held call has an invalid name or kind",
                 "use names of 1 to 256 bytes, and the kinds of steps and waits", Changed::no};
}

class HeldRun {
public:
    HeldRun(Takeover& takeover, const TaskId& task, const HeldCalls& held)
        : takeover_(takeover), task_(task), held_(held) {}

    [[nodiscard]] AdmitReport decide() {
        for (const HeldCall& call : held_.calls) {
            if (takeover_.is_exact() && !call.differs.empty()) {
                decide_unfit(call);
            } else if (may_begin(call)) {
                report_.admitted.push_back({call.name, call.name});
                if (is_declared(takeover_.patterns.add, call.name))
                    takeover_.kinds.emplace(call.name, call.kind);
            }
        }
        const bool is_stuck = report_.admitted.empty() && !report_.stop && held_.settled;
        if (!is_stuck || !takeover_.is_exact() || held_.unreached.empty()) return report_;
        pair_with_records();  // I2
        if (report_.admitted.empty() && !report_.stop) stop_before_records();
        return report_;
    }

private:
    [[nodiscard]] bool is_declared(const CallNames& patterns, const std::string& name) const {
        if (patterns.empty()) return false;
        const CallNames names = names_of_call(takeover_, name);
        return std::ranges::any_of(patterns, [&](const std::string& text) {
            const CallPattern pattern(text);
            return std::ranges::any_of(names,
                                       [&](const auto& each) { return pattern.covers(each); });
        });
    }

    [[nodiscard]] std::string kind_of(const std::string& recorded) const {
        const auto known = takeover_.kinds.find(recorded);
        return known == takeover_.kinds.end() ? std::string() : known->second;
    }

    [[nodiscard]] std::string command(const std::string& options, const std::string& when) const {
        const WorkerCode& owner = takeover_.owner;
        const bool is_other_agent = !owner.build.empty() && owner.agent != takeover_.worker.agent;
        const std::string to = is_other_agent ? " --to " + shell_word(takeover_.worker.build) : "";
        return accept_command(task_.hex(), options + to, when);
    }

    [[nodiscard]] std::string rename_command(const std::string& record,
                                             const HeldCall& call) const {
        const std::string names = pattern_for_call(record) + '=' +
                                  pattern_for_call(names_of_call(takeover_, call.name).back());
        return command("--rename " + shell_word(names),
                       "if it is " + call_in_words(record) + " under a new name");
    }

    [[nodiscard]] bool may_begin(const HeldCall& call) const {
        const bool replaces = call.name.find("/changed-") != std::string::npos &&
                              names_of_call(takeover_, call.name).size() > 1;
        return !takeover_.is_exact() || held_.unreached.empty() || replaces ||
               takeover_.kinds.contains(call.name) || is_call_of_client(call.name, call.kind) ||
               is_declared(takeover_.patterns.add, call.name);
    }

    void admit_as(const HeldCall& call, const std::string& recorded) {
        redirect_call(takeover_, call.name, recorded);
        report_.admitted.push_back({call.name, recorded});
    }

    // Two calls of the handler have come to one record, through a rename or a pairing.
    void stop_at_shared(const HeldCall& call) {
        const CallNames names = names_of_call(takeover_, call.name);
        std::string next;
        for (const std::string& name : names) {
            CallNames others = names;
            std::erase(others, name);
            std::string options = "--rename " + shell_word(pattern_for_call(call.name) + '=' +
                                                           pattern_for_call(name));
            if (!others.empty()) options += ' ' + options_for("--add", others);
            if (!next.empty()) next += '\n';
            next += command(options, "if the record is that of " + call_in_words(name));
        }
        report_.stop = {.reason = call.differs.substr(shared_prefix.size()),
                        .call = call.name,
                        .recorded = {call.name},
                        .next = std::move(next)};
    }

    // The outcome of another kind, type or lock is of no use to the call.
    void decide_unfit(const HeldCall& call) {
        if (call.differs.starts_with(shared_prefix)) return stop_at_shared(call);
        const bool may_reuse = kind_of(call.name) == call.kind && call.kind != "lock" &&
                               !call.differs.starts_with("type:");
        const std::optional<bool> reuses = takeover_.reuses_writes(call.name);
        if (reuses == false) return admit_as(call, replacing_name(takeover_, call.name));
        if (reuses && may_reuse) return report_.admitted.push_back({call.name, call.name});
        if (report_.stop) return;
        std::string next = command(options_for("--drop", {call.name}), "to make the call again");
        if (may_reuse)
            next += '\n' + command(options_for("--reuse", {call.name}), "to use the old outcome");
        report_.stop = {
            .reason = call_in_words(call.name) + " does not fit its record: " + call.differs,
            .call = call.name,
            .recorded = {call.name},
            .next = std::move(next)};
    }

    // The first record of the call's kind, and of its label if there is one.
    [[nodiscard]] CallNames::const_iterator closest(const CallNames& records,
                                                    const HeldCall& call) const {
        const auto has_kind = [&](const std::string& name) { return kind_of(name) == call.kind; };
        const auto alike = std::ranges::find_if(records, [&](const std::string& name) {
            return has_kind(name) && label_of_call(name) == label_of_call(call.name);
        });
        return alike != records.end() ? alike : std::ranges::find_if(records, has_kind);
    }

    void pair_with_records() {
        const CallNames& patterns = takeover_.patterns.reuse;
        CallNames marked = held_.unreached;
        std::erase_if(marked,
                      [&](const std::string& name) { return !is_declared(patterns, name); });
        for (const HeldCall& call : held_.calls) {
            const auto record = closest(marked, call);
            if (record == marked.end()) continue;
            const bool are_unnamed =
                !label_of_call(call.name).empty() && !label_of_call(*record).empty();
            // Any other call may be an added one, and the renamed call would then run again.
            if (!are_unnamed && !is_declared(patterns, call.name)) continue;
            if (call.key_read) {
                report_.stop = {.reason = "the handler has read the step key of " +
                                          call_in_words(call.name) +
                                          " before it was known to reuse " + call_in_words(*record),
                                .call = call.name,
                                .recorded = {*record},
                                .next = rename_command(*record, call)};
                return;
            }
            admit_as(call, *record);
            marked.erase(record);
        }
    }

    void stop_before_records() {
        const CallNames& unreached = held_.unreached;
        const std::string more = std::to_string(unreached.size() - 1);
        const std::string records = "the recorded " + call_in_words(unreached.front()) +
                                    (unreached.size() == 1 ? "" : " and " + more + " more");
        const std::string drop = command(options_for("--drop", unreached),
                                         "if the code no longer needs what is unreached");
        Divergence& stop = report_.stop.emplace(Divergence{.recorded = unreached});
        if (held_.calls.empty()) {
            stop.reason = "the handler has returned without reaching " + records;
            stop.next = drop;
            return;
        }
        const HeldCall& call = held_.calls.front();
        CallNames added;
        for (const HeldCall& each : held_.calls) added.push_back(each.name);
        stop.reason = "the new " + call_in_words(call.name) + " comes before " + records;
        stop.call = call.name;
        stop.next = command(options_for("--add", added), "if it is an added call") + '\n';
        if (const auto record = closest(unreached, call); record != unreached.end())
            stop.next += rename_command(*record, call) + '\n';
        stop.next += drop;
    }

    Takeover& takeover_;
    const TaskId& task_;
    const HeldCalls& held_;
    AdmitReport report_{.counts = true};
};

}  // namespace

Result<AdmitReport> admit_held(Takeover& takeover, const TaskId& task, const HeldCalls& held) {
    if (auto fault = fault_in_held(held)) return tl::unexpected(std::move(*fault));
    AdmitReport report = HeldRun(takeover, task, held).decide();
    if (!report.stop) return report;
    report.admitted.clear();
    report.stop->build = takeover.worker.build;
    report.stop = trimmed_divergence(std::move(*report.stop));
    return report;
}

}  // namespace starling::node
