#include "node/services/output/run_output.hpp"

#include "base/hash.hpp"
#include "node/services/tasks/call_history.hpp"
#include <starling/task_output.hpp>

#include <utility>

namespace starling::node {

RunOutput::RunOutput(const auction::LogEntries& log, std::uint32_t life)
    : output_(Output::of(log)) {
    if (output_.chunks().empty()) return;
    const CallHistory history(log, life);
    next_choice_ = history.next_choice();
    for (const ScopedChunk& chunk : output_.chunks()) {
        const auto [found, is_new] = scopes_.try_emplace(chunk.scope);
        Scope& scope = found->second;
        if (is_new && chunk.scope.starts_with(ScopedChunk::step_scope)) {
            const CallRecord* call = history.find(chunk.scope.substr(1));
            scope.is_recorded = call != nullptr && history.result_of(*call) != nullptr;
            if (scope.is_recorded) complete_.insert(chunk.scope);
            while (call != nullptr && !call->inside.empty() &&
                   nested_[ScopedChunk::step_scope + call->inside].insert(chunk.scope).second) {
                call = history.find(call->inside);
            }
        }
        if (scope.is_recorded || (chunk.scope.empty() && scope.kept < output_.saved())) {
            ++scope.kept;
        } else {
            scope.earlier.push_back(chunk.data);
        }
    }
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
    if (!scope.earlier.empty() && scope.earlier.front() == chunk.data) {
        scope.earlier.pop_front();
        ++scope.kept;
        return std::nullopt;
    }
    move_restarted();
    if (!std::exchange(has_added_, true)) end_replays();
    end_replay(chunk.scope, scope);
    complete_.erase(chunk.scope);
    if (output_.bytes() + chunk.bytes() > output_bytes_max) {
        return Error{ErrorCode::invalid, "output_full", "the output of the task would exceed 4 MiB",
                     "emit less, and return large data as the result", Changed::no};
    }
    ++scope.kept;
    edit({OutputVerb::add, std::move(chunk)});
    return std::nullopt;
}

void RunOutput::restart(const std::string& scope) {
    if (!complete_.contains(scope)) discard(scope);
    if (!has_added_ || !restarted_.insert(scope).second) return;
    for (std::vector left{scope}; !left.empty();) {
        const auto inner = nested_.find(left.back());
        left.pop_back();
        if (inner == nested_.end()) continue;
        for (const std::string& name : inner->second) {
            if (restarted_.insert(name).second) left.push_back(name);
        }
    }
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
