#include "sim/clients/recovery_load.hpp"

#include "node/calls/agreement.hpp"
#include "node/calls/recovery.hpp"
#include "node/calls/state.hpp"
#include "quorum/messages.hpp"
#include "quorum/names.hpp"
#include "quorum/seat_messages.hpp"
#include "sim/plan/deadlines.hpp"

#include <algorithm>
#include <charconv>
#include <iterator>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* fences_never_go_back = "fences_never_go_back";
constexpr const char* recovery_needs_lost_quorum = "recovery_needs_lost_quorum";
constexpr const char* survivors_keep_their_data = "survivors_keep_their_data";
constexpr const char* one_electorate_is_accepted = "one_electorate_is_accepted";
constexpr const char* strict_replicas_agree = "strict_replicas_agree";

constexpr const char* recovered_key = "starling/simulated/recovery";  // strict without a policy
constexpr Duration recovery_load_pause = 110ms;
constexpr Duration recovery_call_within = 1s;
constexpr Duration recovery_load_ends = 4s;  // before the survey
constexpr Duration voter_runs_for = 5s;      // then the others have noticed it

std::optional<std::uint64_t> strict_version_in(const std::string& text) {
    std::uint64_t version = 0;
    std::from_chars(text.data(), text.data() + text.size(), version);
    return version == 0 ? std::nullopt : std::optional(version);
}

Duration recovery_survey_timeout(const Plan& plan) {
    return std::max(recovery_call_within, last_timeout(plan));
}

Bytes blind_write(const std::string& name, Duration timeout = recovery_call_within) {
    node::RegisterCasAsk ask{name, Value(true)};
    ask.options.timeout = timeout;
    return node::request_bytes(ask);
}

}  // namespace

RecoveryCheck::RecoveryCheck(const World& world, Findings& findings)
    : world_(world),
      findings_(findings),
      lineages_(world.plan().nodes),
      started_(world.plan().nodes) {
    is_undisturbed_ = std::ranges::all_of(world.plan().faults, [](const Fault& fault) {
        return fault.kind == FaultKind::crash || fault.kind == FaultKind::recover;
    });
}

void RecoveryCheck::on_started(std::uint32_t host, Boot /*boot*/, Duration now) {
    started_.at(host) = now;
    const auto founded = founded_.extract(host);
    if (!founded || world_.electorates().of(founded.mapped().first) != nullptr) return;
    lineages_.at(host) = founded.mapped().second;  // it crashed before it had told anybody
}

void RecoveryCheck::on_traced(std::uint32_t host, const TraceRecord& record, Duration now) {
    if (record.event == Event::mesh_recovered) on_recovered(host, record.fields[0], now);
    if (record.event == Event::recovery_adopted) lineages_.at(host) = floors_[record.fields[1]];
}

void RecoveryCheck::on_recovered(std::uint32_t host, std::uint64_t floor, Duration now) {
    const std::size_t replaced = lineages_.at(host);
    founded_[host] = {floor, replaced};
    lineages_.at(host) = floors_.try_emplace(floor, floors_.size() + 1).first->second;
    std::set<std::uint32_t> survivors{host};
    std::size_t voting = 0;
    const quorum::Electorate& before = world_.electorates().latest();
    for (std::uint32_t each = 0; each < world_.plan().nodes; ++each) {
        const Host& other = world_.host(each);
        const bool has_run =
            other.state() == ProcessState::running && now - started_.at(each) >= voter_runs_for;
        if (!has_run || (each != host && lineages_.at(each) != replaced)) continue;
        survivors.insert(each);
        const quorum::Seat* seat = before.seat_of(other.id());
        if (seat != nullptr && !seat->is_vacant()) ++voting;
    }
    for (auto& [name, holders] : holders_) {
        const bool survives = std::ranges::any_of(
            holders, [&](std::uint32_t each) { return survivors.contains(each); });
        holders.clear();
        if (survives) holders.insert(host);
    }
    if (!is_undisturbed_) return;
    findings_.looked(recovery_needs_lost_quorum);
    if (voting < before.majority()) return;
    findings_.violated(recovery_needs_lost_quorum,
                       {now, host, std::to_string(voting) + " voters were running"});
}

// A commit that a crash interrupts may be on the disk all the same.
void RecoveryCheck::on_electorate(const Told& frame) {
    const auto news = decoded<quorum::ElectorateNews>(decoder_, frame.body);
    if (!news) return;
    const auto found = floors_.find(news->electorate.recovery().floor);
    if (found == floors_.end()) return;
    lineages_.at(frame.host) = std::max(lineages_.at(frame.host), found->second);
}

void RecoveryCheck::on_said(const Told& frame) {
    if (frame.kind == Kind::electorate) return on_electorate(frame);
    if (frame.kind != Kind::accepted || !is_undisturbed_) return;
    const auto vote = decoded<quorum::Accepted>(decoder_, frame.body);
    if (vote && floors_.empty()) holders_[vote->name].insert(frame.host);
}

std::size_t RecoveryCheck::lineage_of(std::uint32_t host, std::uint64_t token) const {
    const auto above = floors_.upper_bound(token);
    return std::max(lineage_of(host), above == floors_.begin() ? 0 : std::prev(above)->second);
}

bool RecoveryCheck::must_survive(const std::string& name) const {
    const auto found = holders_.find(quorum::plain_name(name));
    return found != holders_.end() && !found->second.empty();
}

RecoveryLoad::RecoveryLoad(const World& world, const RecoveryCheck& check, Findings& findings)
    : world_(world), check_(check), findings_(findings), next_(2s) {
    for (const Fault& fault : world.plan().faults) {
        if (fault.kind == FaultKind::recover) recoveries_.insert(recoveries_.begin(), fault);
    }
    for (const char* each :
         {fences_never_go_back, recovery_needs_lost_quorum, survivors_keep_their_data,
          one_electorate_is_accepted, strict_replicas_agree}) {
        findings_.expect(each);
    }
}

std::optional<Duration> RecoveryLoad::next_time() const {
    if (recoveries_.empty() || !next_) return next_;
    return std::min(recoveries_.back().at, *next_);
}

void RecoveryLoad::act(Duration now, Clients& clients) {
    while (!recoveries_.empty() && recoveries_.back().at <= now) {
        clients.call(recoveries_.back().host, node::request_bytes(node::RecoverAsk{true}));
        recoveries_.pop_back();
    }
    if (!next_ || now < *next_) return;
    const Duration survey_at = world_.plan().duration - 1s - recovery_survey_timeout(world_.plan());
    if (now >= survey_at) {
        next_.reset();
        return survey(clients);
    }
    work(clients);
    next_ = now < survey_at - recovery_load_ends ? now + recovery_load_pause : survey_at;
}

void RecoveryLoad::work(Clients& clients) {
    const std::uint64_t number = operations_++;
    const auto host = static_cast<std::uint32_t>(number / 4 % clients.hosts());
    if (number % 4 == 0) {
        const node::LeaseAcquireAsk lease{"fenced", "", 100ms, recovery_call_within};
        ask(clients, host, {Purpose::lease, lease.name}, node::request_bytes(lease));
    } else if (number % 4 == 1) {
        ask(clients, host, {Purpose::swap, "swapped"}, blind_write("swapped"));
    } else if (number % 4 == 2) {
        node::WriteAsk write{{WriteStep::set(recovered_key, static_cast<std::int64_t>(number))}};
        write.options.within = recovery_call_within;
        ask(clients, host, {Purpose::strict, recovered_key}, node::request_bytes(write));
    } else {
        const std::string name = "once/" + std::to_string(number);
        ask(clients, host, {Purpose::once, name}, blind_write(name));
    }
}

void RecoveryLoad::survey(Clients& clients) {
    const Duration timeout = recovery_survey_timeout(world_.plan());
    const auto read = [&](const std::string& name) {
        return node::request_bytes(node::RegisterGetAsk{name, timeout});
    };
    std::uint32_t reader = 0;
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        if (clients.state_of(host) != ProcessState::running) continue;
        reader = host;
        const std::string name = "last/" + std::to_string(host);
        ask(clients, host, {Purpose::last_write, name}, blind_write(name, timeout));
        ask(clients, host, {Purpose::replica, recovered_key},
            node::request_bytes(node::GetAsk{recovered_key, {}}));
    }
    ask(clients, reader, {Purpose::reread, recovered_key}, read(recovered_key));
    for (const std::string& name : written_once_) {
        if (check_.must_survive(name)) ask(clients, reader, {Purpose::reread, name}, read(name));
    }
}

void RecoveryLoad::ask(Clients& clients, std::uint32_t host, Asked asked, Bytes request) {
    for (const auto& [lineage, token] : highest_[asked.name]) {
        if (lineage <= check_.lineage_of(host)) asked.above = std::max(asked.above, token);
    }
    const auto call = clients.call(host, std::move(request));
    if (call) asked_[{host, *call}] = std::move(asked);
}

std::optional<std::uint64_t> RecoveryLoad::token_in(Purpose purpose, ByteView body) {
    if (purpose == Purpose::lease) {
        const auto answer = node::answer_from<node::LeaseAnswer>(decoder_, body);
        if (!answer || answer->lease.outcome != RegisterOutcome::applied) return std::nullopt;
        return answer->lease.fence;
    }
    if (purpose == Purpose::strict) {
        const auto written = node::answer_from<Written>(decoder_, body);
        return written ? strict_version_in(written->version) : std::nullopt;
    }
    if (purpose == Purpose::replica) {
        const auto page = node::answer_from<node::GetAsk::Answer>(decoder_, body);
        if (!page || page->entries.empty()) return 0;
        return strict_version_in(page->entries.front().version);
    }
    const auto state = node::answer_from<RegisterState>(decoder_, body);
    if (!state || state->outcome != RegisterOutcome::applied) return std::nullopt;
    return state->version;
}

void RecoveryLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                             Duration now) {
    const auto found = asked_.extract({host, call});
    if (!found) return;
    const Asked& asked = found.mapped();
    const auto token = token_in(asked.purpose, body);
    if (!token) return;
    if (asked.purpose == Purpose::once) {
        written_once_.insert(asked.name);
    } else if (asked.purpose == Purpose::last_write) {
        writers_.insert(host);
    } else if (asked.purpose == Purpose::replica) {
        replicas_[host] = *token;
    } else if (asked.purpose == Purpose::reread && asked.name == recovered_key) {
        agreed_ = *token;
    } else if (asked.purpose == Purpose::reread) {
        findings_.looked(survivors_keep_their_data);
        if (*token == 0) findings_.violated(survivors_keep_their_data, {now, host, asked.name});
    } else {
        std::uint64_t& highest = highest_[asked.name][check_.lineage_of(host, *token)];
        highest = std::max(highest, *token);
        findings_.looked(fences_never_go_back);
        if (*token > asked.above) return;
        findings_.violated(fences_never_go_back, {now, host,
                                                  asked.name + ": " + std::to_string(*token) +
                                                      " after " + std::to_string(asked.above)});
    }
}

void RecoveryLoad::conclude(Duration now) {
    std::set<std::size_t> lineages;
    for (std::uint32_t host = 0; host < world_.plan().nodes; ++host) {
        if (world_.host(host).state() != ProcessState::running) continue;
        lineages.insert(check_.lineage_of(host));
        findings_.looked(one_electorate_is_accepted);
        if (lineages.size() > 1 || !writers_.contains(host)) {
            const char* what = lineages.size() > 1 ? "it has another lineage" : "it cannot write";
            findings_.violated(one_electorate_is_accepted, {now, host, what});
        }
        if (!agreed_) continue;
        findings_.looked(strict_replicas_agree);
        if (replicas_[host] == *agreed_) continue;
        findings_.violated(strict_replicas_agree, {now, host,
                                                   "version " + std::to_string(replicas_[host]) +
                                                       ", agreed " + std::to_string(*agreed_)});
    }
}

}  // namespace starling::sim
