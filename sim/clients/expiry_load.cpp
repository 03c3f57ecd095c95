#include "sim/clients/expiry_load.hpp"

#include "node/calls/policy.hpp"

#include <algorithm>
#include <utility>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* expiry_spares_later_writes = "expiry_spares_later_writes";
constexpr const char* expired_values_are_hidden = "expired_values_are_hidden";
constexpr const char* expired_values_are_removed = "expired_values_are_removed";
constexpr const char* replicas_agree_on_expiry = "replicas_agree_on_expiry";

constexpr std::uint64_t expiry_pace_stream = 0x74746c00ULL << 32U;
constexpr std::uint64_t expiry_choice_stream = 0x74746c01ULL << 32U;
constexpr const char* expiring_keys = "expiring/";
constexpr const char* expiring_shared_keys = "expiring/shared/";
constexpr const char* expiring_strict_keys = "expiring/strict/";

bool outlasts_clock(const Entry& entry, std::uint64_t now_ms) {
    return entry.expires_ms == 0 || entry.expires_ms > now_ms;
}

}  // namespace

ExpiryLoad::ExpiryLoad(const LoadSetup& setup, const Plan& plan, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, expiry_pace_stream)),
      rng_(setup.seed, expiry_choice_stream),
      has_strict_keys_(plan.load.conflicts == 0 &&
                       std::ranges::count(plan.faults, FaultKind::voters, &Fault::kind) == 0) {
    if (setup.rate == 0) return;
    expect({expiry_spares_later_writes, expired_values_are_hidden, expired_values_are_removed,
            replicas_agree_on_expiry});
}

std::uint32_t ExpiryLoad::any_writer(Duration now) {
    return writer_at(setup_, static_cast<std::uint32_t>(rng_.below(clients_->hosts())), now);
}

void ExpiryLoad::work(Duration now, Clients& /*clients*/) {
    while (!due_.empty() && due_.begin()->first <= now) {
        const std::uint32_t host = any_writer(now);
        WriteStep step = WriteStep::set(due_.extract(due_.begin()).mapped(), std::int64_t{host});
        if (rng_.chance(1, 2)) step.ttl = key_ttl_max;
        start({host, std::move(step), true});
    }
    while (is_due(now)) begin(pace_.take(), now);
}

void ExpiryLoad::begin(std::uint64_t number, Duration now) {
    const bool is_strict = has_strict_keys_ && rng_.chance(1, 3);
    const std::string key =
        (is_strict ? expiring_strict_keys : expiring_shared_keys) + std::to_string(number);
    const std::uint32_t host = any_writer(now);
    const Duration ttl = rng_.between(Duration{100ms}, rng_.chance(1, 4) ? Duration{90s} : 4s);
    Write write{host, WriteStep::set(key, std::int64_t{host}).with_ttl(ttl)};
    if (rng_.chance(1, 2)) {
        const Duration spread = rng_.chance(1, 2) ? ttl : Duration{10ms};
        write.overwritten_after = rng_.between(ttl - spread, ttl + spread);
    }
    start(std::move(write));
}

// A node that lacks the policy would write a strict key as a shared one.
void ExpiryLoad::start(Write write) {
    const std::size_t number = writes_.size();
    const std::uint32_t host = write.host;
    const node::LatestAsk probe{write.step.key, 2s};
    writes_.push_back(std::move(write));
    if (!probe.key.starts_with(expiring_strict_keys)) return send(number);
    if (const auto call = clients_->call(host, node::request_bytes(probe))) {
        probing_[{host, *call}] = number;
    }
}

void ExpiryLoad::on_probed(std::size_t write, const Result<EntryPage>& page) {
    has_policy_ = has_policy_ || page.has_value();
    if (page) return send(write);
    if (has_policy_ || page.error().name != "key_not_strict") return;
    const Value::Map records{{expiring_strict_keys, Value::Map{{"strict", true}}}};
    const node::WriteAsk apply{{node::policy_replacement(Value::Map{{"records", records}})}};
    static_cast<void>(clients_->call(writes_[write].host, node::request_bytes(apply)));
}

void ExpiryLoad::send(std::size_t write) {
    const std::uint32_t host = writes_[write].host;
    const auto call =
        clients_->call(host, node::request_bytes(node::WriteAsk{{writes_[write].step}}));
    if (!call) return;
    ++counts_.puts;
    writing_[{host, *call}] = write;
}

void ExpiryLoad::on_written(std::size_t number, const Result<Written>& written, Duration now) {
    ++(written ? counts_.answered : counts_.failed);
    if (!written) return;
    Write& write = writes_[number];
    write.version = written->version;
    if (write.overwritten_after && now + *write.overwritten_after < setup_.until) {
        due_.emplace(now + *write.overwritten_after, write.step.key);
    }
}

void ExpiryLoad::survey(Duration /*now*/, Clients& clients) {
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) list(host, {});
}

void ExpiryLoad::list(std::uint32_t host, const std::string& after) {
    const auto call =
        clients_->call(host, node::request_bytes(node::ListAsk{expiring_keys, after}));
    if (!call) return;
    replicas_[host].call = *call;
    if (after.empty()) replicas_[host].asked_ms = wall_ms(clients_->wall_of(host));
}

void ExpiryLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                           Duration now) {
    if (const auto probe = probing_.extract({host, call})) {
        return on_probed(probe.mapped(), node::answer_from<EntryPage>(decoder_, body));
    }
    if (const auto write = writing_.extract({host, call})) {
        return on_written(write.mapped(), node::answer_from<Written>(decoder_, body), now);
    }
    const auto found = replicas_.find(host);
    if (found == replicas_.end() || found->second.call != call) return;
    const auto page = node::answer_from<EntryPage>(decoder_, body);
    if (!page) return;
    Replica& replica = found->second;
    for (const Entry& entry : page->entries) replica.entries[entry.key] = entry;
    replica.answered_ms = wall_ms(clients_->wall_of(host));
    replica.whole = !page->more;
    if (page->more) list(host, page->last);
}

void ExpiryLoad::on_crash(std::uint32_t host) {
    drop_calls(probing_, host);
    counts_.lost += drop_calls(writing_, host);
    replicas_.erase(host);
}

void ExpiryLoad::conclude(Duration now) {
    std::uint64_t latest_ms = 0;
    for (const auto& [host, replica] : replicas_) {
        latest_ms = std::max(latest_ms, replica.answered_ms);
        if (replica.whole) continue;
        findings_.looked(replicas_agree_on_expiry);
        return findings_.violated(replicas_agree_on_expiry, {now, host, "no list"});
    }
    for (const auto& [host, replica] : replicas_) {
        for (const auto& [key, entry] : replica.entries) check_entry(host, entry, latest_ms, now);
        for (const Write& write : writes_) {
            if (!write.lasts || !write.version || setup_.may_be_gone(*write.version)) continue;
            findings_.looked(expiry_spares_later_writes);
            if (replica.entries.contains(write.step.key)) continue;
            findings_.violated(expiry_spares_later_writes, {now, host, write.step.key});
        }
    }
}

void ExpiryLoad::check_entry(std::uint32_t host, const Entry& entry, std::uint64_t latest_ms,
                             Duration now) {
    const auto check = [&](const char* invariant, bool holds) {
        findings_.looked(invariant);
        if (!holds) findings_.violated(invariant, {now, host, entry.key});
    };
    check(expired_values_are_hidden, outlasts_clock(entry, replicas_.at(host).asked_ms));
    const bool is_settled = setup_.healed_at + setup_.handled_within <= setup_.survey_at;
    const auto settle_ms = static_cast<std::uint64_t>(count_ms(setup_.handled_within));
    for (const auto& [number, other] : replicas_) {
        const bool is_writer = entry.value() == Value(std::int64_t{number});
        if (is_settled && is_writer && entry.type != KeyType::strict) {
            check(expired_values_are_removed, outlasts_clock(entry, other.asked_ms - settle_ms));
        }
        if (!outlasts_clock(entry, latest_ms)) continue;
        // A slower clock may still show a concurrent value that wins until it expires.
        const auto theirs = other.entries.find(entry.key);
        check(replicas_agree_on_expiry,
              theirs != other.entries.end() && (theirs->second.value() == entry.value() ||
                                                !outlasts_clock(theirs->second, latest_ms)));
    }
}

}  // namespace starling::sim
