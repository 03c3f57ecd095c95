#include "node/services/members/ephemeral_service.hpp"

#include "node/calls/removals.hpp"
#include "node/kit/service_type.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration gone_look_period = std::chrono::milliseconds{500};
constexpr Duration gone_look_gap = std::chrono::seconds{3};  // then this process has stood still
constexpr Duration disk_test_period = std::chrono::seconds{5};
constexpr std::string_view disk_test_key = "disk_test";  // never stored
constexpr Duration time_for_farewell = std::chrono::seconds{2};

}  // namespace

EphemeralService::EphemeralService(const Cores& cores)
    : gossip_(cores.gossip),
      quorum_(cores.quorum),
      verifier_(cores.verifier),
      calls_(cores.calls),
      health_(cores.health) {
    if (gossip_.present_count() == gossip_.known_count()) return;
    for (const NodeId& node : gossip_.ids_after(std::nullopt, limits::members)) {
        if (!gossip_.is_present(node)) note_gone(node, cores.now.boot_time);
    }
}

// A node that cannot leave, for example because it is cut off, drains as any other does.
void EphemeralService::stop(CallId call, const StopAsk& ask) {
    const auto answer = [call](const Result<Done>&, const Turn& turn) {
        turn.out.answer(call, Ok{Done{}});
    };
    LeaveForeverAsk leave;
    leave.timeout = std::max(ask.within - time_for_farewell, ask.within / 2);
    calls_.ask(leave, [this, answer](const Result<Done>& left, const Turn& turn) {
        if (left) return answer(left, turn);
        calls_.ask(DrainAsk{}, answer);
    });
}

void EphemeralService::note_gone(const NodeId& node, BootTime now) {
    const auto member = gossip_.member(node);
    if (member && member->is_ephemeral()) gone_.try_emplace(node, Absence{now});
}

void EphemeralService::on_member(const gossip::MemberChange& change, const Turn& turn) {
    if (change.restarted || !gossip::is_end(change.to)) gone_.erase(change.node);
    if (gossip::is_end(change.to)) note_gone(change.node, turn.now.boot_time);
}

void EphemeralService::on_tick(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    const quorum::Registers& registers = quorum_.registers();
    const bool has_quorum =
        registers.acceptor() != nullptr && registers.reachable() >= registers.needed();
    if (gone_.empty() || !has_quorum || now - looked_ > gone_look_gap) quorum_since_.reset();  // I1
    if (gone_.empty() || now - looked_ < gone_look_period) return;
    looked_ = now;
    if (has_quorum && !quorum_since_) quorum_since_ = now;
    if (has_quorum) test_disk(turn);
    std::erase_if(gone_,
                  [&](const auto& each) { return remove_if_due(each.first, each.second, turn); });
}

// I2. An idle voter would not notice that its disk has stalled. With this write it pauses itself.
void EphemeralService::test_disk(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (test_batch_ && health_.durable < std::min(*test_batch_, health_.handed)) return;
    const bool has_passed = std::exchange(test_batch_, std::nullopt).has_value();
    bool is_due = now - tested_ >= disk_test_period;
    for (auto& [node, absence] : gone_) {
        if (absence.has_disk_worked) continue;
        absence.has_disk_worked = has_passed && absence.since <= tested_;
        if (!absence.has_disk_worked) {
            is_due = true;
        } else if (now - tested_ > 2 * gone_look_period) {
            absence.since = now;
        }
    }
    if (!is_due) return;
    turn.out.erase(Table::meta, view_of(disk_test_key));
    tested_ = now;
    test_batch_ = health_.handed + 1;
}

// Returns whether the node needs no more attention.
bool EphemeralService::remove_if_due(const NodeId& node, const Absence& absence, const Turn& turn) {
    const auto member = gossip_.member(node);
    if (!member || !member->is_ephemeral() || gossip_.is_present(node)) return true;
    if (!quorum_since_ || !absence.has_disk_worked) return false;
    const Duration seen_gone = turn.now.boot_time - std::max(absence.since, *quorum_since_);
    if (seen_gone < member->claim->ephemeral) return false;
    const gossip::Removal removal{node, node, {}, member->claim->removal};
    if (gossip::is_signed(removal, verifier_)) {
        gossip_.remove(removal, gossip_.id(), turn.now, turn.out);
    }
    return true;
}

std::optional<BootTime> EphemeralService::next_deadline() const {
    if (gone_.empty() || quorum_.registers().acceptor() == nullptr) return std::nullopt;
    return looked_ + gone_look_period;
}

STARLING_REGISTER_SERVICE(EphemeralService)

}  // namespace starling::node
