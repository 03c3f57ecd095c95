#include "node/services/tasks/declarations.hpp"

#include "auction/steps/call_pattern.hpp"
#include "base/characters.hpp"
#include "node/kit/reserved.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace starling::node {
namespace {

using auction::CallPattern;
using auction::Declared;
using auction::Takeover;

constexpr std::size_t declared_per_entry = 24;  // of each list, so that an entry fits a segment
constexpr std::size_t nesting_max = 64;         // a client may name any step as the outer one

// Whether the name ends with this word, or with it and a dash and a number.
bool ends_with_numbered(std::string_view name, std::string_view word) {
    const std::size_t dash = name.find_last_not_of("0123456789");
    if (dash < name.size() - 1 && name[dash] == '-') name = name.substr(0, dash);
    return name.ends_with(word);
}

template <class T>
std::vector<T> take_declared(std::vector<T>& from) {
    const auto first =
        from.end() - static_cast<std::ptrdiff_t>(std::min(from.size(), declared_per_entry));
    std::vector<T> taken(first, from.end());
    from.erase(first, from.end());
    return taken;
}

// The number comes last, so that a part of the entries never stands for all of them.
void log_declared(Takeover& takeover, Declared left) {
    const auto is_logged = [&] {
        return left.aliases.empty() && left.dropped.empty() && left.reused.empty() &&
               left.excused.empty() && left.add_patterns.empty() && left.reuse_patterns.empty();
    };
    while (!is_logged()) {
        Declared part{0,
                      take_declared(left.aliases),
                      take_declared(left.dropped),
                      take_declared(left.reused),
                      take_declared(left.excused),
                      takeover.worker.build,
                      take_declared(left.add_patterns),
                      take_declared(left.reuse_patterns)};
        if (is_logged()) part.accepted = left.accepted;
        takeover.unwritten.push_back(auction::LoggedChoices{.declared = encoded(part)}.entry(0));
    }
}

void append_patterns(std::vector<std::string>& to, const std::vector<std::string>& patterns) {
    to.insert(to.end(), patterns.begin(), patterns.end());
}

bool is_step_result(const auction::LogEntry& entry) {
    return entry.kind == TaskStepKind::step && !entry.is_choices() && !entry.is_opening;
}

// When the task's owner last finished a step or opened a wait.
std::uint64_t last_record_ms(const auction::LogEntries& log) {
    std::uint64_t last = 0;
    for (const auction::LogEntry& entry : log) {
        if (entry.is_opening || is_step_result(entry)) last = std::max(last, entry.recorded_ms);
    }
    return last;
}

// Nothing says whether the records of a worker without a build, or of release 0.3.0, may repeat.
bool has_unowned_records(const auction::Assignment& awarded) {
    if (!awarded.head->saved.empty()) return true;
    if (awarded.log == nullptr) return false;
    Decoder decoder;
    return std::ranges::any_of(*awarded.log, [&](const auction::LogEntry& entry) {
        if (!entry.is_choices())
            return is_handler_entry(entry) && binds_task(entry.name, entry.kind);
        const auto logged = decoded<auction::LoggedChoices>(decoder, entry.details);
        return !logged || !logged->receipts.empty();
    });
}

// Applies declarations to the calls of one task, in their order.
class DeclaredCalls {
public:
    explicit DeclaredCalls(Takeover& takeover) : takeover_(takeover) {}

    // A drop does not excuse a call that the task has made since. It still covers the writes of a
    // step, until that ends.
    void read(const auction::LogEntries& log) {
        Decoder decoder;
        for (const auction::LogEntry& entry : log) {
            if (is_step_result(entry)) note_made(entry.name, true);
            if (!entry.is_choices()) continue;
            const auto logged = decoded<auction::LoggedChoices>(decoder, entry.details);
            if (!logged) continue;
            for (const TaskChoice& choice : logged->choices) {
                if (choice.how == ChoiceKind::began || choice.how == ChoiceKind::got)
                    note_made(choice.name, choice.how == ChoiceKind::got);
            }
            if (logged->declared.empty()) continue;
            if (const auto part = decoded<Declared>(decoder, logged->declared)) read(*part);
        }
        std::erase_if(made_, [&](const auto& each) { return is_replaced(each.first); });
        for (const auto& [name, has_ended] : made_) {
            if (!has_ended) continue;
            takeover_.is_reused.erase(name);
            dropped_for_.erase(name);
        }
        logged_aliases_ = takeover_.aliases;
        logged_verdicts_ = takeover_.is_reused;
    }

    // Another build inherits a drop only if the task has recorded nothing since. Otherwise its
    // owner has stayed or come back, and the person who gave the drop has not seen that record.
    void accept(const auction::AcceptanceEntry& entry, std::uint64_t recorded_ms) {
        if (entry.number <= fresh_.accepted) return;
        const bool is_new =
            entry.first_number > std::exchange(fresh_.accepted, entry.number);  // I2
        const Differences& differences = entry.differences;
        if (is_new && !differences.rename.empty()) rename(differences);
        judge(differences, entry.to.build,
              recorded_ms <= entry.at_ms || auction::is_same_code(entry.to, takeover_.worker));
        append_patterns(takeover_.patterns.add, differences.add);
        append_patterns(fresh_.add_patterns, differences.add);
        append_patterns(takeover_.patterns.reuse, differences.reuse);
        append_patterns(fresh_.reuse_patterns, differences.reuse);
    }

    void judge(const Differences& differences, const std::string& build, bool may_drop = true) {
        if (differences.drop.empty() && differences.reuse.empty()) return;
        std::map<std::string, std::vector<std::string>> names;
        for (const auto& [name, kind] : takeover_.kinds) names[name] = {name};
        for (const auto& [name, recorded] : takeover_.aliases) {
            if (names.contains(recorded)) names[recorded].push_back(name);
        }
        for (const auto& [recorded, all] : names) {
            const auto reuses = auction::is_reused_by(differences, all);
            if (!reuses) continue;
            note_build(recorded, *reuses, build);
            if (!*reuses && !may_drop) continue;
            takeover_.is_reused[recorded] = *reuses;
            if (made_.erase(recorded) > 0) logged_verdicts_.erase(recorded);
        }
    }

    [[nodiscard]] bool is_dropped(const std::string& name) const {
        const auto verdict = takeover_.is_reused.find(name);
        return verdict != takeover_.is_reused.end() && !verdict->second && !made_.contains(name);
    }

    // The replay command must know for which builds a person has judged a call.
    void add_verdicts(RecordedCall& call, bool is_only_dropped) const {
        const auto add = [&](const char* member, Value value) {
            const auto* given = call.mark.as<Value::Map>();
            Value::Map members = given == nullptr ? Value::Map{} : *given;
            members[member] = std::move(value);
            call.mark = Value(std::move(members));
        };
        const auto add_builds = [&](const char* member, const BuildsOfCalls& all) {
            if (const auto builds = all.find(call.name); builds != all.end())
                add(member, Value(Value::List(builds->second.begin(), builds->second.end())));
        };
        if (is_replaced(call.name)) return;
        add_builds("dropped_for", dropped_for_);
        add_builds("reused_for", reused_for_);
        if (is_only_dropped) add("excused", Value(true));
    }

    void excuse(const std::string& name) {
        if (excused_.insert(name).second) fresh_.excused.push_back(name);
    }

    [[nodiscard]] bool is_excused(const std::string& name) const { return excused_.contains(name); }

    // I1
    void log() {
        for (const auto& [name, recorded] : takeover_.aliases) {
            const auto logged = logged_aliases_.find(name);
            if (logged == logged_aliases_.end() || logged->second != recorded)
                fresh_.aliases.push_back({name, recorded});
        }
        for (const auto& [name, reuses] : takeover_.is_reused) {
            const auto logged = logged_verdicts_.find(name);
            if (logged == logged_verdicts_.end() || logged->second != reuses)
                (reuses ? fresh_.reused : fresh_.dropped).push_back(name);
        }
        log_declared(takeover_, std::move(fresh_));
    }

private:
    using BuildsOfCalls = std::map<std::string, std::set<std::string>>;

    void read(const Declared& part) {
        fresh_.accepted = std::max(fresh_.accepted, part.accepted);
        for (const CallAlias& each : part.aliases) takeover_.aliases[each.name] = each.recorded;
        for (const bool reuses : {false, true}) {
            for (const std::string& name : reuses ? part.reused : part.dropped) {
                takeover_.is_reused[name] = reuses;
                made_.erase(name);
                note_build(name, reuses, part.build);
            }
        }
        excused_.insert(part.excused.begin(), part.excused.end());
        if (part.build != takeover_.worker.build) return;
        append_patterns(takeover_.patterns.add, part.add_patterns);
        append_patterns(takeover_.patterns.reuse, part.reuse_patterns);
    }

    void note_build(const std::string& name, bool reuses, const std::string& build) {
        (reuses ? dropped_for_ : reused_for_).erase(name);
        (reuses ? reused_for_ : dropped_for_)[name].insert(build);
    }

    void note_made(const std::string& name, bool has_ended) {
        const auto verdict = takeover_.is_reused.find(name);
        if (verdict != takeover_.is_reused.end() && !verdict->second)
            made_[name] = made_[name] || has_ended;
    }

    // Whether a call under a fresh name has taken the place of this one.
    [[nodiscard]] bool is_replaced(const std::string& name) const {
        const auto alias = takeover_.aliases.find(name);
        if (alias != takeover_.aliases.end() && alias->second != name) return true;
        return name.find("/changed-") == name.npos && takeover_.kinds.contains(name + "/changed-1");
    }

    // A second rename of a call corrects the first, and a name that is declared as added gives the
    // record up as well. Otherwise two calls would get one record.
    void release_other_names(const Differences& differences, const std::string& name,
                             const std::string& recorded,
                             const std::map<std::string, std::string>& moved) {
        for (auto& [other, target] : takeover_.aliases) {
            if (target != recorded || other == recorded || moved.contains(other)) continue;
            const bool is_corrected = renamed_.contains(name) && renamed_.at(name) == other;
            if (is_corrected ||
                std::ranges::count(differences.add, auction::pattern_for_call(other)) > 0)
                target = takeover_.kinds.contains(other) ? replacing_name(takeover_, other) : other;
        }
    }

    // Each name that a handler may have used, with its recorded one. A step that a crash has
    // interrupted has left no trace, so an exact name counts in any case.
    [[nodiscard]] std::map<std::string, std::string> used_names(const Differences& next) const {
        std::map<std::string, std::string> used = takeover_.aliases;
        for (const auto& [name, kind] : takeover_.kinds) {
            if (!is_call_of_client(name, kind)) used.emplace(name, name);
        }
        std::vector<std::string> patterns = takeover_.patterns.add;
        for (const CallRename& each : next.rename) patterns.push_back(each.from);
        for (const std::string& text : patterns) {
            const CallPattern pattern(text);
            if (pattern.stars() == 0) used.emplace(pattern.filled({}), pattern.filled({}));
        }
        return used;
    }

    // The renames of one acceptance happen at once, so they can shift or swap names.
    void rename(const Differences& differences) {
        const std::map<std::string, std::string> used = used_names(differences);
        std::map<std::string, std::string> moved;
        for (const CallRename& each : differences.rename) {
            const CallPattern from(each.from);
            const CallPattern to(each.to);
            for (const auto& [name, recorded] : used) {
                const auto texts = from.match(name);
                if (texts && texts->size() == to.stars()) moved.emplace(name, to.filled(*texts));
            }
        }
        for (const auto& [name, next] : moved) {
            const bool is_added =
                std::ranges::count(differences.add, auction::pattern_for_call(name)) > 0;
            if (is_added) takeover_.aliases[name] = replacing_name(takeover_, name);
            release_other_names(differences, name, used.at(name), moved);
            renamed_[name] = next;
        }
        // A rename that names a call also corrects its drop.
        for (const CallRename& each : differences.rename) {
            const CallPattern from(each.from);
            if (from.stars() > 0 || !is_dropped(used.at(from.filled({})))) continue;
            takeover_.is_reused.erase(used.at(from.filled({})));
            dropped_for_.erase(used.at(from.filled({})));
        }
        for (const auto& [name, next] : moved) {
            const bool is_taken = takeover_.kinds.contains(next) && !moved.contains(next) &&
                                  !takeover_.aliases.contains(next);
            if (!is_taken && next.size() <= limits::name_bytes)
                takeover_.aliases[next] = used.at(name);
        }
    }

    Takeover& takeover_;
    Declared fresh_;
    std::set<std::string> excused_;
    std::map<std::string, std::string> logged_aliases_;
    std::map<std::string, bool> logged_verdicts_;
    std::map<std::string, bool> made_;            // since their drop; true: the call has ended
    std::map<std::string, std::string> renamed_;  // by the acceptances that are not in the log
    BuildsOfCalls dropped_for_;
    BuildsOfCalls reused_for_;
};

// The calls that began between a failure and its strike, by their places.
class Reactions {
public:
    explicit Reactions(const CallHistory& history) {
        for (const auto& [after, until] : history.struck_spans())
            until_[after] = std::max(until_[after], until);
        std::size_t latest = 0;
        for (auto& [after, until] : until_) until = latest = std::max(latest, until);
    }

    [[nodiscard]] bool contains(std::size_t place) const {
        const auto later = until_.lower_bound(place);
        return later != until_.begin() && place <= std::prev(later)->second;
    }

private:
    std::map<std::size_t, std::size_t> until_;
};

bool is_half_done(const RecordedCall& call) {
    return !call.mark["receipts"].is_null();
}

// A step binds nothing until it has a result, a receipt or a fallback. A sleep or an event wait
// that was given up has left nothing behind.
bool has_consequence(const RecordedCall& call, const CallHistory& history) {
    if (call.has_result || call.built_on || is_half_done(call)) return true;
    if (call.kind == TaskStepKind::step || call.failed) return false;
    if (!history.is_given_up(call.name)) return true;
    return has_release(call.kind) && history.find(call.name)->opening != nullptr;
}

// The next try of a failed step may take another course, as when it no longer raises an alarm. Only
// new code could make such a call again under another name.
bool is_released_by_outer(const RecordedCall& call, const CallHistory& history,
                          const Takeover& takeover) {
    const bool is_own = takeover.is_exact() && takeover.owner.build == takeover.worker.build;
    const std::string* name = &call.inside;
    for (std::size_t depth = 0; depth < nesting_max && !name->empty(); ++depth) {
        const CallRecord* outer = history.find(*name);
        if (outer == nullptr) break;
        const auto verdict = takeover.is_reused.find(*name);
        const bool is_dropped = verdict != takeover.is_reused.end() && !verdict->second;
        if (is_dropped || (is_own && outer->failures > 0)) return true;
        name = &outer->inside;
    }
    return false;
}

void mark_owed(TaskReplay& replay, const CallHistory& history, const Takeover& takeover,
               const DeclaredCalls& declared) {
    const Reactions reactions(history);
    std::set<std::string> around_owed;
    for (auto call = replay.path.rbegin(); call != replay.path.rend(); ++call) {
        const CallRecord* record = history.find(call->name);
        call->owed = call->left && !declared.is_excused(call->name) &&
                     (has_consequence(*call, history) || around_owed.contains(call->name)) &&
                     !is_call_of_client(call->name, takeover.kinds.at(call->name)) &&
                     !(record != nullptr && reactions.contains(record->first)) &&
                     !is_released_by_outer(*call, history, takeover);
        const bool is_only_dropped = call->owed && declared.is_dropped(call->name);
        if (!takeover.is_exact()) declared.add_verdicts(*call, is_only_dropped);
        if (!call->owed) continue;
        call->unless_saved = call->before_save || call->kind == TaskStepKind::sleep ||
                             call->kind == TaskStepKind::event;
        call->owed = !is_only_dropped;
        if (call->owed) around_owed.insert(call->inside);
    }
}

// A worker of release 0.3.0 has noted in a mark that "repeat" let its call replace another.
void read_earlier_releases(const TaskReplay& replay, const CallHistory& history, Takeover& takeover,
                           DeclaredCalls& declared) {
    for (const RecordedCall& call : replay.path) {
        const CallRecord* record = history.find(call.name);
        const bool lacks_choices = record != nullptr && record->choices.empty();
        if (replay.predates_choices && lacks_choices && !is_half_done(call))
            declared.excuse(call.name);
        const auto* replaced = call.mark["replaces"].as<std::string>();
        if (replaced == nullptr || replaced->size() > limits::name_bytes) continue;
        declared.excuse(*replaced);
        if (call.name.starts_with(*replaced + "/changed-")) takeover.aliases[*replaced] = call.name;
    }
}

}  // namespace

Takeover take_over(TaskReplay& replay, const auction::Assignment& awarded,
                   const CallHistory& history, const RunTerms& terms) {
    Takeover takeover{.worker = terms.worker, .accepted = terms.acceptances.number};
    const Differences& changed = terms.changed;
    if (awarded.head == nullptr) {
        takeover.patterns = changed;
        takeover.is_repeatable = true;
        return takeover;
    }
    const auction::Binding binding = awarded.head->binding();
    takeover.owner = binding.ownership.owner;
    takeover.is_requeued = binding.ownership.is_requeued;
    takeover.is_repeatable =
        binding.has_owner() ? binding.ownership.is_repeatable : !has_unowned_records(awarded);
    for (const auto& [name, call] : history.calls()) {
        takeover.kinds[name] = name_of(call.kind);
        takeover.note_mark(name, call.mark.value);
    }
    for (const RecordedCall& call : replay.path)
        takeover.kinds[call.name] = call.owned.empty() ? name_of(call.kind) : call.owned;
    DeclaredCalls declared(takeover);
    const bool has_log = awarded.log != nullptr;
    if (has_log && !history.declared().empty()) declared.read(*awarded.log);
    if (!binding.has_owner()) read_earlier_releases(replay, history, takeover, declared);
    for (const auto* entry : terms.acceptances.declared_for(awarded.record, binding, terms.worker))
        declared.accept(*entry, has_log ? last_record_ms(*awarded.log) : 0);
    // The owner has its `changed` in every run, and the next build declares its own.
    if (takeover.owner.build != takeover.worker.build) declared.judge(changed, terms.worker.build);
    declared.log();
    declared.judge(changed, terms.worker.build);
    append_patterns(takeover.patterns.add, changed.add);
    append_patterns(takeover.patterns.reuse, changed.reuse);
    takeover.patterns.drop = changed.drop;
    mark_owed(replay, history, takeover, declared);
    for (const auto& [name, recorded] : takeover.aliases) {
        if (name != recorded && replay.aliases.size() < limits::task_choices)
            replay.aliases.push_back({name, recorded});
    }
    if (binding.has_owner()) replay.owner = takeover.owner;
    return takeover;
}

void redirect_call(Takeover& takeover, const std::string& name, const std::string& recorded) {
    Declared declared;
    takeover.aliases.emplace(name, name);
    for (auto& [alias, target] : takeover.aliases) {
        if (target == name) declared.aliases.push_back({alias, target = recorded});
    }
    log_declared(takeover, std::move(declared));
}

std::string replacing_name(const Takeover& takeover, const std::string& name) {
    constexpr std::size_t stem_bytes = 224;
    const std::string stem(text_start(name.substr(0, name.rfind("/changed-")), stem_bytes));
    for (std::size_t number = 1;; ++number) {
        std::string fresh = stem + "/changed-" + std::to_string(number);
        if (!takeover.kinds.contains(fresh)) return fresh;
    }
}

std::vector<std::string> names_of_call(const Takeover& takeover, const std::string& recorded) {
    std::vector<std::string> names{recorded};
    for (const auto& [name, target] : takeover.aliases) {
        if (target == recorded && name != recorded) names.push_back(name);
    }
    return names;
}

bool is_call_of_client(std::string_view name, std::string_view kind) {
    if (name.starts_with(reserved_prefix)) return true;
    return (kind == "sleep" || kind == "lock" || kind == "reservation") &&
           (ends_with_numbered(name, "/retry") || ends_with_numbered(name, "/again") ||
            ends_with_numbered(name, "/within"));
}

// A fix for a failing step needs no acceptance, although its worker has paused between two tries,
// or has stored the defaults of the payload.
bool binds_task(std::string_view name, TaskStepKind kind) {
    const bool is_pause = kind == TaskStepKind::sleep && ends_with_numbered(name, "/retry");
    return !name.empty() && !is_pause && !name.starts_with("starling/defaults-") &&
           !name.starts_with("starling/computed-");
}

bool is_repeatable_wait(std::string_view name, TaskStepKind kind, auction::Owned owned) {
    return owned == auction::Owned::reservation || !binds_task(name, kind) ||
           (kind == TaskStepKind::sleep && is_call_of_client(name, "sleep"));
}

}  // namespace starling::node
