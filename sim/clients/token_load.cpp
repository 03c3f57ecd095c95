#include "sim/clients/token_load.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* revocations_last = "revocations_last";
constexpr const char* revocations_end_use = "revocations_end_use";
constexpr const char* tokens_stay_valid = "tokens_stay_valid";

constexpr std::uint64_t token_pace_stream = 0x746f6b00ULL << 32U;
constexpr std::uint64_t token_host_stream = 0x746f6b01ULL << 32U;
constexpr std::uint64_t token_step_stream = 0x746f6b02ULL << 32U;
constexpr std::size_t simulated_tokens_max = 24;  // their streams stay open
constexpr Duration token_streams_end_within = 3s;

}  // namespace

TokenLoad::TokenLoad(const LoadSetup& setup, const Plan& plan, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, token_pace_stream)),
      loses_disks_(std::ranges::any_of(plan.faults, [](const Fault& fault) {
          return fault.kind == FaultKind::lose_disk || fault.kind == FaultKind::restore_disk;
      })) {
    if (setup.rate != 0) expect({revocations_last, revocations_end_use, tokens_stay_valid});
}

void TokenLoad::work(Duration now, Clients& clients) {
    while (is_due(now)) {
        Rng choice(setup_.seed, token_host_stream + pace_.take());
        const auto host = static_cast<std::uint32_t>(choice.below(clients.hosts()));
        if (tokens_.size() < simulated_tokens_max) begin({Step::create, 0, host});
    }
    while (!steps_.empty() && steps_.begin()->first <= now) {
        begin(steps_.extract(steps_.begin()).mapped());
    }
}

void TokenLoad::begin(Asked asked) {
    Bytes request = node::request_bytes(node::TokenCreateAsk{{"remote", {"read"}}});
    if (asked.step != Step::create) {
        Token& token = tokens_[asked.token];
        asked.was_revoked = token.revoked_at.contains(asked.host);
        token.may_be_revoked = token.may_be_revoked || asked.step == Step::revoke;
        request = asked.step == Step::use
                      ? node::request_bytes(node::TokenUseAsk{token.created.token})
                      : node::request_bytes(node::TokenRevokeAsk{token.created.info.id});
    }
    const auto call = clients_->call(asked.host, std::move(request));
    if (!call) return;
    ++counts_.edits;
    asked_.emplace(CallKey{asked.host, *call}, asked);
}

// Every step is before `until`, so that its writes have spread when the run ends.
void TokenLoad::on_created(std::uint32_t issuer, const CreatedToken& created, Duration now) {
    const std::size_t token = tokens_.size();
    tokens_.push_back({created});
    if (now >= setup_.until) return;
    Rng choice(setup_.seed, token_step_stream + token);
    const auto other = static_cast<std::uint32_t>(choice.below(clients_->hosts()));
    const auto later = [&] { return choice.between(now, setup_.until); };
    for (const std::uint32_t host : {issuer, other}) {
        steps_.emplace(now, Asked{Step::use, token, host});
        for (int again = 0; again < 3; ++again) {
            steps_.emplace(later(), Asked{Step::use, token, host});
        }
    }
    if (choice.chance(1, 3)) return;
    const std::uint32_t revoker = choice.chance(1, 2) ? issuer : other;
    // Each draw has its own statement, because the order of arguments depends on the processor.
    const Duration soon = now + choice.between(Duration{0}, 3s);
    const Duration at = std::min(later(), soon);
    steps_.emplace(at, Asked{Step::revoke, token, revoker});
}

void TokenLoad::on_revoked(const Asked& asked, Duration now) {
    Token& token = tokens_[asked.token];
    token.revoked_at.emplace(asked.host, now);
    if (token.may_be_revoked) return;
    findings_.violated(tokens_stay_valid, {now, asked.host, "token " + token.created.info.id});
}

void TokenLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool last, Duration now) {
    const auto found = asked_.find({host, call});
    if (found == asked_.end()) return;
    const Asked asked = found->second;
    found->second.is_accepted = true;
    if (last) asked_.erase(found);
    if (asked.step == Step::create) {
        const auto created = node::answer_from<CreatedToken>(decoder_, body);
        ++(created ? counts_.answered : counts_.failed);
        if (created) on_created(host, *created, now);
        return;
    }
    const auto info = node::answer_from<TokenInfo>(decoder_, body);
    if (!asked.is_accepted) ++(info ? counts_.answered : counts_.failed);
    findings_.looked(tokens_stay_valid);
    if (info ? asked.step == Step::revoke : info.error().name == "token_revoked") {
        on_revoked(asked, now);
    }
    if (asked.step != Step::use || !asked.was_revoked) return;
    findings_.looked(revocations_last);
    if (info) findings_.violated(revocations_last, {now, host, "token " + info->id});
}

void TokenLoad::on_crash(std::uint32_t host) {
    counts_.lost += static_cast<std::uint64_t>(std::ranges::count_if(asked_, [&](const auto& each) {
        return each.first.first == host && !each.second.is_accepted;
    }));
    drop_calls(asked_, host);
    if (!loses_disks_) return;
    for (Token& token : tokens_) token.revoked_at.erase(host);
}

void TokenLoad::conclude(Duration now) {
    for (std::size_t number = 0; number < tokens_.size(); ++number) {
        for (const auto& [host, since] : tokens_[number].revoked_at) {
            if (std::max(since, setup_.healed_at) + token_streams_end_within > now) continue;
            findings_.looked(revocations_end_use);
            const auto is_open = [number, at = host](const auto& each) {
                const Asked& asked = each.second;
                return asked.is_accepted && asked.token == number && asked.host == at;
            };
            if (std::ranges::none_of(asked_, is_open)) continue;
            findings_.violated(revocations_end_use,
                               {now, host, "token " + tokens_[number].created.info.id});
        }
    }
}

}  // namespace starling::sim
