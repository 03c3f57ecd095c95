// Clients that change strict keys (node/services/state/strict_keys.hpp) on all nodes at once.
//
//      field   patch {"f17": 17}                              a few records, each client its field
//      count   get ──> set n + 1 if the version still stands  one record
//      gone    set ──> del                                    a record of its own
//      each    get at the same node, once it is acknowledged
//
// Invariants:
//   record_changes_are_kept  in the end every node has the fields whose patches were acknowledged,
//                            and none that was refused; the count is that of the acknowledged
//                            sets, or of some more whose answer was lost
//   removed_records_stay     what was removed is nowhere in the end
//   records_agree            every node shows the same values and versions in the end
//   own_changes_are_read     whoever was told of a version reads that one or a later one
//   record_versions_rise     what a process shows never goes back
//
// Not thread safe.
#pragma once

#include "node/calls/state.hpp"
#include "sim/clients/paced_load.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

namespace starling::sim {

class RecordLoad final : public PacedLoad {
public:
    RecordLoad(const LoadSetup& setup, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

private:
    enum class Deed : std::uint8_t { field, count, make, remove, read, read_count, last_look };
    enum class Fate : std::uint8_t { unsure, done, refused };

    struct Asked {
        Deed deed{};
        std::uint64_t number = 0;
        std::string key;
        std::uint64_t told = 0;  // read: the version that was acknowledged
    };

    // What a node shows in the end.
    struct Replica {
        bool whole = false;
        std::map<std::string, std::pair<Value, std::string>> records;  // with their versions
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;

    void begin(std::uint64_t number, Duration now, Clients& clients);
    void write(std::uint32_t host, WriteStep step, Asked asked);
    template <class Ask>
    void ask(std::uint32_t host, const Ask& request, Asked asked);
    void on_written(std::uint32_t host, const Asked& asked, const Result<Written>& answer);
    void on_read(std::uint32_t host, const Asked& asked, const EntryPage& page, Duration now);
    void count_on(std::uint32_t host, const Asked& asked, const EntryPage& page);
    void check_replica(std::uint32_t host, const Replica& replica, Duration now);
    void check_fields(std::uint32_t host, const Replica& replica, Duration now);

    std::map<std::uint64_t, Fate> fields_;  // by number of the patch
    std::map<std::uint64_t, Fate> removed_;
    std::uint64_t counted_ = 0;  // sets that were acknowledged
    std::uint64_t unsure_ = 0;   // and those of which nobody knows
    std::map<CallKey, Asked> waiting_;
    std::map<std::pair<std::uint32_t, std::string>, std::uint64_t> shown_;  // versions
    std::map<std::uint32_t, Replica> replicas_;
};

}  // namespace starling::sim
