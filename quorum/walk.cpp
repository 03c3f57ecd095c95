#include "quorum/walk.hpp"

#include "base/buggify.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "quorum/registers.hpp"

#include <algorithm>
#include <utility>

namespace starling::quorum {
namespace {

using namespace std::chrono_literals;

// I2.  6,400 rounds a second take about two thirds of the frames that a peer accepts.
constexpr std::size_t rounds_per_pause = 64;
constexpr Duration rounds_pause = 10ms;
constexpr std::size_t rounds_open = limits::link_queue_frames / 8;
constexpr std::uint64_t rounds_open_bytes = limits::link_queue_bytes / 8;

constexpr Duration round_within = 5s;
constexpr Duration pause_after_failure = 500ms;
constexpr Duration last_replies_within = 50ms;
constexpr unsigned page_doublings_max = 4;

// Walkers start at different names, but with few names their pages overlap. Their rounds would then
// defeat each other and those of clients, so they take turns: a later one finds the names settled.
Duration delay_of_walk(const Registers& registers) {
    const Acceptor& voter = *registers.acceptor();
    const Electorate& electorate = registers.electorate();
    if (voter.size() > limits::list_entries * electorate.size()) return {};
    const auto rank = static_cast<unsigned>(electorate.index_of(voter.self()).value_or(0));
    return registers.patience() * (2 * rank);
}

}  // namespace

bool Walk::is_done() const {
    const Electorate& electorate = registers_->electorate();
    const bool is_needed = electorate.has_vacant() || electorate.is_in_handover();
    return !is_needed || walked_ == electorate.vacated();
}

bool Walk::is_wanted() const {
    return registers_->acceptor() != nullptr && !is_done();
}

bool Walk::may_open_page() const {
    return !page_ && !progress_.pages_done && progress_.unsettled.size() < limits::list_entries;
}

bool Walk::may_start_round() const {
    return !progress_.unsettled.empty() && progress_.rounds.size() < rounds_open &&
           progress_.round_bytes < rounds_open_bytes;
}

void Walk::on_tick(Moment now, Effects& out) {
    if (!is_wanted()) return;
    if (progress_.vacated != registers_->electorate().vacated()) {
        begin();
        next_rounds_ = now.boot_time + delay_of_walk(*registers_);
    }
    if (page_ && now.boot_time >= page_->until) {
        const bool has_quorum = page_->heard.count() >= registers_->needed();
        if (has_quorum) close_page(*page_);
        timeouts_ = has_quorum ? 0 : timeouts_ + 1;
        page_.reset();
    }
    if (now.boot_time >= next_rounds_) {
        start_rounds(now, out);
        if (may_open_page()) open_page(now.boot_time, out);
    }
    if (!progress_.pages_done || !progress_.unsettled.empty() || !progress_.rounds.empty()) return;
    STARLING_PROBE(seats_settled);
    walked_ = progress_.vacated;
}

std::optional<BootTime> Walk::next_deadline() const {
    if (!is_wanted()) return std::nullopt;
    if (progress_.vacated != registers_->electorate().vacated()) return BootTime{};
    const auto page = page_ ? std::optional(page_->until) : std::nullopt;
    const bool has_work = may_start_round() || may_open_page();
    return earlier(page, has_work ? std::optional(next_rounds_) : std::nullopt);
}

void Walk::begin() {
    const Acceptor& voter = *registers_->acceptor();
    const Electorate& electorate = registers_->electorate();
    const std::size_t rank = electorate.index_of(voter.self()).value_or(0);
    progress_ = {electorate.vacated(), voter.ceiling(),
                 STARLING_MUTANT(143, voter.results().end(), 0U)};
    if (rank > 0) progress_.start = voter.name_at(voter.size() * rank / electorate.size());
    progress_.cursor.after = progress_.start;
    page_.reset();
}

void Walk::open_page(BootTime now, Effects& out) {
    const KeptResults& results = registers_->acceptor()->results();
    const Electorate& electorate = registers_->electorate();
    Page page{{boot_, ++sequence_, electorate.epoch(), progress_.ceiling, results.dropped()},
              progress_.cursor};
    add_names(page);
    page.next.result = std::min(page.next.result + limits::list_entries, progress_.results_end);
    page.message.results = results.between(progress_.cursor.result, page.next.result);
    page.same.resize(page.message.names.size());
    const Duration wait = doubled(registers_->patience(), std::min(timeouts_, page_doublings_max));
    page.until = now + std::min(wait, round_within);  // so that a walk resumes soon after an outage
    out.send_all(electorate.seated(), page.message);
    page_ = std::move(page);
}

void Walk::add_names(Page& page) const {
    Cursor& cursor = page.next;
    if (cursor.names_done) return;
    const std::size_t most = STARLING_BUGGIFY(pages_short) ? 2 : limits::list_entries;
    auto& names = page.message.names;
    names = registers_->acceptor()->names_after(cursor.after, most);
    if (cursor.has_wrapped) {
        std::erase_if(names, [&](const auto& each) { return each.name > progress_.start; });
    }
    if (names.size() == most) {
        cursor.after = names.back().name;
        return;
    }
    cursor.after.clear();
    cursor.names_done = cursor.has_wrapped || progress_.start.empty();
    cursor.has_wrapped = true;
}

VoteCounted Walk::on_compared(const NodeId& from, const Compared& message, BootTime now) {
    const auto voter = registers_->electorate().index_of({from, message.journal});
    if (!voter) return VoteCounted::unknown_voter;
    if (!page_ || message.boot != boot_ || message.sequence != page_->message.sequence) {
        return VoteCounted::stale;
    }
    Page& page = *page_;
    if (page.heard.has(*voter)) return VoteCounted::repeated;
    const auto is_beyond = [&](std::uint64_t index) { return index >= page.same.size(); };
    if (std::ranges::any_of(message.different, is_beyond)) return VoteCounted::impossible;
    page.heard.add(*voter);
    for (Votes& same : page.same) same.add(*voter);
    for (const std::uint64_t index : message.different) page.same[index].remove(*voter);
    const std::size_t needed = registers_->needed();
    if (page.heard.count() < needed) return VoteCounted::counted;
    const bool is_settled =
        std::ranges::all_of(page.same, [&](const Votes& same) { return same.count() >= needed; });
    const bool waits = !is_settled && page.heard.count() < registers_->reachable();
    page.until = std::min(page.until, waits ? now + last_replies_within : now);
    return VoteCounted::counted;
}

// A ballot that a quorum shows is chosen, as in a read (reading.hpp).
void Walk::close_page(Page& page) {
    for (std::size_t i = 0; i < page.same.size(); ++i) {
        if (STARLING_MUTANT(341, page.same[i].count() >= registers_->needed(), true)) continue;
        progress_.unsettled.push_back(std::move(page.message.names[i].name));
    }
    progress_.cursor = page.next;
    progress_.pages_done = page.next.names_done && page.next.result == progress_.results_end;
}

void Walk::start_rounds(Moment now, Effects& out) {
    for (std::size_t i = 0; i < rounds_per_pause && may_start_round(); ++i) {
        Round round{std::move(progress_.unsettled.front())};
        progress_.unsettled.pop_front();
        round.bytes = registers_->acceptor()->bytes_of(round.name);
        progress_.round_bytes += round.bytes;
        const Operation identity{{}, 0, Identity{}, false, {}};
        registers_->change({++tickets_, round.name, identity, now.boot_time + round_within}, now,
                           out);
        progress_.rounds.emplace(tickets_, std::move(round));
        next_rounds_ = now.boot_time + rounds_pause;
    }
}

void Walk::on_finished(const Finished& finished, BootTime now) {
    auto round = progress_.rounds.extract(finished.ticket);
    if (!round) return;
    progress_.round_bytes -= round.mapped().bytes;
    if (finished.outcome == Outcome::applied) return;
    progress_.unsettled.push_back(std::move(round.mapped().name));
    next_rounds_ = now + pause_after_failure;
}

}  // namespace starling::quorum
