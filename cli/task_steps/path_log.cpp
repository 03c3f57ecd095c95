#include "cli/task_steps/path_log.hpp"

#include "base/limits.hpp"
#include "cli/task_steps/choice_log.hpp"
#include "cli/task_steps/relatives.hpp"
#include "node/calls/asked.hpp"
#include "server/common/json.hpp"
#include "server/documents/fields.hpp"

#include <chrono>
#include <map>
#include <set>
#include <utility>

namespace starling::cli {
namespace {

// Another branch of the script may be between two of its commands for this long.
constexpr std::chrono::seconds branches_quiet_for{30};

std::set<std::string> names_in_log(RunLog& log, std::string_view kind) {
    std::set<std::string> names;
    for (const Value& each : log.all(kind)) {
        if (const auto* name = each.as<std::string>()) names.insert(*name);
    }
    return names;
}

// Notes that the program has come to a name, and says how the call differs from its record.
std::string reach_record(RunLog& log, const std::string& name, const Value::Map& fields) {
    const Value record = log.last(RunLog::kind_for("record", name));
    if (record.is_null() || log.has("reached", name)) return {};
    log.append("reached", name);
    return node::difference_from_record({name, text_at(fields, "kind"), mark_of_call(fields)},
                                        text_at(record, "kind"), at(record, "mark"));
}

Value admission_of(RunLog& log, const std::string& name) {
    return log.last(RunLog::kind_for("admitted", name));
}

// Asks about the calls of all branches, so that the node pairs them in their order.
Result<void> ask_about_held_calls(RunLog& log, bool is_settled, RunRequests& requests) {
    Value::List calls = log.all("held");
    std::erase_if(calls, [&](const Value& call) {
        return !admission_of(log, text_at(call, "name")).is_null();
    });
    if (calls.empty()) return {};
    const auto report = requests.post(
        "admit",
        {{"calls", calls}, {"unreached", PathLog(log).unreached()}, {"settled", is_settled}});
    if (!report) return tl::unexpected(report.error());
    for (const Value& each : list_at(*report, "admitted")) {
        log.append(RunLog::kind_for("admitted", text_at(each, "name")), each);
        if (is_settled) log.append("has_settled", true);
    }
    if (at(*report, "stop").is_null()) return {};
    log.tell_worker("diverged", at(*report, "stop"));
    while (true) requests.rest(run_log_interval);
}

// Returns the name under which the call goes on.
Result<std::string> hold_call(RunLog& log, const Value::Map& call, RunRequests& requests) {
    const std::string name = text_at(call, "name");
    const bool is_nested = !text_at(enclosing_try(), "step").empty();
    const auto pin = RunLog::pin();
    log.append("held", call);
    auto asked = ask_about_held_calls(log, false, requests);
    std::chrono::milliseconds quiet{};
    for (std::size_t seen = 0; asked; requests.rest(run_log_interval)) {
        if (const Value admitted = admission_of(log, name); !admitted.is_null())
            return text_at(admitted, "recorded");
        if (!call.contains("differs") && PathLog(log).unreached().empty()) return name;
        const bool has_step = !is_nested && log.is_held(RunLog::Mark::step);
        const std::size_t size = log.size();
        quiet = std::exchange(seen, size) != size || has_step ? decltype(quiet){}
                                                              : quiet + run_log_interval;
        if (quiet < run_log_interval) continue;
        // A loop over renamed steps must not pause in every turn.
        if (quiet >= branches_quiet_for || log.has("has_settled", true) ||
            !has_other_branch(log.worker()))
            asked = ask_about_held_calls(log, true, requests);
    }
    return tl::unexpected(asked.error());
}

}  // namespace

void PathLog::start(const Value& task) {
    const Value& replay = at(task, "replay");
    std::set<std::string> known;
    for (const char* list : {"path", "choices", "keys"}) {
        for (const Value& each : list_at(replay, list)) known.insert(text_at(each, "name"));
    }
    for (const Value& step : list_at(task, "steps")) known.insert(text_at(step, "name"));
    for (const std::string& name : known) log_.append("known", name);
    for (const Value& call : list_at(replay, "path")) {
        const std::string name = text_at(call, "name");
        const bool is_open = text_at(call, "kind") != "step" && !flag_at(call, "has_result");
        log_.append(RunLog::kind_for("record", name), Value::Map{{"kind", at(call, "kind")},
                                                                 {"mark", at(call, "mark")},
                                                                 {"inside", at(call, "inside")},
                                                                 {"is_open", is_open}});
        if (flag_at(call, "owed")) log_.append("owed", name);
        if (flag_at(call, "unless_saved")) log_.append("unless_saved", name);
    }
    for (const Value& alias : list_at(replay, "aliases"))
        log_.append(RunLog::kind_for("alias", text_at(alias, "name")), alias);
}

std::string PathLog::recorded_name(const std::string& name) {
    const Value alias = log_.last(RunLog::kind_for("alias", name));
    return alias.is_null() ? name : text_at(alias, "recorded");
}

Value::List PathLog::unreached() {
    constexpr int depth_max = 64;  // a client may name any step as the outer one
    if (log_.has("reached_all", true)) return {};
    std::set<std::string> passed = names_in_log(log_, "reached");
    if (ChoiceLog(log_).has_read_saved()) passed.merge(names_in_log(log_, "unless_saved"));
    const std::set<std::string> failed = names_in_log(log_, "excused");
    const auto is_excused = [&](std::string name) {
        for (int depth = 0; depth < depth_max && !failed.empty() && !name.empty(); ++depth) {
            name = text_at(log_.last(RunLog::kind_for("record", name)), "inside");
            if (failed.contains(name)) return true;
        }
        return false;
    };
    Value::List left;
    for (const Value& each : log_.all("owed")) {
        const auto* name = each.as<std::string>();
        if (name == nullptr || left.size() == limits::page_items) break;
        if (!passed.contains(*name) && !is_excused(*name)) left.push_back(each);
    }
    if (left.empty()) log_.append("reached_all", true);
    return left;
}

Value PathLog::stop_at_return() {
    Value::List left = unreached();
    if (left.empty()) return {};
    const std::string reason = node::reason_of_early_return(*left.front().as<std::string>());
    return Value::Map{{"reason", reason}, {"recorded", std::move(left)}};
}

Value mark_of_call(const Value::Map& fields) {
    static const std::map<std::string, std::vector<std::string>> members{
        {"question", {"question", "options", "to"}},
        {"vote", {"question", "options"}},
        {"reservation", {"limit", "amount"}}};
    Value::Map asked;
    for (const auto& [field, given] : fields) {
        if (field == "key") asked["key"] = given;
        if (!members.contains(field)) continue;
        for (const std::string& member : members.at(field)) asked[member] = given[member];
    }
    return node::mark_of_asked(std::move(asked));
}

Result<std::string> admit_call(RunLog& log, const Value::Map& fields, RunRequests requests) {
    PathLog path(log);
    const std::string given = text_at(fields, "name");
    std::string name = path.recorded_name(given);
    while (true) {  // a record that the node pairs with the call must fit it too
        const std::string differs = reach_record(log, name, fields);
        if (differs.empty() && (log.has("known", name) || path.unreached().empty())) return name;
        Value::Map call{{"name", name}, {"kind", at(fields, "kind")}};
        if (!differs.empty()) call["differs"] = differs;
        auto recorded = hold_call(log, call, requests);
        if (!recorded) return recorded;
        log.append("known", *recorded);
        if (*recorded == name) return name;
        if (flag_at(log.last(RunLog::kind_for("record", name)), "is_open"))
            ChoiceLog(log).note("gave_up", name);
        log.append(RunLog::kind_for("alias", given), Value::Map{{"recorded", *recorded}});
        name = std::move(*recorded);
    }
}

}  // namespace starling::cli
