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
constexpr Duration said_for = 10s;  // what was said of late is still so

const std::string& name_of_electorate() {
    static const std::string name(electorate_name);
    return name;
}

bool needs_spare(Step::Action action) {
    using Action = Step::Action;
    return action == Action::pass || action == Action::grow || action == Action::pair;
}

// I1, I3
bool supports(const Step& step, const NodeId& voter, const Handover& handover) {
    if (!STARLING_MUTANT(342, handover.keeps_tasks, true)) return false;
    switch (step.action) {
        case Step::Action::vacate:
        case Step::Action::pass:
            return voter != step.nodes.front();
        case Step::Action::sit:
            return STARLING_MUTANT(141, handover.settled, true);
        case Step::Action::shrink:
            return STARLING_MUTANT(343, handover.may_shrink, true);
        case Step::Action::grow:
        case Step::Action::pair:
            break;
    }
    return true;
}

}  // namespace

void Seating::wish(Wishes wishes) {
    if (wishes == wishes_) return;
    wishes_ = std::move(wishes);
    is_outdated_ = true;
}

void Seating::on_electorate() {
    reports_.clear();
    handed_ = {};
    next_ = {};
    is_outdated_ = true;
    walk_.on_electorate();
}

void Seating::on_journal(const JournalId& journal) {
    self_.journal = journal;
    on_electorate();
}

void Seating::on_tick(Moment now, Effects& out) {
    take_finished(now, out);
    if (std::exchange(is_outdated_, false)) note_absences(now.boot_time);
    walk_.on_tick(now, out);
    const auto step = step_at(now.boot_time);
    if (!step && !waits_for_memory() && holders_of_vacant_seats().empty()) {
        wake_ = next_step_at(wishes_, absences_, now.boot_time);
        return;
    }
    const bool is_due = now.boot_time >= next_;
    if (is_due) next_ = now.boot_time + seat_check_period;
    wake_ = next_;
    if (!is_due || looking_ != 0 || changing_ != 0) return;
    if (wanted(now.boot_time)) {
        look(now, out);
    } else {
        talk(step, out);
    }
}

std::optional<BootTime> Seating::next_deadline() const {
    if (!finished_.empty() || is_outdated_) return BootTime{};
    return earlier(wake_, walk_.next_deadline());
}

// Who is away, and since when as far as this process knows.
void Seating::note_absences(BootTime now) {
    Absences absences;
    for (const NodeId& node : registers_->electorate().nodes()) {
        if (registers_->acceptor() == nullptr || registers_->is_reachable(node)) continue;
        if (auto known = absences_.extract(node)) {
            absences.insert(std::move(known));
        } else {
            absences[node] = {now, STARLING_BUGGIFY(seat_vacated_early) ? 2s : kept_for_};
        }
    }
    absences_ = std::move(absences);
}

const Seat* Seating::own_memory() const {
    const Seat* own = registers_->electorate().seat_of(self_.node);
    return own != nullptr && own->is_of(self_.journal) ? own : nullptr;
}

bool Seating::waits_for_memory() const {
    const Seat* own = own_memory();
    return registers_->acceptor() == nullptr && own != nullptr && own->since != 0;
}

// Those that can be reached, and that a voter reminds to take their seats.
std::vector<NodeId> Seating::holders_of_vacant_seats() const {
    std::vector<NodeId> nodes;
    if (registers_->acceptor() == nullptr) return nodes;
    for (const Seat& seat : registers_->electorate().seats()) {
        const NodeId& node = seat.voter.node;
        if (seat.is_vacant() && registers_->is_reachable(node)) nodes.push_back(node);
    }
    return nodes;
}

std::optional<Step> Seating::step_at(BootTime now) const {
    const Electorate& electorate = registers_->electorate();
    const Seat* own = electorate.seat_of(self_.node);
    if (own == nullptr || waits_for_memory()) return std::nullopt;
    if (registers_->acceptor() != nullptr) return next_step(electorate, wishes_, absences_, now);
    if (own->is_vacant()) return Step{Step::Action::sit, {self_.node}};
    if (!electorate.may_vacate()) return std::nullopt;
    return Step{Step::Action::vacate, {self_.node}};  // its memory is lost
}

bool Seating::is_allowed(const Step& step, BootTime now) const {
    const auto counts = [&](const auto& each) {
        const Report& report = each.second;
        return now - report.at < said_for && report.handover &&
               supports(step, each.first, *report.handover);
    };
    // Growth raises the quorum, so it begins only with all voters present.
    const Electorate& electorate = registers_->electorate();
    const bool grows = step.action == Step::Action::grow;
    return static_cast<std::size_t>(std::ranges::count_if(reports_, counts)) >=
           (grows ? electorate.size() : electorate.majority());
}

// I4
std::vector<Voter> Seating::spares_that_replied(BootTime now) const {
    std::vector<Voter> spares;
    for (const NodeId& node : wishes_.spares) {
        const auto found = reports_.find(node);
        if (found == reports_.end() || registers_->electorate().seat_of(node) != nullptr) continue;
        const Report& report = found->second;
        if (report.journal && now - report.at < said_for) spares.push_back({node, *report.journal});
    }
    return spares;
}

std::optional<Electorate> Seating::wanted(BootTime now) const {
    const auto step = step_at(now);
    if (!step || !is_allowed(*step, now)) return std::nullopt;
    const Electorate& electorate = registers_->electorate();
    const std::vector<Voter> spares = spares_that_replied(now);
    switch (step->action) {
        case Step::Action::vacate:
            return electorate.without(step->nodes.front());
        case Step::Action::sit:
            return electorate.with(self_.node, self_.journal);
        case Step::Action::shrink:
            return electorate.shrunk(step->nodes);
        case Step::Action::pass:
            if (spares.empty()) break;
            return electorate.passed(step->nodes.front(), spares.front().node);
        case Step::Action::pair:
            if (spares.empty()) break;
            return electorate.paired(spares.front());
        case Step::Action::grow:
            if (spares.size() < electorate.step()) break;
            return electorate.grown(std::span(spares).first(electorate.step()));
    }
    return std::nullopt;
}

// Asks for the reports that this node needs, and tells the holders of vacant seats about them.
void Seating::talk(const std::optional<Step>& step, Effects& out) const {
    const Electorate& electorate = registers_->electorate();
    out.send_all(holders_of_vacant_seats(), ElectorateNews{electorate});
    if (!step && !waits_for_memory()) return;
    Seats question{electorate, true};
    if (registers_->acceptor() == nullptr) question.journal = self_.journal;
    out.send_all(electorate.seated(), question);
    if (step && needs_spare(step->action)) out.send_all(wishes_.spares, question);
}

Seats Seating::report() const {
    const Electorate& electorate = registers_->electorate();
    const Acceptor* acceptor = registers_->acceptor();
    if (acceptor == nullptr) return {electorate, false, std::nullopt, self_.journal};
    const bool shrinks = wishes_.shrinks(electorate);
    const bool has_copied = STARLING_MUTANT(344, tasks_.copied_in >= electorate.vacated(), true);
    Handover handover = acceptor->handover();
    handover.settled = walk_.is_done() && !shrinks;
    handover.keeps_tasks = tasks_.votes && !acceptor->is_damaged();
    handover.may_shrink = walk_.is_done() && shrinks && has_copied;
    return {electorate, false, handover};
}

void Seating::on_report(const NodeId& from, const Seats& message, BootTime now, Effects& out) {
    const Electorate& electorate = registers_->electorate();
    const Seat* seat = electorate.seat_of(from);
    if (!message.handover || seat == nullptr || seat->is_vacant()) {
        const bool is_spare = std::ranges::find(wishes_.spares, from) != wishes_.spares.end();
        if (is_spare && message.journal) reports_[from] = {now, std::nullopt, message.journal};
        return;
    }
    const Handover& handover = *message.handover;
    reports_[from] = {now, handover, std::nullopt};
    handed_.floor.all = std::max(handed_.floor.all, handover.floor.all);
    handed_.floor.named = std::max(handed_.floor.named, handover.floor.named);
    handed_.ceiling = std::max(handed_.ceiling, handover.ceiling);
    handed_.round = std::max(handed_.round, handover.round);
    if (!waits_for_memory()) return;
    const auto handed_over = std::ranges::count_if(
        reports_, [](const auto& each) { return each.second.handover.has_value(); });
    if (static_cast<std::size_t>(handed_over) < electorate.sources_for(*own_memory()))
        return;  // I2
    registers_->take_seat(handed_, out);
    is_outdated_ = true;
}

void Seating::look(Moment now, Effects& out) {
    looking_ = next_ticket();
    registers_->read(looking_, name_of_electorate(), now.boot_time + answered_within, now, out);
}

void Seating::take_finished(Moment now, Effects& out) {
    for (const Finished& each : std::exchange(finished_, {})) {
        walk_.on_finished(each, now.boot_time);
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

}  // namespace starling::quorum
