#include "sim/clients/fact_load.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* facts_can_be_read = "facts_can_be_read";
constexpr const char* skill = "look";
constexpr std::uint32_t slots = 4;
constexpr std::uint64_t fact_pace_stream = 0x66616374ULL << 32U;
constexpr std::uint64_t fact_choice_stream = 0x66616375ULL << 32U;
constexpr Duration fact_round = 300ms;

}  // namespace

FactLoad::FactLoad(const LoadSetup& setup, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, fact_pace_stream)), next_round_(setup.from) {
    if (setup.rate > 0) findings_.expect(facts_can_be_read);
}

std::optional<Duration> FactLoad::next_time() const {
    if (setup_.rate == 0) return std::nullopt;
    Duration next = next_round_;
    if (const auto due = pace_.next()) next = std::min(next, *due);
    if (given_at_) next = std::min(next, *given_at_);
    if (next >= setup_.survey_at) return std::nullopt;
    return next;
}

void FactLoad::work(Duration now, Clients& clients) {
    given_at_.reset();
    for (const Given& given : std::exchange(given_, {})) look(given, clients);
    if (next_round_ <= now) {
        next_round_ = now + fact_round;
        serve_everywhere(clients);
    }
    while (is_due(now)) {
        pace_.take();
        tell(clients);
    }
}

void FactLoad::tell(Clients& clients) {
    Rng choice(setup_.seed, fact_choice_stream + told_);
    const auto host = static_cast<std::uint32_t>(choice.below(clients.hosts()));
    const std::string fact = "fact/" + std::to_string(told_++);
    const node::WriteAsk write{{WriteStep::set(fact, fact)}};
    const auto call = clients.call(host, node::request_bytes(write));
    if (!call) return;
    writes_[{host, *call}] = fact;
    ++counts_.puts;
    const node::TaskOfferAsk offer{{.skill = skill, .payload = fact, .agent = "teller"}, false};
    if (clients.call(host, node::request_bytes(offer))) ++counts_.tasks;
}

void FactLoad::serve_everywhere(Clients& clients) {
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        if (clients.state_of(host) != ProcessState::running || serving_.contains(host)) continue;
        const node::TaskServeAsk ask{{{skill}, slots, "reader"}};
        if (const auto call = clients.call(host, node::request_bytes(ask))) serving_[host] = *call;
    }
}

void FactLoad::look(const Given& given, Clients& clients) {
    if (!given.behind) {
        const node::GetAsk ask{given.fact, {}};
        const auto call = clients.call(given.host, node::request_bytes(ask));
        if (call) looks_[{given.host, *call}] = given.fact;
    }
    static_cast<void>(clients.call(
        given.host, node::request_bytes(node::TaskFinishAsk{given.award, given.fact})));
}

void FactLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                         Duration now) {
    const CallKey key{host, call};
    if (const auto serving = serving_.find(host);
        serving != serving_.end() && serving->second == call) {
        const auto told = node::answer_from<node::AssignmentNews>(decoder_, body);
        if (!told || told->stop != TaskStop::none) return;
        const auto* fact = told->assignment.payload.as<std::string>();
        if (fact == nullptr) return;
        given_.push_back({host, told->assignment.award, *fact, told->assignment.behind});
        given_at_ = now;
    } else if (const auto write = writes_.extract(key)) {
        if (!node::answer_from<Written>(decoder_, body)) refused_.insert(write.mapped());
    } else if (const auto look = looks_.extract(key)) {
        const auto page = node::answer_from<EntryPage>(decoder_, body);
        if (!page || refused_.contains(look.mapped())) return;
        findings_.looked(facts_can_be_read);
        if (page->entries.empty()) {
            findings_.violated(facts_can_be_read, {now, host, look.mapped() + " is not there"});
        }
    }
}

void FactLoad::on_crash(std::uint32_t host) {
    serving_.erase(host);
    std::erase_if(given_, [&](const Given& each) { return each.host == host; });
    for (auto* calls : {&writes_, &looks_}) {
        drop_calls(*calls, host);
    }
}

}  // namespace starling::sim
