#include "sim/clients/name_survey.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* registers_are_listed = "registers_are_listed";

constexpr std::uint64_t names_pace_stream = 0x6e616d00ULL << 32U;
constexpr std::uint64_t names_choice_stream = 0x6e616d01ULL << 32U;
constexpr Duration names_timeout = 2s;
constexpr std::uint64_t names_asked_most = 9;

// Whether the page has names that come one behind the other, and behind the one asked for.
bool rises(const NamePage& page, const std::string& after) {
    const std::string* last = &after;
    for (const std::string& name : page.names) {
        if (name <= *last) return false;
        last = &name;
    }
    return !page.more || page.last >= *last;
}

}  // namespace

NameSurvey::NameSurvey(const LoadSetup& setup, const CallHistory& registers, Findings& findings)
    : setup_(setup), registers_(registers), findings_(findings), pace_(setup, names_pace_stream) {
    for (const char* each : {registers_are_listed, calls_are_answered}) findings_.expect(each);
}

void NameSurvey::act(Duration now, Clients& clients) {
    while (pace_.next() && *pace_.next() <= now) {
        Rng choice(setup_.seed, names_choice_stream + pace_.take());
        const auto host = static_cast<std::uint32_t>(choice.below(clients.hosts()));
        node::RegisterListAsk ask;
        ask.query.max = static_cast<std::uint32_t>(choice.between(1, names_asked_most));
        if (choice.chance(1, 3)) ask.query.after = "register-" + std::to_string(choice.below(8));
        ask.query.timeout = names_timeout;
        const auto id = clients.call(host, node::request_bytes(ask));
        if (id) waiting_[{host, *id}] = {host, ask.query.after, now, {}, {}};
    }
}

void NameSurvey::on_answer(std::uint32_t host, CallId id, ByteView body, bool /*last*/,
                           Duration now) {
    auto found = waiting_.extract({host, id});
    if (!found) return;
    auto page = node::answer_from<NamePage>(decoder_, body);
    if (!page) return;
    found.mapped().told = now;
    found.mapped().page = std::move(*page);
    told_.push_back(std::move(found.mapped()));
}

void NameSurvey::on_crash(std::uint32_t host) {
    std::erase_if(waiting_, [&](const auto& waiting) { return waiting.first.first == host; });
}

void NameSurvey::conclude(Duration now) {
    const auto all = stood();
    for (const Listing& listing : told_) check(listing, all);
    for (const auto& [key, listing] : waiting_) {
        check_answered(setup_, listing.asked, {now, listing.host, "names of registers"}, findings_);
    }
}

// Who sees a version, or swaps it for another, knows that it stood at some time during the call.
std::vector<NameSurvey::Stood> NameSurvey::stood() const {
    std::map<std::pair<std::string, std::uint64_t>, Stood> versions;
    const auto note = [&](const Call& call, std::uint64_t version) {
        if (version == 0 || !call.return_ns) return;
        const auto [each, is_new] = versions.try_emplace(
            {call.key, version}, Stood{call.key, *call.return_ns, call.call_ns});
        each->second.from_ns = std::min(each->second.from_ns, *call.return_ns);
        each->second.until_ns = std::max(each->second.until_ns, call.call_ns);
    };
    for (const Call& call : registers_) {
        if (call.seen) note(call, call.seen->version);
        const bool swapped = call.kind == CallKind::cas && call.outcome == CallOutcome::applied;
        if (swapped) note(call, call.expected);
    }
    std::vector<Stood> all;
    all.reserve(versions.size());
    for (auto& [key, each] : versions) all.push_back(std::move(each));
    return all;
}

void NameSurvey::check(const Listing& listing, const std::vector<Stood>& all) {
    findings_.looked(registers_are_listed);
    const auto& [names, last, more] = listing.page;
    if (!rises(listing.page, listing.after)) {
        findings_.violated(registers_are_listed,
                           {listing.told, listing.host, "the names do not rise"});
    }
    for (const Stood& each : all) {
        const bool stood =
            each.from_ns <= listing.asked.count() && each.until_ns >= listing.told.count();
        if (!stood || each.name <= listing.after || (more && each.name > last)) continue;
        findings_.looked(registers_are_listed);
        if (std::ranges::find(names, each.name) != names.end()) continue;
        findings_.violated(registers_are_listed,
                           {listing.told, listing.host, each.name + " is missing"});
    }
}

}  // namespace starling::sim
