#include "features/claims/load.hpp"

#include <algorithm>
#include <array>
#include <string>

namespace starling::sim {
namespace {

constexpr const char* claims_apart = "claims_do_not_overlap";

constexpr std::uint64_t claim_pace_stream = 0x636c6d00ULL << 32U;
constexpr std::uint64_t claim_choice_stream = 0x636c6d01ULL << 32U;
constexpr std::uint64_t claim_work_stream = 0x636c6d02ULL << 32U;
constexpr Duration claim_work_max = std::chrono::milliseconds{1500};

struct SimulatedPattern {
    const char* text = "";
    unsigned files = 0;
};

constexpr auto simulated_patterns = std::to_array<SimulatedPattern>(
    {{"src/a", 1}, {"./src/b", 2}, {"src/**", 3}, {"src/", 3}, {"src2", 4}, {"port/80", 8}});

std::string claim_name(std::uint64_t number) {
    return "claim-" + std::to_string(number);
}

}  // namespace

ClaimLoad::ClaimLoad(const LoadSetup& setup, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, claim_pace_stream)) {
    if (setup.rate != 0) expect({claims_apart});
}

void ClaimLoad::work(Duration now, Clients& clients) {
    while (!ends_.empty() && ends_.begin()->first <= now) {
        const CallKey call = ends_.extract(ends_.begin()).mapped();
        const auto done = claimers_.extract(call);
        if (!done) continue;
        const std::uint64_t number = done.mapped().number;
        if (number % 3 == 0) {
            clients.end_call(call.first, call.second);
        } else {
            clients.call(call.first, node::request_bytes(node::ClaimEndAsk{claim_name(number)}));
        }
    }
    while (is_due(now)) {
        const std::uint64_t pair = pace_.take();
        claim(2 * pair, now, clients);
        claim(2 * pair + 1, now, clients);
    }
}

void ClaimLoad::claim(std::uint64_t number, Duration now, Clients& clients) {
    Rng choice(setup_.seed, claim_choice_stream + number);
    const auto host = static_cast<std::uint32_t>(choice.below(clients.hosts()));
    Claimer claimer{number, 0, {host, now}};
    Claim wish{claim_name(number), "agent-" + std::to_string(host)};
    for (std::uint64_t left = 1 + choice.below(2); left > 0; --left) {
        const SimulatedPattern& pattern =
            simulated_patterns[choice.below(simulated_patterns.size())];
        wish.patterns.emplace_back(pattern.text);
        claimer.files |= pattern.files;
    }
    const auto call = clients.call(host, node::request_bytes(node::ClaimAsk{std::move(wish)}));
    if (call) claimers_.emplace(CallKey{host, *call}, claimer);
}

void ClaimLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool last, Duration now) {
    const auto found = claimers_.find({host, call});
    if (found == claimers_.end()) return;
    if (last) return static_cast<void>(claimers_.erase(found));
    const auto item = node::answer_from<node::ClaimAnswer>(decoder_, body);
    if (!item || !item->state.won()) return;
    Claimer& claimer = found->second;
    findings_.looked(claims_apart);
    const bool overlaps = std::ranges::any_of(claimers_, [&](const auto& each) {
        return (each.second.files & claimer.files) != 0 &&
               each.second.reliance.is_certain(now, *clients_);
    });
    claimer.reliance.until = item->until;
    if (overlaps && claimer.reliance.is_certain(now, *clients_)) {
        findings_.violated(claims_apart, {now, host, claim_name(claimer.number)});
    }
    const Duration work =
        Rng(setup_.seed, claim_work_stream + claimer.number).between({}, claim_work_max);
    ends_.emplace(now + work, found->first);
}

void ClaimLoad::on_crash(std::uint32_t host) {
    drop_calls(claimers_, host);
    std::erase_if(ends_, [&](const auto& each) { return each.second.first == host; });
}

}  // namespace starling::sim
