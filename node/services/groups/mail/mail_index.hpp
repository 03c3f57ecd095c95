// Finds messages and their states in the event log, without reading anybody else's messages.
//
// The log orders the events of a type by time, which serves listings. For lookups, it also stores
// one key for each message and receipt, in the same log segment, so that both expire together:
//
//   message   'm', hash of id, hash of recipient, hash of sender, time
//   receipt   'r', hash of all three, state (the final ones first), time
//   twin      't', hash of recipient, hash of sender, hash of id, time, and its MailTwin
//
// Invariants:
//   I1  Events that an older version stored get their keys before the first lookup.
//   I2  Memory is used only while a read is in progress.
//   I3  Each `then` runs once. It may run before the function returns.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/kit/inputs.hpp"
#include "node/kit/turn.hpp"
#include "node/services/groups/records/group_records.hpp"
#include <starling/mail.hpp>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace starling::node {

struct StoredMail {
    std::uint64_t number = 0;  // in this node's log
    crdt::StoredEvent event;
    Mail mail;
    std::optional<std::uint64_t> rejection{};  // the number of the receipt that has its failure
};

// A message's entry in the index by time.
struct MailRow {
    Bytes cursor;
    std::uint64_t number = 0;
    crdt::Dot dot;
};

// A copy of a message that another node accepted under the same id (crdt/twin_events.hpp).
struct MailTwin {
    std::uint64_t slot = 0;
    Floor first;  // the copy that this node lists
    Floor place;
    std::uint64_t expires_ms = 0;

    STARLING_FIELDS(slot, first, place, expires_ms)
};

using MailTwins = std::vector<MailTwin>;

struct MailRows {
    std::vector<MailRow> rows;  // oldest first
    bool more = false;
};

[[nodiscard]] inline bool is_unread(const Mail& mail) {
    return mail.state == MailState::kept || mail.state == MailState::delivered;
}

class MailIndex {
public:
    template <class T>
    using Then = std::function<void(T result, const Turn& turn)>;
    using Messages = std::vector<StoredMail>;

    explicit MailIndex(crdt::Store& store);

    // The key of one message, and the prefix of the keys of all messages with this name.
    [[nodiscard]] static Bytes key_of(const Mail& mail);
    [[nodiscard]] static Bytes prefix_of(const MailName& name);

    // Of several matches, returns the oldest unread one, or else the newest. Only the key of one
    // message also matches a twin.
    void find(const Bytes& prefix, const Turn& turn, const Then<std::optional<StoredMail>>& then);

    // The next rows of a mailbox after a cursor.
    void scan(const std::string& type, ByteView after, const Turn& turn, Then<MailRows> then);

    // All twins in an agent's mailbox.
    void twins(const std::string& to, const Turn& turn, Then<MailTwins> then);

    // Reads messages, leaving out those that are gone. Their states ignore receipts.
    void load(std::span<const std::uint64_t> numbers, const Turn& turn, Then<Messages> then);

    // Applies the receipts to the states.
    void add_states(Messages messages, const Turn& turn, Then<Messages> then);

    // Returns false if the tag belongs to another service.
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);

private:
    using Records = std::vector<std::vector<FetchedRecord>>;  // by range

    struct Range {
        Table table{};
        Bytes first;
        Bytes last;
    };

    struct Read {
        Records records;
        std::size_t missing = 0;
        Then<Records> then;
    };

    [[nodiscard]] static Range range_of(std::uint64_t segment, ByteView prefix);
    void read(const std::vector<Range>& ranges, const Turn& turn, Then<Records> then);
    void read_twins(std::vector<Range> ranges, MailTwins found, const Turn& turn,
                    Then<MailTwins> then);
    void read_receipts(Messages messages, bool own_segment, const Turn& turn, Then<Messages> then);
    void read_failures(Messages messages, const Turn& turn, Then<Messages> then);
    [[nodiscard]] bool is_complete() const;  // I1
    void complete(std::function<void(const Turn&)> then, const Turn& turn);
    void index_old(std::uint64_t from, const Turn& turn);

    crdt::Store& store_;
    std::map<std::uint64_t, Read> reads_;
    std::uint64_t last_read_ = 0;
    std::vector<std::function<void(const Turn&)>> waiting_;  // for index_old()
};

}  // namespace starling::node
