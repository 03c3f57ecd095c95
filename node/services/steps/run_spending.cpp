#include "node/services/steps/run_spending.hpp"

#include "base/hash.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/steps/step_service.hpp"
#include "node/services/tasks/owned_blocks.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::uint64_t reported_tokens_max = 1'000'000'000'000;
// A worker may give a request's report and its charge the same id.
constexpr std::uint64_t report_id_key = 1;
constexpr std::uint64_t charge_id_key = 2;

Error usage_malformed(std::string message) {
    return {ErrorCode::invalid, "usage_malformed", std::move(message),
            "report the model and the token counts of the provider's response", Changed::no};
}

}  // namespace

std::optional<Error> fault_in_usage(const ModelUsage& usage) {
    if (usage.model.empty() || std::max(usage.model.size(), usage.id.size()) > limits::name_bytes) {
        return usage_malformed("a report needs a model of 1 to 256 bytes, and an id of up to 256");
    }
    if (std::max(usage.input_tokens, usage.output_tokens) > reported_tokens_max) {
        return usage_malformed("a request has at most 10^12 tokens of each kind");
    }
    if (usage.took < Duration{0}) return usage_malformed("the time of a request is negative");
    if (usage.cached_tokens <= usage.input_tokens) return std::nullopt;
    return usage_malformed("the " + std::to_string(usage.cached_tokens) +
                           " cached tokens must be a part of the " +
                           std::to_string(usage.input_tokens) + " input tokens");
}

RunSpending::RunSpending(const auction::RunState& state)
    : unread_(state.log), follows_log_(state.record->key_scope().mesh != 0) {
    if (state.head != nullptr)
        ids_.insert(state.head->spending.recent.begin(), state.head->spending.recent.end());
}

bool RunSpending::is_new(const std::string& id, std::uint64_t kind) {
    const std::uint64_t hash = short_hash(starling::view_of(id), kind);
    if (!ids_.insert(hash).second) return false;
    unwritten_.recent.push_back(hash);
    return true;
}

void RunSpending::report(const ModelUsage& usage) {
    if (!usage.id.empty() && !is_new(usage.id, report_id_key)) return;
    unwritten_.models.push_back({{},
                                 usage.model,
                                 1,
                                 usage.input_tokens,
                                 usage.output_tokens,
                                 usage.cached_tokens,
                                 static_cast<std::uint64_t>(count_ms(usage.took))});
}

void RunSpending::charge(const std::string& id, const std::string& limit, LimitAmount amount) {
    if (is_new(id, charge_id_key)) unwritten_.limits.push_back({{}, limit, amount.millionths});
}

void RunSpending::settle(const std::string& wait, LimitAmount amount) {
    on_choice(
        {.how = ChoiceKind::settled, .name = wait, .value = Value::Map{{"spent", amount.text()}}});
}

void RunSpending::on_entry(const auction::LogEntry& entry) {
    if (!follows_log_) return;
    if (entry.is_opening && entry.kind == TaskStepKind::subtask) ++unwritten_.subtasks;
    if (entry.kind != TaskStepKind::owned) return;
    read_earlier_runs();
    follow(entry, unwritten_);
}

void RunSpending::on_choice(const TaskChoice& choice) {
    if (!follows_log_ || !(is_about_block(choice) || choice.how == ChoiceKind::gave_up)) return;
    read_earlier_runs();
    follow(choice, unwritten_);
}

// I1. Most tasks reserve nothing, so the log is read only when it is needed.
void RunSpending::read_earlier_runs() {
    const auto log = std::exchange(unread_, nullptr);
    if (log == nullptr) return;
    Decoder decoder;
    auction::Spending counted;
    for (const auction::LogEntry& entry : *log) {
        follow(entry, counted);
        if (!entry.is_choices()) continue;
        const auto logged = decoded<auction::LoggedChoices>(decoder, entry.details);
        if (!logged) continue;
        for (const TaskChoice& choice : logged->choices) follow(choice, counted);
    }
}

void RunSpending::follow(const auction::LogEntry& entry, auction::Spending& change) {
    if (entry.kind == TaskStepKind::owned && !entry.is_opening)
        grant(entry.name, detail::unpacked(entry.details), change);
}

void RunSpending::follow(const TaskChoice& choice, auction::Spending& change) {
    if (choice.how == ChoiceKind::reserved) return grant(choice.name, choice.value, change);
    const auto found = holds_.find(choice.name);
    if (found == holds_.end()) return;
    Hold& hold = found->second;
    std::optional<LimitAmount> spent = is_about_block(choice) ? spent_in(choice) : std::nullopt;
    if (choice.how == ChoiceKind::gave_up && !hold.settled) spent = LimitAmount{};
    if (unpaid_until(choice) == 0 && hold.settled == LimitAmount{}) {
        change.limits.push_back({{}, hold.limit, 0, hold.amount.millionths});
        hold.settled.reset();
    }
    if (!spent) return;
    change.limits.push_back({{},
                             hold.limit,
                             spent->millionths - hold.settled.value_or(LimitAmount{}).millionths,
                             hold.settled ? 0 : -hold.amount.millionths});
    hold.settled = spent;
}

// A lock, a vote and a refused reservation have no amount.
void RunSpending::grant(const std::string& name, const Value& granted, auction::Spending& change) {
    const auto* limit = granted["limit"].as<std::string>();
    const auto amount = amount_in(granted["amount"]);
    if (limit == nullptr || !amount) return;
    const bool is_counted = granted["repeated"] == Value(true) && holds_.contains(name);
    if (is_counted) return;
    holds_[name] = {auction::cut_text(*limit), *amount};
    change.limits.push_back({{}, holds_[name].limit, 0, amount->millionths});
}

void StepService::on(CallId call, const UsageReportAsk& ask, const Turn& turn) {
    if (auto fault = fault_in_usage(ask.usage))
        return turn.out.answer(call, Failed{std::move(*fault)});
    const auto run = award_of(ask.award).and_then(
        [&](const auction::Award& award) { return run_for(award, turn); });
    if (!run) return turn.out.answer(call, Failed{run.error()});
    if (*run == nullptr) {
        closing_.take(ask, turn);
        return turn.out.answer(call, Ok{TaskReport{}});
    }
    (*run)->spent.report(ask.usage);
    const auto answer = [call](bool counts, const Turn& later) {
        later.out.answer(call, Ok{TaskReport{counts}}, Gate::open);  // the voters have stored it
    };
    after(**run, write(**run, {}, turn), answer, turn);
}

}  // namespace starling::node
