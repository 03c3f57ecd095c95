// ShareKeeper: grants, refusals, reports and timers. share_draws.cpp changes the record.
#include "node/services/limits/share_keeper.hpp"

#include "base/hash.hpp"
#include "node/kit/step_context.hpp"
#include "node/links/rollback_marks.hpp"
#include "node/services/limits/limit_errors.hpp"
#include "quorum/quorum.hpp"

#include <chrono>

namespace starling::node {
namespace {

constexpr Duration idle_slice_kept = std::chrono::milliseconds{250};
constexpr Duration idle_share_kept = std::chrono::seconds{30};
constexpr std::size_t waiters_per_limit = 4096;
constexpr std::size_t inquiries_deferred_max = 1024;

Failed reservations_overloaded(std::string message, std::string hint) {
    return {{ErrorCode::overloaded, "overloaded", std::move(message), std::move(hint)}};
}

}  // namespace

ShareKeeper::ShareKeeper(const Cores& cores, StrictRecords& records, LimitLedger& ledger,
                         LimitInquiries& inquiries)
    : gossip_(cores.gossip),
      quorum_(cores.quorum),
      marks_(cores.marks),
      boot_(cores.setup.boot),
      records_(records),
      ledger_(ledger),
      inquiries_(inquiries) {
    for (const std::string& limit : ledger_.limit_names()) {
        idle_.set(limit, cores.now.boot_time + idle_share_kept);
    }
}

std::optional<LimitRecord> ShareKeeper::replica(const std::string& limit, const Turn& turn) {
    return unpacked_record<LimitRecord>(records_.read(limit, turn).value);
}

// ---- reservations

void ShareKeeper::reserve(CallId call, ReserveAsk ask, const Turn& turn) {
    LimitAccount* account = ledger_.find(ask.limit);
    if (account != nullptr && serve(*account, call, ask, turn)) return;
    Job& job = jobs_[ask.limit];
    if (job.waiters.size() >= waiters_per_limit) {
        return turn.out.answer(
            call, reservations_overloaded("4096 reservations of '" + ask.limit + "' are waiting",
                                          "wait, then retry"));
    }
    const Duration within = quorum_.registers().time_allowed(ask.options.timeout);
    job.waiters.push_back({call, std::move(ask), turn.now.boot_time + within});
}

// NOLINTNEXTLINE(misc-no-recursion): once for each execution of a step that cancelled its hold
bool ShareKeeper::serve(LimitAccount& account, CallId call, const ReserveAsk& ask,
                        const Turn& turn) {
    if (account.seems_removed) return false;
    if (auto first = ledger_.lookup(account, ask.options.id)) {
        if (ReserveAsk next = ask; skips_cancelled(next, *first)) {
            return serve(account, call, next, turn);
        }
        repeat(call, ask, std::move(*first), turn);
        return true;
    }
    if (!account.share.can_take(ask.amount.millionths, turn.now.boot_time)) return false;
    if (auto fault = fault_in_unit(account.name, account.unit, ask.options.unit)) {
        turn.out.answer(call, Failed{std::move(*fault)});
    } else if (!ledger_.has_room_for_hold()) {
        turn.out.answer(call, reservations_overloaded("this node has 250000 open holds",
                                                      "settle reservations, or shorten holds"));
    } else {
        grant(account, call, ask, turn);
    }
    return true;
}

void ShareKeeper::grant(LimitAccount& account, CallId call, const ReserveAsk& ask,
                        const Turn& turn) {
    LocalShare& share = account.share;
    const Millionths amount = ask.amount.millionths;
    const BootTime now = turn.now.boot_time;
    // An id that the client chose must outlive a crash, so its grant always waits for the disk.
    const bool is_covered = ask.options.unique && share.take_from_slice(amount);
    turn.out.answer(call, Ok{ReserveOutcome{ledger_.grant(account, ask, turn)}},
                    is_covered ? Gate::open : Gate::durable);
    if (const auto slice = ask.options.unique ? share.extend_slice(amount, now) : std::nullopt) {
        turn.out.send(gossip_.id(),
                      LimitSliceStored{account.name, boot_, share.stored().id, *slice});
        idle_.set(account.name, now + idle_slice_kept);
    }
    LimitLedger::store(account, turn.out);
    ++granted_;
    touch(account, now);
    if (share.take_low_mark()) jobs_[account.name].wants_spare = true;
}

bool ShareKeeper::skips_cancelled(ReserveAsk& ask, const Reservation& first) {
    if (!is_cancelled(first) || !is_derived_id(ask.options.id)) return false;
    ask.options.id =
        derived_id(Hasher("starling/v1/next-reservation").add(ask.options.id).finish());
    return true;
}

void ShareKeeper::repeat(CallId call, const ReserveAsk& ask, Reservation first, const Turn& turn) {
    if (is_cancelled(first)) return turn.out.answer(call, Failed{reservation_cancelled(first.id)});
    if (first.amount != ask.amount) {
        return turn.out.answer(
            call, Failed{reservation_differs(first.id, "reserved", first.amount.millionths,
                                             ask.amount.millionths)});
    }
    // Its caller would spend the amount again, and could not settle that. Inside a step, the same
    // id shows that the step itself is repeated, and its writes take effect once.
    if (first.state == ReservationState::settled && !is_derived_id(first.id))
        return turn.out.answer(call, Failed{reservation_settled(first)});
    first.repeated = true;
    turn.out.answer(call, Ok{ReserveOutcome{std::move(first)}});
}

void ShareKeeper::refuse(const Waiter& waiter, Error error, LimitState state, const Turn& turn) {
    ++refused_;
    turn.out.answer(waiter.call, Ok{ReserveOutcome{{}, std::move(error), std::move(state)}});
}

void ShareKeeper::refuse_unreached(const Waiter& waiter, const Turn& turn) {
    const std::string& limit = waiter.ask.limit;
    const auto record = replica(limit, turn);
    if (!record) {
        return turn.out.answer(waiter.call, Failed{{ErrorCode::no_quorum, "no_quorum",
                                                    "this node does not know the limit '" + limit +
                                                        "', and no quorum responded",
                                                    "see starling members, then try again"}});
    }
    LimitRound round{.silent = inquiries_.nodes_of(*record)};
    std::set<NodeId> silent = round.silent;
    const auto voters = quorum_.registers().voter_nodes();
    silent.insert(voters.begin(), voters.end());
    std::erase_if(silent, [this](const NodeId& node) { return gossip_.may_answer(node); });
    LimitAmount left;
    if (const LimitAccount* account = ledger_.find(limit)) {
        const LocalShare& share = account->share;
        round.reports[gossip_.id()] = {.share = share.report(),
                                       .holders = ledger_.holders(*account)};
        if (share.can_take(share.unused(), turn.now.boot_time)) left = {share.unused()};
    }
    LimitState state = round.shown(limit, *record);
    state.stale = true;
    const std::string cause = silent.empty() ? "it could not draw a larger share in time"
                                             : inquiries_.names_of(silent) + " did not respond";
    Error error = share_used(state, waiter.ask.amount, left, cause);
    refuse(waiter, std::move(error), std::move(state), turn);
}

void ShareKeeper::in_current_period(const std::string& limit, Covered then, const Turn& turn) {
    const LimitAccount* account = ledger_.find(limit);
    if (account == nullptr || account->share.is_in_period(turn.now.boot_time)) return then(turn);
    const auto record = replica(limit, turn);
    const quorum::Registers& voters = quorum_.registers();
    if (!record || record->period_ms == 0 || voters.reachable() < voters.needed()) {
        return then(turn);
    }
    jobs_[limit].undated.push_back(std::move(then));
}

void ShareKeeper::after_settlement(const std::string& limit, Covered then, const Turn& turn) {
    LimitAccount* account = ledger_.find(limit);
    if (account != nullptr) touch(*account, turn.now.boot_time);
    if (!then) return;
    if (account == nullptr || !account->share.is_overspent()) return then(turn);
    jobs_[limit].covered.push_back(std::move(then));
}

void ShareKeeper::succeed(const std::string& limit, Legacy legacy) {
    std::vector<Legacy>& legacies = jobs_[limit].legacies;
    std::erase_if(legacies, [&](const Legacy& each) { return each.node == legacy.node; });
    legacies.push_back(std::move(legacy));
}

void ShareKeeper::on_call_ended(CallId call) {
    for (auto& [limit, job] : jobs_) {
        std::erase_if(job.waiters, [&](const Waiter& waiter) { return waiter.call == call; });
    }
}

// ---- other nodes

void ShareKeeper::on_inquiry(const NodeId& from, const LimitInquiry& inquiry, const Turn& turn) {
    if (!marks_.request_vouching()) return;  // I4
    const auto job = jobs_.find(inquiry.limit);
    // A release would void the draw that is in flight, and two nodes could do so in turn forever.
    if (!inquiry.releases || job == jobs_.end() || !job->second.is_changing) {
        return report(from, inquiry, turn);
    }
    auto& deferred = job->second.deferred;
    const bool is_known = std::ranges::any_of(deferred, [&](const auto& each) {
        return each.first == from && each.second.serial == inquiry.serial;
    });
    if (!is_known && deferred.size() < inquiries_deferred_max) deferred.emplace_back(from, inquiry);
}

void ShareKeeper::report(const NodeId& to, const LimitInquiry& inquiry, const Turn& turn) {
    LimitReport report{inquiry.serial, static_cast<std::int64_t>(wall_ms(turn.now.wall))};
    for (std::size_t i = 0; i < std::min(inquiry.ids.size(), ids_per_inquiry); ++i) {
        const auto found = ledger_.owned(inquiry.limit, inquiry.ids[i]);
        report.found.insert(report.found.end(), found.begin(), found.end());
    }
    if (LimitAccount* account = ledger_.find(inquiry.limit)) {
        LocalShare& share = account->share;
        const bool has_slice = share.stored().slice > 0;
        report.generation = share.stored().generation;
        report.share = inquiry.releases ? share.release() : share.report();
        report.holders = ledger_.holders(*account);
        if (inquiry.releases && has_slice) LimitLedger::store(*account, turn.out);
        on_replica(inquiry.limit, replica(inquiry.limit, turn));
    }
    turn.out.send(to, report);
}

void ShareKeeper::on_slice_stored(const LimitSliceStored& stored) {
    LimitAccount* account = ledger_.find(stored.limit);
    if (account == nullptr || stored.boot != boot_) return;
    if (account->share.stored().id == stored.share) account->share.on_slice_stored(stored.number);
}

void ShareKeeper::on_replica(const std::string& limit, const std::optional<LimitRecord>& record) {
    LimitAccount* account = ledger_.find(limit);
    if (account == nullptr) return;
    account->seems_removed = !record || record->generation != account->share.stored().generation;
    account->share.observe(record ? &*record : nullptr);
    if (account->share.is_frozen() && !account->seems_removed) return;
    if (!record || !account->share.is_current_in(*record)) jobs_[limit].wants_change = true;
}

// ---- time

void ShareKeeper::touch(LimitAccount& account, BootTime now) {
    account.used_at = now;
    if (!idle_.has(account.name)) idle_.set(account.name, now + idle_share_kept);
}

// Closes the slice of an idle share, and later releases the share itself.
void ShareKeeper::look_after(const std::string& limit, const Turn& turn) {
    LimitAccount* account = ledger_.find(limit);
    if (account == nullptr || account->share.is_frozen()) return;
    const BootTime now = turn.now.boot_time;
    LocalShare& share = account->share;
    if (share.stored().slice > 0) {
        const BootTime closes = account->used_at + idle_slice_kept;
        if (now < closes) return idle_.set(limit, closes);
        share.close_slice();
        LimitLedger::store(*account, turn.out);
    }
    const BootTime releases = account->used_at + idle_share_kept;
    if (now < releases) return idle_.set(limit, releases);
    const auto record = replica(limit, turn);
    const ShareStatement* listed = record ? record->find(share.stored().id) : nullptr;
    const ShareStatement own = share.report();
    const bool is_listed_as_is =
        listed == nullptr ? own.used == 0 : listed->size == own.used && listed->used == own.used;
    if (record && is_listed_as_is) return;
    idle_.set(limit, now + idle_share_kept);
    // A node without a quorum could not draw the share again.
    const quorum::Registers& voters = quorum_.registers();
    if (voters.reachable() >= voters.needed()) jobs_[limit].wants_release = true;
}

void ShareKeeper::drain() {
    for (const std::string& limit : ledger_.limit_names()) {
        if (idle_.has(limit)) jobs_[limit].wants_release = true;
    }
}

void ShareKeeper::on_tick(const Turn& turn) {
    const BootTime now = ticked_at_ = turn.now.boot_time;
    while (const auto limit = idle_.take_due(now)) look_after(*limit, turn);
    for (auto& [limit, job] : jobs_) {
        std::erase_if(job.waiters, [&](const Waiter& waiter) {
            if (now >= waiter.deadline) refuse_unreached(waiter, turn);
            return now >= waiter.deadline;
        });
        const bool is_ready = !job.is_working && now >= job.paused_until;
        if (is_ready && marks_.request_vouching()) start(limit, job, turn);  // I4
    }
    if (!marks_.is_vouched_for()) return;
    std::erase_if(jobs_, [now](const auto& each) {
        const Job& job = each.second;
        return !job.is_working && now >= job.paused_until && job.covered.empty() &&
               job.legacies.empty();
    });
}

std::optional<BootTime> ShareKeeper::next_deadline() const {
    std::optional<BootTime> next = idle_.next();
    for (const auto& [limit, job] : jobs_) {
        if (!job.is_working) next = earlier(next, ticked_at_ + job_pause);
        for (const Waiter& waiter : job.waiters) next = earlier(next, waiter.deadline);
    }
    return next;
}

void ShareKeeper::measure(Metrics& metrics) const {
    metrics.counters.push_back({"reservations_granted", granted_});
    metrics.counters.push_back({"reservations_refused", refused_});
}

}  // namespace starling::node
