// Export and import: keys with their author, time and reason, to move them between meshes.
//
//   source.ask(calls::export_keys()) ──KeyRecords──> target.ask(calls::import_keys(records))
//
// Both need a node that has caught up with its mesh (error not_ready), and neither covers the keys
// under starling/. Values, not thread safe; const ones are.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/state.hpp>
#include <starling/value.hpp>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace starling {

// One stored value. A set has one record for each element.
struct KeyRecord {
    std::string key;
    KeyType type{};
    Value value{};  // of a counter the sum, of a set one element
    std::string agent{};
    std::string reason{};
    std::string trace{};
    std::uint64_t written_ms = 0;  // milliseconds since 1970; with 0, the time of the import

    // It was written concurrently with the key's first record. An import skips it, because one node
    // cannot write concurrent values, unless it is of another type than that record.
    bool concurrent = false;

    std::uint64_t expires_ms = 0;  // as in Entry; an import keeps this deadline
};

struct KeyRecordPage {
    std::vector<KeyRecord> records;  // in the order of their keys
    std::string last;                // the cursor: pass it as `after`
    bool more = false;
};

// How an import treats a key that already has a different value. Sets are always merged.
enum class ExistingKeys : std::uint8_t { fail, keep, overwrite };

// The node handles records in order. It returns at the first refusal, and otherwise after about a
// second: pass the records after the first handled() ones to another call.
struct ImportProgress {
    std::uint32_t written = 0;
    std::uint32_t unchanged = 0;     // the key already had this value
    std::uint32_t kept = 0;          // the key kept a different value
    std::uint32_t concurrent = 0;    // skipped, see KeyRecord::concurrent
    std::optional<Error> refusal{};  // of the record after the handled ones
    std::uint32_t expired = 0;       // skipped, because the deadline of the record has passed

    [[nodiscard]] std::uint32_t handled() const {
        return written + unchanged + kept + concurrent + expired;
    }
};

// Returns false to end the export.
using OnKeyRecords = std::function<bool(const KeyRecordPage& page)>;

// Exports the keys of a backup as they were when it was taken. It needs no node, and reads a copy
// of the file in the temporary directory. Errors: file_missing, file_unwritable, journal_damaged,
// journal_newer, level_unsupported, not_ready, and value_unavailable after all other keys.
[[nodiscard]] STARLING_EXPORT Result<void> export_backup(const std::string& file,
                                                         const std::string& prefix,
                                                         const OnKeyRecords& on_page);

namespace calls {

// Reads this node's replicas. Pages are no snapshot: each shows the state when it was read.
[[nodiscard]] STARLING_EXPORT Request<KeyRecordPage> export_keys(const std::string& prefix = {},
                                                                 const std::string& after = {});

// Writes each of at most 1,000 records as its own agent, so owners and contracts apply. Repeating
// an import changes nothing. A malformed record fails the whole call, which then writes nothing.
[[nodiscard]] STARLING_EXPORT Request<ImportProgress> import_keys(
    const std::vector<KeyRecord>& records, ExistingKeys existing = ExistingKeys::fail);

}  // namespace calls
}  // namespace starling
