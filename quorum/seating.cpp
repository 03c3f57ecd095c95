#include "quorum/seating.hpp"

#include "base/buggify.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "quorum/registers.hpp"

#include <algorithm>
#include <utility>
#include <variant>

namespace starling::quorum {
namespace {

using namespace std::chrono_literals;

constexpr Duration seat_check_period = 500ms;
constexpr Duration answered_within = 5s;
constexpr Duration said_for = 10s;           // what was said of late is still so
constexpr std::size_t settled_at_once = 16;  // I4

const std::string& name_of_electorate() {
    static const std::string name(electorate_name);
    return name;
}

}  // namespace

void Seating::on_electorate() {
    said_.clear();
    handed_ = {};
    is_behind_ = false;
    knows_who_is_away_ = false;
}

void Seating::on_journal(const JournalId& journal) {
    self_.journal = journal;
    on_electorate();
}

void Seating::on_tick(Moment now, Effects& out) {
    take_finished(now, out);
    note_away(now.boot_time);
    walk(now, out);
    if ((!is_busy() && to_vacate(now.boot_time) == nullptr) || now.boot_time < next_) return;
    next_ = now.boot_time + seat_check_period;
    for (const std::string& name : std::exchange(walk_.failed, {})) settle(name, now, out);
    if (looking_ != 0 || changing_ != 0) return;
    if (is_behind_ || wanted(now.boot_time)) {
        look(now, out);
    } else {
        talk(now.boot_time, out);
    }
}

std::optional<BootTime> Seating::next_deadline() const {
    if (!finished_.empty() || !knows_who_is_away_) return BootTime{};
    if (is_busy()) return next_;
    std::optional<BootTime> next;
    for (const auto& [node, at] : vacated_at_) next = earlier(next, std::max(at, next_));
    return next;
}

// Who is away, and since when as far as this process knows.
void Seating::note_away(BootTime now) {
    if (knows_who_is_away_) return;
    knows_who_is_away_ = true;
    const Electorate& electorate = registers_->electorate();
    const bool may_vacate = registers_->acceptor() != nullptr && electorate.may_vacate();
    for (const NodeId& node : electorate.nodes()) {
        const bool sits = !electorate.seat_of(node)->is_vacant();
        if (!may_vacate || !sits || registers_->is_reachable(node)) {
            vacated_at_.erase(node);
        } else if (!vacated_at_.contains(node)) {
            vacated_at_[node] = now + (STARLING_BUGGIFY(seat_vacated_early) ? 2s : kept_for_);
        }
    }
}

// Whether there is something to do before anybody is away for too long.
bool Seating::is_busy() const {
    const Electorate& electorate = registers_->electorate();
    const Seat* own = electorate.seat_of(self_.node);
    if (own == nullptr) return false;
    if (is_behind_ || looking_ != 0 || changing_ != 0) return true;
    if (registers_->acceptor() == nullptr) {
        return own->is_vacant() || waits_for_memory() || electorate.may_vacate();
    }
    return has_to_walk() || std::ranges::any_of(electorate.seats(), [&](const Seat& seat) {
               return seat.is_vacant() && registers_->is_reachable(seat.voter.node);
           });
}

bool Seating::waits_for_memory() const {
    const Seat* own = registers_->electorate().seat_of(self_.node);
    return own != nullptr && own->since != 0 &&
           own->voter.journal == memory_id(self_.journal, own->since);
}

// Whose memory is void, or counts as if it was.
const NodeId* Seating::to_vacate(BootTime now) const {
    const Electorate& electorate = registers_->electorate();
    const Seat* own = electorate.seat_of(self_.node);
    if (own == nullptr || !electorate.may_vacate()) return nullptr;
    if (registers_->acceptor() == nullptr) {
        return own->is_vacant() || waits_for_memory() ? nullptr : &self_.node;
    }
    const auto away =
        std::ranges::find_if(vacated_at_, [&](const auto& each) { return each.second <= now; });
    return away == vacated_at_.end() ? nullptr : &away->first;
}

std::optional<Electorate> Seating::wanted(BootTime now) const {
    const Electorate& electorate = registers_->electorate();
    const auto agreed = [&](auto counts) {
        const auto fits = [&](const auto& each) {
            return now - each.second.at < said_for && counts(each.first, each.second);
        };
        return static_cast<std::size_t>(std::ranges::count_if(said_, fits)) >=
               electorate.majority();
    };
    if (const NodeId* node = to_vacate(now)) {
        const bool others_vote = agreed([&](auto& from, auto&) { return from != *node; });  // I3
        return others_vote ? std::optional(electorate.without(*node)) : std::nullopt;
    }
    const bool waits =
        registers_->acceptor() == nullptr && electorate.seat_of(self_.node)->is_vacant();
    const bool settled = agreed([](auto&, const Said& said) { return said.settled; });
    if (!waits || !STARLING_MUTANT(141, settled, true)) return std::nullopt;  // I1
    return electorate.with(self_.node, self_.journal);
}

// Asks for what this node needs to change who sits, or tells who has no seat that it has none.
void Seating::talk(BootTime now, Effects& out) {
    const Electorate& electorate = registers_->electorate();
    if (registers_->acceptor() == nullptr || to_vacate(now) != nullptr) {
        out.send_all(electorate.seated(), Seats{electorate, true});
        return;
    }
    for (const Seat& seat : electorate.seats()) {
        const bool is_back = seat.is_vacant() && registers_->is_reachable(seat.voter.node);
        if (is_back) out.send(seat.voter.node, Seats{electorate});
    }
}

void Seating::on_handover(const NodeId& from, const Handover& handover, BootTime now,
                          Effects& out) {
    said_[from] = {now, handover.settled};
    handed_.floor.all = std::max(handed_.floor.all, handover.floor.all);
    handed_.floor.named = std::max(handed_.floor.named, handover.floor.named);
    handed_.ceiling = std::max(handed_.ceiling, handover.ceiling);
    handed_.round = std::max(handed_.round, handover.round);
    const bool waits = registers_->acceptor() == nullptr && waits_for_memory();
    if (!waits || said_.size() < registers_->electorate().majority()) return;  // I2
    registers_->take_seat(handed_, out);
    knows_who_is_away_ = false;
}

void Seating::look(Moment now, Effects& out) {
    looking_ = next_ticket();
    registers_->read(looking_, name_of_electorate(), now.boot_time + answered_within, now, out);
}

void Seating::take_finished(Moment now, Effects& out) {
    for (const Finished& each : std::exchange(finished_, {})) {
        const auto walked = walk_.asked.extract(each.ticket);
        if (walked && each.outcome != Outcome::applied) walk_.failed.push_back(walked.mapped());
        if (each.ticket == looking_) {
            looking_ = 0;
            if (each.outcome == Outcome::applied) on_looked(each, now, out);
        } else if (each.ticket == changing_) {
            changing_ = 0;
            take(each.snapshot, now, out);
        }
    }
}

void Seating::on_looked(const Finished& finished, Moment now, Effects& out) {
    is_behind_ = false;
    take(finished.snapshot, now, out);
    const auto next = wanted(now.boot_time);
    if (!next) return;
    changing_ = next_ticket();
    const Operation operation{
        registers_->next_id(), 0, Put{finished.version, encoded(*next)}, false, {}};
    registers_->change(
        {changing_, name_of_electorate(), operation, now.boot_time + answered_within}, now, out);
}

// What a majority keeps.
void Seating::take(const Snapshot& snapshot, Moment now, Effects& out) {
    const auto* value = std::get_if<Bytes>(&snapshot.contents);
    if (value == nullptr) return;
    Decoder decoder;
    const auto electorate = decoded<Electorate>(decoder, *value);
    if (electorate) registers_->adopt(*electorate, now, out);
}

bool Seating::has_to_walk() const {
    const Electorate& electorate = registers_->electorate();
    return registers_->acceptor() != nullptr && electorate.has_vacant() &&
           walked_ != electorate.vacated();
}

bool Seating::is_settled() const {
    return walked_ == registers_->electorate().vacated();
}

void Seating::walk(Moment now, Effects& out) {
    if (!has_to_walk()) return;
    const std::uint64_t vacated = registers_->electorate().vacated();
    if (walk_.vacated != vacated) walk_ = {vacated, now.boot_time, {}, false, {}, {}};
    const Acceptor& voter = *registers_->acceptor();
    while (!walk_.at_end && walk_.asked.size() + walk_.failed.size() < settled_at_once) {
        const auto name = voter.name_after(walk_.last);
        walk_.at_end = !name;
        if (!name) break;
        walk_.last = *name;
        settle(*name, now, out);
    }
    if (!walk_.at_end || !walk_.asked.empty() || !walk_.failed.empty()) return;
    const bool keeps = voter.keeps_results_from(walk_.began, now.boot_time);
    if (STARLING_MUTANT(143, keeps, false)) return;
    STARLING_PROBE(seats_settled);
    walked_ = vacated;
}

void Seating::settle(const std::string& name, Moment now, Effects& out) {
    const Ticket ticket = next_ticket();
    walk_.asked.emplace(ticket, name);
    registers_->read(ticket, name, now.boot_time + answered_within, now, out);
}

}  // namespace starling::quorum
