#include "sim/clients/act_load.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

constexpr const char* acts_exclusive = "acts_are_exclusive";
constexpr const char* broken_are_told = "broken_acts_are_told";
constexpr const char* end_in_turn = "acts_end_in_turn";
constexpr const char* lost_write_nothing = "lost_acts_write_nothing";

constexpr std::uint64_t act_pace_stream = 0x61637400ULL << 32U;
constexpr std::uint64_t act_choice_stream = 0x61637401ULL << 32U;
constexpr std::uint64_t act_fate_stream = 0x61637402ULL << 32U;
constexpr std::uint64_t acted_records = 3;  // the first is for agents without a lease
constexpr std::size_t acts_shown_max = 7;   // a record keeps few more that broke off
constexpr Duration act_wait = std::chrono::seconds{1};
constexpr Duration act_work_max = std::chrono::milliseconds{600};
constexpr Duration act_long_work = std::chrono::seconds{8};  // longer than its lease

std::string act_name(std::uint64_t number) {
    return "act-" + std::to_string(number);
}

std::string acted_record(std::uint64_t number) {
    return "starling/sim/act-" + std::to_string(number);  // strict in every mesh
}

Value act_changes(std::uint64_t number) {
    return Value::Map{{act_name(number), 1}};
}

}  // namespace

ActLoad::ActLoad(const LoadSetup& setup, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, act_pace_stream)) {
    if (setup.rate != 0) expect({acts_exclusive, broken_are_told, end_in_turn, lost_write_nothing});
}

void ActLoad::work(Duration now, Clients& clients) {
    while (!ends_.empty() && ends_.begin()->first <= now) {
        finish(ends_.extract(ends_.begin()).mapped(), now);
    }
    while (is_due(now)) {
        const std::uint64_t number = pace_.take();
        Rng choice(setup_.seed, act_choice_stream + number);
        const auto host = static_cast<std::uint32_t>(choice.below(clients.hosts()));
        const std::uint64_t record = choice.below(acted_records);
        const std::string key = acted_record(record);
        acts_[number] = {key, {host, now}, record != 0};
        if (record != 0) {
            hold(number, now);
        } else {
            write(host, WriteStep::begin(key, act_name(number)), {Deed::begin, number, now});
        }
    }
}

void ActLoad::survey(Duration now, Clients& /*clients*/) {
    for (std::uint64_t record = 0; record < acted_records; ++record) {
        ask(0, node::GetAsk{acted_record(record), std::nullopt, true},
            {Deed::last_look, record, now});
    }
}

template <class Ask>
std::optional<CallId> ActLoad::ask(std::uint32_t host, const Ask& request, Asked asked) {
    const auto call = clients_->call(host, node::request_bytes(request));
    if (call) waiting_.emplace(CallKey{host, *call}, asked);
    return call;
}

void ActLoad::hold(std::uint64_t number, Duration now) {
    Act& act = acts_.at(number);
    const ActOptions options{.agent = "agent-" + std::to_string(act.reliance.host),
                             .what = "acts",
                             .wait = act_wait,
                             .id = act_name(number),
                             .fence = act.fence};
    act.stream = ask(act.reliance.host, node::ActAsk{act.key, options}, {Deed::hold, number, now});
}

void ActLoad::write(std::uint32_t host, WriteStep step, Asked asked) {
    node::WriteAsk request;
    request.steps.push_back(std::move(step));
    request.options.agent = "agent-" + std::to_string(host);
    request.options.reason = "acts";
    ++counts_.edits;
    ask(host, request, asked);
}

void ActLoad::leave(Act& act) {
    act.reliance.until = {};
    if (!act.stream) return;
    waiting_.erase({act.reliance.host, *act.stream});
    clients_->end_call(act.reliance.host, *std::exchange(act.stream, std::nullopt));
    act.is_lost = true;
}

void ActLoad::finish(std::uint64_t number, Duration now) {
    Act& act = acts_.at(number);
    Rng fate(setup_.seed, act_fate_stream + number);
    const std::uint64_t drawn = fate.below(8);
    if (drawn < 3) leave(act);
    if (drawn < 2) return;  // it dies
    const std::uint32_t host = act.reliance.host;
    if (clients_->state_of(host) != ProcessState::running && now + act_wait < setup_.until) {
        ends_.emplace(now + act_wait, number);
        return;
    }
    act.reliance.until = {};
    act.has_asked_to_end = true;
    if (!act.has_lease) {
        return write(host, WriteStep::end(act.key, act_name(number), act_changes(number)),
                     {Deed::end, number, now});
    }
    const bool resumes = !act.stream && !act.is_lost && fate.chance(1, 2);
    if (resumes) hold(number, now);
    ++counts_.edits;
    ask(host, node::ActEndAsk{act.key, act_name(number), {act_changes(number)}},
        {Deed::end, number, now});
}

void ActLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool last, Duration now) {
    const auto waiting = waiting_.find({host, call});
    if (waiting == waiting_.end()) return;
    const Asked asked = waiting->second;
    if (last) waiting_.erase(waiting);
    if (asked.deed == Deed::hold) {
        if (last) acts_.at(asked.number).stream.reset();
        return on_item(asked.number, node::answer_from<node::ActAnswer>(decoder_, body), now);
    }
    if (asked.deed == Deed::look || asked.deed == Deed::last_look) {
        const auto page = node::answer_from<EntryPage>(decoder_, body);
        if (page) on_looked(asked, *page, now);
        return;
    }
    const auto written = node::answer_from<Written>(decoder_, body);
    ++(written ? counts_.answered : counts_.failed);
    if (asked.deed == Deed::end) return on_ended(asked, written, now);
    if (!written) return;
    Act& act = acts_.at(asked.number);
    act.began = now;
    ask(host, node::GetAsk{act.key, std::nullopt}, {Deed::look, asked.number, now});
}

void ActLoad::on_item(std::uint64_t number, const Result<node::ActAnswer>& item, Duration now) {
    Act& act = acts_.at(number);
    if (!item) {
        act.reliance.until = {};
        if (!act.has_asked_to_end) act.is_lost = act.began.has_value();
        return;
    }
    if (!item->state.won()) return;
    act.began = now;
    act.fence = item->state.fence;
    act.reliance.until = item->until;
    learn(act.key, item->state.unfinished, {});
    findings_.looked(acts_exclusive);
    const bool overlaps = std::ranges::any_of(acts_, [&](const auto& each) {
        return each.first != number && each.second.key == act.key &&
               each.second.reliance.is_certain(now, *clients_);
    });
    if (overlaps && act.reliance.is_certain(now, *clients_)) {
        findings_.violated(acts_exclusive, {now, act.reliance.host, act_name(number)});
    }
    begin_work(number, now);
}

void ActLoad::begin_work(std::uint64_t number, Duration now) {
    Rng choice(setup_.seed, act_choice_stream + number + (1ULL << 31U));
    const Duration work = choice.chance(1, 24) ? act_long_work : choice.between({}, act_work_max);
    ends_.emplace(std::max(now, std::min(now + work, setup_.until)), number);
}

void ActLoad::on_looked(const Asked& asked, const EntryPage& page, Duration now) {
    const Entry entry = page.entries.empty() ? Entry{} : page.entries.front();
    if (asked.deed == Deed::last_look) {
        finals_[acted_record(asked.number)] = entry.value();
        return learn(entry.key, entry.acts, {});
    }
    learn(entry.key, entry.acts, act_name(asked.number));
    begin_work(asked.number, now);
}

void ActLoad::on_ended(const Asked& asked, const Result<Written>& answer, Duration now) {
    Act& ended = acts_.at(asked.number);
    const Violation here{now, ended.reliance.host, act_name(asked.number)};
    if (ended.is_lost) findings_.looked(lost_write_nothing);
    if (ended.is_lost && answer) findings_.violated(lost_write_nothing, here);
    if (ended.has_lease) {
        leave(ended);
        ended.is_lost =
            !answer && answer.error().name == "lease_lost" && answer.error().changed == Changed::no;
    }
    if (!answer) return;
    findings_.looked(end_in_turn);
    const bool is_late = std::ranges::any_of(acts_, [&](const auto& each) {
        const Act& other = each.second;
        return other.key == ended.key && other.began && other.reliance.asked >= *ended.began &&
               *other.began <= asked.at && each.first != asked.number;
    });
    if (is_late) findings_.violated(end_in_turn, here);
}

// An agent learns nothing from reading of its own act.
void ActLoad::learn(const std::string& key, const std::vector<starling::Act>& acts,
                    const std::string& own) {
    if (acts.size() >= acts_shown_max) crowded_.insert(key);
    for (const starling::Act& act : acts) {
        if (act.id != own) told_.insert(act.id);
    }
}

// A node that restarts continues the leases on its disk, also one that it was about to release.
void ActLoad::on_crash(std::uint32_t host) {
    for (const auto& [call, asked] : waiting_) {
        if (call.first == host && asked.deed == Deed::end) acts_.at(asked.number).is_lost = false;
    }
    counts_.lost += drop_calls(waiting_, host);
    for (auto& [number, act] : acts_) {
        if (act.reliance.host != host) continue;
        act.stream.reset();
        act.reliance.until = {};
        if (!act.has_asked_to_end) act.is_lost = false;
    }
}

void ActLoad::conclude(Duration now) {
    for (const auto& [number, act] : acts_) {
        const auto record = finals_.find(act.key);
        if (record == finals_.end()) continue;  // no node answered
        if (act.is_lost && !record->second[act_name(number)].is_null()) {
            findings_.violated(lost_write_nothing, {now, 0, act_name(number)});
        }
        if (!act.began || act.has_asked_to_end || crowded_.contains(act.key)) continue;
        findings_.looked(broken_are_told);
        if (told_.contains(act_name(number))) continue;
        findings_.violated(broken_are_told, {now, 0, act_name(number)});
    }
}

}  // namespace starling::sim
