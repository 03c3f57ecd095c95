// What a program asks of a register: an operation is a change, which is data, under an id that
// makes it happen at most once however often and wherever it is retried.
//
//   OpId{stream, seq}   the stream numbers its operations upwards; `done_below` says up to
//                       where the stream has taken its answers and asks no more
//   Receipt{id, after}  names an operation whose outcome is unknown, for `settle`
//
// An id may be retried for limits::operation_lifetime after its first use.  Values: thread safe to
// read.
#pragma once

#include "base/bytes.hpp"
#include "base/codec.hpp"
#include "base/ids.hpp"
#include "quorum/ballot.hpp"
#include "quorum/decision.hpp"
#include "quorum/lease.hpp"
#include "quorum/record.hpp"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

namespace starling::quorum {

struct OpId {
    std::string
        stream;  // 1 to limits::operation_stream_bytes bytes; a client's begins with no zero byte
    std::uint64_t seq = 0;

    friend auto operator<=>(const OpId&, const OpId&) = default;
};

// The stream of a node's own operations in one boot: a zero byte, the node, the boot.
[[nodiscard]] std::string stream_of(const NodeId& node, Boot boot);

// The node whose stream this is; nothing for that of a client.
[[nodiscard]] std::optional<NodeId> node_of_stream(std::string_view stream);

// Whether both are such streams of one node, and `later` is of a later boot.
[[nodiscard]] bool is_older_boot(std::string_view stream, std::string_view later);

// Whether a client may use it.
[[nodiscard]] bool is_client_stream(std::string_view stream);

struct Receipt {
    OpId id;
    std::uint64_t after = 0;  // it can only have been applied in a later round; 0: nothing known

    friend auto operator<=>(const Receipt&, const Receipt&) = default;
};

// A receipt as 1 to limits::operation_stream_bytes bytes that a program keeps.  A client may choose
// them:
//   TEXT#NUMBER  operation NUMBER (from 1, without leading zeros) of the stream TEXT, of which
//                nothing lower will be asked again: the register keeps one result for the whole
//                stream
//   other bytes  a stream of this one operation: its result is kept for about two minutes
// Names that begin with a zero byte are made by nodes.
[[nodiscard]] Bytes operation_name(const Receipt& receipt);

// Nothing when the bytes are no such name.
[[nodiscard]] std::optional<Receipt> receipt_of(ByteView operation_name);

// A new value, or none, if the version is the expected one.  Without an expectation any version
// will do.  An absent register takes 0 and the version of its removal, also when its name came free
// since.
struct Put {
    std::optional<std::uint64_t> expected;
    std::optional<Bytes> value;
};

// Changes nothing: shows what is chosen.
struct Identity {
    bool rewrites = false;  // sends the chosen state to all voters, even if a quorum has it
    bool waits = false;     // for the transaction that is changing the register
};

// Decides whether the named operation happened; if it did not, it never will.
struct Settle {
    Receipt target;
};

// Of a voter: ends a lease whose term has passed, and has all voters accept what is over, so that
// the name may come free (freeing.hpp).
struct FreeName {
    Ballot kept;  // this voter has kept what this ballot left for long enough
};

using Change = std::variant<Put, Identity, Settle, AcquireLease, RenewLease, ReleaseLease,
                            OpenDecision, CastVote, CloseDecision, FreeName, Edit>;

struct Operation {
    OpId id;  // of no meaning for Identity
    std::uint64_t done_below = 0;
    Change change;
    bool retried = false;  // tried before, elsewhere: then failing here proves nothing
    // An earlier attempt may have been applied, in a later round than this.
    std::optional<std::uint64_t> tried_after{};
};

enum class Outcome : std::uint8_t { applied, not_applied, unknown };

// Why it was not applied, or why the outcome is unknown.
enum class Reason : std::uint8_t {
    none,
    version_mismatch,  // the register is at another version
    wrong_content,     // a lease, a decision or a plain value stands under this name
    no_quorum,         // fewer than a majority of the voters answered, or can be reached
    deadline,          // a majority is there, time ran out
    overloaded,        // window or queue full: wait, then retry
    table_full,        // the voters keep no further name
    expired,           // the operation is older than what the register remembers
    cancelled,         // settled as not applied before it could happen
    bad_name,
    too_large,
    invalid,     // an argument out of its range
    held,        // somebody else holds the lease, or a transaction the register
    not_holder,  // lease: not, or no longer, the caller's
    exists,      // decision: there is one under this name
    not_found,
    closed,  // decision: votes are no longer taken
    not_elector,
    already_voted,  // with another option
    no_such_option,
    condition_false,  // an edit's, of the value that stands
    deferred,         // a rule lets another agent go first
    not_owner,        // of what an edit changes
    act_over,         // it ended, or others took it for dead
    broken_contract,  // the value would not look as the rules say
};

[[nodiscard]] std::string_view name_of(Outcome outcome);
[[nodiscard]] std::string_view name_of(Reason reason);

// What a plain register, a lease and a decision hold; nothing when it is absent.
using Contents = std::variant<std::monostate, Bytes, Lease, Decision>;

// What a register shows: the version is 0 when it was never written.
struct Snapshot {
    std::uint64_t version = 0;
    Contents contents;
    NodeId by;                  // the node whose round applied the last change
    std::uint64_t wall_ms = 0;  // of that node, for people
    std::shared_ptr<const Intent> intent{};

    // The position of the batch that replicates the register's last transaction; opaque here. A
    // node that lacks that batch must not replicate these contents.
    Bytes batch{};

    [[nodiscard]] bool is_being_written() const { return intent && intent->version != 0; }
};

[[nodiscard]] bool operator==(const Snapshot& a, const Snapshot& b);

// Null unless the change is a part of a transaction.
[[nodiscard]] const IntentEdit* intent_edit_of(const Change& change);

// Returns the commit in a decision slot, or an empty one if the slot has none.
[[nodiscard]] Commit commit_in(const Snapshot& slot);

// Ends the intent, and applies it if it was placed in `round`. REQUIRES: there is one.
void release_intent(Snapshot& snapshot, std::uint64_t round);

}  // namespace starling::quorum
