// The receipt of a call that a step has made, as the task's log stores it.
//
// Values, thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/fields.hpp"

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace starling::node {

// A node remembers the id of a write for an hour. The rest allows for clocks that differ.
inline constexpr std::uint64_t ids_trusted_ms = std::uint64_t{55} * 60 * 1000;

enum class ReceiptState : std::uint8_t {
    sent,     // the outcome is unknown
    taken,    // the call has taken effect
    refused,  // it has no effect, and so withdraws its earlier receipt
};

constexpr ReceiptState last_of(ReceiptState) {
    return ReceiptState::refused;
}

enum class ReceiptKind : std::uint8_t {
    counted,    // a second effect would add to the first
    overwrite,  // a set, patch, delete, insert or remove, or the change of a register
    replaced,   // an overwrite that no later try matches; it still cancels earlier ones
};

constexpr ReceiptKind last_of(ReceiptKind) {
    return ReceiptKind::replaced;
}

// A condition that an overwrite has put on a key.
struct WriteGuard {
    std::uint64_t key = 0;
    std::string condition{};  // base/condition.hpp; empty: a version, which never returns

    STARLING_FIELDS(key, condition)
};

// A receipt without an id is a gap: it stands for calls that got no receipt.
struct Receipt {
    std::string id{};
    ReceiptState state{};
    std::uint64_t execution = 0;
    std::uint64_t made_ms = 0;
    std::uint64_t arguments = 0;
    std::uint64_t after = 0;
    std::uint64_t chosen = 0;  // a hash of the id that the client chose, or 0
    std::vector<std::uint64_t> keys{};
    std::uint64_t shape = 0;
    std::string code{};  // Only receipts from before level 16 have one, and nothing reads it.
    std::string label{};
    std::string node{};  // if its id names it at that node only
    Bytes response{};

    // From level 16.
    ReceiptKind kind{};
    std::uint64_t changes = 0;     // of an act, which is matched by these and not by its arguments
    std::uint64_t versions = 0;    // a hash of those that an overwrite expects, or 0
    std::uint64_t expires_ms = 0;  // an overwrite is made anew from this mesh time on; 0: never
    std::vector<WriteGuard> guards{};
    std::vector<std::uint64_t> restores{};  // hashes of the earlier guards that it makes true

    [[nodiscard]] bool is_gap() const { return id.empty(); }

    [[nodiscard]] bool is_old(std::uint64_t now_ms) const {
        return now_ms >= made_ms + ids_trusted_ms;
    }

    // At least as many as its encoding has.
    [[nodiscard]] std::size_t bytes() const {
        constexpr std::size_t overhead = 120;
        std::size_t size = overhead + id.size() + 9 * (keys.size() + restores.size()) +
                           code.size() + label.size() + node.size() + response.size();
        for (const WriteGuard& guard : guards) size += 16 + guard.condition.size();
        return size;
    }

    STARLING_FIELDS_LATER((id, state, execution, made_ms, arguments, after, chosen, keys, shape,
                           code, label, node, response),
                          kind, changes, versions, expires_ms, guards, restores)
};

// LoggedChoices::receipts. A receipt replaces an earlier one with its id.
struct LoggedReceipts {
    std::string step;  // its key
    std::vector<Receipt> receipts{};

    // From level 16: the step of this name has returned without the write that has this label.
    std::string name{};
    std::string omitted{};

    STARLING_FIELDS_LATER((step, receipts), name, omitted)
};

}  // namespace starling::node
