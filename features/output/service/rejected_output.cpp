#include "features/output/service/rejected_output.hpp"

#include "base/value_codec.hpp"
#include "node/services/tasks/call_history.hpp"

#include <algorithm>

namespace starling::node {
namespace {

bool is_rejection_entry(const auction::LogEntry& entry) {
    return entry.kind == TaskStepKind::check && entry.value != value_bytes(Value(true));
}

// Null unless the scope is that of a recorded step.
const auction::LogEntry* result_of_scope(const CallHistory& history, const std::string& scope) {
    if (!scope.starts_with(ScopedChunk::step_scope)) return nullptr;
    const CallRecord* call = history.find(scope.substr(1));
    return call == nullptr ? nullptr : history.result_of(*call);
}

}  // namespace

RejectedOutput RejectedOutput::of(const auction::LogEntries& log, const CallHistory& history,
                                  const Output& output) {
    const auto last = std::find_if(log.rbegin(), log.rend(), is_rejection_entry);
    if (last == log.rend()) return {};
    const auction::LogEntry* rejection = &*last;
    const auction::LogEntry* save = log.data();
    RejectedOutput found;
    Output recorded;  // each step has the chunks with which it was recorded
    std::set<std::string> reached;
    Decoder decoder;
    for (const auction::LogEntry& entry : log) {
        if (entry.is_choices() && &entry < rejection) {
            const auto logged = decoded<auction::LoggedChoices>(decoder, entry.details);
            if (logged && logged->has_saved) save = &entry;
        }
        if (!entry.is_output()) continue;
        const auto logged = OutputEdits::of(entry, decoder);
        for (const OutputEdit& edit : logged.edits) {
            const auction::LogEntry* result = result_of_scope(history, edit.chunk.scope);
            if (result == nullptr || &entry < result) recorded.apply(edit);
            if (&entry < rejection) continue;
            found.is_followed = found.is_followed || edit.verb == OutputVerb::add;
            if (edit.verb == OutputVerb::add || edit.kept > 0) reached.insert(edit.chunk.scope);
        }
    }
    std::set<std::string> present;
    for (const ScopedChunk& chunk : output.chunks()) present.insert(chunk.scope);
    for (const ScopedChunk& chunk : recorded.chunks()) {
        const auction::LogEntry* result = result_of_scope(history, chunk.scope);
        if (result == nullptr) continue;
        if (!present.contains(chunk.scope)) {
            found.cut.push_back(chunk);
        } else if (!reached.contains(chunk.scope)) {
            found.unreached.insert(chunk.scope);
            if (result < save) found.before_save.insert(chunk.scope);
        }
    }
    return found;
}

}  // namespace starling::node
