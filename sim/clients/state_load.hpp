// Clients that put values, and what must be true of the store in the end.
//
//      even operations   a key of their own (puts/own/<n>)
//      odd operations    one of a few shared keys (puts/hot/<k>)
//
// Invariants:
//   acked_puts_are_kept   an acknowledged put of a key of its own is on every node in the end, and
//                         nothing beside it
//   copies_are_kept       so is one that was acknowledged on two nodes or more, though a disk is
//                         lost
//   own_writes_are_read   a client that reads a key where it just put it finds its value, or, of a
//                         key that is shared, any; a read that a stalled node refuses is repeated
//   replicas_agree        every node holds the same values under the same keys
//   values_were_written   a node holds only values that some client wrote under that key
//   calls_are_answered    no put waits for ever, whatever it waits for
//
// One put in four waits for copies, for two seconds at most.
// Acknowledged (durable on one node) means kept, since crashes lose no disk.  Excuse: what was put
// at the node of a disk that is lost or put back, and was on no other one by then
// (sim/checks/lost_writes.hpp), may be on no node in the end.  Not thread safe.
#pragma once

#include "node/calls/state.hpp"
#include "sim/clients/paced_load.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

class StateLoad final : public PacedLoad {
public:
    StateLoad(const LoadSetup& setup, Findings& findings);

    [[nodiscard]] std::optional<Duration> next_time() const override;
    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

private:
    struct Put {
        std::string key;
        Value value;
        Duration at{};
        std::optional<std::string> version = {};  // once acknowledged
        std::uint32_t copies = 1;                 // so many nodes had it by then
    };

    // What a node says it holds.
    struct Replica {
        CallId call;
        bool whole = false;
        std::map<std::string, std::vector<Value>> values;
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;

    void put(std::uint64_t number, Duration now, Clients& clients);
    void read_back(std::uint32_t host, std::size_t put);
    void repeat_refused_reads();
    void on_read(std::uint32_t host, std::size_t number, ByteView body, Duration now);
    void ask(std::uint32_t host, std::string after, Clients& clients);
    void take(std::uint32_t host, Replica& replica, const EntryPage& page);
    void check_put(const Put& put, std::uint32_t host, const Replica& replica, Duration now);
    void check_replica(std::uint32_t host, const Replica& replica, Duration now);

    std::vector<Put> puts_;
    std::map<CallKey, std::size_t> waiting_;                   // call -> put
    std::map<CallKey, std::size_t> reads_;                     // call -> put
    std::map<std::string, std::vector<Value>> written_;        // key -> values tried
    std::multimap<std::uint32_t, std::size_t> refused_reads_;  // host -> put
    std::map<std::uint32_t, Replica> replicas_;
};

}  // namespace starling::sim
