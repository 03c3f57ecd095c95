#include "sim/clients/vote_load.hpp"

#include "node/kit/vote_numbers.hpp"
#include "node/services/votes/vote_rules.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* votes_are_final = "votes_are_final";
constexpr const char* votes_follow_rules = "votes_follow_rules";
constexpr const char* votes_close_early_safely = "votes_close_early_safely";
constexpr const char* sealed_votes_stay_hidden = "sealed_votes_stay_hidden";
constexpr const char* votes_close = "votes_close";

constexpr std::uint64_t poll_pace_stream = 0x766f7400ULL << 32U;
constexpr std::uint64_t poll_choice_stream = 0x766f7401ULL << 32U;
constexpr std::uint64_t poll_ballot_stream = 0x766f7402ULL << 32U;

constexpr std::uint32_t poll_electors = 3;
constexpr std::uint32_t poll_tenth = node::vote_unit / 10;
constexpr Duration poll_round = 800ms;

std::string poll_elector(std::uint32_t elector) {
    return "elector-" + std::to_string(elector);
}

// The answer that an elector gives if it is asked.
struct PlannedVote {
    std::string option;  // "raise": it fails; "maybe" is not an option
    std::uint32_t tenths = 0;
    Duration after{};

    [[nodiscard]] bool is_valid() const { return option == "yes" || option == "no"; }
};

PlannedVote planned_vote(std::uint64_t seed, std::size_t poll, std::uint32_t round,
                         std::uint32_t elector) {
    constexpr std::array options{"yes", "yes", "yes", "yes",   "yes",
                                 "no",  "no",  "no",  "maybe", "raise"};
    Rng rng(seed, poll_ballot_stream + (poll * 8 + round) * poll_electors + elector);
    PlannedVote vote{options.at(rng.below(options.size())),
                     static_cast<std::uint32_t>(rng.below(11))};
    if (rng.chance(1, 2)) vote.after = rng.between(0ms, poll_round + 100ms);
    return vote;
}

VoteRules drawn_vote_rules(Rng& choice) {
    constexpr std::array rules{"majority", "majority", "2/3", "unanimous"};
    VoteRules drawn{.rule = rules.at(choice.below(rules.size())), .within = poll_round};
    if (choice.chance(1, 2)) drawn.weight = VoteWeight::confidence;
    if (choice.chance(1, 4)) drawn.roles.push_back({poll_elector(0), 2});
    if (choice.chance(1, 2)) drawn.margin = node::vote_number(4 * poll_tenth);
    if (choice.chance(1, 4)) drawn.min_confidence = node::vote_number(5 * poll_tenth);
    drawn.sealed = choice.chance(1, 2);
    drawn.rounds = choice.chance(1, 4) ? 2 : 1;
    if (choice.chance(1, 4)) drawn.human = HumanFallback{"no", 300ms};
    return drawn;
}

using PlannedVotes = std::array<PlannedVote, poll_electors>;  // an invalid one is missing

// Counts in tenths, independently of the node.
bool planned_option_wins(const VoteRules& rules, const PlannedVotes& votes,
                         const std::string& option) {
    std::int64_t own = 0;
    std::int64_t rival = 0;
    std::int64_t total = 0;
    std::uint32_t backers = 0;
    std::uint32_t confidence = 0;
    for (std::uint32_t elector = 0; elector < poll_electors; ++elector) {
        const PlannedVote& vote = votes.at(elector);
        const std::int64_t role = elector == 0 && !rules.roles.empty() ? 2 : 1;
        const bool is_scaled = vote.is_valid() && rules.weight == VoteWeight::confidence;
        const std::int64_t weight = role * (is_scaled ? vote.tenths : 10);
        total += weight;
        if (!vote.is_valid()) continue;
        (vote.option == option ? own : rival) += weight;
        backers += vote.option == option ? 1U : 0U;
        confidence += vote.option == option ? vote.tenths : 0;
    }
    if (own <= rival || (rules.margin > 0 && 10 * (own - rival) < 4 * total)) return false;
    if (rules.min_confidence > 0 && confidence < 5 * backers) return false;
    if (rules.rule == "unanimous") return backers == poll_electors;
    return rules.rule == "2/3" ? 3 * own >= 2 * total : 2 * own > total;
}

std::string planned_winner(const VoteRules& rules, const PlannedVotes& votes) {
    if (planned_option_wins(rules, votes, "yes")) return "yes";
    return planned_option_wins(rules, votes, "no") ? "no" : "";
}

// Without a winner, the question for the human expires, because no simulated person answers it.
bool has_planned_end(const Decision& shown, const VoteRules& rules, const std::string& winner) {
    if (!winner.empty()) return shown.decided == winner && shown.by == "vote";
    if (shown.round != rules.rounds) return false;
    return rules.human ? shown.decided == "no" && shown.by == "expired"
                       : shown.decided.empty() && shown.by.empty();
}

}  // namespace

VoteLoad::VoteLoad(const LoadSetup& setup, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, poll_pace_stream)) {
    if (setup.rate == 0) return;
    attach_at_ = setup.from;
    expect({votes_are_final, votes_follow_rules, votes_close_early_safely, sealed_votes_stay_hidden,
            votes_close});
}

std::optional<Duration> VoteLoad::next_timer() const {
    return soonest({first_of(steps_), attach_at_});
}

void VoteLoad::work(Duration now, Clients& clients) {
    if (attach_at_ && *attach_at_ <= now) attach_electors(now, clients);
    while (is_due(now)) begin(pace_.take(), now, clients);
    while (!steps_.empty() && steps_.begin()->first <= now) {
        carry_out(steps_.extract(steps_.begin()).mapped(), clients);
    }
}

// The first elector has two programs, which must not give it two votes.
void VoteLoad::attach_electors(Duration now, Clients& clients) {
    attach_at_ = now + 1s;
    for (std::uint32_t program = 0; program <= poll_electors; ++program) {
        const auto is_it = [&](const auto& each) { return each.second == program; };
        if (std::ranges::any_of(electors_, is_it)) continue;
        const std::uint32_t host = program % clients.hosts();
        const node::ConsultServeAsk ask{{poll_elector(program % poll_electors),
                                         std::string(node::vote_topic), std::to_string(program)}};
        const auto call = clients.call(host, node::request_bytes(ask));
        if (call) electors_.emplace(CallKey{host, *call}, program);
    }
}

void VoteLoad::begin(std::uint64_t number, Duration now, Clients& clients) {
    Rng choice(setup_.seed, poll_choice_stream + number);
    const std::size_t poll = polls_.size();
    polls_.push_back({{.question = "go on?",
                       .options = {"yes", "no"},
                       .electors = {poll_elector(0), poll_elector(1), poll_elector(2)},
                       .rules = drawn_vote_rules(choice),
                       .data = poll,
                       .id = "poll-" + std::to_string(poll),
                       .agent = "asker"}});
    const auto any_host = [&] { return static_cast<std::uint32_t>(choice.below(clients.hosts())); };
    const std::uint32_t host = any_host();
    carry_out({Deed::ask, host, poll}, clients);
    const auto plan = [&](Deed deed, std::uint32_t at, Duration most) {
        steps_.emplace(now + choice.between(0ms, most), Step{deed, at, poll});
    };
    plan(Deed::look, any_host(), poll_round);
    plan(Deed::ask, any_host(), 3 * poll_round);
}

void VoteLoad::survey(Duration /*now*/, Clients& clients) {
    for (std::size_t poll = 0; poll < polls_.size(); ++poll) {
        const auto host = static_cast<std::uint32_t>(poll % clients.hosts());
        carry_out({Deed::last_look, host, poll}, clients);
    }
}

void VoteLoad::carry_out(const Step& step, Clients& clients) {
    if (step.deed == Deed::answer) {
        clients.call(step.host, node::request_bytes(step.answer));
        return;
    }
    const Poll& poll = polls_.at(step.poll);
    const node::DecideShowAsk look{poll.motion.id, false, setup_.last_timeout};
    const auto call = clients.call(step.host, step.deed == Deed::ask
                                                  ? node::request_bytes(node::VoteAsk{poll.motion})
                                                  : node::request_bytes(look));
    if (call) waiting_.emplace(CallKey{step.host, *call}, step);
}

void VoteLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool last, Duration now) {
    if (const auto program = electors_.find({host, call}); program != electors_.end()) {
        if (last) return static_cast<void>(electors_.erase(program));
        const auto item = node::answer_from<Consultation>(decoder_, body);
        if (!item || item->phase != ConsultPhase::asked) return;
        return on_request(host, program->second % poll_electors, *item, now);
    }
    const auto waiting = waiting_.extract({host, call});
    if (waiting.empty()) return;
    const auto shown = node::answer_from<Decision>(decoder_, body);
    ++(shown ? counts_.answered : counts_.failed);
    if (shown) check(waiting.mapped(), *shown, now);
}

void VoteLoad::on_request(std::uint32_t host, std::uint32_t elector, const Consultation& request,
                          Duration now) {
    const auto* poll = request.data["data"].as<std::int64_t>();
    const auto* round = request.data["round"].as<std::int64_t>();
    if (poll == nullptr || round == nullptr) return;
    const PlannedVote vote = planned_vote(setup_.seed, static_cast<std::size_t>(*poll),
                                          static_cast<std::uint32_t>(*round), elector);
    const Value::Map choice{{"option", vote.option},
                            {"confidence", node::vote_number(vote.tenths * poll_tenth)}};
    steps_.emplace(
        now + vote.after,
        Step{Deed::answer, host, 0, {request.id, choice, vote.option == "raise", "drawn"}});
}

void VoteLoad::on_crash(std::uint32_t host) {
    drop_calls(electors_, host);
    counts_.lost += drop_calls(waiting_, host);
    std::erase_if(steps_, [&](const auto& each) {
        return each.second.deed == Deed::answer && each.second.host == host;
    });
}

void VoteLoad::check(const Step& step, const Decision& shown, Duration now) {
    Poll& poll = polls_.at(step.poll);
    const auto expect_that = [&](const char* invariant, bool holds, const std::string& otherwise) {
        findings_.looked(invariant);
        if (!holds) findings_.violated(invariant, {now, step.host, shown.name + " " + otherwise});
    };
    // An opening whose outcome was unknown can take effect as late as the first read of its key.
    const Duration opened = poll.first_shown.value_or(now);
    poll.first_shown = opened;
    // Two rounds, the human and a takeover come on top of what catching up takes.
    const Duration due = std::max(opened, setup_.healed_at) + setup_.handled_within + 4s;
    if (step.deed == Deed::last_look && due <= setup_.survey_at) {
        expect_that(votes_close, shown.closed, "is still open");
    }
    if (!shown.closed) {
        if (!poll.motion.rules.sealed || !shown.question_id.empty()) return;
        return expect_that(sealed_votes_stay_hidden,
                           shown.votes.empty() && shown.earlier_votes.empty(), "shows its votes");
    }
    const Bytes bytes = encoded(node::Ok{shown});
    expect_that(votes_are_final, poll.closed.value_or(bytes) == bytes, "has closed twice");
    if (!std::exchange(poll.closed, bytes)) check_count(step, shown, now);
}

void VoteLoad::check_count(const Step& step, const Decision& shown, Duration now) {
    const VoteRules& rules = polls_.at(step.poll).motion.rules;
    PlannedVotes counted;
    PlannedVotes awaited;  // with the electors that the node did not wait for
    bool is_true = shown.votes.size() + shown.missing.size() == poll_electors;
    for (std::uint32_t elector = 0; elector < poll_electors; ++elector) {
        const PlannedVote planned = planned_vote(setup_.seed, step.poll, shown.round, elector);
        const std::string name = poll_elector(elector);
        const auto vote = std::ranges::find(shown.votes, name, &Vote::elector);
        const auto missing = std::ranges::find(shown.missing, name, &MissingVote::elector);
        if (vote != shown.votes.end()) {
            is_true = is_true && vote->option == planned.option;
            counted.at(elector) = awaited.at(elector) = planned;
        } else if (missing == shown.missing.end()) {
            is_true = false;
        } else if (missing->reason == node::vote_not_needed) {
            awaited.at(elector) = planned;
        }
    }
    const Violation wrong{now, step.host, shown.name + " is '" + shown.decided + "': " + shown.why};
    const std::string winner = planned_winner(rules, counted);
    findings_.looked(votes_follow_rules);
    if (!is_true || !has_planned_end(shown, rules, winner)) {
        findings_.violated(votes_follow_rules, wrong);
    }
    findings_.looked(votes_close_early_safely);
    if (planned_winner(rules, awaited) != winner)
        findings_.violated(votes_close_early_safely, wrong);
}

}  // namespace starling::sim
