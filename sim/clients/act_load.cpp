#include "sim/clients/act_load.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

constexpr const char* broken_are_told = "broken_acts_are_told";
constexpr const char* end_in_turn = "acts_end_in_turn";

constexpr std::uint64_t act_pace_stream = 0x61637400ULL << 32U;
constexpr std::uint64_t act_choice_stream = 0x61637401ULL << 32U;
constexpr std::uint64_t acted_records = 2;
constexpr std::size_t acts_shown_max = 8;             // a record keeps no more that broke off
const std::string acts_prefix = "starling/sim/act-";  // strict in every mesh

std::string act_name(std::uint64_t number) {
    return "act-" + std::to_string(number);
}

}  // namespace

ActLoad::ActLoad(const LoadSetup& setup, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, act_pace_stream)) {
    if (setup.rate == 0) return;
    findings_.expect(broken_are_told);
    findings_.expect(end_in_turn);
}

void ActLoad::work(Duration now, Clients& clients) {
    while (is_due(now)) {
        const std::uint64_t number = pace_.take();
        Rng choice(setup_.seed, act_choice_stream + number);
        const auto host = static_cast<std::uint32_t>(choice.below(clients.hosts()));
        const std::string key = acts_prefix + std::to_string(choice.below(acted_records));
        acts_[number] = {key, now};
        write(host, WriteStep::begin(key, act_name(number)), {Deed::begin, number, now});
    }
}

void ActLoad::survey(Duration now, Clients& /*clients*/) {
    node::ListAsk list;
    list.prefix = acts_prefix;
    ask(0, list, {Deed::last_look, 0, now});
}

template <class Ask>
void ActLoad::ask(std::uint32_t host, const Ask& request, Asked asked) {
    const auto call = clients_->call(host, node::request_bytes(request));
    if (call) waiting_.emplace(CallKey{host, *call}, asked);
}

void ActLoad::write(std::uint32_t host, WriteStep step, Asked asked) {
    node::WriteAsk request;
    request.steps.push_back(std::move(step));
    request.options.agent = "agent-" + std::to_string(host);
    request.options.reason = "acts";
    ++counts_.edits;
    ask(host, request, asked);
}

void ActLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                        Duration now) {
    const auto waiting = waiting_.extract({host, call});
    if (!waiting) return;
    const Asked& asked = waiting.mapped();
    if (asked.deed == Deed::begin || asked.deed == Deed::end) {
        return on_written(host, asked, node::answer_from<Written>(decoder_, body), now);
    }
    const auto page = node::answer_from<EntryPage>(decoder_, body);
    if (!page) return;
    learn(*page, asked.deed == Deed::look ? act_name(asked.number) : std::string());
    if (asked.deed == Deed::last_look) {
        ++looks_;
        return;
    }
    Rng choice(setup_.seed, act_choice_stream + asked.number + (1ULL << 31U));
    if (choice.chance(1, 4)) return;  // it dies
    Act& act = acts_.at(asked.number);
    act.has_asked_to_end = true;
    const Value changes = Value::Map{{act_name(asked.number), 1}};
    write(host, WriteStep::end(act.key, act_name(asked.number), changes),
          {Deed::end, asked.number, now});
}

void ActLoad::on_written(std::uint32_t host, const Asked& asked, const Result<Written>& answer,
                         Duration now) {
    ++(answer ? counts_.answered : counts_.failed);
    if (!answer) return;
    if (asked.deed == Deed::end) return on_ended(host, asked, now);
    Act& act = acts_.at(asked.number);
    act.began = now;
    ask(host, node::GetAsk{act.key, std::nullopt}, {Deed::look, asked.number, now});
}

void ActLoad::on_ended(std::uint32_t host, const Asked& asked, Duration now) {
    const Act& ended = acts_.at(asked.number);
    findings_.looked(end_in_turn);
    const bool is_late = std::ranges::any_of(acts_, [&](const auto& each) {
        const Act& other = each.second;
        return other.key == ended.key && other.began && other.asked >= *ended.began &&
               *other.began <= asked.at && each.first != asked.number;
    });
    if (is_late) findings_.violated(end_in_turn, {now, host, act_name(asked.number)});
}

// Who reads of its own act is told nothing.
void ActLoad::learn(const EntryPage& page, const std::string& own) {
    for (const Entry& entry : page.entries) {
        if (entry.acts.size() >= acts_shown_max) crowded_.insert(entry.key);
        for (const starling::Act& act : entry.acts) {
            if (act.id != own) told_.insert(act.id);
        }
    }
}

void ActLoad::on_crash(std::uint32_t host) {
    counts_.lost += drop_calls(waiting_, host);
}

void ActLoad::conclude(Duration now) {
    if (looks_ == 0) return;  // nobody was there to ask
    for (const auto& [number, act] : acts_) {
        if (!act.began || act.has_asked_to_end || crowded_.contains(act.key)) continue;
        findings_.looked(broken_are_told);
        if (told_.contains(act_name(number))) continue;
        findings_.violated(broken_are_told, {now, 0, act_name(number)});
    }
}

}  // namespace starling::sim
