// Tracks how much room the events of each type take in the log, and how far they have been deleted.
//
// Both tables are bounded. Types that do not fit are treated as one, and so are the mesh's own.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/records.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace starling::crdt {

inline constexpr std::string_view own_event_types = "starling/";
inline constexpr std::string_view mail_event_types = "starling/mail/";
inline constexpr std::string_view receipt_event_types = "starling/receipt/";

// Messages and their receipts have their own room in the log.
[[nodiscard]] inline bool takes_mail_room(std::string_view type) {
    return type.starts_with(mail_event_types) || type.starts_with(receipt_event_types);
}

using TypeNumbers = std::map<std::string, std::uint64_t, std::less<>>;

void write_type_numbers(Writer& out, const TypeNumbers& numbers);
[[nodiscard]] TypeNumbers read_type_numbers(Reader& in);

// The bytes of each type, in a volume or in the whole log.
class TypeBytes {
public:
    void add(std::string_view type, std::uint64_t bytes);
    // Returns the bytes that it had of them.
    std::uint64_t subtract(std::string_view type, std::uint64_t bytes);

    [[nodiscard]] const TypeNumbers& all() const { return bytes_; }

    [[nodiscard]] std::uint64_t sum() const { return sum_; }

    // Max-min fairness: the size to which the largest types must shrink so that all fit into
    // `room`. The `untyped` bytes count as one more type.
    [[nodiscard]] std::uint64_t fair_share(std::uint64_t room, std::uint64_t untyped) const;

private:
    TypeNumbers bytes_;
    std::uint64_t sum_ = 0;
};

// For each type, the number after its last deleted event. A reader whose offset is lower has
// missed that event.
class DeletedEvents {
public:
    // `first` is that of the log. An earlier release deleted events without noting their types.
    DeletedEvents(const RecordSource& records, std::uint64_t first);

    void note(std::string_view type, std::uint64_t number);
    // Belongs into the commit of the deletions.
    void store(std::uint64_t first, Effects& out) const;

    // The empty name stands for every type, and own_event_types for all that begin with it.
    [[nodiscard]] const TypeNumbers& ends() const { return ends_; }

private:
    TypeNumbers ends_;
};

}  // namespace starling::crdt
