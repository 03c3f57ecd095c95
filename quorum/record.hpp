// What stands in a register under a strict key: a value with who wrote it and why, and the agents
// that act on it.
//
//   Edit ── version, condition and rules allow it? ──> what it makes of the value ──> Record
//
//   nobody acts ──begin──> one acts ──end, fail──> nobody acts
//                           └──another begins: the first one ended without a word──> unfinished
//
// Only one agent at a time may begin an act: a lease sees to that.  Others write the value
// meanwhile.  The record notes which fields they change, and refuses an end that names one of them.
// A write is the act's own if it has the act's agent and one of its marks, and is no transaction.
// An act has no marks if its client sent none, and then the name alone decides.
//
// The bytes are a list whose first element is the value, so that a plain register reads as a record
// without an author, and a record as a plain register.
//
// Pure functions.  Values, thread safe to read.
#pragma once

#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "base/moment.hpp"
#include "quorum/intent.hpp"
#include <starling/value.hpp>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace starling::quorum {

// Under this strict key stand the mesh's rules.
inline constexpr std::string_view rules_key = "starling/policy";

// The prefix of the write ids with which a node begins an act for a client.
inline constexpr std::string_view node_act_prefix = "starling/act/";

enum class ActStep : std::uint8_t { none, begin, end, fail };

[[nodiscard]] std::string_view name_of(ActStep step);

// Hashes that tie a write to the act inside which it is made (node/kit/act_marks.hpp).
using ActMarks = std::vector<std::uint64_t>;
inline constexpr std::size_t act_marks_max = 32;

// What writes other than its own changed since an act began.
struct ForeignChanges {
    std::set<std::string> fields{};  // top-level fields of the value
    // The value was removed or replaced by something that has no fields, or the names of the fields
    // do not fit into the record.
    bool everything = false;

    friend bool operator==(const ForeignChanges&, const ForeignChanges&) = default;
};

// Of one agent, on one record.
struct RecordedAct {
    std::string id;  // of its program's choice
    std::string agent;
    std::string what;
    std::uint64_t began_ms = 0;  // by the wall clock of its node
    bool runs = false;           // false: nobody told how it ended
    ForeignChanges foreign{};    // empty unless it runs
    ActMarks marks{};            // empty unless it runs

    friend bool operator==(const RecordedAct&, const RecordedAct&) = default;
};

struct Record {
    Value value;
    std::string agent;
    std::string reason;
    std::string trace;
    std::string id{};                 // of the write, if its program named it
    std::uint64_t rules{};            // the version of the mesh's rules that allowed it; 0: none
    ActStep step{};                   // of the write
    std::vector<RecordedAct> acts{};  // the oldest first
    Bytes position{};  // how far its writer's node had seen the shared state; opaque here
    // Set while only acts have changed the record: the version that wrote its value, or 0 if it has
    // no value.
    std::optional<std::uint64_t> value_version{};
    std::uint64_t expires_ms = 0;  // the deadline of the value, by the wall clock; 0: none

    friend bool operator==(const Record&, const Record&) = default;

    // Whether readers see no key. A client that begins an act with a write of its own reads the
    // key next, to learn of unfinished acts, so that write leaves the key visible, with value null.
    [[nodiscard]] bool is_hidden() const {
        return value_version == 0U && (step != ActStep::begin || id.starts_with(node_act_prefix));
    }

    [[nodiscard]] bool has_expired(std::uint64_t now_ms) const {
        return expires_ms != 0 && expires_ms <= now_ms;
    }

    // Drops the value as a removal by another agent does. The acts stay.
    void expire();

    [[nodiscard]] Bytes bytes() const;
    // Nothing: no such record.
    [[nodiscard]] static std::optional<Record> from(ByteView bytes);
    // The same but for its value, which takes most of the time to read.
    [[nodiscard]] static std::optional<Record> without_value(ByteView bytes);

    // Takes the position out of the bytes that this was read from.
    void cut_position(Bytes& bytes) const;

    // Whether they are those of a strict key, and no plain register's.
    [[nodiscard]] static bool has_author(ByteView bytes);
};

struct Edit;

enum class EditVerdict : std::uint8_t {
    changed,
    same,
    condition_false,
    malformed,
    too_large,
    deferred,         // a rule lets another agent go first
    not_owner,        // of what it changes
    act_over,         // it ended, or others took it for dead
    act_conflict,     // the end of an act names a field that another agent changed
    broken_contract,  // the value would not look as the rules say
};

// The rules of the mesh, as this node has them at that moment.
class Rules {
public:
    Rules() = default;
    Rules(const Rules&) = delete;
    Rules& operator=(const Rules&) = delete;
    virtual ~Rules() = default;

    [[nodiscard]] virtual std::uint64_t version() const = 0;
    // `changed` if they allow the edit, which makes one value of the other.
    [[nodiscard]] virtual EditVerdict judge(const Edit& edit, const Value& before,
                                            const Value& after) const = 0;
};

// Of a strict key, judged where the ballot is held.
struct Edit {
    std::optional<std::uint64_t> expected{};  // as in Put
    std::string condition{};       // must hold of the value that stands (base/condition.hpp)
    bool merges = false;           // `next` is a merge patch
    std::optional<Record> next{};  // nothing: remove

    // Of an agent that acts: `next` has what it says of itself, and at the end its changes.
    // A beginning may announce the changes, so that their owners are checked before the act runs.
    ActStep step{};
    std::string act{};           // its id
    std::uint64_t began_ms = 0;  // by the asker's clock, which also decides what has expired

    std::string key{};
    std::string agent{};           // who edits
    Duration waited{};             // so long it was tried in vain: it goes before others
    NodeId node{};                 // where the agent is; no frame carries it: its sender is known
    const Rules* rules = nullptr;  // outlives the edit
    bool reclaims = false;         // it only removes an expired value, which no rule forbids
    std::optional<IntentEdit> transaction{};
    ActMarks marks{};  // of the act that begins, or of those around a write
};

// What the value of a record becomes, if nothing refuses the edit.
[[nodiscard]] Value value_after(const Value& before, const Edit& edit);

// The same, with the changes that a beginning announces. The rules check its owners.
[[nodiscard]] Value value_intended(const Value& before, const Edit& edit);

// The field that this end of an act would overwrite after a foreign write changed it. An empty name
// stands for the whole value.
[[nodiscard]] std::optional<std::string> overwritten_field(const Record& record, const Edit& edit);

// Whether the record, which has this version, has had the same value since version `expected`.
[[nodiscard]] bool is_unchanged_since(ByteView record, std::uint64_t version,
                                      std::uint64_t expected);

// Whether the edit finds the value of the record expired, and so treats it as absent.
[[nodiscard]] bool finds_expired(ByteView record, const Edit& edit);

// `same` if the edit's condition holds of the contents.
[[nodiscard]] EditVerdict test_condition(const Bytes* contents, const Edit& edit);

// Applies the edit to the contents, which have this version. A removed record leaves no contents.
[[nodiscard]] EditVerdict apply_edit(std::optional<Bytes>& contents, const Edit& edit,
                                     std::uint64_t version = 1);

}  // namespace starling::quorum
