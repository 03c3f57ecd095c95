// The event log from which this node's consumers of a group are fed: its own, or that of a peer
// that still has events which this node has deleted.
//
//   own ──a slot here has losses──> asking ──a peer has lost less──> borrowing ──caught up──> own
//                                      └──none has──> reporting ──gap events are committed──> own
//
// Borrowed events are not stored, because the log had no room for them. Offsets are those of the
// log that is being read, so its reader starts again whenever the source changes.
//
// Invariants:
//   I1  losses() has every unhandled event that the current source lacks.
//   I2  A peer that restarts, seeks events itself or does not respond is given up.
//
// Not thread safe.
#pragma once

#include "node/services/groups/delivery/group_context.hpp"
#include "node/services/groups/delivery/group_logs.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>

namespace starling::node {

class GroupSource {
public:
    static constexpr std::uint64_t feed_tag = 0;

    // How many events of these losses the consumers on this node are still owed.
    using Owed = std::function<std::uint64_t(std::span<const Loss>)>;

    // `context` and `group` outlive it.
    GroupSource(GroupContext& context, const std::string& group)
        : context_(context), group_(group) {}

    // Returns to the own log, for this record of the group.
    void begin(const GroupRecord& record);

    // Returns whether the source has changed. `is_idle`: all events of the source are handled.
    [[nodiscard]] bool on_tick(const Owed& owed, bool is_idle, const Turn& turn);

    // The tag of the read that a response ends, if it does.
    [[nodiscard]] std::optional<std::uint64_t> on_given(const NodeId& from,
                                                        const GroupLogGiven& given,
                                                        const Owed& owed);

    // Reads one event. It comes as a fetched record, or through on_given().
    void read(std::uint64_t tag, std::uint64_t number, const Turn& turn);
    // Asks the peer for its next page, unless one is on its way.
    void read_on(std::uint64_t cursor, const Turn& turn);
    // The page ended early, at an event that has not reached this node yet.
    void pause(BootTime now);

    [[nodiscard]] bool is_borrowing() const { return mode_ == Mode::borrowing; }

    [[nodiscard]] bool may_report() const { return mode_ >= Mode::reporting; }

    [[nodiscard]] bool is_quiet() const { return mode_ == Mode::own && own_losses().empty(); }

    [[nodiscard]] std::span<const Loss> losses() const {
        return is_borrowing() ? peer_.losses : own_losses();
    }

    // Where the page that is on its way begins.
    [[nodiscard]] std::uint64_t page_from() const { return page_from_; }

    [[nodiscard]] std::uint64_t end() const {
        return is_borrowing() ? peer_.end : context_.store.events().end();
    }

    [[nodiscard]] std::uint64_t mixed_end() const {
        return is_borrowing() ? peer_.mixed_end : context_.store.events().mixed_end();
    }

    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    enum class Mode : std::uint8_t { own, asking, reporting, borrowing };

    struct Peer {
        NodeId id;
        Boot boot;
        std::uint64_t end = 0;
        std::uint64_t mixed_end = 0;
        std::vector<Loss> losses{};
    };

    struct Read {
        std::uint64_t tag = 0;
        BootTime until{};
    };

    [[nodiscard]] std::span<const Loss> own_losses() const {
        return context_.losses.of(group_, reset_);
    }

    [[nodiscard]] Peer peer_in(const NodeId& from, const GroupLogGiven& given) const;
    void ask_peers(const Turn& turn);
    void request(std::uint64_t tag, std::uint64_t from, std::uint64_t end, const Turn& turn);
    void leave_peer(Mode next);

    GroupContext& context_;
    const std::string& group_;
    std::string type_;
    std::uint64_t reset_ = 0;
    Mode mode_{};
    std::uint64_t question_ = 0;  // while asking
    std::set<NodeId> awaited_;
    BootTime until_{};
    Peer peer_;  // while asking, the best one so far; a zero id: none
    bool is_peer_lost_ = false;
    std::map<std::uint64_t, Read> reads_;  // by question
    bool has_page_pending_ = false;
    std::uint64_t page_from_ = 0;
    BootTime polls_{};  // no page is asked for until then, unless the peer is known to have more
    bool is_paused_ = false;
};

}  // namespace starling::node
