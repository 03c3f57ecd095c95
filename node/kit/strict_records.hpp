// The records that a service stores in strict keys under its reserved prefix (reserved.hpp).
//
//   change ──> queue of the key ──> run all queued functions on the replica ──> compare-and-set
//                                     ^      └── nothing to write: confirm with a quorum read
//                                     └── conflict, or unknown outcome
//
// A change function may run several times, and must recognize its own effect: after an unknown
// outcome it runs again, on a value that may already contain the change.
//
// Invariants:
//   I1  One request per key is in flight at this node. Changes that arrive meanwhile keep their
//       order and share the next write.
//   I2  A result is linearizable. Even a refusal, or a change that writes nothing, is based on a
//       value that was current at some time during the call.
//   I3  `then` runs exactly once, and never inside change(). The replica is then at least as new as
//       the result.
//   I4  The follower gets the newest replica of every record after its last change. It may get a
//       version twice or skip one, but never goes back.
//   I5  A value that does not decode is logged, and reaches neither the follower, a change function
//       nor `then`. It is never replaced or deleted, and no such value is written.
//
// Errors: those of the change function, record_undecodable, no_quorum, timed_out, unknown,
// too_large and overloaded. Error::changed tells whether the change may have been made.
// Not thread safe.
#pragma once

#include "node/calls/state.hpp"
#include "node/kit/service.hpp"

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

// This node's replica of a record.
struct StrictRecord {
    std::string name;           // its key without the prefix
    Value value{};              // null: there is no such record
    std::uint64_t version = 0;  // 0: there is no such record
};

class StrictRecords {
public:
    // Gets the current value and returns the next. Null means absent, in both directions.
    using Change = std::function<Result<Value>(const Value& current, const Turn& turn)>;
    // Gets what the change function returned in its last run, once a quorum has agreed.
    using Then = std::function<void(const Result<Value>& value, const Turn& turn)>;
    // `is_live` is false for a record that this node read at its start or while catching up.
    using Follower =
        std::function<void(const StrictRecord& record, bool is_live, const Turn& turn)>;
    // is_record<T>, for the type of these records.
    using Decodes = bool (*)(const Value& value);

    static constexpr Duration default_timeout = std::chrono::seconds{4};

    // `prefix` is a constant. The service must forward on_tick and next_deadline.
    StrictRecords(const Cores& cores, std::string_view prefix, Decodes decodes, Follower follower);
    StrictRecords(const StrictRecords&) = delete;
    StrictRecords& operator=(const StrictRecords&) = delete;

    // These read the replica, which may be stale.
    [[nodiscard]] StrictRecord read(std::string_view name, const Turn& turn);
    // About `max` records whose names start with `start` and come after `after`, ascending.
    [[nodiscard]] std::vector<StrictRecord> list(std::string_view start, std::string_view after,
                                                 std::size_t max, const Turn& turn);

    // Fails the call if the replica of a record whose name starts with `start` does not decode, so
    // that a listing never shows such a record as absent.
    [[nodiscard]] bool refuses_listing(CallId call, const std::string& start,
                                       const Turn& turn) const;

    void change(const std::string& name, Change change, Then then, const Turn& turn,
                Duration timeout = default_timeout);

    // Reads from a quorum, after the changes that are queued here.
    void latest(const std::string& name, Then then, const Turn& turn,
                Duration timeout = default_timeout);

    [[nodiscard]] bool is_changing(const std::string& name) const { return queues_.contains(name); }

    // Whether the follower has got every record that the mesh had when this node started.
    [[nodiscard]] bool is_loaded() const;

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Job {
        Change change;
        Then then;
        BootTime since{};
        BootTime deadline{};
        Result<Value> result{};
        int tries = 0;
        bool is_confirmed = false;  // the replica was current at some time since the job began
        bool may_be_written = false;
    };

    struct Queue {
        std::vector<Job> jobs;
        std::size_t in_flight = 0;  // the first jobs
        bool is_serial = false;     // their combined value was too large
    };

    [[nodiscard]] bool is_undecodable(const StrictRecord& record) const;
    [[nodiscard]] std::optional<Error> fault_in_next(const std::string& name,
                                                     const Value& next) const;
    void follow(const StrictRecord& record, bool is_live, const Turn& turn);
    void attempt(const std::string& name, const Turn& turn);
    void read_quorum(const std::string& name, const Turn& turn);
    void on_failed(const std::string& name, std::uint64_t version, const Error& error,
                   const Turn& turn);
    // Ends the jobs in flight, with the error or else their results, and starts the others.
    void finish(const std::string& name, const std::optional<Error>& error, const Turn& turn);
    [[nodiscard]] static Duration time_left(const Queue& queue, BootTime now);

    const quorum::Quorum& quorum_;
    crdt::Store& store_;
    ServiceCalls& calls_;
    std::string prefix_;
    Decodes decodes_;
    Follower follower_;
    std::set<std::string> undecodable_;
    std::optional<std::string> loading_after_;  // nothing: the stored records have been read
    std::map<std::string, Queue> queues_;
};

// A struct with STARLING_FIELDS as the value of a record, and back. By I5, nothing means absent,
// except for a value from read() or list(), on which no change may be based.
template <class Fields>
[[nodiscard]] Value packed_record(const Fields& fields) {
    return Value(encoded(fields));
}

template <class Fields>
[[nodiscard]] std::optional<Fields> unpacked_record(const Value& value) {
    const auto* bytes = value.as<Value::Bytes>();
    if (bytes == nullptr) return std::nullopt;
    Decoder decoder;
    return decoded<Fields>(decoder, *bytes);
}

template <class Fields>
[[nodiscard]] bool is_record(const Value& value) {
    return unpacked_record<Fields>(value).has_value();
}

}  // namespace starling::node
