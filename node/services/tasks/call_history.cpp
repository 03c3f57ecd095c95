#include "node/services/tasks/call_history.hpp"

#include "base/value_codec.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

// A cancelled step counts as failed.
bool is_failed_try(const CallRecord& call, const TaskChoice& choice) {
    return choice.how == ChoiceKind::failed ||
           (choice.how == ChoiceKind::gave_up && call.kind == TaskStepKind::step);
}

std::string failed_try_in_words(const TaskChoice& choice) {
    if (choice.how == ChoiceKind::gave_up) return "cancelled";
    std::string words;
    for (const char* field : {"type", "message"}) {
        const auto* text = choice.value[field].as<std::string>();
        if (text != nullptr && !text->empty())
            words.append(words.empty() ? "" : ": ").append(*text);
    }
    return words.empty() ? "failed" : auction::cut_text(std::move(words));
}

// The node adds this before the failure of a step that has receipts (steps/choice_rules.cpp).
bool says_step_wrote(const TaskChoice& choice) {
    return choice.how == ChoiceKind::began && choice.value == Value("starling/wrote");
}

// The last place before all failures that are nested in the call, or `place` if that is earlier.
std::size_t before_nested_failures(const CallHistory& history, const CallRecord& call,
                                   const std::map<std::string, std::size_t>& failed,
                                   std::size_t place) {
    std::set<std::string> seen;
    for (std::vector<const CallRecord*> left{&call}; !left.empty();) {
        const CallRecord* outer = left.back();
        left.pop_back();
        for (const std::string& name : outer->nested) {
            const CallRecord* inner = history.find(name);
            if (inner == nullptr || !seen.insert(name).second) continue;
            left.push_back(inner);
            if (const auto failure = failed.find(name); failure != failed.end())
                place = std::min(place, failure->second - 1);
        }
    }
    return place;
}

}  // namespace

bool is_handler_entry(const auction::LogEntry& entry) {
    return entry.kind != TaskStepKind::dependency && entry.kind != TaskStepKind::check &&
           !entry.is_choices();
}

bool counts_in_life(const auction::LogEntry& entry, std::uint32_t life) {
    return entry.only_life.value_or(life) == life;
}

bool has_release(TaskStepKind kind) {
    return kind == TaskStepKind::human || kind == TaskStepKind::subtask ||
           kind == TaskStepKind::owned;
}

// ---------------------------------------------------------------------------------------- reading

CallHistory::CallHistory(std::span<const auction::LogEntry> entries, std::uint32_t life) {
    const auto is_start = [](const auction::LogEntry& entry) { return entry.is_fresh_start(); };
    const auto start = std::find_if(entries.rbegin(), entries.rend(), is_start);
    Decoder decoder;
    for (const auction::LogEntry& entry : std::span(start.base(), entries.end())) {
        if (is_handler_entry(entry)) {
            read(entry);
        } else if (entry.is_choices()) {
            auto logged = decoded<auction::LoggedChoices>(decoder, entry.details);
            if (logged) read(std::move(*logged), entry);
        } else if (entry.kind == TaskStepKind::check && entry.value != value_bytes(Value(true))) {
            reject_result();
        }
    }
    begin_life(life);
}

void CallHistory::read(const auction::LogEntry& entry) {
    if (next_choice_ == 0) predates_choices_ = true;
    CallRecord& call = call_named(entry.name);
    call.kind = entry.kind;
    call.result = entry.is_opening ? nullptr : &entry;
    call.error.clear();
    if (entry.kind == TaskStepKind::owned) blocks_.acquire(entry.name, call.first);
    if (!entry.is_opening) return;
    call.opening = &entry;
    if (!call.next_mark.value.is_null()) call.mark = std::exchange(call.next_mark, {});  // I3
    call.was_given_up = ends_with(call, ChoiceKind::gave_up);
    call.needs_release = call.was_given_up && has_release(call.kind);
}

void CallHistory::read(auction::LoggedChoices logged, const auction::LogEntry& entry) {
    begin_life(logged.life);
    rules_ = std::max(rules_, logged.rules);
    for (const std::string& name : logged.freed) call_named(name).needs_release = false;
    for (TaskChoice& choice : logged.choices) {
        if (choice.how == ChoiceKind::failed || choice.how == ChoiceKind::gave_up) {
            call_named(choice.name).failed_in = &entry;
        }
        add(std::move(choice));
    }
    if (logged.has_saved) note_save();
    for (const std::string& name : logged.struck) strike(name);
    if (logged.failure) {
        last_failure_ = std::move(*logged.failure);
        fail_attempt(last_failure_.escaped);
    }
    if (!logged.restart.empty()) restart_from(logged.restart);
    if (!logged.diverged.empty()) divergence_ = std::move(logged.diverged);
    if (!logged.declared.empty()) declared_.push_back(std::move(logged.declared));
}

bool CallHistory::take_second_rules() {
    const bool is_new = calls_.empty() && next_choice_ == 0;
    if (is_new) rules_ = second_rules;
    return is_new;
}

CallRecord& CallHistory::call_named(const std::string& name) {
    CallRecord& call = calls_[name];
    if (call.first == 0) call.first = ++place_;
    return call;
}

// ---------------------------------------------------------------------------------------- choices

bool CallHistory::discards(const TaskChoice& choice) const {
    if (choice.how == ChoiceKind::rejected) return unfit_.contains(choice.name);
    const CallRecord* call = find(choice.name);
    // A new subtask in each attempt would be progress, so the attempts would never run out.
    if (call != nullptr && call->kind == TaskStepKind::subtask && call->retried_in == life_)
        return false;
    return choice.how == ChoiceKind::began && call != nullptr && call->kind != TaskStepKind::step &&
           ends_with(*call, ChoiceKind::failed);
}

void CallHistory::add(TaskChoice choice) {
    next_choice_ = choice.number + 1;
    if (is_about_block(choice)) {
        blocks_.add(choice, ++place_, life_);
        if (!unpaid_until(choice)) choices_[place_] = std::move(choice);  // no handler replays it
        return;
    }
    const std::string name = choice.name;
    CallRecord& call = call_named(name);
    // A step that has written builds on earlier failures for good, although a strike removes its
    // choices. It is no fallback for the calls inside its own earlier tries.
    if (says_step_wrote(choice)) {
        if (!ends_with(call, ChoiceKind::began)) return;
        const std::size_t built = before_nested_failures(*this, call, failed_, call.choices.back());
        completed_until_ = std::max(completed_until_, built);
        return;
    }
    if (discards(choice) && call.result != nullptr) {
        discarded_.push_back(std::exchange(call.result, nullptr));
        call.opening = nullptr;
    }
    if (choice.how == ChoiceKind::began) take_mark(call, choice);
    // An interrupted block takes its lock or reservation again, but keeps its place in the order.
    const bool is_resumed = call.kind == TaskStepKind::owned && ends_with(call, ChoiceKind::got);
    if (is_resumed && choice.how <= ChoiceKind::got) return;
    if (is_resumed) strike(name);
    if (choice.how == ChoiceKind::rejected) return;
    if (choice.how == ChoiceKind::struck) return strike_gave_up(name);
    // A call that is cancelled at once has no `began`.
    const bool names_kind = choice.how == ChoiceKind::began || choice.kind != TaskStepKind::step;
    if (names_kind && call.opening == nullptr && call.result == nullptr) call.kind = choice.kind;
    if (choice.how == ChoiceKind::began) {
        if (ends_with(call, ChoiceKind::began)) return;  // I2
        call.inside = choice.inside;
        if (!call.inside.empty()) call_named(call.inside).nested.insert(name);
        last_began_ = ++place_;
    } else if (choice.how == ChoiceKind::got) {
        call.error.clear();
        unfit_.erase(name);
    } else {
        add_setback(call, choice);
    }
    call.choices.push_back(++place_);
    choices_[place_] = std::move(choice);
    update_failed(name);
}

// A mark names its build only if that differs from the one before.
void CallHistory::take_mark(CallRecord& call, const TaskChoice& began) {
    CallMark mark;
    if (const auto* given = began.value.as<Value::Map>()) {
        if (const auto* build = began.value["build"].as<std::string>())
            build_ = auction::cut_text(*build);
        Value::Map members = *given;
        members.erase("build");
        mark = {std::move(members), build_};
    }
    const bool is_fixed = call.opening != nullptr || call.result != nullptr;  // I3
    call.next_mark = {};
    (is_fixed ? call.next_mark : call.mark) = std::move(mark);
}

// The call has failed or was given up.
void CallHistory::add_setback(CallRecord& call, TaskChoice& choice) {
    last_setback_ = ++place_;
    if (is_failed_try(call, choice)) {
        choice.failures = ++call.failures;
        call.error = failed_try_in_words(choice);
        call.failed_after = choice.open;
        return strike_nested(choice);
    }
    if (call.kind == TaskStepKind::event || call.kind == TaskStepKind::owned) call.result = nullptr;
    call.was_given_up = true;
    call.needs_release =
        has_release(call.kind) && call.opening != nullptr && call.result == nullptr;
}

bool CallHistory::note_save() {
    saved_at_ = next_choice_;
    return std::exchange(last_save_, ++place_) < std::max(last_began_, last_setback_);
}

void CallHistory::update_failed(const std::string& name) {
    const CallRecord& call = calls_.at(name);
    const std::size_t place = last_outcome(call);
    failed_.erase(name);
    if (place != 0 && is_failed_try(call, choices_.at(place))) failed_[name] = place;
}

// ---------------------------------------------------------------------------------------- strikes

void CallHistory::strike(const std::string& name) {
    const auto call = calls_.find(name);
    if (call == calls_.end()) return;
    if (const std::size_t ended = last_outcome(call->second))
        struck_spans_.emplace_back(ended, place_);
    if (const auto failed = failed_.find(name); failed != failed_.end()) {
        for (const std::size_t end : blocks_.reopen_around(name, failed->second))
            choices_.erase(end);
    }
    for (const std::size_t place : std::exchange(call->second.choices, {})) choices_.erase(place);
    failed_.erase(name);
}

void CallHistory::strike_gave_up(const std::string& name) {
    std::vector<std::size_t>& places = calls_.at(name).choices;
    const auto last = std::find_if(places.rbegin(), places.rend(), [&](std::size_t place) {
        return choices_.at(place).how == ChoiceKind::gave_up;
    });
    if (last == places.rend()) return;
    choices_.erase(*last);
    places.erase(std::next(last).base());
    update_failed(name);
}

// A wait after which nothing began was cancelled together with the step, and not by its function.
void CallHistory::strike_nested(const TaskChoice& cause) {
    const auto note = [&](ChoiceKind how, const std::string& name) {
        struck_.emplace(cause.number, TaskChoice{cause.number, how, name});
    };
    if (calls_.at(cause.name).nested.empty()) return;
    const auto* escaped = cause.value["escaped"].as<Value::List>();
    // A client without marks does not name the failures that escape from a step.
    const bool names_them = escaped != nullptr || !calls_.at(cause.name).mark.value.is_null();
    const std::size_t built = rules_ != first_rules && names_them ? built_until() : 0;
    const auto is_spared = [&](const std::string& name) {
        const auto failure = failed_.find(name);
        if (failure == failed_.end() || failure->second > built) return false;
        return escaped == nullptr || std::ranges::count(*escaped, Value(name)) == 0;
    };
    std::set<std::string> seen{cause.name};
    for (std::vector<std::string> left{cause.name}; !left.empty();) {
        const CallRecord& outer = calls_.at(left.back());
        left.pop_back();
        for (const std::string& inner : outer.nested) {
            const CallRecord* call = find(inner);
            if (call == nullptr || !seen.insert(inner).second) continue;
            left.push_back(inner);
            if (is_spared(inner)) continue;
            if (is_retried_by_attempt(inner)) {
                strike(inner);
                note(ChoiceKind::failed, inner);
            } else if (is_given_up(inner) && call->choices.back() > last_began_) {
                strike_gave_up(inner);
                note(ChoiceKind::gave_up, inner);
            }
        }
    }
}

// Every failure before the returned place is built on.
std::size_t CallHistory::built_until() const {
    for (auto each = choices_.rbegin(); each != choices_.rend(); ++each) {
        const TaskChoice& choice = each->second;
        const bool builds = choice.how == ChoiceKind::began && !failed_.contains(choice.name) &&
                            calls_.at(choice.name).kind != TaskStepKind::sleep;
        if (builds) return std::max(each->first, completed_until_);
    }
    return completed_until_;
}

std::size_t CallHistory::spared_until(const std::vector<std::string>& escaped) const {
    return escaped.empty() && rules_ == first_rules ? 0 : built_until();
}

std::vector<std::string> CallHistory::retried_after(const std::vector<std::string>& escaped) const {
    const std::size_t spared = spared_until(escaped);
    std::vector<std::string> retried = escaped;
    for (const auto& [name, place] : failed_) {
        if (place > spared) retried.push_back(name);
    }
    std::erase_if(retried, [&](const std::string& name) { return !is_retried_by_attempt(name); });
    return retried;
}

void CallHistory::fail_attempt(const std::vector<std::string>& escaped) {
    if (escaped.empty()) {
        for (const std::size_t end : blocks_.reopen_raised(spared_until(escaped)))
            choices_.erase(end);
    }
    for (const std::string& name : retried_after(escaped)) {
        strike(name);
        calls_.at(name).retried_in = life_;
    }
}

// The next draft must not resume a completed block, whose settlement it would replace.
void CallHistory::reject_result() {
    last_failure_ = {};
    last_rejection_ = ++place_;
    if (rules_ >= second_rules)
        completed_until_ = std::max(completed_until_, blocks_.last_completed());
    fail_attempt({});
}

void CallHistory::begin_life(std::uint32_t life) {
    if (life <= life_) return;
    life_ = life;
    for (const std::string& name : std::exchange(last_failure_.escaped, {})) {
        const CallRecord* call = find(name);
        if (call == nullptr || call->result == nullptr || call->result->only_life) continue;
        if (call->kind == TaskStepKind::human || call->result->event != 0) unfit_.insert(name);
    }
    const std::size_t built = built_until();
    for (const auto& [name, place] : std::map(failed_)) {
        if (place > built) strike(name);
    }
    // A replay could not deliver a result that no longer counts.
    for (const auto& [name, call] : calls_) {
        if (call.kind == TaskStepKind::owned) continue;
        if (ends_with(call, ChoiceKind::got) && result_of(call) == nullptr) strike(name);
    }
}

// If the entries are only the end of a log, an unknown call began before all of them.
void CallHistory::restart_from(const std::string& name) {
    const CallRecord* call = find(name);
    const std::size_t first = call == nullptr ? 0 : call->first;
    std::set<std::string> forgotten;
    while (call != nullptr && !call->inside.empty() && forgotten.insert(call->inside).second) {
        call = find(call->inside);
    }
    for (const auto& [each, record] : calls_) {
        if (record.first >= first) forgotten.insert(each);
    }
    for (const std::string& each : forgotten) {
        strike(each);
        calls_.erase(each);
        restarted_[each] = life_;  // I1
    }
    blocks_.restart_from(first);
    completed_until_ = std::min(completed_until_, first);
    std::erase_if(choices_, [&](const auto& each) {
        return each.first >= first && is_about_block(each.second);
    });
}

// ---------------------------------------------------------------------------------------- queries

const CallRecord* CallHistory::find(const std::string& name) const {
    const auto call = calls_.find(name);
    return call == calls_.end() ? nullptr : &call->second;
}

bool CallHistory::ends_with(const CallRecord& call, ChoiceKind how) const {
    return !call.choices.empty() && choices_.at(call.choices.back()).how == how;
}

// Returns its place, or 0 if the call has none.
std::size_t CallHistory::last_outcome(const CallRecord& call) const {
    const auto last = std::find_if(call.choices.rbegin(), call.choices.rend(), [&](auto place) {
        return choices_.at(place).how != ChoiceKind::began;
    });
    return last == call.choices.rend() ? 0 : *last;
}

const auction::LogEntry* CallHistory::result_of(const CallRecord& call) const {
    // The late result of a stopped step is no failure, so a later failure must not bring it back.
    const bool is_failed_wait =
        call.kind != TaskStepKind::step && ends_with(call, ChoiceKind::failed);
    const bool counts =
        call.result != nullptr && (counts_in_life(*call.result, life_) || is_failed_wait);
    return counts && !blocks_.is_interrupted(*call.result, life_) ? call.result : nullptr;
}

bool CallHistory::is_given_up(const std::string& name) const {
    const CallRecord* call = find(name);
    return call != nullptr && ends_with(*call, ChoiceKind::gave_up);
}

bool CallHistory::is_retried_by_attempt(const std::string& name) const {
    const CallRecord* call = find(name);
    if (call == nullptr) return false;
    const auto has_failed = [&](auto place) { return is_failed_try(*call, choices_.at(place)); };
    const auto retries = [&](auto place) { return choices_.at(place).retries; };
    return std::ranges::any_of(call->choices, has_failed) &&
           std::ranges::none_of(call->choices, retries);
}

std::vector<TaskChoice> CallHistory::struck_by(std::span<const TaskChoice> sent) const {
    std::vector<TaskChoice> struck;
    std::set<std::uint32_t> seen;
    for (const TaskChoice& choice : sent) {
        auto [each, end] = struck_.equal_range(choice.number);
        if (each == end || !seen.insert(choice.number).second) continue;
        for (; each != end; ++each) struck.push_back(each->second);
    }
    return struck;
}

bool CallHistory::has_only_failed_steps_after(std::size_t place) const {
    return std::ranges::all_of(calls_, [&](const auto& each) {
        const CallRecord& call = each.second;
        const std::size_t last = call.choices.empty() ? call.first : call.choices.back();
        if (call.kind != TaskStepKind::step || last < place) return true;
        const auto is_unfinished_or_unfit = [&](std::size_t at) {
            const TaskChoice& choice = choices_.at(at);
            return choice.how == ChoiceKind::gave_up || !choice.value["unfit"].is_null();
        };
        return call.result == nullptr &&
               (call.choices.empty() || ends_with(call, ChoiceKind::failed)) &&
               std::ranges::none_of(call.choices, is_unfinished_or_unfit);
    });
}

bool CallHistory::has_releases() const {
    if (!blocks_.all().empty()) return true;
    return std::ranges::any_of(calls_, [](const auto& call) { return call.second.needs_release; });
}

}  // namespace starling::node
