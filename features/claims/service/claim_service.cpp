#include "features/claims/service/claim_service.hpp"

#include "base/mutant.hpp"
#include "features/claims/service/claims.hpp"
#include "node/kit/service_type.hpp"
#include "node/services/agreement/lock_ids.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

namespace starling::node {
namespace {

constexpr int claim_tries_max = 100;
constexpr std::size_t claim_reason_bytes = 200;
constexpr Duration claim_timeout = ClaimOptions{}.timeout;
// The holder of a dead claim's lease, for the moment of the test.
constexpr std::string_view claim_tester = "starling/claim-test";

Error claim_lost(const Claim& claim) {
    return {
        ErrorCode::conflict, "lease_lost",
        "the claim on " + claim.patterns.front() + " is lost: its lease expired or was released",
        "claim the paths again", Changed::no};
}

Error claimed_by(const Claim& rival, const std::string& pattern) {
    const std::string agent = rival.agent.empty() ? "another agent" : rival.agent;
    const std::string why = rival.reason.empty() ? "" : " (" + rival.reason + ")";
    return {ErrorCode::conflict,
            "claimed",
            agent + " has claimed " + pattern + why,
            "try again when that claim has ended; starling claim ls lists the claims",
            Changed::no,
            rival.agent,
            pattern};
}

std::optional<Error> fault_in_claim(Claim& claim) {
    if (!claim.id.empty() && claim.id.size() <= lock_id_bytes) {
        return normalize_patterns(claim.patterns);
    }
    return Error{
        ErrorCode::invalid, "invalid",
        "invalid claim id: " + std::to_string(claim.id.size()) + " bytes, expected 1 to 200",
        "use 32 random hexadecimal digits", Changed::no};
}

bool has_live_holder(const Lease& lease) {
    return lease.held && lease.holder != claim_tester;
}

std::vector<Claim> claims_on(const EntryPage& page) {
    return page.entries.empty() ? std::vector<Claim>() : claims_in(page.entries.front().value());
}

// A listing that waits for the leases of its claims.
struct ClaimListing {
    CallId caller;
    std::vector<Claim> claims;  // a dead one loses its patterns
    std::size_t awaited = 1;

    void count_answer(const Turn& turn) {
        if (--awaited > 0) return;
        std::erase_if(claims, [](const Claim& claim) { return claim.patterns.empty(); });
        turn.out.answer(caller, Ok{ClaimList{std::move(claims)}});
    }
};

void record_closed_claim(CauseLog& causes, const Claim& claim, Moment now) {
    const std::string_view id = claim.id;
    const Cause claimed{{}, step_id(StepKind::act, id)};  // a query finds its trace
    causes.record({.kind = StepKind::act_end,
                   .id = step_id(StepKind::act_end, id),
                   .agent = claim.agent,
                   .name = claim_step_name,
                   .also = {&claimed, 1},
                   .others = {&id, 1}},
                  now);
}

}  // namespace

void ClaimService::on(CallId call, const ClaimAsk& ask, const Turn& turn) {
    Claim claim = ask.wish;
    if (claim.id.empty() && ask.options.fence == 0) claim.id = fresh_lock_id(setup_, call);
    auto fault = fault_in_claim(claim);
    // A client may reconnect before this node has noticed that its old stream is gone.
    const auto before = streams_.find(claim.id);
    const Holding* old = before == streams_.end() ? nullptr : &holdings_.at(before->second);
    const bool replaces = old != nullptr && ask.options.fence != 0 &&
                          ask.options.fence == std::max(old->fence, old->options.fence);
    if (!fault && old != nullptr && !replaces) {
        fault = Error{ErrorCode::invalid, "invalid", "the claim id '" + claim.id + "' is in use",
                      "generate a random id for each claim", Changed::no};
    }
    if (fault) return turn.out.answer(call, Failed{std::move(*fault)});
    const LeaseOptions lease{claim.agent,       lock_term,          {}, lock_session(claim.id),
                             ask.options.fence, ask.options.timeout};
    const CallId hold = calls_.ask(LeaseHoldAsk{claim.lease(), lease},
                                   [this, call](const Result<LeaseAnswer>& answer, const Turn& at) {
                                       on_lease(call, answer, at);
                                   });
    if (replaces) {
        calls_.end(old->hold);  // after the new hold, which keeps the lease
        turn.out.answer(before->second, Failed{claim_lost(claim)});
        holdings_.erase(before->second);
    }
    streams_.insert_or_assign(claim.id, call);
    holdings_.emplace(call, Holding{std::move(claim), ask.options, hold});
}

void ClaimService::on_lease(CallId call, const Result<LeaseAnswer>& answer, const Turn& turn) {
    Holding& holding = holdings_.at(call);
    const bool resumes = holding.options.fence != 0;
    if (!answer || !answer->lease.mine) {
        const bool never_held = !answer && holding.stage == Stage::leasing && !resumes;
        turn.out.answer(call, Failed{never_held ? answer.error() : claim_lost(holding.claim)});
        return close(call);
    }
    holding.fence = answer->lease.fence;
    holding.until = answer->until;
    if (holding.stage == Stage::leasing) {
        holding.stage = Stage::queued;
        jobs_.push_back({resumes ? Purpose::resume : Purpose::add_for_stream, call, holding.claim,
                         holding.options.timeout, turn.now.boot_time});
    } else if (holding.stage == Stage::held) {
        const ClaimState state{LockPhase::renewed, {holding.claim.id}, holding.fence};
        turn.out.stream(call, Ok{ClaimAnswer{state, holding.until}});
    }
}

void ClaimService::on_call_ended(CallId call) {
    if (holdings_.contains(call)) close(call);
}

void ClaimService::close(CallId call) {
    const Holding holding = std::move(holdings_.extract(call).mapped());
    streams_.erase(holding.claim.id);
    calls_.end(holding.hold);
    const bool is_being_added = is_working_ && jobs_.front().caller == call;
    if (holding.stage != Stage::held && !is_being_added) return;
    remove_unless_resumed(holding.claim, holding.stage == Stage::held);
}

// A claim that stays in the record without its lease is dead, and its first rival removes it.
void ClaimService::remove_unless_resumed(const Claim& claim, bool was_held) {
    calls_.ask(LeaseShowAsk{claim.lease(), claim_timeout},
               [this, claim, was_held](const Result<LeaseAnswer>& shown, const Turn&) {
                   if (!shown || shown->lease.outcome == RegisterOutcome::unknown) return;
                   const Lease& lease = shown->lease;
                   const bool has_moved =
                       has_live_holder(lease) && is_held_elsewhere(lease, setup_);
                   if (has_moved || streams_.contains(claim.id)) return;
                   if (was_held) closed_.push_back(claim);
                   jobs_.push_back({Purpose::remove, std::nullopt, {claim.id}, claim_timeout});
               });
}

void ClaimService::on(CallId call, const ClaimAddAsk& ask, const Turn& turn) {
    Claim claim = ask.wish;
    if (auto fault = fault_in_claim(claim)) return turn.out.answer(call, Failed{std::move(*fault)});
    jobs_.push_back(
        {Purpose::add_for_holder, call, std::move(claim), claim_timeout, turn.now.boot_time});
}

void ClaimService::on(CallId call, const ClaimEndAsk& ask, const Turn& turn) {
    jobs_.push_back({Purpose::remove, call, {ask.id}, claim_timeout, turn.now.boot_time});
    const auto found = streams_.find(ask.id);
    if (found == streams_.end()) return;
    const CallId stream = found->second;
    const Holding holding = std::move(holdings_.extract(stream).mapped());
    streams_.erase(found);
    calls_.end(holding.hold);
    turn.out.answer(stream, Ok{ClaimAnswer{{LockPhase::released, {ask.id}, holding.fence}}});
}

void ClaimService::on(CallId call, const ClaimListAsk& ask, const Turn& /*turn*/) {
    const auto on_read = [this, call, ask](const Result<EntryPage>& page, const Turn& turn) {
        if (!page) return turn.out.answer(call, Failed{page.error()});
        const auto listing = std::make_shared<ClaimListing>(
            ClaimListing{call, matching(ask.query, claims_on(*page))});
        for (std::size_t i = 0; i < listing->claims.size(); ++i) {
            ++listing->awaited;
            calls_.ask(LeaseShowAsk{listing->claims[i].lease(), claim_timeout},
                       [listing, i](const Result<LeaseAnswer>& shown, const Turn& at) {
                           const bool is_dead = shown && !has_live_holder(shown->lease);
                           if (is_dead) listing->claims[i].patterns.clear();
                           listing->count_answer(at);
                       });
        }
        listing->count_answer(turn);
    };
    calls_.ask(GetAsk{std::string(claims_key), KeyType::strict}, on_read);
}

// ---- the queue of jobs

bool ClaimService::is_abandoned(const Job& job) const {
    const bool has_stream =
        job.purpose == Purpose::add_for_stream || job.purpose == Purpose::resume;
    return has_stream && !holdings_.contains(*job.caller);
}

void ClaimService::on_tick(const Turn& turn) {
    for (const Claim& claim : closed_) record_closed_claim(causes_, claim, turn.now);
    closed_.clear();
    if (is_working_) return;
    while (!jobs_.empty() && is_abandoned(jobs_.front())) jobs_.pop_front();
    if (jobs_.empty()) return;
    is_working_ = true;
    Job& job = jobs_.front();
    job.claim.since_ms = static_cast<std::int64_t>(wall_ms(turn.now.wall));
    job.reads_replica = job.purpose == Purpose::add_for_stream;
    if (job.purpose != Purpose::remove) return read();
    job.patch = {{job.claim.id, Value()}};
    write();
}

ClaimService::Job ClaimService::take_job() {
    Job job = std::move(jobs_.front());
    jobs_.pop_front();
    is_working_ = false;
    return job;
}

void ClaimService::read() {
    const auto then = [this](const Result<EntryPage>& page, const Turn& at) { on_read(page, at); };
    if (jobs_.front().reads_replica) {
        calls_.ask(GetAsk{std::string(claims_key), KeyType::strict}, then);
    } else {
        calls_.ask(LatestAsk{std::string(claims_key), jobs_.front().timeout}, then);
    }
}

void ClaimService::on_read(const Result<EntryPage>& page, const Turn& turn) {
    Job& job = jobs_.front();
    const bool may_be_stale = std::exchange(job.reads_replica, false);  // I3
    if (!page) return may_be_stale ? read() : fail(page.error(), turn);
    const std::vector<Claim> all = claims_on(*page);
    const auto own = std::ranges::find(all, job.claim.id, &Claim::id);
    if (job.purpose == Purpose::resume || is_abandoned(job)) {
        return own != all.end() ? succeed(turn) : fail(claim_lost(job.claim), turn);
    }
    const std::string& parent = job.claim.under;
    if (!parent.empty() && std::ranges::find(all, parent, &Claim::id) == all.end()) {
        if (may_be_stale) return read();
        return fail({ErrorCode::conflict, "claim_over", "the parent claim " + parent + " has ended",
                     "claim the paths without a parent", Changed::no},
                    turn);
    }
    job.version = page->entries.empty() ? "" : page->entries.front().version;
    job.patch = {{job.claim.id, claim_value(job.claim)}};
    job.untested = job.makes_room ? all : rivals_of(job.claim, all);
    std::erase_if(job.untested, [&](const Claim& claim) { return claim.id == job.claim.id; });
    if (may_be_stale && !job.untested.empty()) return read();
    if (job.makes_room) job.patch.clear();
    std::ranges::reverse(job.untested);
    test_next_rival();
}

void ClaimService::test_next_rival() {
    const Job& job = jobs_.front();
    if (job.untested.empty()) return write();
    calls_.ask(
        LeaseAcquireAsk{job.untested.back().lease(), std::string(claim_tester),
                        limits::lease_term_min, job.timeout},
        [this](const Result<LeaseAnswer>& answer, const Turn& at) { on_tested(answer, at); });
}

void ClaimService::on_tested(const Result<LeaseAnswer>& answer, const Turn& turn) {
    if (!answer) return fail(answer.error(), turn);
    Job& job = jobs_.front();
    const Claim rival = std::move(job.untested.back());
    job.untested.pop_back();
    const Lease& lease = answer->lease;
    if (lease.outcome == RegisterOutcome::unknown) {
        return fail({ErrorCode::no_quorum, "no_quorum",
                     "no quorum responded whether the claim " + rival.id + " is still held",
                     "see starling members, then try again", Changed::no},
                    turn);
    }
    if (lease.outcome == RegisterOutcome::applied) {
        calls_.ask(LeaseReleaseAsk{rival.lease(), lease.fence, job.timeout});
    }
    if (lease.holder == claim_tester) {
        job.patch[rival.id] = Value();
    } else if (!job.makes_room) {
        return fail(claimed_by(rival, overlap_with(rival, job.claim.patterns)), turn, rival);
    }
    test_next_rival();
}

void ClaimService::write() {
    const Job& job = jobs_.front();
    WriteStep step = WriteStep::patch(std::string(claims_key), job.patch);
    WriteOptions options{.agent = job.claim.agent, .within = job.timeout};
    if (job.purpose != Purpose::remove) {
        if (STARLING_MUTANT(252, true, false)) step.if_version = job.version;  // I1
        options.reason = "claims " + job.claim.patterns.front();
        if (options.reason.size() > claim_reason_bytes) options.reason = "claims paths";
        options.waited = job.tries * std::chrono::milliseconds{10};
    }
    calls_.ask(WriteAsk{{std::move(step)}, std::move(options)},
               [this](const Result<Written>& written, const Turn& at) { on_written(written, at); });
}

void ClaimService::on_written(const Result<Written>& written, const Turn& turn) {
    Job& job = jobs_.front();
    if (job.purpose == Purpose::remove && written) {
        if (const auto caller = take_job().caller) turn.out.answer(*caller, Ok{*written});
        return;
    }
    if (written && !job.makes_room) return succeed(turn);
    if (written) {
        job.makes_room = false;
        return job.patch.empty()
                   ? fail({ErrorCode::overloaded, "overloaded",
                           "the claims of this mesh would take more than 64 KiB",
                           "claim folders instead of many files, or wait for claims to end",
                           Changed::no},
                          turn)
                   : read();
    }
    const std::string& error = written.error().name;
    const bool may_retry = error == "conflict" || (error == "too_large" && !job.makes_room);
    if (job.purpose == Purpose::remove || !may_retry) return fail(written.error(), turn);
    if (++job.tries >= claim_tries_max) {
        return fail({ErrorCode::overloaded, "overloaded",
                     "other nodes changed the claims 100 times during this request", "try again",
                     Changed::no},
                    turn);
    }
    if (error == "too_large") job.makes_room = true;
    read();
}

void ClaimService::succeed(const Turn& turn) {
    const Job job = take_job();
    if (job.purpose == Purpose::add_for_holder) {
        return turn.out.answer(*job.caller, Ok{ClaimAnswer{{LockPhase::acquired, job.claim}}});
    }
    if (is_abandoned(job)) return;
    Holding& holding = holdings_.at(*job.caller);
    holding.stage = Stage::held;
    const LockPhase phase =
        job.purpose == Purpose::resume ? LockPhase::renewed : LockPhase::acquired;
    turn.out.stream(*job.caller, Ok{ClaimAnswer{{phase, job.claim, holding.fence}, holding.until}});
}

// Without a quorum, each queued job would wait for all the timeouts before it.
void ClaimService::fail(const Error& error, const Turn& turn, const Claim& rival) {
    refuse(take_job(), error, turn, rival);
    const bool is_outage = error.code == ErrorCode::no_quorum || error.code == ErrorCode::unknown ||
                           error.name == "timed_out";
    if (!is_outage) return;
    const Error unsent{ErrorCode::no_quorum, "no_quorum",
                       "the record of claims cannot be changed: no quorum responded in time",
                       "see starling members, then try again", Changed::no};
    for (Job& job : std::exchange(jobs_, {})) {
        if (turn.now.boot_time < job.since + job.timeout) {
            jobs_.push_back(std::move(job));
        } else {
            refuse(job, unsent, turn, {});
        }
    }
}

void ClaimService::refuse(const Job& job, const Error& error, const Turn& turn,
                          const Claim& rival) {
    if (!job.caller || is_abandoned(job)) return;
    if (job.purpose == Purpose::resume && error.name != "lease_lost") {
        holdings_.at(*job.caller).stage = Stage::leasing;  // the next renewal tries again
        return;
    }
    if (error.name == "claimed") {
        const ClaimState state{.claim = job.claim, .refusal = error, .rival = rival};
        turn.out.answer(*job.caller, Ok{ClaimAnswer{state}});
    } else {
        turn.out.answer(*job.caller, Failed{error});
    }
    on_call_ended(*job.caller);
}

STARLING_REGISTER_SERVICE(ClaimService)

}  // namespace starling::node
