#include "auction/participant/quoter.hpp"

#include "base/limits.hpp"
#include "base/rng.hpp"

#include <algorithm>
#include <tuple>

namespace starling::auction {
namespace {

constexpr std::uint32_t late_bids_tolerated = 3;

// If all runners heard of a free slot at once, all but one would lose an epoch by awarding it.
constexpr Duration first_askers_lead = std::chrono::milliseconds{5};

void note_asker(RosterEntry& worker, const NodeId& runner) {
    const bool is_noted = std::ranges::find(worker.askers, runner) != worker.askers.end();
    if (!is_noted && worker.askers.size() < limits::turned_away) worker.askers.push_back(runner);
}

}  // namespace

std::uint32_t QuoteRoom::of(AgentId id, std::uint32_t free) const {
    const auto held = withheld.find(id);
    if (held != withheld.end()) free -= std::min(free, held->second);
    return takes_tasks ? free : 0;
}

Quoter::Quoter(const Members& members, Roster& roster, std::uint64_t seed)
    : members_(members), roster_(roster), last_number_(draw(seed, 5, 0) >> 16U) {}

// The quote of a bid function starts as late, and stays so unless the function answers.
Quote Quoter::quote_of(AgentId id, const RosterEntry& worker, const Requirement& requirement,
                       const QuoteRoom& room, BootTime now) {
    const Profile& profile = worker.profile;
    Quote quote{.worker = {id, profile.agent},
                .price = profile.fixed_bid.value_or(Price{}),
                .bids = profile.bids(),
                .is_candidate = true,
                .breaker = worker.record.admission(now),
                .reliability = worker.record.reliability(now),
                .free = room.of(id, worker.slots.free),
                .slots = worker.slots.total};
    if (auto term = requirement.unmet_before_bid(profile)) {
        quote.outcome = BidOutcome::unmatched;
        quote.price.reason = std::move(*term);
        quote.is_candidate = false;
    } else if (quote.free == 0) {
        quote.outcome = BidOutcome::busy;
    } else if (profile.has_bid_function) {
        quote.outcome = BidOutcome::late;
        quote.price.reason = worker.late_in_a_row < late_bids_tolerated
                                 ? "its bid function did not answer in time"
                                 : "it is not waited for, because its last three bids were late";
    }
    return quote;
}

void Quoter::on_wanted(const NodeId& from, const QuoteWanted& message, const QuoteRoom& room,
                       BootTime now, Effects& out) {
    const TaskSpec& spec = message.spec;
    Request request{
        from,
        {.request = message.request, .skill = spec.skill, .boot = members_.boot(), .quotes = {}},
        Requirement(spec.require, members_.self()),
        spec.prefer.value_or(cheapest)};
    Roster::Workers* workers = roster_.workers_of(spec.skill);
    if (workers == nullptr) return send(request, out);
    const std::uint64_t number = ++last_number_;
    const bool may_ask = message.within > Duration{0} && requests_.size() < limits::quote_rounds;
    const BoundTask bound{
        message.task, message.offered_ms, {message.ownership, message.stopped_by}};
    std::shared_ptr<const QuoteWanted> shared;
    for (auto& [id, worker] : *workers) {
        if (worker.is_draining) continue;
        std::vector<Quote>& quotes = request.answer.quotes;
        quotes.push_back(quote_of(id, worker, request.requirement, room, now));
        CodeVerdict verdict = roster_.verdict_on(worker.profile, spec.skill, bound);
        quotes.back().starts_afresh = verdict.starts_afresh;
        quotes.back().is_over_limit = verdict.is_over_limit;
        const bool objects = verdict.objection && quotes.back().is_candidate;
        if (members_.has_level_17())
            quotes.back().obstacle = objects ? verdict.obstacle : Obstacle{};
        if (objects) {
            quotes.back().outcome = BidOutcome::unmatched;
            quotes.back().price.reason = std::move(*verdict.objection);
            quotes.back().is_candidate = false;
        }
        if (quotes.back().is_candidate && !message.task.is_zero()) note_asker(worker, from);
        if (quotes.back().outcome != BidOutcome::late || !may_ask) continue;
        // One request at a time is enough to see whether a slow worker has recovered.
        const bool is_slow = worker.late_in_a_row >= late_bids_tolerated;
        if (is_slow && worker.open_requests > 0) continue;
        if (!shared) shared = std::make_shared<const QuoteWanted>(message);
        wanted_.push_back({{number, id}, shared});
        ++worker.open_requests;
        quotes.back().workload = worker.workload;
        request.asked.emplace(id, quotes.size() - 1);
        if (!is_slow) request.awaited.insert(id);
    }
    if (request.awaited.empty()) send(request, out);
    if (request.asked.empty()) return;
    requests_.emplace(number, std::move(request));
    deadlines_.set(number, now + message.within);
}

bool Quoter::on_bid(const BidTicket& ticket, BidOutcome outcome, const Price& price, Effects& out) {
    const auto known = requests_.find(ticket.number);
    if (known == requests_.end()) return false;
    Request& request = known->second;
    const auto asked = request.asked.extract(ticket.worker);
    if (!asked) return false;
    Quote& quote = request.answer.quotes.at(asked.mapped());
    quote.outcome = outcome;
    quote.price = price;
    const std::string& skill = request.answer.skill;
    if (RosterEntry* worker = roster_.find(skill, ticket.worker)) {
        --worker->open_requests;
        if (std::exchange(worker->late_in_a_row, 0) >= late_bids_tolerated) {  // I3
            roster_.mark_changed(skill);
            changed_.insert(skill);
        }
        auto term = outcome == BidOutcome::lost ? request.requirement.unmet(worker->profile, price)
                                                : std::nullopt;
        if (term) {
            quote.outcome = BidOutcome::unmatched;
            quote.price.reason = std::move(*term);
        }
    }
    if (request.awaited.erase(ticket.worker) > 0 && request.awaited.empty()) send(request, out);
    if (request.asked.empty()) {
        deadlines_.clear(ticket.number);
        requests_.erase(known);
    }
    return true;
}

std::uint64_t Quoter::call_again(AgentId worker, QuoteWanted request) {
    wanted_.push_back(
        {{++last_number_, worker}, std::make_shared<const QuoteWanted>(std::move(request))});
    return last_number_;
}

// Workers may have taken tasks or left while the bid functions ran.
void Quoter::send(const Request& request, Effects& out) const {
    Quotes answer = request.answer;
    for (Quote& quote : answer.quotes) {
        if (quote.outcome != BidOutcome::lost) continue;
        const RosterEntry* worker = roster_.find(answer.skill, quote.worker.id);
        if (worker == nullptr) {
            quote.outcome = BidOutcome::failed;
            quote.price.reason = "the worker disconnected";
        } else if (worker->slots.free == 0) {
            quote.outcome = BidOutcome::busy;
            quote.free = 0;
        }
    }
    if (answer.quotes.size() > limits::quotes_per_node) {
        std::ranges::sort(answer.quotes, {}, [&](const Quote& quote) {
            const auto score = score_of(quote.price, quote.reliability, request.preference);
            return std::tuple(quote.outcome, quote.breaker == Breaker::open, !score, score,
                              quote.worker.id);
        });
        answer.omitted = static_cast<std::uint32_t>(answer.quotes.size() - limits::quotes_per_node);
        answer.quotes.resize(limits::quotes_per_node);
    }
    out.send(request.runner, answer);
}

void Quoter::on_worker_gone(const std::string& skill, AgentId id, Effects& out) {
    std::vector<std::uint64_t> open;
    for (const auto& [number, request] : requests_) {
        if (request.answer.skill == skill && request.asked.contains(id)) open.push_back(number);
    }
    for (const std::uint64_t number : open) {
        on_bid({number, id}, BidOutcome::failed, {.reason = "the worker disconnected"}, out);
    }
}

void Quoter::expire(std::uint64_t number, Effects& out) {
    const auto ended = requests_.extract(number);
    const Request& request = ended.mapped();
    for (const auto& [id, index] : request.asked) {
        RosterEntry* worker = roster_.find(request.answer.skill, id);
        if (worker == nullptr) continue;
        --worker->open_requests;
        worker->late_in_a_row = std::min(worker->late_in_a_row + 1, late_bids_tolerated);
    }
    if (!request.awaited.empty()) send(request, out);
}

void Quoter::on_slot_freed(const std::string& skill, AgentId id, BootTime now) {
    freed_.bring_forward({skill, id}, now);
}

void Quoter::tell_askers(const LocalWorker& freed, bool all, BootTime now, Effects& out) {
    const auto& [skill, id] = freed;
    RosterEntry* worker = roster_.find(skill, id);
    if (worker == nullptr || worker->slots.free == 0) return;
    const Quotes notice{.skill = skill,
                        .boot = members_.boot(),
                        .quotes = {Quote{.worker = {id, {}}, .free = worker->slots.free}}};
    std::size_t left = all ? worker->askers.size() : worker->slots.free;
    for (; left > 0 && !worker->askers.empty(); worker->askers.pop_front()) {
        if (!members_.is_alive(worker->askers.front())) continue;
        out.send(worker->askers.front(), notice);
        --left;
    }
    if (!worker->askers.empty()) left_over_.bring_forward(freed, now + first_askers_lead);
}

void Quoter::on_tick(BootTime now, Effects& out) {
    while (const auto number = deadlines_.take_due(now)) expire(*number, out);
    while (const auto worker = freed_.take_due(now)) tell_askers(*worker, false, now, out);
    while (const auto worker = left_over_.take_due(now)) tell_askers(*worker, true, now, out);
}

std::optional<BootTime> Quoter::next_deadline() const {
    return earlier(deadlines_.next(), earlier(freed_.next(), left_over_.next()));
}

}  // namespace starling::auction
