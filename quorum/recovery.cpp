#include "quorum/recovery.hpp"

#include "base/assert.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "quorum/names.hpp"
#include "quorum/registers.hpp"

#include <algorithm>
#include <utility>
#include <variant>

namespace starling::quorum {
namespace {

constexpr std::uint64_t floors_begin_ms = 1'735'689'600'000;  // 2025-01-01
constexpr std::uint64_t floor_step = limits::register_window;

}  // namespace

bool StoredRegister::decode(Reader& in, StoredRegister& stored) {
    Reader ballot = in.list();
    if (!Ballot::decode(ballot, stored.accepted)) return false;
    Reader state = in.list();
    return State::decode(state, stored.state);
}

std::uint64_t floor_above(std::uint64_t known, WallTime now, const NodeId& node) {
    const std::uint64_t ms = std::max(wall_ms(now), floors_begin_ms) - floors_begin_ms;
    // A clock that is behind the known rounds says nothing about the unknown ones.
    const std::uint64_t base = ms * floor_per_ms > known ? ms * floor_per_ms : known + floor_leap;
    const std::uint64_t own = node.prefix() % (floor_per_ms / floor_step);
    return STARLING_MUTANT(356, base / floor_step + own, known / floor_step + 1) * floor_step;
}

std::optional<State> recovered_state(State state, std::uint64_t floor) {
    Snapshot& snapshot = state.snapshot;
    if (snapshot.version == 0) return std::nullopt;
    const bool is_removed = std::holds_alternative<std::monostate>(snapshot.contents);
    const std::uint64_t next = is_removed ? floor + floor_step : version_after(floor);
    snapshot.version = STARLING_MUTANT(357, next, snapshot.version);
    snapshot.intent.reset();  // I4
    snapshot.batch.clear();
    if (auto* lease = std::get_if<Lease>(&snapshot.contents)) {
        lease->holder.node = {};
        lease->holder.session = {};
    }
    state.forgotten = {floor, floor};  // so a lost operation is `expired`, and not `not_applied`
    return state;
}

void Acceptor::add_newer_to(StoredRegisters& registers) const {
    STARLING_ASSERT(on_disk_.empty());
    for (const auto& [name, record] : records_) {
        StoredRegister& known = registers[name];
        if (known.accepted < record.accepted) known = {record.accepted, record.state};
    }
}

void Registers::recover(const Electorate& electorate, std::uint64_t floor,
                        StoredRegisters registers, Moment now, Effects& out) {
    if (acceptor_) leave_seat(out);
    adopt(electorate, now, out);
    const Ballot ballot{floor + floor_step, desk_.self, desk_.boot};
    take_seat({false, {floor, floor}, ballot.round + floor_step, ballot.round}, out);
    registers.erase(std::string(electorate_name));
    std::erase_if(registers, [](const auto& each) {
        return called_name(each.first).starts_with(slot_prefix);
    });
    for (auto& [name, stored] : registers) {
        auto state = recovered_state(std::move(stored.state), floor);
        if (!state) continue;
        acceptor_->restore({name, ballot, 0, std::move(*state)}, now.boot_time, out);
        note_record(name);
    }
}

bool Registers::has_lost_memory() const {
    if (acceptor_) return acceptor_->is_damaged();
    const Seat* seat = desk_.electorate.seat_of(desk_.self);
    if (seat == nullptr || seat->is_vacant()) return false;
    return own_memory() == nullptr || voters() == 1;  // a sole voter has nobody to learn from
}

bool Registers::needs_recovery() const {
    const bool is_lost = has_lost_memory();
    if (!is_lost && without_memory_.empty()) return false;
    const auto may_vote = [&](const NodeId& node) {
        return node == desk_.self ? !is_lost : !without_memory_.contains(node);
    };
    const auto left = std::ranges::count_if(desk_.electorate.seated(), may_vote);
    return static_cast<std::size_t>(left) < needed();
}

}  // namespace starling::quorum
