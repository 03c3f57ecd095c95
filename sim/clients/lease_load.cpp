#include "sim/clients/lease_load.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* leases_have_one_holder = "leases_have_one_holder";
constexpr const char* fences_rise = "fences_rise";
constexpr const char* leases_count_from_asked = "leases_count_from_asked";
constexpr const char* leases_agree = "leases_agree";
constexpr const char* leases_progress = "leases_progress";

constexpr std::uint64_t lease_pace_stream = 0x6c656100ULL << 32U;
constexpr std::uint64_t lease_choice_stream = 0x6c656101ULL << 32U;
constexpr std::uint64_t lurk_stream = 0x6c656102ULL << 32U;
constexpr std::uint64_t lease_names = 2;
constexpr Duration term_min = 300ms;
constexpr Duration term_max = 3s;
constexpr Duration lease_timeout = 2s;
constexpr std::uint64_t enough_asked = 10;  // to expect that one is granted

// Clock rates err by at most 1/200: a client that measures by another clock counts on less.
constexpr std::int64_t rate_error = 200;
constexpr Duration clock_grain = 1us;

Duration relied_on(Duration remaining) {
    return remaining - remaining / rate_error;
}

// 32 hexadecimal digits for each life of a host's client.
std::string session_text(std::uint32_t host, std::uint64_t life) {
    Bytes bytes(quorum::SessionId::size);
    store_u64(bytes, host + 1);
    store_u64(std::span(bytes).subspan(8), life);
    return to_hex(bytes);
}

std::string ms_text(Duration duration) {
    return std::to_string(count_ms(duration));
}

}  // namespace

LeaseLoad::LeaseLoad(const LoadSetup& setup, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, lease_pace_stream)) {
    expect({leases_have_one_holder, fences_rise, leases_count_from_asked, leases_agree,
            leases_progress});
}

std::optional<Duration> LeaseLoad::next_timer() const {
    return first_of(again_);
}

void LeaseLoad::work(Duration now, Clients& clients) {
    acted_ = now;
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) look_at_clock(host, now, clients);
    while (is_due(now)) operate(pace_.take(), now, clients);
    while (!again_.empty() && again_.begin()->first <= now) {
        const auto [host, name] = again_.extract(again_.begin()).mapped();
        if (now < setup_.until) acquire(host, name, term_min, now, clients);
    }
}

void LeaseLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                          Duration now) {
    const auto waiting = waiting_.extract({host, call});
    const auto question = questions_.extract({host, call});
    if (!waiting && !question) return;
    const auto answer = node::answer_from<node::LeaseAnswer>(decoder_, body);
    if (question && answer && !answer->lease.node.empty()) {  // else its name came free
        leases_[question.mapped()].told.insert(
            {answer->lease.fence, {answer->lease.node, answer->boot}});
    }
    if (!waiting) return;
    ++(answer ? counts_.answered : counts_.failed);
    settle(waiting.mapped(), answer, now);
    if (answer && answer->lease.outcome == RegisterOutcome::applied) {
        take(host, waiting.mapped(), *answer, now);
    } else if (answer && answer->lease.held && waiting.mapped().wish == Wish::acquire) {
        lurk(host, waiting.mapped(), *answer, now);
    }
}

void LeaseLoad::on_crash(std::uint32_t host) {
    const auto there = [&](const auto& each) { return each.first.first == host; };
    for (const auto& each : waiting_) {
        if (there(each)) leases_[each.second.name].unsettled = acted_;
    }
    ++lives_[host];
    counts_.lost += std::erase_if(waiting_, there);
    std::erase_if(questions_, there);
    for (auto& [name, lease] : leases_) lease.claims.erase(host);
}

void LeaseLoad::conclude(Duration now) {
    for (const auto& [name, lease] : leases_) {
        if (lease.unsettled) continue;
        findings_.looked(leases_agree);
        if (lease.told.size() > 1) findings_.violated(leases_agree, {now, 0, name});
    }
    for (const auto& [key, asked] : waiting_) {
        check_answered(setup_, asked.at, {now, key.first, asked.name}, findings_);
    }
    if (acquired_ < enough_asked) return;
    findings_.looked(leases_progress);
    if (granted_ == 0) findings_.violated(leases_progress, {now, 0, "no lease was granted"});
}

// Who counts on the lease renews it, or gives it up at times; everybody else tries to get it.
void LeaseLoad::operate(std::uint64_t number, Duration now, Clients& clients) {
    Rng choice(setup_.seed, lease_choice_stream + number);
    const auto host = static_cast<std::uint32_t>(choice.below(clients.hosts()));
    Asked asked;
    asked.at = now;
    asked.name = "lease-" + std::to_string(choice.below(lease_names));
    Lease& lease = leases_[asked.name];
    const Duration term = choice.between(term_min, term_max);
    if (!lease.given_up.empty() && choice.chance(1, 8)) {
        const auto& [fence, owner] = *lease.given_up.rbegin();
        asked.wish = Wish::renew;
        asked.fence = fence;
        if (is_busy(owner, asked.name)) return;
        return send(owner, std::move(asked), clients);
    }
    if (is_busy(host, asked.name)) return;
    const auto claim = lease.claims.find(host);
    if (claim == lease.claims.end() || claim->second.until <= now) {
        return acquire(host, asked.name, term, now, clients);
    }
    if (choice.chance(1, 8)) {
        asked.term = term;
        asked.wish = Wish::intrude;
        return send(host, std::move(asked), clients);
    }
    asked.fence = claim->second.fence;
    asked.wish = choice.chance(1, 4) ? Wish::release : Wish::renew;
    if (asked.wish == Wish::release) {
        lease.given_up[asked.fence] = host;
        lease.claims.erase(host);
    }
    send(host, std::move(asked), clients);
}

void LeaseLoad::acquire(std::uint32_t host, const std::string& name, Duration term, Duration now,
                        Clients& clients) {
    if (is_busy(host, name)) return;
    // Who acquires what it holds for a shorter term gives up the rest, whatever the answer is.
    if (const auto claim = leases_[name].claims.find(host); claim != leases_[name].claims.end()) {
        claim->second.until = std::min(claim->second.until, now + relied_on(term));
    }
    Asked asked;
    asked.at = now;
    asked.name = name;
    asked.term = term;
    send(host, std::move(asked), clients);
}

// A client does one thing at a time: of two that are under way the later may shorten the earlier.
bool LeaseLoad::is_busy(std::uint32_t host, const std::string& name) const {
    return std::ranges::any_of(waiting_, [&](const auto& waiting) {
        return waiting.first.first == host && waiting.second.name == name;
    });
}

void LeaseLoad::send(std::uint32_t host, Asked asked, Clients& clients) {
    const auto& fences = leases_[asked.name].fences;
    if (!fences.empty()) asked.highest = fences.rbegin()->first;
    Bytes request;
    if (asked.wish == Wish::acquire) {
        // Every second term also waits, so that the voters' queues take part.
        const Duration wait = count_ms(asked.term) % 2 == 1 ? asked.term : Duration{};
        request = node::request_bytes(node::LeaseAcquireAsk{
            asked.name, "load", asked.term, lease_timeout, wait, session_text(host, lives_[host])});
    } else if (asked.wish == Wish::intrude) {
        request = node::request_bytes(
            node::LeaseAcquireAsk{asked.name, "load", asked.term, lease_timeout});
    } else if (asked.wish == Wish::renew) {
        request = node::request_bytes(
            node::LeaseRenewAsk{asked.name, asked.fence, Duration{0}, lease_timeout});
    } else {
        request =
            node::request_bytes(node::LeaseReleaseAsk{asked.name, asked.fence, lease_timeout});
    }
    const auto call = clients.call(host, std::move(request));
    if (!call) return;
    ++counts_.leases;
    if (asked.wish == Wish::acquire && asked.at >= setup_.healed_at) ++acquired_;
    waiting_.emplace(CallKey{host, *call}, std::move(asked));
}

// Somebody holds it: once more when it may be taken over, if it is not renewed.
void LeaseLoad::lurk(std::uint32_t host, const Asked& asked, const node::LeaseAnswer& answer,
                     Duration now) {
    Rng choice(setup_.seed, lurk_stream + lurked_++);
    const Duration ripe = answer.lease.term + answer.lease.term / 200 + choice.between(10ms, 30ms);
    if (choice.chance(1, 2)) again_.emplace(now + ripe, std::pair(host, asked.name));
}

void LeaseLoad::look_at_clock(std::uint32_t host, Duration now, const Clients& clients) {
    const BootTime shown = clients.clock_of(host);
    const auto [place, first] = clocks_.try_emplace(host, Clock{now, shown, {}});
    if (first) return;
    Clock& clock = place->second;
    const Duration passed = now - clock.looked_at;
    const Duration shown_to_pass = shown - clock.shown;
    if (shown_to_pass + passed / rate_error + clock_grain < passed) clock.lagged_at = now;
    clock.looked_at = now;
    clock.shown = shown;
}

// What nobody knows the outcome of may happen until something that was asked for later has.
void LeaseLoad::settle(const Asked& asked, const Result<node::LeaseAnswer>& answer, Duration now) {
    std::optional<Duration>& unsettled = leases_[asked.name].unsettled;
    const bool applied = answer && answer->lease.outcome == RegisterOutcome::applied;
    if (applied && unsettled && *unsettled < asked.at) unsettled.reset();
    const bool unknown = !answer || answer->lease.outcome == RegisterOutcome::unknown;
    if (unknown) unsettled = now;
}

void LeaseLoad::survey(Duration now, Clients& clients) {
    for (const auto& [key, asked] : waiting_) leases_[asked.name].unsettled = now;
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        for (const auto& [name, lease] : leases_) {
            const node::LeaseShowAsk ask{name, setup_.last_timeout};
            if (const auto call = clients.call(host, node::request_bytes(ask))) {
                questions_.emplace(CallKey{host, *call}, name);
            }
        }
    }
}

void LeaseLoad::take(std::uint32_t host, const Asked& asked, const node::LeaseAnswer& answer,
                     Duration now) {
    if (asked.wish == Wish::release) return;
    if (asked.wish == Wish::intrude) return check_intruder(host, asked, now);
    if (asked.wish == Wish::acquire) ++granted_;
    check_fence(host, asked, answer, now);
    Lease& lease = leases_[asked.name];
    const Holder holder{answer.lease.node, answer.boot};
    lease.fences.emplace(answer.lease.fence, holder);
    // It took too long to be of use, or was released before the answer to a renewal came.
    const Duration remaining = answer.as_of(clients_->clock_of(host)).remaining;
    if (remaining == Duration{} || lease.given_up.contains(answer.lease.fence)) return;
    look_at_clock(host, now, *clients_);
    const auto lagged_at = clocks_.at(host).lagged_at;
    if (lagged_at && now < *lagged_at + term_max) return;
    check_term(host, asked, answer, remaining, now);
    lease.claims[host] = {holder, answer.lease.fence, asked.at, now, now + relied_on(remaining)};
    check_claims(lease, host, asked.name, now);
}

void LeaseLoad::check_fence(std::uint32_t host, const Asked& asked, const node::LeaseAnswer& answer,
                            Duration now) {
    findings_.looked(fences_rise);
    const auto& fences = leases_[asked.name].fences;
    const auto known = fences.find(answer.lease.fence);
    const Holder holder{answer.lease.node, answer.boot};
    // A renewal that was overtaken since tells of the lease that stands now, which is not its own.
    const bool kept =
        asked.wish == Wish::acquire ||
        (asked.fence >= asked.highest && (!answer.lease.mine || answer.lease.fence == asked.fence));
    const bool one_holder = known == fences.end() || known->second == holder;
    if (kept && one_holder && answer.lease.fence >= asked.highest) return;
    findings_.violated(fences_rise, {now, host,
                                     asked.name + ": fence " + std::to_string(answer.lease.fence) +
                                         ", asked with " + std::to_string(asked.fence) +
                                         ", told before: " + std::to_string(asked.highest)});
}

void LeaseLoad::check_term(std::uint32_t host, const Asked& asked, const node::LeaseAnswer& answer,
                           Duration remaining, Duration now) {
    if (ballots_ == nullptr) return;
    const auto proposed = ballots_->lease_proposed(host, asked.name, answer.lease.fence);
    if (!proposed) return;
    findings_.looked(leases_count_from_asked);
    const Duration most = *proposed + answer.lease.term;
    if (now + relied_on(remaining) <= most) return;
    findings_.violated(
        leases_count_from_asked,
        {now, host,
         asked.name + " is told for " + ms_text(remaining) + " ms, it was proposed " +
             ms_text(now - *proposed) + " ms ago for " + ms_text(answer.lease.term)});
}

void LeaseLoad::check_claims(const Lease& lease, std::uint32_t host, const std::string& name,
                             Duration now) {
    findings_.looked(leases_have_one_holder);
    const Claim& own = lease.claims.at(host);
    for (const auto& [other, claim] : lease.claims) {
        if (other == host || claim.until <= now) continue;
        findings_.violated(
            leases_have_one_holder,
            {now, host,
             name + " is counted on for " + ms_text(claim.until - now) + " ms by node " +
                 std::to_string(other + 1) + ", told " + ms_text(now - claim.told) +
                 " ms ago after " + ms_text(claim.told - claim.asked) +
                 " ms; the new holder is told after " + ms_text(now - own.asked) + " ms"});
    }
}

// Somebody without a claim of its own was granted the lease.
void LeaseLoad::check_intruder(std::uint32_t host, const Asked& asked, Duration now) {
    findings_.looked(leases_have_one_holder);
    for (const auto& [other, claim] : leases_[asked.name].claims) {
        if (claim.until <= now) continue;
        findings_.violated(
            leases_have_one_holder,
            {now, host,
             asked.name + " was granted to another program of this node while node " +
                 std::to_string(other + 1) + " counts on it for " + ms_text(claim.until - now) +
                 " ms"});
    }
}

}  // namespace starling::sim
