#include "features/output/service/run_output.hpp"

#include "base/hash.hpp"
#include "node/services/tasks/call_history.hpp"
#include <starling/task_output.hpp>

#include <algorithm>
#include <iterator>
#include <utility>

namespace starling::node {

RunOutput::RunOutput(const auction::LogEntries& log, std::uint32_t life)
    : output_(Output::of(log)) {
    if (std::ranges::none_of(log, &auction::LogEntry::is_output)) return;
    const CallHistory history(log, life);
    next_choice_ = history.next_choice();
    rejected_ = RejectedOutput::of(log, history, output_);
    for (const ScopedChunk& chunk : rejected_.cut) load_scope(chunk.scope, history);
    for (const ScopedChunk& chunk : output_.chunks()) {
        Scope& scope = load_scope(chunk.scope, history);
        const bool is_saved = chunk.scope.empty() && scope.kept < output_.saved();
        if (is_saved) saved_.push_back(chunk.data);
        if (scope.is_recorded || is_saved) {
            ++scope.kept;
        } else {
            scope.earlier.push_back(chunk.data);
        }
    }
}

RunOutput::Scope& RunOutput::load_scope(const std::string& name, const CallHistory& history) {
    const auto [found, is_new] = scopes_.try_emplace(name);
    Scope& scope = found->second;
    if (!is_new || !name.starts_with(ScopedChunk::step_scope)) return scope;
    const CallRecord* call = history.find(name.substr(1));
    scope.is_recorded = call != nullptr && history.result_of(*call) != nullptr;
    if (scope.is_recorded) complete_.insert(name);
    for (std::string inner = name; call != nullptr && !call->inside.empty();
         call = history.find(call->inside)) {
        const std::string outer = ScopedChunk::step_scope + call->inside;
        if (!nested_[outer].insert(std::exchange(inner, outer)).second) break;
    }
    return scope;
}

void RunOutput::edit(OutputEdit change) {
    output_.apply(change);
    unwritten_bytes_ += change.chunk.bytes();
    unwritten_.push_back(std::move(change));
}

void RunOutput::end_replay(const std::string& name, Scope& scope) {
    if (scope.earlier.empty()) return;
    scope.earlier.clear();
    edit({OutputVerb::cut, {name}, scope.kept});
}

std::optional<Error> RunOutput::add(ScopedChunk chunk) {
    Scope& scope = scopes_[chunk.scope];
    if (scope.is_recorded) return std::nullopt;  // I1
    if (chunk.scope.empty() && repeats_saved(chunk.data)) return std::nullopt;
    if (!scope.earlier.empty() && scope.earlier.front() == chunk.data) {
        scope.earlier.pop_front();
        ++scope.kept;
        return std::nullopt;
    }
    complete_.erase(chunk.scope);
    return append(std::move(chunk));
}

// Saved chunks are never cut, so one that differs, such as a time, does not end the comparison.
bool RunOutput::repeats_saved(const Bytes& data) {
    if (!is_from_start_ || saved_.empty()) return false;
    const bool is_equal = saved_.front() == data;
    saved_.pop_front();
    return is_equal;
}

std::optional<Error> RunOutput::append(ScopedChunk chunk) {
    Scope& scope = scopes_[chunk.scope];
    move_restarted();
    if (!std::exchange(has_added_, true)) end_replays();
    end_replay(chunk.scope, scope);
    const bool is_too_long = output_.data_bytes() + chunk.data.size() > output_bytes_max;
    if (is_too_long || output_.chunks().size() >= output_chunks_max) {
        return Error{ErrorCode::invalid, "output_full",
                     std::string("the output of the task would exceed ") +
                         (is_too_long ? "4 MiB" : "262,144 chunks"),
                     "emit less, and return large data as the result", Changed::no};
    }
    ++scope.kept;
    edit({OutputVerb::add, std::move(chunk)});
    return std::nullopt;
}

bool RunOutput::take_notice(std::string_view part) {
    if (part == output_notice::lists_steps) {
        lists_steps_ = true;
    } else if (part == output_notice::from_start || part == output_notice::from_saved) {
        is_from_start_ = part == output_notice::from_start;
    } else {
        return false;
    }
    return true;
}

std::set<std::string> RunOutput::with_nested(const std::string& scope) const {
    std::set<std::string> all{scope};
    for (std::vector left{scope}; !left.empty();) {
        const auto inner = nested_.find(left.back());
        left.pop_back();
        if (inner == nested_.end()) continue;
        for (const std::string& name : inner->second) {
            if (all.insert(name).second) left.push_back(name);
        }
    }
    return all;
}

std::optional<Error> RunOutput::restart(const std::string& scope) {
    if (!complete_.contains(scope)) discard(scope);
    const std::set<std::string> reached = with_nested(scope);
    bool moves = has_added_;
    for (const std::string& name : reached) {
        if (rejected_.unreached.erase(name) == 0) continue;
        // This cuts nothing. It tells the next run, which may resume behind the step.
        edit({OutputVerb::cut, {name}, scopes_.at(name).kept});
        moves = moves || rejected_.is_followed;
    }
    if (moves) restarted_.insert(reached.begin(), reached.end());
    return restore(reached);
}

std::optional<Error> RunOutput::restore(const std::set<std::string>& scopes) {
    const auto is_restored = [&](const ScopedChunk& chunk) { return scopes.contains(chunk.scope); };
    for (const ScopedChunk& chunk : rejected_.cut) {
        if (!is_restored(chunk)) continue;
        if (auto fault = append(chunk)) return fault;
    }
    std::erase_if(rejected_.cut, is_restored);
    return std::nullopt;
}

void RunOutput::move_restarted() {
    OutputEdit change{OutputVerb::move};
    for (const std::string& scope : std::exchange(restarted_, {})) {
        if (!complete_.contains(scope)) continue;
        change.scopes.resize(change.scopes.size() + 8);
        store_u64(std::span(change.scopes).last(8), short_hash(view_of(scope), 0));
    }
    if (!change.scopes.empty()) edit(std::move(change));
}

void RunOutput::discard(const std::string& scope) {
    const auto found = scopes_.find(scope);
    if (found == scopes_.end() || found->second.is_recorded) return;
    scopes_.erase(found);
    edit({OutputVerb::cut, {scope}, 0});
}

void RunOutput::on_choices(const RunChoices& sent) {
    for (const TaskChoice& choice : sent.choices) {
        if (choice.number < next_choice_) continue;
        next_choice_ = choice.number + 1;
        if (!choice.inside.empty()) {
            nested_[ScopedChunk::step_scope + choice.inside].insert(ScopedChunk::step_scope +
                                                                    choice.name);
        }
        const bool has_failed =
            choice.how == ChoiceKind::failed || choice.how == ChoiceKind::gave_up;
        if (has_failed) discard(ScopedChunk::step_scope + choice.name);
    }
}

void RunOutput::on_step(const std::string& name) {
    const auto found = scopes_.find(ScopedChunk::step_scope + name);
    if (found == scopes_.end()) return;
    end_replay(found->first, found->second);
    complete_.insert(found->first);
}

void RunOutput::on_save() {
    Scope& handler = scopes_[""];
    end_replay("", handler);
    if (handler.kept != output_.saved()) edit({OutputVerb::save, {}, handler.kept});
}

void RunOutput::on_result() {
    end_replays();
    if (!lists_steps_) {  // I4. A full output has no room for them, and the result still counts.
        if (!rejected_.cut.empty()) static_cast<void>(restore(complete_));
        return;
    }
    for (const std::string& name : std::exchange(rejected_.unreached, {})) {
        if (!is_from_start_ && rejected_.before_save.contains(name)) continue;
        // The node may refuse the report, and the run can then still reach the step.
        std::ranges::copy_if(output_.chunks(), std::back_inserter(rejected_.cut),
                             [&](const ScopedChunk& chunk) { return chunk.scope == name; });
        scopes_.at(name).kept = 0;
        edit({OutputVerb::cut, {name}, 0});
    }
}

void RunOutput::end_replays() {
    for (auto& [name, scope] : scopes_) {
        const bool was_complete = name.starts_with(ScopedChunk::part_scope) && scope.kept == 0;
        if (!was_complete) end_replay(name, scope);
    }
}

auction::LogEntries RunOutput::take_unwritten(std::uint64_t now_ms) {
    auction::LogEntries entries;
    OutputEdits part;
    std::size_t bytes = 0;
    const auto close = [&] {
        entries.push_back(auction::LoggedChoices{}.entry(now_ms));
        part.shorten();
        entries.back().value = encoded(std::exchange(part, {}));
        bytes = 0;
    };
    for (OutputEdit& each : std::exchange(unwritten_, {})) {
        bytes += each.chunk.bytes() + each.scopes.size();
        part.edits.push_back(std::move(each));
        if (bytes > limits::value_bytes / 4 || part.edits.size() == limits::page_items) close();
    }
    if (bytes > 0) close();
    unwritten_bytes_ = 0;
    return entries;
}

}  // namespace starling::node
