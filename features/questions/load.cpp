#include "features/questions/load.hpp"

#include <algorithm>
#include <chrono>

namespace starling::sim {
namespace {

constexpr const char* questions_end_once = "questions_end_once";
constexpr const char* questions_take_their_time = "questions_take_their_time";
constexpr const char* questions_end = "questions_end";

constexpr std::uint64_t question_pace_stream = 0x71737400ULL << 32U;
constexpr std::uint64_t question_choice_stream = 0x71737401ULL << 32U;
constexpr Duration question_time_min = std::chrono::milliseconds{500};
constexpr Duration question_time_max = std::chrono::milliseconds{2500};
// Clock rates err by at most 1/200.
constexpr Duration::rep question_clock_error = 100;

std::string simulated_question_id(std::size_t number) {
    return "question-" + std::to_string(number);
}

// The answer of each person differs from that of the other, and from the default.
std::string choice_of_person(const std::string& person) {
    return person == "eva" ? "yes" : "no";
}

std::string simulated_end_text(const HumanQuestion& question) {
    const auto* answer = question.answer.as<std::string>();  // every simulated answer is an option
    return std::string(name_of(question.state)) + " " + question.by + " " +
           (answer == nullptr ? "without an answer" : *answer);
}

}  // namespace

QuestionLoad::QuestionLoad(const LoadSetup& setup, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, question_pace_stream)) {
    if (setup.rate != 0) expect({questions_end_once, questions_take_their_time, questions_end});
}

void QuestionLoad::work(Duration now, Clients& clients) {
    while (is_due(now)) begin(pace_.take(), now, clients.hosts());
    while (!steps_.empty() && steps_.begin()->first <= now) {
        carry_out(steps_.extract(steps_.begin()).mapped());
    }
}

void QuestionLoad::begin(std::uint64_t number, Duration now, std::uint32_t hosts) {
    Rng choice(setup_.seed, question_choice_stream + number);
    const Duration within = choice.between(question_time_min, question_time_max);
    const std::size_t question = questions_.size();
    questions_.push_back({now, within});
    const auto plan = [&](Duration at, Deed deed, const char* person) {
        const auto host = static_cast<std::uint32_t>(choice.below(hosts));
        steps_.emplace(at, Step{deed, question, host, person});
    };
    const auto some_time = [&] {
        return now + (choice.chance(1, 3) ? within : choice.between({}, within * 5 / 4));
    };
    plan(now, Deed::ask, "");
    plan(choice.chance(1, 2) ? now : some_time(), Deed::ask, "");
    plan(some_time(), Deed::wait, "");
    if (choice.chance(1, 5)) plan(some_time(), Deed::withdraw, "asker");
    if (choice.chance(1, 3)) return;
    const Duration at = some_time();
    plan(at, Deed::answer, "eva");
    plan(at, Deed::answer, "max");
}

void QuestionLoad::survey(Duration /*now*/, Clients& clients) {
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        carry_out({Deed::probe, 0, host});
        for (std::size_t number = 0; number < questions_.size(); ++number) {
            if (questions_[number].stored_at) carry_out({Deed::last_look, number, host});
        }
    }
}

void QuestionLoad::carry_out(const Step& step) {
    const auto call = clients_->call(step.host, request_of(step));
    if (call) waiting_.emplace(CallKey{step.host, *call}, step);
}

Bytes QuestionLoad::request_of(const Step& step) const {
    const std::string id = simulated_question_id(step.question);
    switch (step.deed) {
        case Deed::ask:
            return node::request_bytes(node::QuestionOpenAsk{{id,
                                                              "refund?",
                                                              {"yes", "no", "later"},
                                                              "later",
                                                              questions_[step.question].within}});
        case Deed::wait:
            return node::request_bytes(node::QuestionWaitAsk{id});
        case Deed::answer:
            return node::request_bytes(
                node::QuestionAnswerAsk{id, {choice_of_person(step.person), step.person}});
        case Deed::withdraw:
            return node::request_bytes(node::QuestionWithdrawAsk{id, step.person});
        case Deed::last_look:
            return node::request_bytes(node::QuestionFindAsk{id});
        case Deed::probe:
            break;
    }
    return node::request_bytes(node::QuestionFindAsk{"never-asked"});  // it needs a quorum
}

void QuestionLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                             Duration now) {
    const auto waiting = waiting_.extract({host, call});
    if (!waiting) return;
    const Step& step = waiting.mapped();
    const auto shown = node::answer_from<HumanQuestion>(decoder_, body);
    const bool is_missing = !shown && shown.error().name == "question_missing";
    if (step.deed == Deed::probe) {
        if (is_missing) with_quorum_.insert(host);
        return;
    }
    Asked& asked = questions_[step.question];
    const bool is_ended = shown && shown->state != QuestionState::open;
    if (step.deed == Deed::last_look && !is_ended) asked.unfinished.insert(host);
    if (!shown) {
        const bool is_refused = step.deed == Deed::answer && shown.error().changed == Changed::no;
        if (is_refused) asked.refused.insert(step.person);
        return;
    }
    if (!asked.stored_at) asked.stored_at = now;
    const bool is_own = shown->state == QuestionState::answered && shown->by == step.person &&
                        shown->answer == Value(choice_of_person(step.person));
    if ((step.deed == Deed::answer && !is_own) || (step.deed == Deed::wait && !is_ended)) {
        findings_.violated(
            questions_end_once,
            {now, host, shown->id + " was returned as " + simulated_end_text(*shown)});
    }
    if (is_ended) take_end(step, *shown, now);
}

void QuestionLoad::take_end(const Step& step, const HumanQuestion& shown, Duration now) {
    Asked& asked = questions_[step.question];
    const std::string end = simulated_end_text(shown);
    findings_.looked(questions_end_once);
    const std::string first = asked.end ? simulated_end_text(*asked.end) : end;
    if (end != first) {
        findings_.violated(questions_end_once,
                           {now, step.host, shown.id + " is " + end + ", but was " + first});
    }
    if (asked.end) return;
    asked.end = shown;
    // After restarts, wall clocks decide, and a quorum of them may be wrong.
    if (shown.state != QuestionState::expired || shown.reason.find("clocks") != std::string::npos) {
        return;
    }
    findings_.looked(questions_take_their_time);
    if (now - asked.at >= asked.within - asked.within / question_clock_error) return;
    findings_.violated(questions_take_their_time, {now, step.host, shown.id + " expired early"});
}

void QuestionLoad::on_crash(std::uint32_t host) {
    drop_calls(waiting_, host);
}

void QuestionLoad::conclude(Duration now) {
    for (const auto& [key, step] : waiting_) {
        if (step.deed == Deed::wait) questions_[step.question].unfinished.insert(step.host);
    }
    for (std::size_t number = 0; number < questions_.size(); ++number) check_end(number, now);
}

void QuestionLoad::check_end(std::size_t number, Duration now) {
    const Asked& asked = questions_[number];
    const std::string id = simulated_question_id(number);
    if (asked.end && asked.refused.contains(asked.end->by)) {
        findings_.violated(questions_end_once, {now, 0, id + " ended with a refused answer"});
    }
    if (!asked.stored_at) return;
    const Duration due = std::max(*asked.stored_at, setup_.healed_at) + asked.within;
    if (due + setup_.handled_within > setup_.survey_at) return;
    for (const std::uint32_t host : with_quorum_) {
        findings_.looked(questions_end);
        if (!asked.unfinished.contains(host)) continue;
        findings_.violated(questions_end, {now, host, id + " has not ended"});
    }
}

}  // namespace starling::sim
