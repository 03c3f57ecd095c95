// Shared state: every node of the mesh holds all of it, and every node may write it, under keys.
//
//   writer ──WriteStep(s), atomic──> its node (durable) ──spreads──> every node
//                                                                       └──StateChange──> watchers
//
// Keys are paths of 1 to 256 bytes such as stock/sku-42; a value has at most 16 MiB. That of a
// strict key, an element of a set and a patch have at most 64 KiB.
// Values, not thread safe; const ones are.
#pragma once

#include <starling/event.hpp>
#include <starling/export.hpp>
#include <starling/member.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

// The type is part of a key's identity: two types under one name are two values.
enum class KeyType : std::uint8_t {
    last_writer,  // one value; of concurrent writes one wins and the loss is shown; both stay to be
                  // seen if their clocks are more than a minute apart
    multi_value,  // concurrent values stay side by side
    counter,      // a sum of what every node added
    set,          // elements; of a concurrent insert and removal the insert wins
    strict,       // one value with one history, on which a majority agrees: the mesh's policy says
                  // which keys are strict
};

enum class WriteAction : std::uint8_t {
    put,
    erase,
    add,
    insert,
    remove,
    patch,
    begin,  // an act on a strict key; its agent holds the lease act/KEY
    end,
    fail,
    publish,  // an event; its type stands for the key
};

// The longest time to live of a value: ten years.
inline constexpr std::chrono::hours key_ttl_max{24 * 3650};

// One change of a write.
struct STARLING_EXPORT WriteStep {
    std::string key;
    WriteAction action{};
    Value value{};   // put: the value; insert, remove: the element; patch, end: the changes
    KeyType type{};  // put: last_writer or multi_value; of no meaning for a strict key
    std::int64_t amount = 0;  // add; negative to subtract

    // Only if the key still has this version, as Entry::version told it; empty: no value.  Else
    // nothing is written: error conflict.  Conditional writes of a shared key are atomic among the
    // nodes that reach each other.
    std::optional<std::string> if_version{};

    // Only if this holds of the value, such as `.left < 10 and .price == "keep"`.  Else nothing is
    // written: error condition_false.
    std::optional<std::string> condition{};

    std::string act{};  // begin, end, fail: the id of the act, at most 200 bytes

    // put: the value was computed from the stored one, so a retry under the same WriteOptions::id
    // may carry another value.
    bool derived = false;

    // begin, end: each change replaces its field instead of merging into it. put, patch of the
    // policy: the write may drop rules (PolicyOptions::force).
    bool replace = false;

    // put, patch, add, insert: the key expires this long after the write, from 1 ms to key_ttl_max.
    // Without it, the `ttl` of the prefix in the policy applies, except to an existing counter or
    // set that has no deadline. Without both, a plain put never expires, and the other steps keep
    // the deadline of the key.
    std::optional<std::chrono::nanoseconds> ttl{};

    bool only_checks = false;  // see check()

    // This step with a time to live.
    [[nodiscard]] WriteStep with_ttl(std::chrono::nanoseconds time) const {
        WriteStep step = *this;
        step.ttl = time;
        return step;
    }

    [[nodiscard]] static WriteStep set(std::string key, Value value,
                                       KeyType type = KeyType::last_writer);
    [[nodiscard]] static WriteStep del(std::string key);
    // A JSON merge patch (RFC 7396): fields that it does not name stay, null removes one.
    [[nodiscard]] static WriteStep patch(std::string key, Value changes);
    [[nodiscard]] static WriteStep add(std::string key, std::int64_t amount);
    [[nodiscard]] static WriteStep insert(std::string key, Value element);
    [[nodiscard]] static WriteStep remove(std::string key, Value element);

    // Whoever acts on a strict key holds the lease act/KEY from before `begin` until after `end` or
    // `fail`.  WriteOptions::reason says what the act is.  `begin` is refused while a rule lets
    // another agent go first: error deferred; the others while the act is not running: act_over.
    [[nodiscard]] static WriteStep begin(std::string key, std::string act);
    [[nodiscard]] static WriteStep end(std::string key, std::string act, Value changes = {});
    [[nodiscard]] static WriteStep fail(std::string key, std::string act);

    // In a transaction (transaction.hpp): changes nothing, and requires this version of the key.
    [[nodiscard]] static WriteStep check(std::string key, std::optional<std::string> version = {});

    // An event that is told if and when the other steps take effect.  Its id is only its name: it
    // is WriteOptions::id that makes a write count once.
    [[nodiscard]] static WriteStep publish(const Publication& event);
};

struct WriteOptions {
    std::string agent{};   // the agent that acts, at most 256 bytes
    std::string reason{};  // the reason of the write, at most 256 bytes
    std::string trace{};   // W3C trace id, at most 256 bytes

    // The write is answered once it is durable on this many nodes, this one included.  With 1 a
    // write is lost if this node's disk dies before other nodes have received it. Zero is the
    // default: two for events and messages if the mesh has two nodes, and otherwise one.
    std::uint32_t copies = 0;

    // How long to wait for the copies.  Then the answer is copies_missing, with Changed::yes.
    std::chrono::nanoseconds within = std::chrono::seconds(4);

    // Names the write, at most 256 bytes: repeating it within an hour has no second effect, on
    // every node that heard of the first.  Error id_differs: the same id and keys with other
    // contents.
    std::string id{};

    // How long this conditional write has been retried. Above zero, it takes turns with other such
    // writes: its refusal may be held back, and later ones wait for its retry, a quarter of a
    // second at most.
    std::chrono::nanoseconds waited{};

    // From sign_policy(), for a write of "starling/policy": it counts whatever `may_apply` says.
    // Error root_key_foreign: another key signed, or the signature is for another write.
    std::string root_signature{};

    // For a write whose last step is its only event: the answer waits until each of these consumer
    // groups has handled the event. After `seen_within` it is not_seen, and if a group dead-letters
    // the event it is event_rejected, both with Changed::yes.
    std::vector<std::string> seen_by{};
    std::chrono::nanoseconds seen_within = std::chrono::seconds(1);

    // Tests the conditions of shared keys on this node alone, which saves a round trip. The write
    // may then conflict with one of another node.
    bool local = false;
};

struct STARLING_EXPORT Written {
    std::string version;       // names this write; opaque
    std::uint32_t copies = 1;  // nodes on which it is known to be durable

    // If a receipt of a task's step has answered a derived write: the value that the first write
    // left in each key, in the order of the steps.
    std::vector<Value> values{};

    // If a transaction repeats an id: the node that made the first one, and the
    // PastChange::sequence that its changes follow.
    std::string node{};
    std::uint64_t sequence = 0;
};

// Of one agent, on one strict key.
struct Act {
    std::string id;
    std::string agent;
    std::string what;
    std::uint64_t began_ms = 0;  // milliseconds since 1970
    bool runs = false;           // false: its agent died, or was cut off, before it told the end
};

// A value and its origin.
struct STARLING_EXPORT Entry {
    std::string key;
    KeyType type{};
    // One; siblings of multi_value; elements of a set; none: counter.  Of last_writer all that were
    // written at the same time when their clocks are more than a minute apart: no clock tells then
    // which came last.  The first is the one that wins.
    std::vector<Value> values;
    std::int64_t sum = 0;  // of a counter
    std::string version;   // of the newest write seen here; opaque
    std::string node;      // the writer: 64 hexadecimal digits
    std::string agent;
    std::string reason;
    std::string trace;
    std::uint64_t written_ms = 0;    // by the writer's clock: milliseconds since 1970
    std::chrono::nanoseconds age{};  // by this node's clock
    bool conflicted = false;         // a concurrent write lost against it, or siblings exist
    std::vector<Act> acts{};         // of a strict key; the oldest first
    bool behind = false;        // of a strict key: this node lacks state that its writer had seen
    std::string traceparent{};  // the step that wrote it: the cause of a reaction (trace.hpp)
    std::string cause{};        // the id of the step that caused the write; empty: none
    std::uint64_t expires_ms = 0;  // when the value expires, in milliseconds since 1970; 0: never

    // In a listing or a watch: no reachable node has a large value, which is null, or a set is too
    // large for a response, and has no elements here.
    bool unavailable = false;

    // The sum of a counter, the list of elements of a set, otherwise the first value.
    [[nodiscard]] Value value() const;
};

struct ListOptions {
    bool reverse = false;    // the keys descend, and `after` names the key below which they start
    bool keys_only = false;  // the entries have no values and no sum
};

struct STARLING_EXPORT EntryPage {
    std::vector<Entry> entries;  // in the order of their keys, then types
    bool more = false;           // another page follows: pass `last` as `after`

    // Time since all neighbours last held the same state as this node.  Nothing: they never did, or
    // this node is not ready.
    std::optional<std::chrono::nanoseconds> as_of;

    std::string last{};  // the cursor of a listing; empty in the response to get() and latest()
};

// One of the values that stand under a key at once.
struct Rival {
    Value value;
    std::string version;  // names its write; opaque
    std::string node;     // the writer: 64 hexadecimal digits
    std::string agent;
    std::string reason;
    std::uint64_t written_ms = 0;  // by the writer's clock: milliseconds since 1970
    bool overwritten = false;      // it lost, and a later write has replaced it
    bool deleted = false;          // it is a delete, and its value is {"deleted": true}

    // Only if the key has several types. The value of a set is then its first 100 elements.
    std::optional<KeyType> type{};
};

// A shared key that was written at the same time on several nodes.  It ends, on all nodes alike,
// with the next write that saw the values.  If a conditional write, a patch or a delete took part,
// the values that lost stay in it for seven days, or until it is resolved.  A conflict of several
// types lasts until it is resolved, or the key is deleted.
struct Contest {
    std::string key;
    KeyType type{};
    std::vector<Rival> values;  // that which readers are shown first, and overwritten ones last

    // If it is escalated: the names of its rung and state (starling/conflict.hpp).
    std::string rung{};
    std::string state{};
};

struct STARLING_EXPORT ContestPage {
    std::vector<Contest> contests;  // in the order of their keys
    bool more = false;              // another page follows: pass `last` as `after`
    std::string last{};             // the cursor
};

// One change of a key, as its writer made it.
struct PastChange {
    WriteAction action{};
    KeyType type{};
    Value value{};            // put: the value; insert, remove: the element
    std::int64_t amount = 0;  // add
    std::string version;      // names the write; opaque
    std::string node;         // the writer: 64 hexadecimal digits
    std::string agent;
    std::string reason;
    std::string trace;
    std::uint64_t written_ms = 0;    // by the writer's clock: milliseconds since 1970
    std::chrono::nanoseconds age{};  // by this node's clock

    // The value had more than 1 KiB and was overwritten: only the change is known.
    bool value_gone = false;

    std::string act{};  // of a strict key: an act that this write began or ended, or that failed

    std::uint64_t expires_ms = 0;  // put: as in Entry
    bool expired = false;          // erase: a node removed the value because it had expired

    std::uint64_t sequence = 0;  // of a strict key: rises with each change of the writer's process
};

struct STARLING_EXPORT HistoryPage {
    std::vector<PastChange> changes;  // the newest first
    std::string last;                 // ask again with it as `after`
    bool more = false;

    // Of changes before this time some are no longer stored: milliseconds since 1970.  Zero: every
    // change of this page and since is there.
    std::uint64_t since_ms = 0;
};

// The first items of a watch.
enum class WatchFrom : std::uint8_t {
    current,  // with the current entries
    now,      // with the next change
};

// An item of a watch: current entries, one `caught_up`, then every change in the order it came.
// `caught_up` waits until the node has the state of its mesh: then nothing that was there is
// missing. A change of a set has only the element that was inserted or removed. If a delete removes
// more than 4,096 elements, one removal without an element stands for the whole set, and the
// elements that survive follow it.
struct StateChange {
    Phase phase{};
    Entry entry;
    bool removed = false;     // then the entry holds the key, the type and its remover
    bool remote = false;      // written on another node
    std::vector<Value> lost;  // values that a concurrent write displaced

    // Time from the commit at a remote writer to this event, by the two nodes' clocks.
    std::chrono::nanoseconds staleness{};

    bool expired = false;  // with `removed`: the value reached its deadline, and nobody deleted it

    // The next item of this watch belongs to the same transaction. Apply them together.
    bool partial = false;
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(KeyType type);  // lww, mv, counter, set
[[nodiscard]] STARLING_EXPORT std::string_view name_of(WriteAction action);  // set, del, add, ..

}  // namespace starling
