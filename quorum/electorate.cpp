#include "quorum/electorate.hpp"

#include "base/assert.hpp"
#include "base/hash.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <utility>

namespace starling::quorum {

JournalId memory_id(const JournalId& journal, std::uint64_t since) {
    if (since == 0) return journal;
    const Hash256 hash = Hasher("starling/v1/memory").add(journal.view()).add(since).finish();
    return *JournalId::from_bytes(hash.view().first(JournalId::size));
}

bool Seat::is_of(const JournalId& journal) const {
    return !is_vacant() && voter.journal == memory_id(journal, since);
}

Electorate::Electorate(std::vector<Voter> voters) {
    STARLING_ASSERT(!voters.empty() && voters.size() <= limits::voters);
    for (const Voter& voter : voters) seats_.push_back({voter, 0});
    sort();
}

void Electorate::sort() {
    std::ranges::sort(seats_, {}, &Seat::voter);
    index();
    STARLING_ASSERT(std::ranges::adjacent_find(nodes_) == nodes_.end());
}

void Electorate::index() {
    nodes_.clear();
    seated_.clear();
    for (const Seat& seat : seats_) {
        nodes_.push_back(seat.voter.node);
        if (!seat.is_vacant()) seated_.push_back(seat.voter.node);
    }
}

std::optional<std::size_t> Electorate::index_of(const Voter& voter) const {
    const auto found = std::ranges::find_if(seats_, [&](const Seat& seat) {
        return !seat.is_vacant() && seat.voter.journal == voter.journal &&
               STARLING_MUTANT(74, seat.voter.node == voter.node, true);
    });
    if (found == seats_.end()) return std::nullopt;
    return static_cast<std::size_t>(found - seats_.begin());
}

const Seat* Electorate::seat_of(const NodeId& node) const {
    const auto found = std::ranges::find(nodes_, node);
    return found == nodes_.end() ? nullptr
                                 : &seats_[static_cast<std::size_t>(found - nodes_.begin())];
}

Electorate Electorate::passed(const NodeId& node, const NodeId& successor) const {
    const Seat* seat = seat_of(node);
    STARLING_ASSERT(seat != nullptr && (seat->is_vacant() || may_vacate()));
    STARLING_ASSERT(successor == node || seat_of(successor) == nullptr);
    Electorate next = *this;
    ++next.epoch_;
    if (!seat->is_vacant()) next.vacated_ = next.epoch_;
    next.seats_[static_cast<std::size_t>(seat - seats_.data())] = {{successor, {}}, next.epoch_};
    next.sort();
    return next;
}

Electorate Electorate::with(const NodeId& node, const JournalId& journal) const {
    STARLING_ASSERT(seat_of(node) != nullptr);
    Electorate next = *this;
    const std::uint64_t since = ++next.epoch_;
    next.seats_[static_cast<std::size_t>(seat_of(node) - seats_.data())] = {
        {node, memory_id(journal, since)}, since};
    next.index();
    return next;
}

Electorate Electorate::grown(std::span<const Voter> newcomers) const {
    STARLING_ASSERT(!has_vacant() && newcomers.size() == step());
    STARLING_ASSERT(size() + step() <= limits::voters);
    Electorate next = *this;
    const std::uint64_t since = ++next.epoch_;
    const Voter& first = newcomers.front();
    next.seats_.push_back({{first.node, memory_id(first.journal, since)}, since});
    if (newcomers.size() > 1) {
        next.seats_.push_back({{newcomers.back().node, {}}, since});
        next.vacated_ = since;
    }
    if (next.size() >= former_size_) next.former_size_ = 0;
    next.sort();
    return next;
}

Electorate Electorate::paired(const Voter& successor) const {
    STARLING_ASSERT(size() == 1 && seat_of(successor.node) == nullptr);
    Electorate next = *this;
    const std::uint64_t since = next.vacated_ = ++next.epoch_;
    next.seats_.push_back({{successor.node, memory_id(successor.journal, since)}, since});
    next.sort();
    return next;
}

Electorate Electorate::shrunk(std::span<const NodeId> nodes) const {
    Electorate next = *this;
    ++next.epoch_;
    next.former_size_ = 0;
    std::erase_if(next.seats_, [&](const Seat& seat) {
        return std::ranges::find(nodes, seat.voter.node) != nodes.end();
    });
    next.index();
    STARLING_ASSERT(next.size() + step() == size() && next.seated_.size() + 1 >= seated_.size());
    return next;
}

Electorate Electorate::recovered(const Voter& self, std::uint64_t floor,
                                 std::uint64_t wall_ms) const {
    STARLING_ASSERT(floor > epoch_);
    Electorate next;
    next.epoch_ = floor;
    next.recovery_ = {floor, self.node, wall_ms};
    const std::size_t former = std::max(former_size_, size() - 1 + size() % 2);  // an odd number
    next.former_size_ = former > 1 ? former : 0;
    next.seats_.push_back({{self.node, memory_id(self.journal, floor)}, floor});
    next.index();
    return next;
}

// Only growth and a handover seat a memory in the epoch `vacated_`.  Both raise the quorum by one.
std::size_t Electorate::sources_for(const Seat& seat) const {
    const bool has_grown = seat.since == epoch_ && vacated_ == epoch_;
    return majority() - (has_grown ? 1 : 0);
}

void Electorate::encode(Writer& out) const {
    out.list(recovery_.floor == 0 ? 3 : 7);
    out.uint(epoch_);
    out.uint(vacated_);
    out.list(seats_.size());
    for (const Seat& seat : seats_) {
        out.list(3);
        out.id(seat.voter.node);
        out.id(seat.voter.journal);
        out.uint(seat.since);
    }
    if (recovery_.floor == 0) return;
    out.uint(recovery_.floor);
    out.id(recovery_.node);
    out.uint(recovery_.wall_ms);
    out.uint(former_size_);
}

bool Electorate::decode(Reader& in, Electorate& electorate) {
    electorate.epoch_ = in.uint(limits::round_max);
    electorate.vacated_ = in.uint(electorate.epoch_);
    Reader seats = in.list(limits::voters);
    while (seats.remaining() > 0) {
        Reader each = seats.list();
        Seat& seat = electorate.seats_.emplace_back();
        seat.voter.node = each.id<NodeId>();
        seat.voter.journal = each.id<JournalId>();
        seat.since = each.uint(electorate.epoch_);
    }
    if (in.remaining() > 0) {
        electorate.recovery_ = {in.uint(electorate.epoch_), in.id<NodeId>(), in.uint()};
        electorate.former_size_ = in.uint(limits::voters);
        if (electorate.recovery_.floor == 0) in.fail();
    }
    electorate.index();
    const auto& nodes = electorate.nodes_;
    const bool in_order =
        std::ranges::adjacent_find(nodes, std::ranges::greater_equal()) == nodes.end();
    if (nodes.empty() || !in_order || electorate.seated_.size() <= nodes.size() / 2)
        in.fail();  // I1
    return in.ok();
}

}  // namespace starling::quorum
