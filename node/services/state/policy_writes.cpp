#include "node/services/state/policy_writes.hpp"

#include "base/durations.hpp"
#include "base/merge_patch.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/service.hpp"
#include "node/policy/policy.hpp"
#include <starling/policy.hpp>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

// Each lost attempt is another client's success, so this many clients can merge at once.
constexpr int policy_merge_attempts = 256;
constexpr std::size_t dropped_rules_named = 3;

struct PolicyMerge {
    ServiceCalls& calls;
    CallId call;
    WriteAsk ask;
    int attempts_left = policy_merge_attempts;
};

void begin_merge(const PolicyMerge& merge);

// A removal leaves no trace in the merged policy, so the parser is given each one alone. It may
// object to the null too, but only an unknown field matters here.
std::optional<Error> unknown_removal(const Value& patch, std::vector<std::string> path = {}) {
    if (const auto* fields = patch.as<Value::Map>()) {
        for (const auto& [name, change] : *fields) {
            path.push_back(name);
            if (auto fault = unknown_removal(change, path)) return fault;
            path.pop_back();
        }
    }
    if (!patch.is_null()) return std::nullopt;
    Value alone;
    for (; !path.empty(); path.pop_back()) alone = Value(Value::Map{{path.back(), alone}});
    return Policy::unknown_field(alone);
}

void write_merged(const PolicyMerge& merge, const Entry& present, const Turn& turn) {
    const WriteStep& patch = merge.ask.steps.front();
    if (const auto fault = unknown_removal(patch.value))
        return turn.out.answer(merge.call, Failed{*fault});
    const Value stored = present.value();
    WriteAsk write = merge.ask;
    WriteStep& step = write.steps.front();
    step.action = WriteAction::put;
    step.value = merged(stored, patch.value);
    step.derived = true;
    step.if_version = patch.if_version.value_or(present.version);
    // Agents merge their rules at every start, which must not cost a write each time.
    const bool is_tested = step.if_version != present.version || step.condition;
    if (!stored.is_null() && step.value == stored && !is_tested) {
        return turn.out.answer(merge.call, Ok{Written{present.version, 1}});
    }
    auto fault = detail::fault_in(step.value);
    if (const auto next = Policy::parse(step.value); !fault && !next) fault = next.error();
    if (!fault) fault = refusal_to_drop(patch, stored, step.value);
    if (fault) return turn.out.answer(merge.call, Failed{*fault});
    merge.calls.ask(std::move(write), [merge](const Result<Written>& written, const Turn& later) {
        if (written) return later.out.answer(merge.call, Ok{*written});
        const bool has_lost = written.error().name == "conflict" && !merge.ask.steps[0].if_version;
        if (has_lost && merge.attempts_left > 1) {
            return begin_merge({merge.calls, merge.call, merge.ask, merge.attempts_left - 1});
        }
        later.out.answer(merge.call, Failed{written.error()});
    });
}

void begin_merge(const PolicyMerge& merge) {
    const LatestAsk read{std::string(policy_key), merge.ask.options.within};
    merge.calls.ask(read, [merge](const Result<EntryPage>& page, const Turn& turn) {
        if (page)
            return write_merged(merge, page->entries.empty() ? Entry{} : page->entries[0], turn);
        turn.out.answer(merge.call, Failed{page.error()});
    });
}

}  // namespace

std::optional<Error> refusal_to_drop(const WriteStep& step, const Value& stored,
                                     const Value& next) {
    if (step.if_version || step.replace) return std::nullopt;
    const std::vector<DroppedRule> dropped = dropped_rules(stored, next);
    if (dropped.empty()) return std::nullopt;
    const std::size_t named = std::min(dropped.size(), dropped_rules_named);
    std::string message = "the new policy would drop " + dropped.front().field;
    for (std::size_t i = 1; i < named; ++i) message += ", " + dropped[i].field;
    if (dropped.size() > named)
        message += " and " + std::to_string(dropped.size() - named) + " more";
    Error error{ErrorCode::conflict, "rule_dropped", std::move(message),
                "to keep rules, merge (starling apply --merge, merge_policy), and repeat them "
                "under a longer prefix; to drop them, pass force or the version that you replace",
                Changed::no};
    error.field = dropped.front().field;
    return error;
}

bool has_fractional_time(const Value& policy) {
    if (const auto* rules = policy.as<Value::Map>()) {
        return std::ranges::any_of(
            *rules, [](const auto& rule) { return has_fractional_time(rule.second); });
    }
    const auto* text = policy.as<std::string>();
    if (text == nullptr || text->find('.') == std::string::npos) return false;
    return parse_duration(text->substr(text->find('/') + 1)).has_value();  // a rate is "10/1.5s"
}

void merge_into_policy(ServiceCalls& calls, CallId call, const WriteAsk& ask) {
    begin_merge({calls, call, ask});
}

}  // namespace starling::node
