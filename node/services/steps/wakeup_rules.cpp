#include "node/services/steps/wakeup_rules.hpp"

#include "auction/task/retry.hpp"
#include "base/blob_ref.hpp"
#include "base/value_codec.hpp"
#include "node/kit/public_values.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace starling::node {
namespace {

using auction::Ending;
using auction::Wakeup;

auction::Outcome ending_for(Ending ending, std::string reason) {
    return {ending, {}, auction::cut_text(std::move(reason)), {}, {}};
}

std::string detail_of(const Probed& probed, std::string_view name) {
    const Value details = detail::unpacked(probed.entry.details);
    const auto* text = details[name].as<std::string>();
    return text == nullptr ? std::string() : *text;
}

// Such as "was cancelled".
std::string failure_in_words(const Probed& probed) {
    if (probed.state == Probed::State::missing) return "is no longer stored";
    if (detail_of(probed, "state") == "done") return "is done, but its result is no longer stored";
    if (detail_of(probed, "state") == "cancelled") return "was cancelled";
    return "was dead-lettered (" + detail_of(probed, "why") + ")";
}

// The room that the task's limit leaves for further entries.
std::size_t log_bytes_left(const auction::Custody& task) {
    const std::size_t used =
        task.head->bytes + whole_size(task.head->saved) + whole_size(task.record.spec.payload);
    return limits::task_steps_bytes - std::min(used, limits::task_steps_bytes);
}

// The worker's node completes the waits whose entries are left out here.
std::optional<Wakeup> wakeup_of_handler(const auction::Custody& task, std::vector<Probed> probed) {
    const auto is_pending = [](const Probed& each) { return each.state == Probed::State::pending; };
    if (!task.is_roused && std::ranges::all_of(probed, is_pending)) return std::nullopt;
    Wakeup wakeup{task.head};
    auction::SegmentRoom room;
    std::size_t left = log_bytes_left(task);
    std::set<std::uint64_t> events;
    for (Probed& each : probed) {
        auction::LogEntry& entry = each.entry;
        if (!each.has_entry() || entry.name.empty() || entry.whole_bytes() > left) continue;
        if ((entry.event != 0 && !events.insert(twins_identity(entry)).second) ||
            !room.takes(entry))
            continue;
        if (each.state == Probed::State::failed) entry.only_life = task.highest.life();
        left -= entry.whole_bytes();
        wakeup.entries.push_back(std::move(entry));
    }
    return wakeup;
}

std::string input_name(const auction::TaskSpec& spec, const TaskId& task, const std::string& key) {
    const auto named = std::ranges::find(spec.after, task, &auction::Predecessor::task);
    const bool is_key = named != spec.after.end() && named->is_named_by_key && !key.empty();
    return is_key ? key : task.hex();
}

std::optional<Wakeup> wakeup_of_graph(const auction::Custody& task, std::vector<Probed> probed) {
    const auction::TaskSpec& spec = task.record.spec;
    Wakeup wakeup{task.head};
    auction::SegmentRoom room;
    std::size_t left = log_bytes_left(task);
    for (std::size_t i = 0; i < probed.size(); ++i) {
        auction::Wait wait = task.head->waits[i];
        auction::LogEntry& entry = probed[i].entry;
        entry.name = input_name(spec, wait.task, entry.name);
        if (probed[i].state == Probed::State::succeeded) {
            if (wait.kind != TaskStepKind::dependency) continue;
            if (entry.whole_bytes() > left) {
                wakeup.ending = ending_for(Ending::dead, "its inputs take more than 64 MiB");
            } else if (room.takes(entry)) {
                left -= entry.whole_bytes();
                wakeup.entries.push_back(std::move(entry));
                continue;
            }
        } else if (probed[i].state != Probed::State::pending) {
            const bool is_unknown = probed[i].state == Probed::State::missing;
            const bool is_done = !is_unknown && detail_of(probed[i], "state") == "done";
            if (is_done && spec.when != TaskWhen::done) continue;
            wait.has_failed = true;
            const std::string why = auction::reason_for(
                TaskCause::dependency, "task " + entry.name + " " + failure_in_words(probed[i]));
            if (spec.when == TaskWhen::done || (is_unknown && spec.when == TaskWhen::failed))
                wakeup.ending = ending_for(Ending::dead, why);
        }
        // A task that ends keeps its waits, so it must not record their ends.
        if (wakeup.ending) return Wakeup{.seen = task.head, .ending = wakeup.ending};
        wakeup.waits.push_back(std::move(wait));
    }
    if (wakeup.waits == task.head->waits) return std::nullopt;
    const auto is_task = [](const auction::Wait& wait) { return !wait.task.is_zero(); };
    if (spec.when == TaskWhen::failed && std::ranges::none_of(wakeup.waits, is_task)) {
        const auto ending = ending_for(Ending::cancelled, "not needed: its predecessors are done");
        return Wakeup{.seen = task.head, .ending = ending};
    }
    if (std::ranges::all_of(wakeup.waits, &auction::Wait::has_failed)) wakeup.waits.clear();
    return wakeup;
}

std::optional<Wakeup> wakeup_of_check(const auction::Custody& task, Probed probed) {
    if (probed.state == Probed::State::pending) return std::nullopt;
    Wakeup wakeup{task.head};
    const std::string check =
        auction::reason_for(TaskCause::check, "task " + task.head->waits.front().task.hex());
    if (probed.state != Probed::State::succeeded) {
        wakeup.ending = ending_for(Ending::dead, check + " " + failure_in_words(probed));
        return wakeup;
    }
    const Value verdict = detail::unpacked(probed.entry.value);
    const auto* accepts = verdict["accept"].as<bool>();
    if (accepts == nullptr) {
        wakeup.ending = ending_for(Ending::dead, check + R"( returned no boolean "accept")");
        return wakeup;
    }
    const auto* given = verdict["reason"].as<std::string>();
    const std::string reason = given == nullptr ? std::string() : *given;
    probed.entry.value = value_bytes(*accepts ? Value(true) : Value(reason));
    wakeup.entries.push_back(std::move(probed.entry));
    wakeup.is_rejection = !*accepts;
    if (*accepts) {
        Decoder decoder;
        wakeup.ending = decoded<auction::Outcome>(decoder, task.head->waits.front().outcome);
    } else if (task.head->rejections + 1 >= task.record.spec.attempts_max) {
        wakeup.ending = ending_for(Ending::dead, auction::reason_for(TaskCause::rejected, reason));
    }
    return wakeup;
}

}  // namespace

std::optional<Wakeup> wakeup_for(const auction::Custody& task, std::vector<Probed> probed) {
    if (!task.head->has_started) return wakeup_of_graph(task, std::move(probed));
    if (task.head->waits.front().kind == TaskStepKind::check) {
        return wakeup_of_check(task, std::move(probed.front()));
    }
    return wakeup_of_handler(task, std::move(probed));
}

}  // namespace starling::node
