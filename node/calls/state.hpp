// Calls about shared state: write, get, list, watch, history.
//
// A value crosses as its canonical bytes (base/value_codec.hpp).
// Values, thread safe.
#pragma once

#include "node/calls/members.hpp"
#include <starling/state.hpp>

namespace starling {

constexpr KeyType last_of(KeyType) {
    return KeyType::strict;
}

constexpr WriteAction last_of(WriteAction) {
    return WriteAction::publish;
}

STARLING_DESCRIBE_LATER(WriteStep,
                        (key, action, value, type, amount, if_version, condition, act, derived,
                         replace, ttl),
                        only_checks)
STARLING_DESCRIBE_LATER(WriteOptions,
                        (agent, reason, trace, copies, within, id, waited, root_signature, seen_by,
                         seen_within),
                        local)
STARLING_DESCRIBE_LATER(Written, (version, copies), values, node, sequence)

STARLING_DESCRIBE(Act, id, agent, what, began_ms, runs)
STARLING_DESCRIBE(Entry, key, type, values, sum, version, node, agent, reason, trace, written_ms,
                  age, conflicted, acts, behind, traceparent, cause, expires_ms, unavailable)

// The values of an entry are all elements of a set.
inline void read_struct(Reader& in, Entry& entry) {
    read_with_long_list<Value>(in, entry);
}

STARLING_DESCRIBE(EntryPage, entries, more, as_of, last)
STARLING_DESCRIBE_LATER(Rival, (value, version, node, agent, reason, written_ms), overwritten,
                        deleted, type)
STARLING_DESCRIBE(Contest, key, type, values, rung, state)
STARLING_DESCRIBE(ContestPage, contests, more, last)
STARLING_DESCRIBE(StateChange, phase, entry, removed, remote, lost, staleness, expired, partial)
STARLING_DESCRIBE(PastChange, action, type, value, amount, version, node, agent, reason, trace,
                  written_ms, age, value_gone, act, expires_ms, expired, sequence)
STARLING_DESCRIBE(HistoryPage, changes, last, more, since_ms)

}  // namespace starling

namespace starling::node {

[[nodiscard]] inline Growth growth_of(const std::vector<WriteStep>& steps) {
    Growth growth = Growth::shrinks;
    for (const WriteStep& step : steps) {
        const WriteAction action = step.action;
        if (step.only_checks || action == WriteAction::erase || action == WriteAction::remove)
            continue;
        if (action == WriteAction::put || action == WriteAction::add ||
            action == WriteAction::patch || action == WriteAction::insert) {
            return Growth::memory;
        }
        growth = Growth::steady;  // Events are on the disk.
    }
    return growth;
}

// All steps or none.  Answered with Written once the write is durable here and on copies - 1
// further nodes.
struct WriteAsk {
    static constexpr Call call{140, Effect::kept, Repeat::once, Values::large, Causes::carried};
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = Written;

    std::vector<WriteStep> steps;
    WriteOptions options{};
    bool is_transaction = false;             // starling/transaction.hpp
    std::vector<std::uint64_t> act_marks{};  // of the act that it begins (node/kit/act_marks.hpp)
    bool resolves = false;   // it ends the conflict of its one key, with the overwritten values
    bool adds_type = false;  // an import: the key may also have a value of another type

    Footprint footprint() const {
        // An id stays in memory for an hour. A deletion frees more than that takes.
        const Growth growth = growth_of(steps);
        const bool keeps_id = growth == Growth::steady && !options.id.empty();
        return {Target::keys(steps), keeps_id ? Growth::memory : growth,
                Actor::agent(options.agent)};
    }

    std::string& trace_field() { return options.trace; }
    STARLING_FIELDS_LATER((steps, options), is_transaction, act_marks, resolves, adds_type)
};

// Answered with an EntryPage: empty when there is no such key, by type otherwise.
struct GetAsk {
    static constexpr Call call{141, Effect::none};
    using Answer = EntryPage;

    std::string key;
    std::optional<KeyType> type;  // nothing: every type under this name
    bool with_acts = false;       // also a strict key that has acts but no value

    STARLING_FIELDS(key, type, with_acts)
};

// The same of a strict key, once this node has what a majority says.
struct LatestAsk {
    static constexpr Call call{165, Effect::none};
    using Answer = EntryPage;

    std::string key;
    std::chrono::nanoseconds within{};

    STARLING_FIELDS(key, within)
};

struct GetManyAsk {
    static constexpr Call call{400, Effect::none};
    using Answer = EntryPage;

    std::vector<std::string> keys;
    bool latest = false;
    std::chrono::nanoseconds within = std::chrono::seconds{4};

    STARLING_FIELDS(keys, latest, within)
};

// Answered with an EntryPage.
struct ListAsk {
    static constexpr Call call{142, Effect::none};
    using Answer = EntryPage;

    std::string prefix;
    std::string after;  // keys behind this one, in the order of the listing
    std::uint32_t max = limits::page_items;
    bool reverse = false;  // as in ListOptions
    bool keys_only = false;

    STARLING_FIELDS(prefix, after, max, reverse, keys_only)
};

// Answered with a stream of StateChange: current values, one `caught_up`, then each change in the
// order of delivery.
struct WatchAsk {
    static constexpr Call call{143, Effect::none};
    using Answer = StateChange;

    std::string prefix;
    bool changes_only = false;  // from now on

    STARLING_FIELDS(prefix, changes_only)
};

// Answered with a ContestPage.
struct ContestsAsk {
    static constexpr Call call{145, Effect::none};
    using Answer = ContestPage;

    std::string prefix;
    std::string after;  // keys behind this one
    std::uint32_t max = limits::page_items;

    STARLING_FIELDS(prefix, after, max)
};

// Answered with a HistoryPage.
struct HistoryAsk {
    static constexpr Call call{144, Effect::none};
    using Answer = HistoryPage;

    std::string key;
    std::string after;  // HistoryPage::last of the page before
    std::uint32_t max = 32;

    STARLING_FIELDS(key, after, max)
};

}  // namespace starling::node
