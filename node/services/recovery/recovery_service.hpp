// Backups, starts on a backup, and forced recovery (docs/internals/design/recovery.md).
//
//   backup    gather from a quorum ──> fetch large values ──> the driver copies the journal
//   recovery  poll all members ──no quorum──> gather from all ──> one commit: sole voter
//
// Invariants:
//   I1  A recovery changes nothing but the salvage until its one commit. After a crash, the node is
//       either the new voter or what it was before.
//   I2  It does not commit while a quorum responds, or seems alive to a node that responds.
//   I3  Of two nodes that reach each other and both recover, the one with the higher id gives up.
//   I4  Salvage is erased only by a recovery, or after a quorum has served a read.
//
// Not thread safe.
#pragma once

#include "node/calls/recovery.hpp"
#include "node/kit/far_members.hpp"
#include "node/kit/mesh_level.hpp"
#include "node/kit/service.hpp"
#include "node/services/recovery/backup_values.hpp"
#include "node/services/recovery/gathering.hpp"
#include "node/services/recovery/recovery_frames.hpp"
#include "node/services/recovery/salvage.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <tuple>
#include <utility>

namespace starling::node {

class RecoveryService final : public Service {
public:
    using Asks = std::tuple<RecoverAsk, BackupPrepareAsk, BackupFetchAsk>;
    using Frames = std::tuple<SalvageWanted, SalvageGiven>;

    explicit RecoveryService(const Cores& cores);

    // Call it once, at the start. Returns true if the journal is a backup whose votes are void.
    [[nodiscard]] bool start(const RecordSource& records, const Turn& turn);

    // This node's votes are about to be erased, because its disk was rolled back.
    void salvage_own_votes(Effects& out);

    // Whether the node was restored in order to recover the mesh, and has not done so yet.
    [[nodiscard]] bool is_pending() const { return is_pending_; }

    // Whether the node was restored, and has neither met a peer nor recovered since. Only peers
    // know its boots after the backup, and they would discard writes under a lower boot number.
    [[nodiscard]] bool awaits_peer(const Turn& turn) const;

    void on(CallId call, const RecoverAsk& ask, const Turn& turn);
    void on(CallId call, const BackupPrepareAsk& ask, const Turn& turn);
    void on(CallId call, const BackupFetchAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;

    void on(const NodeId& from, const SalvageWanted& wanted, const Turn& turn);
    void on(const NodeId& from, const SalvageGiven& given, const Turn& turn);
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                    const Turn& turn) override;

    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;
    void measure(Metrics& metrics) const override;

    [[nodiscard]] WakeOn wakes_on() const override {
        return WakeOn::quorum | WakeOn::any_input_before_deadline |
               any_input_if(is_restoring_ || !salvage_.is_empty() || !backups_gathering_.empty());
    }

private:
    void end_restore(Effects& out);
    [[nodiscard]] bool can_vote() const;
    [[nodiscard]] bool is_forced() const;
    [[nodiscard]] VoterState own_state() const;
    // Begins anew if the electorate has changed. Returns the gathering.
    Gathering& gather_from_voters(std::optional<Gathering>& gathering, const Turn& turn);
    void prepare_backups(const Turn& turn);
    void gather_for_backups(const Turn& turn);
    [[nodiscard]] bool may_drop_salvage() const;
    void look_for_quorum(const Turn& turn);
    [[nodiscard]] bool must_report_loss() const;

    // forced_recovery.cpp
    void recover(const Turn& turn);
    // False: it is too early to tell.
    [[nodiscard]] Result<bool> is_quorum_lost(const Gathering& gathering, BootTime now) const;
    [[nodiscard]] bool seems_alive(const Gathering& gathering, const NodeId& voter,
                                   BootTime now) const;
    [[nodiscard]] RecoveryReport report_of(const Gathering& gathering, BootTime now) const;
    void refuse_recovery(const Error& error, const Turn& turn);
    void end_pending(Effects& out);
    // Without `founds`, the electorate stays. `known` is the highest round that others reported.
    void commit(bool founds, std::uint64_t known, RecoveryReport& report, const Turn& turn);

    const Setup& setup_;
    gossip::Gossip& gossip_;
    crdt::Store& store_;
    quorum::Quorum& quorum_;
    auction::Auctions& auctions_;
    ServiceCalls& calls_;
    MeshLevel& level_;
    Salvage salvage_;
    std::uint64_t requests_;  // above those of earlier boots, whose responses may still arrive

    std::optional<Gathering> recovery_;
    std::map<CallId, bool> recoverers_;  // and whether each forces it
    bool is_pending_ = false;
    bool is_restoring_ = false;  // the backup's mark is still stored, so a restart begins again

    std::optional<Gathering> backup_;
    BackupValues backup_values_;        // after the gathering
    std::set<CallId> backups_waiting_;  // for the next gathering
    std::set<CallId> backups_gathering_;
    std::set<CallId> backups_copying_;

    std::map<std::uint64_t, std::pair<NodeId, std::uint64_t>> giving_;  // by tag: whose request
    std::uint64_t last_tag_ = 0;
    bool is_looking_ = false;  // for a quorum
    BootTime look_at_{};
    BootTime report_at_{};
    FarBroadcast far_report_;
    BootTime ticked_{};
};

// In Table::meta while is_pending().
inline constexpr std::string_view recovery_pending_key = "recovery_pending";

}  // namespace starling::node
