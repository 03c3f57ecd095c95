// ShareKeeper: the changes of the record, and the inquiries between them.
#include "node/services/limits/limit_errors.hpp"
#include "node/services/limits/share_keeper.hpp"

#include <chrono>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration draw_timeout = std::chrono::milliseconds{2500};
constexpr int fruitless_changes_max = 8;  // in a row; then the job pauses

// Whether every holder that is not silent has released its share and has not drawn again.
bool is_all_released(const LimitRecord& record, const LimitRound& round, std::uint64_t own) {
    return std::ranges::all_of(record.shares, [&](const ShareStatement& share) {
        if (share.share == own || round.state_of(share) != ShareState::reported) return true;
        const bool was_asked = round.reports.contains(share.node);
        return share.size == share.used && (was_asked || share.size == 0);
    });
}

}  // namespace

bool ShareKeeper::needs_lookup(const Waiter& waiter, const LimitRecord& record) const {
    if (waiter.ask.options.unique || waiter.is_looked_up) return false;
    return std::ranges::any_of(
        record.shares, [this](const ShareStatement& share) { return share.node != gossip_.id(); });
}

void ShareKeeper::start(const std::string& limit, Job& job, const Turn& turn) {
    const bool has_work =
        !job.waiters.empty() || !job.covered.empty() || job.wants_change || !job.legacies.empty();
    if (!job.undated.empty()) {
        job.is_working = true;
        for (Covered& each : std::exchange(job.undated, {})) job.covered.push_back(std::move(each));
        const LimitRecord record = replica(limit, turn).value_or(LimitRecord{});
        inquire({.limit = limit}, inquiries_.nodes_of(record), turn);
    } else if (has_work || job.wants_spare) {
        job.is_working = true;
        change(limit, nullptr, turn);
    } else if (job.wants_release) {
        job.is_working = true;
        job.wants_release = false;
        inquire({.limit = limit, .releases = true}, {gossip_.id()}, turn);
    }
}

void ShareKeeper::change(const std::string& limit, const Round& round, const Turn& turn) {
    Job& job = jobs_.at(limit);
    job.is_changing = true;
    job.wants_change = false;
    const auto attempt = std::make_shared<Attempt>(Attempt{round, std::exchange(job.covered, {}),
                                                           std::exchange(job.wants_spare, false),
                                                           turn.now.boot_time});
    attempt->legacies = std::exchange(job.legacies, {});
    const auto next = [this, limit, attempt](const Value& current,
                                             const Turn& at) -> Result<Value> {
        attempt->drawn.reset();
        auto record = unpacked_record<LimitRecord>(current);
        if (!record) return current;
        if (attempt->round) attempt->round->apply_to(*record);
        // An empty share only says that its node knows ids, and a removed node knows none.
        std::erase_if(record->shares, [this](const ShareStatement& share) {
            return share.size == 0 && gossip_.is_removed(share.node);
        });
        attempt->is_current = remove_legacies(limit, *record, *attempt);
        plan(limit, *record, *attempt, at.now.boot_time);
        return packed_record(*record);
    };
    const auto then = [this, limit, attempt](const Result<Value>& value, const Turn& at) {
        on_changed(limit, value, *attempt, at);
    };
    records_.change(limit, next, then, turn, draw_timeout + 4 * gossip_.farthest());
}

// plan() covers the inherited bookings in the same change, which needs a current account.
bool ShareKeeper::remove_legacies(const std::string& limit, LimitRecord& record,
                                  const Attempt& attempt) {
    const LimitAccount* account = ledger_.find(limit);
    if (account != nullptr && (!account->share.is_current_in(record) || account->share.is_frozen()))
        return false;
    for (const Legacy& legacy : attempt.legacies) {
        const auto is_given = [&](const ShareStatement& each) {
            return each.share == legacy.share && each.node == legacy.node;
        };
        if (std::erase_if(record.shares, is_given) > 0 && legacy.period == record.period)
            record.closed = amount_sum(record.closed, legacy.rest);
    }
    return true;
}

// Draws for the waiters that fit. The record may be stale, so the share only numbers a statement.
void ShareKeeper::plan(const std::string& limit, LimitRecord& record, Attempt& attempt,
                       BootTime now) {
    std::vector<Waiter>& waiters = jobs_.at(limit).waiters;
    for (Waiter& waiter : waiters) waiter.is_short = false;
    LimitAccount* account = ledger_.find(limit);
    if (account == nullptr || !account->share.is_current_in(record)) return;
    LocalShare& share = account->share;
    if (share.is_frozen()) return;
    const bool has_clocks = attempt.round && attempt.round->agreed_ms;
    const bool may_grant = record.period_ms == 0 || has_clocks || share.is_in_period(now);
    const Millionths available = share.available_in(record);
    Millionths needed = 0;
    Millionths largest = attempt.wants_spare ? account->last_request : 0;
    for (Waiter& waiter : waiters) {
        const Millionths amount = waiter.ask.amount.millionths;
        waiter.is_short = may_grant && amount > available - needed;
        if (waiter.is_short || !may_grant || needs_lookup(waiter, record)) continue;
        needed += amount;
        largest = std::max(largest, amount);
    }
    // A spare amount would make the other nodes that are short ask for it again.
    const bool is_tight = std::ranges::any_of(waiters, &Waiter::is_short);
    const Millionths spare =
        largest == 0 || is_tight ? 0 : share.spare_for(largest, available - needed, now);
    const ShareStatement* listed = record.find(share.stored().id);
    const bool is_covered = share.used() <= (listed == nullptr ? 0 : listed->size);
    // Other nodes look for the ids that an heir has received only if the record lists it.
    const bool is_missed = listed == nullptr && !attempt.legacies.empty();
    if (needed == 0 && spare <= share.unused() && is_covered && !is_missed) return;
    const ShareStatement drawn = share.draw(record, needed + spare);
    record.put(drawn);
    attempt.drawn = drawn;
}

void ShareKeeper::on_changed(const std::string& limit, const Result<Value>& value,
                             const Attempt& attempt, const Turn& turn) {
    Job& job = jobs_.at(limit);
    job.is_changing = false;
    job.is_working = false;
    const std::size_t waiting = job.waiters.size();
    const auto record = value ? unpacked_record<LimitRecord>(*value) : std::nullopt;
    // Other nodes kept winning the record, so the waiters try again until their own deadlines.
    const bool is_contended = !value && value.error().name == "overloaded" &&
                              turn.now.boot_time - attempt.began >= draw_timeout;
    if (record) {
        absorb(limit, *record, attempt, turn);
    } else if (!is_contended) {
        if (value) ledger_.drop(limit, turn.out);
        on_failed(limit, value ? limit_missing(limit) : value.error(), turn);
    }
    for (const Covered& covered : attempt.covered) covered(turn);
    for (const Legacy& legacy : attempt.legacies) {
        const bool is_void = value && (!record || record->generation != legacy.generation);
        if (is_void || (attempt.is_current && record && record->find(legacy.share) == nullptr))
            legacy.then(turn);
    }
    for (const auto& [from, inquiry] : std::exchange(job.deferred, {})) report(from, inquiry, turn);
    if (!value) job.wants_change = false;  // the next replica or inquiry tries again
    const bool is_fruitless = waiting > 0 && job.waiters.size() == waiting;
    job.fruitless = is_fruitless ? job.fruitless + 1 : 0;
    if (job.fruitless == fruitless_changes_max) {
        job.fruitless = 0;
        job.paused_until = turn.now.boot_time + job_pause;
    } else if (record) {
        go_on(limit, *record, turn);
    }
}

void ShareKeeper::on_failed(const std::string& limit, const Error& error, const Turn& turn) {
    for (const Waiter& waiter : std::exchange(jobs_.at(limit).waiters, {})) {
        if (error.name == "limit_missing" || error.name == "overloaded" ||
            error.name == "register_table_full" || error.name == "record_undecodable") {
            turn.out.answer(waiter.call,
                            Failed{{error.code, error.name, error.message, error.hint}});
        } else {
            refuse_unreached(waiter, turn);
        }
    }
}

void ShareKeeper::absorb(const std::string& limit, const LimitRecord& record,
                         const Attempt& attempt, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    LimitAccount& account = ledger_.adopt(limit, record, turn.out);
    if (attempt.drawn) {
        account.share.confirm(*attempt.drawn, now);
        LimitLedger::store(account, turn.out);
        touch(account, now);
    }
    const auto agreed_ms = attempt.round ? attempt.round->agreed_ms : std::nullopt;
    if (record.period_ms != 0 && agreed_ms) {
        const std::int64_t left_ms = std::min(record.ends_ms - *agreed_ms, record.period_ms);
        account.share.set_period_end(attempt.round->began + std::chrono::milliseconds{left_ms});
    }
    on_replica(limit, replica(limit, turn));
    std::erase_if(jobs_.at(limit).waiters, [&](const Waiter& waiter) {
        auto fault = fault_in_unit(limit, record.unit, waiter.ask.options.unit);
        if (!fault) {
            return !needs_lookup(waiter, record) && serve(account, waiter.call, waiter.ask, turn);
        }
        turn.out.answer(waiter.call, Failed{std::move(*fault)});
        return true;
    });
    if (attempt.round) refuse_short(account, record, *attempt.round, turn);
}

void ShareKeeper::refuse_short(const LimitAccount& account, const LimitRecord& record,
                               const LimitRound& round, const Turn& turn) {
    LimitRound known = round;
    known.reports[gossip_.id()] = {.share = account.share.report(),
                                   .holders = ledger_.holders(account)};
    if (!is_all_released(record, known, account.share.stored().id)) return;  // I2
    const LimitState state = known.shown(account.name, record);
    Millionths uncertain = 0;  // what silent nodes may be able to free
    std::set<NodeId> silent;
    for (const ShareStatement& share : record.shares) {
        const Millionths open = share.size - share.used + share.held;
        if (open == 0 || known.state_of(share) != ShareState::silent) continue;
        uncertain = amount_sum(uncertain, open);
        silent.insert(share.node);
    }
    std::erase_if(jobs_.at(account.name).waiters, [&](const Waiter& waiter) {
        const LimitAmount amount = waiter.ask.amount;
        const bool is_final = waiter.is_short && waiter.is_recalled && amount > state.free;
        if (!is_final || needs_lookup(waiter, record)) return false;
        const bool is_certain =
            amount.millionths > state.free.millionths - state.over.millionths + uncertain;
        const std::string cause = inquiries_.names_of(silent) + " did not respond";
        refuse(waiter,
               is_certain ? limit_reached(state, amount)
                          : share_used(state, amount, state.free, cause),
               state, turn);
        return true;
    });
}

// Starts the inquiry that the remaining waiters need. Otherwise the next tick draws again.
void ShareKeeper::go_on(const std::string& limit, const LimitRecord& record, const Turn& turn) {
    Job& job = jobs_.at(limit);
    const LimitAccount* account = ledger_.find(limit);
    if (job.waiters.empty() || !job.undated.empty() || account == nullptr) return;
    LimitInquiry inquiry{.limit = limit,
                         .releases = std::ranges::any_of(job.waiters, &Waiter::is_short)};  // I3
    for (Waiter& waiter : job.waiters) {
        waiter.is_recalled = inquiry.releases;
        if (inquiry.ids.size() < ids_per_inquiry && needs_lookup(waiter, record)) {
            inquiry.ids.push_back(waiter.ask.options.id);
        }
    }
    const bool needs_clocks = !account->share.is_in_period(turn.now.boot_time);
    if (!inquiry.releases && inquiry.ids.empty() && !needs_clocks) return;
    std::set<NodeId> nodes = inquiries_.nodes_of(record);
    if (record.period_ms == 0) nodes.erase(gossip_.id());
    job.is_working = true;
    inquire(std::move(inquiry), std::move(nodes), turn);
}

void ShareKeeper::inquire(LimitInquiry inquiry, std::set<NodeId> nodes, const Turn& turn) {
    const auto then = [this](const LimitRound& round, const Turn& at) {
        take_found(round, at);
        change(round.inquiry.limit, std::make_shared<const LimitRound>(round), at);
    };
    inquiries_.start(std::move(inquiry), std::move(nodes), then, turn);
}

// Answers the waiters whose ids another node has granted.
void ShareKeeper::take_found(const LimitRound& round, const Turn& turn) {
    const LimitAccount* account = ledger_.find(round.inquiry.limit);
    if (account == nullptr) return;
    std::map<std::string, Reservation> found;
    for (const auto& [node, report] : round.reports) {
        if (report.generation != account->share.stored().generation) continue;
        for (const Reservation& each : report.found) found.emplace(each.id, each);
    }
    const auto& asked = round.inquiry.ids;
    std::vector<Waiter>& waiters = jobs_.at(account->name).waiters;
    for (Waiter& waiter : waiters) {
        waiter.is_looked_up =
            waiter.is_looked_up || std::ranges::find(asked, waiter.ask.options.id) != asked.end();
        const auto first = found.find(waiter.ask.options.id);
        if (first != found.end() && skips_cancelled(waiter.ask, first->second)) {
            waiter.is_looked_up = false;
        }
    }
    std::erase_if(waiters, [&](const Waiter& waiter) {
        const auto first = found.find(waiter.ask.options.id);
        if (first != found.end()) repeat(waiter.call, waiter.ask, first->second, turn);
        return first != found.end();
    });
}

}  // namespace starling::node
