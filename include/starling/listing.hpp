// Looking around in a mesh: keys grouped by prefix, the rule of a key, and a search by name.
//
// Each call does a bounded amount of work, and its answer says when that cut it short.
//
// Values, not thread safe; const ones are.
#pragma once

#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/state.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

struct PrefixQuery {
    std::string prefix{};
    std::string delimiter = "/";  // 1 to 256 bytes
    std::string after{};          // PrefixPage::last of the page before
    std::uint32_t max = 100;      // of entries and prefixes together; at most 996
};

// The keys that are equal up to the first delimiter after the query's prefix.
struct KeyPrefix {
    std::string prefix{};  // ends with the delimiter
    std::uint64_t keys = 0;
    bool exact = false;  // false: `keys` is a lower bound
    bool strict = false;
    bool is_volatile = false;
};

struct PrefixPage {
    std::vector<Entry> entries{};  // the keys without a further delimiter, in key order
    std::vector<KeyPrefix> prefixes{};
    bool more = false;
    std::string last{};
    std::optional<std::chrono::nanoseconds> as_of{};  // as in EntryPage
};

// The part of the policy that applies to one key.
struct KeyRule {
    std::string key{};
    std::optional<std::string> prefix{};  // of the rule; nothing: the policy has none
    bool strict = false;
    std::string owner{};   // the only agent that may change the record; empty: any agent may
    Value field_owners{};  // a map from fields to agents
    std::string contract{};
    std::string merge{};                   // none, latest, max, min, union, owner or priority
    std::vector<std::string> preferred{};  // of owner and priority: whose value wins, best first
    std::chrono::nanoseconds negotiate{};  // this and the next two are the conflict ladder
    std::string arbiter{};
    std::string escalate{};
    std::vector<std::string> defers_to{};  // the agents to which its `defer` rules give priority
    std::chrono::nanoseconds ttl{};        // of writes that have none; zero: they do not expire
    Value vector{};  // the field, dimensions, metric and index of its vector; null: it has none
    bool is_volatile = false;
};

enum class MatchKind : std::uint8_t { key, task, agent, node, group, question, limit, trace };

struct Match {
    MatchKind kind{};
    std::string id{};     // the name that the calls for this kind take
    std::string title{};  // this and `detail` are display text
    std::string detail{};
};

struct MatchList {
    std::vector<Match> matches{};  // in the order of their kinds
    bool more = false;             // some kind has further matches
    bool partial = false;          // a node did not respond, or not everything was searched
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(MatchKind kind);

namespace calls {

// Lists one level of this node's keys. A page counts at most 200,000 shared or 25,000 strict keys.
// Error: invalid.
[[nodiscard]] STARLING_EXPORT Request<PrefixPage> prefixes(const PrefixQuery& query = {});

// The key need not exist, and may be a prefix. Error: invalid.
[[nodiscard]] STARLING_EXPORT Request<KeyRule> key_rule(const std::string& key);

// Finds names that contain `text`, ignoring ASCII case, and ids that begin with it. It returns at
// most `max` matches of each kind, from 1 to 50. Errors: invalid, overloaded.
[[nodiscard]] STARLING_EXPORT Request<MatchList> find(const std::string& text,
                                                      std::uint32_t max = 10);

}  // namespace calls
}  // namespace starling
