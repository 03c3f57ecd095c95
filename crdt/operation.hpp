// One change of one key, as a program asks for it and as a batch carries it.
//
//   type    lww, mv               counter                  set                  agreed
//   verbs   assign clear forget   increment clear forget   insert erase clear   assign tell clear
//
// From level 16, a clear can have a value. For a register, that is the tombstone which it leaves
// (tombstones.hpp). For a counter, it holds the total of each row in `seen`. For a set, it says
// that `seen` has only the last dot of each origin.
//
// Of an agreed value the nodes hold copies: of two copies that with the higher version counts.  An
// empty one says that there is no value from that version on.  A version that a newer one overtook
// is told for the history alone.
//
// An event has its own type where others have a key, and never becomes a value: see event_log.hpp.
//
// The type is part of a key's identity: "x" as a counter and "x" as a set are two things, so nodes
// that create a name with different types at the same time lose nothing.  Maps are paths: segments
// between '/'.
//
// Values: thread safe to read.
#pragma once

#include "base/bytes.hpp"
#include "base/codec.hpp"
#include "crdt/dot.hpp"
#include <starling/error.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::crdt {

enum class Type : std::uint8_t {
    any = 0,  // only in a clear that a program asks for: whatever lives under the name
    lww = 1,  // last writer wins
    mv = 2,   // concurrent writes stay visible as siblings
    counter = 3,
    set = 4,     // add wins
    agreed = 5,  // the highest version wins
    event = 6,   // something that happened
    // Level 16. The expiry of the counter or set of the same name, which its writes maintain.
    deadline = 7,
};

enum class Verb : std::uint8_t {
    assign = 1,
    increment = 2,
    insert = 3,
    erase = 4,  // one element
    clear = 5,  // everything its writer saw under the key
    tell = 6,   // changes nothing
    publish = 7,
    forget = 8,  // level 16: frees rows that no reader sees
};

struct Operation {
    Verb verb{};
    Type type{};
    std::string key;
    Bytes value;              // unless it is a number: canonical bytes of one value
    std::int64_t amount = 0;  // increment; of an agreed value its version
    std::vector<Dot> seen;    // live dots that it ends; if empty, the store fills it in
    // Of a long value, which travels beside its batch and may be gone.
    std::optional<Hash256> piece{};
    std::uint64_t expires_ms = 0;  // assign, increment, insert: the key's deadline (row.hpp)
    bool is_expiry = false;        // it removes a value because that value has expired
    bool begins_row = false;       // level 16: an increment that no earlier delete applies to
    bool adds_type = false;        // only in a request: the key may have another type too

    [[nodiscard]] static Operation assign(std::string key, Bytes value, Type type = Type::lww);
    [[nodiscard]] static Operation increment(std::string key, std::int64_t amount);
    [[nodiscard]] static Operation insert(std::string key, Bytes element);
    [[nodiscard]] static Operation erase(std::string key, Bytes element);
    [[nodiscard]] static Operation clear(std::string key, Type type = Type::any);
    // A clear of exactly these rows of a register, so every other write of the key survives it.
    // With Type::deadline, it clears the counter or set that has these deadlines.
    [[nodiscard]] static Operation expire(std::string key, Type type, std::vector<Dot> rows);
    [[nodiscard]] static Operation forget(std::string key, Type type, std::vector<Dot> rows);
    [[nodiscard]] static Operation agree(std::string key, std::uint64_t version, Bytes value);
    [[nodiscard]] static Operation publish(std::string type, Bytes contents);

    friend bool operator==(const Operation&, const Operation&) = default;
};

[[nodiscard]] std::string_view name_of(Type type);

[[nodiscard]] constexpr bool is_register(Type type) {
    return type == Type::lww || type == Type::mv;
}

// Its writes accumulate, and it expires as a whole.
[[nodiscard]] constexpr bool is_collection(Type type) {
    return type == Type::counter || type == Type::set;
}

// Whether it belongs to the history of its key.
[[nodiscard]] inline bool has_history(const Operation& operation) {
    return operation.type != Type::event && operation.verb != Verb::forget;
}

// The tombstone of a register reads as the value {"deleted": true}. `emptied` is the value that was
// deleted, as a map without fields and with its ancestry (ancestry.hpp).
[[nodiscard]] Bytes tombstone_with(ByteView emptied);
[[nodiscard]] bool is_tombstone(ByteView value);
[[nodiscard]] ByteView emptied_in(ByteView tombstone);

// Whether the verb is one of the type's.
[[nodiscard]] bool goes_with(Verb verb, Type type);

// Between 1 and limits::key_bytes bytes in non-empty segments, without control characters.
[[nodiscard]] bool is_key(std::string_view key);

// Whether the value is too long to stand in the batch; the hash that stands for it there.
[[nodiscard]] bool is_piece(const Operation& operation);
[[nodiscard]] std::optional<Hash256> piece_of(const Operation& operation);

// What is wrong with an operation that a program asks for, by its shape alone.
[[nodiscard]] Result<void> checked(const Operation& operation);

// The origins that a batch names, so that each stands in it once.  Index 0 is the batch's own
// origin.
class OriginTable {
public:
    explicit OriginTable(const Origin& own) : origins_{own}, indices_{{own, 0}} {}

    // The index of an origin, which joins the table when it is new.
    std::uint64_t index_of(const Origin& origin);

    [[nodiscard]] const std::vector<Origin>& origins() const { return origins_; }

    void encode_dots(Writer& out, const std::vector<Dot>& dots);
    [[nodiscard]] std::vector<Dot> decode_dots(Reader& in, std::size_t max) const;

private:
    std::vector<Origin> origins_;
    std::map<Origin, std::uint64_t> indices_;
};

void encode_operation(Writer& out, const Operation& operation, OriginTable& origins);
// Fails the reader on anything that checked() would refuse, and on a type or verb it does not know.
[[nodiscard]] Operation decode_operation(Reader& in, const OriginTable& origins);

}  // namespace starling::crdt
