#include "sim/clients/retry_load.hpp"

#include "node/calls/state.hpp"
#include "node/services/groups/records/group_records.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* guilty_alone = "only_the_guilty_are_dead";
constexpr const char* no_overlap = "runs_do_not_overlap";
constexpr const char* retried_are_handled = "events_are_handled";
constexpr const char* handler_failed = "the handler failed";

constexpr std::uint64_t retry_pace_stream = 0x72747200ULL << 32U;
constexpr std::uint64_t retry_choice_stream = 0x72747201ULL << 32U;
constexpr std::uint64_t retry_work_stream = 0x72747202ULL << 32U;
constexpr std::uint64_t retry_burst = 4;         // events at a time, so that batches fill
constexpr std::uint64_t retry_events_max = 240;  // so that a backlog drains in time

enum class Temper : std::uint8_t { good, poison, flaky, hanging };

Temper temper_of(std::uint64_t number) {
    if (number % 13 == 5) return Temper::poison;
    if (number % 17 == 3) return Temper::flaky;
    return number % 37 == 10 ? Temper::hanging : Temper::good;
}

std::vector<std::string> subjects_of_one_slot(std::size_t count) {
    std::vector<std::string> subjects;
    for (int number = 0; subjects.size() < count; ++number) {
        const std::string subject = "s" + std::to_string(number);
        if (node::slot_of(Value::Map{{"subject", subject}}) == 0) subjects.push_back(subject);
    }
    return subjects;
}

}  // namespace

RetryLoad::RetryLoad(const LoadSetup& setup, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, retry_pace_stream)) {
    if (setup.rate == 0) return;
    expect({guilty_alone, no_overlap, retried_are_handled});
    Rng choice(setup.seed, retry_choice_stream);
    options_ = {.group = "retry", .type = "retry/work", .since_ms = 0};
    options_.batch = choice.chance(1, 4) ? 1 : 6;
    options_.limit = 500ms;
    options_.max_attempts = 3;
    options_.backoff = 20ms;
    options_.ordered = choice.chance(1, 2);
    options_.grace = 200ms;
    consumers_ = 1 + static_cast<std::uint32_t>(choice.below(3));
    subjects_ = subjects_of_one_slot(6);
    subjects_.emplace_back();  // events without a subject
    unblocked_at_ = std::min(setup.survey_at / 2, setup.survey_at - setup.handled_within);
    looks_ = setup.from;
}

std::optional<Duration> RetryLoad::next_timer() const {
    return soonest({looks_, first_of(ends_)});
}

void RetryLoad::work(Duration now, Clients& clients) {
    if (looks_ && now >= *looks_) {
        for (std::uint32_t host = 0; host < std::min(consumers_, clients.hosts()); ++host) {
            if (members_.contains(host)) continue;
            const auto call =
                clients.call(host, node::request_bytes(node::GroupServeAsk{options_}));
            if (call) members_[host] = *call;
        }
        looks_ = now + 200ms;
    }
    while (is_due(now)) {
        const std::uint64_t first = pace_.take() * retry_burst;
        for (std::uint64_t i = 0; i < retry_burst && first < retry_events_max; ++i) {
            publish(first + i, now);
        }
    }
    while (!ends_.empty() && ends_.begin()->first <= now)
        end(ends_.extract(ends_.begin()).mapped());
}

void RetryLoad::publish(std::uint64_t number, Duration now) {
    Rng choice(setup_.seed, retry_choice_stream + 1 + number);
    const auto drawn = static_cast<std::uint32_t>(choice.below(clients_->hosts()));
    const std::uint32_t host = writer_at(setup_, drawn, now);
    const Publication event{.type = options_.type,
                            .data = static_cast<std::int64_t>(number),
                            .subject = subjects_[choice.below(subjects_.size())]};
    const auto call =
        clients_->call(host, node::request_bytes(node::WriteAsk{{WriteStep::publish(event)}}));
    if (!call) return;
    ++counts_.edits;
    fates_[number].at = now;
    publishing_.emplace(CallKey{host, *call}, number);
}

void RetryLoad::on_work(std::uint32_t host, const GroupWork& work, Duration now) {
    Rng choice(setup_.seed, retry_work_stream + draws_++);
    if (work.id.empty()) {
        const auto stopped = runs_.find({host, work.stop});
        if (stopped == runs_.end() || !std::exchange(stopped->second.hangs, false)) return;
        ends_.emplace(now + choice.between(Duration{0}, 3 * options_.grace), stopped->first);
        return;
    }
    Run run;
    run.report.id = work.id;
    for (const CloudEvent& event : work.events) {
        if (event.type != options_.type) continue;  // it reports a gap
        run.subjects.insert(event.subject.empty() && !options_.ordered ? event.id : event.subject);
        decide(run, event, now);
    }
    if (work.events.size() == 1 && !run.events.empty()) ++fates_[run.events.front()].blamed;
    findings_.looked(no_overlap);
    for (const auto& [key, other] : runs_) {
        for (const std::string& subject : run.subjects) {
            if (key.first != host || !other.subjects.contains(subject)) continue;
            findings_.violated(no_overlap, {now, host, "subject '" + subject + "'"});
        }
    }
    const RunKey key{host, work.id};
    if (!run.hangs) ends_.emplace(now + choice.between(Duration{0}, 10ms), key);
    runs_.emplace(key, std::move(run));
}

// Adds an event to a run. The first event with a problem decides how the run ends.
void RetryLoad::decide(Run& run, const CloudEvent& event, Duration now) {
    const auto number = static_cast<std::uint64_t>(*event.data.as<std::int64_t>());
    run.events.push_back(number);
    WorkReport& report = run.report;
    if (report.end != WorkEnd::done || run.hangs) return;
    if (event.subject == subjects_.front() && now < unblocked_at_) {
        report.end = WorkEnd::retry;
        report.after = 1s;
        return;
    }
    const std::uint32_t earlier = fates_[number].deliveries++;
    const Temper temper = temper_of(number);
    if (temper == Temper::poison || (temper == Temper::flaky && earlier == 3)) {
        report.end = WorkEnd::failed;
        report.reason = handler_failed;
    } else if (temper == Temper::flaky && earlier < 3) {
        report.end = earlier == 1 ? WorkEnd::released : WorkEnd::retry;
    } else if (temper == Temper::hanging && earlier == 0 && now < unblocked_at_) {
        report.end = WorkEnd::released;
        run.hangs = true;
    }
}

void RetryLoad::end(const RunKey& key) {
    const auto ended = runs_.extract(key);
    if (!ended) return;  // its host crashed
    const Run& run = ended.mapped();
    const auto call =
        clients_->call(key.first, node::request_bytes(node::GroupReportAsk{run.report}));
    if (!call) return;
    if (run.report.end == WorkEnd::done) {
        for (const std::uint64_t number : run.events) fates_[number].is_handled = true;
    } else if (run.report.end != WorkEnd::failed && run.events.size() == 1) {
        excusing_.emplace(CallKey{key.first, *call}, run.events.front());
    }
}

void RetryLoad::survey(Duration /*now*/, Clients& clients) {
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) list_dead(host, "");
}

void RetryLoad::list_dead(std::uint32_t host, const std::string& after) {
    const auto call = clients_->call(host, node::request_bytes(node::DeadEventsAsk{after}));
    if (call) listing_.emplace(host, *call);
}

void RetryLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                          Duration now) {
    if (const auto member = members_.find(host);
        member != members_.end() && member->second == call) {
        if (const auto work = node::answer_from<GroupWork>(decoder_, body))
            on_work(host, *work, now);
    } else if (const auto excused = excusing_.extract({host, call})) {
        const auto reported = node::answer_from<WorkReported>(decoder_, body);
        std::uint32_t& blamed = fates_[excused.mapped()].blamed;
        if (reported && reported->counts && blamed > 0) --blamed;
    } else if (const auto published = publishing_.extract({host, call})) {
        const auto written = node::answer_from<Written>(decoder_, body);
        ++(written ? counts_.answered : counts_.failed);
        if (written) fates_[published.mapped()].version = written->version;
    } else if (listing_.erase({host, call}) > 0) {
        const auto page = node::answer_from<RejectedPage>(decoder_, body);
        if (!page) return;
        for (const RejectedEvent& each : page->events) {
            if (each.group != options_.group || each.event.type != options_.type) continue;
            fates_[static_cast<std::uint64_t>(*each.event.data.as<std::int64_t>())].dead =
                each.reason;
        }
        if (page->more) return list_dead(host, page->last);
        has_listed_ = true;
    }
}

void RetryLoad::on_crash(std::uint32_t host) {
    members_.erase(host);
    counts_.lost += drop_calls(publishing_, host);
    drop_calls(excusing_, host);
    drop_calls(listing_, host);
    std::erase_if(runs_, [&](const auto& each) { return each.first.first == host; });
}

void RetryLoad::conclude(Duration now) {
    if (!has_listed_) return;
    for (const auto& [number, fate] : fates_) {
        const std::string event = "event " + std::to_string(number) + " of the group retry";
        if (fate.dead == handler_failed) {
            findings_.looked(guilty_alone);
            if (fate.blamed < options_.max_attempts) {
                findings_.violated(guilty_alone, {now, 0,
                                                  event + " is dead after " +
                                                      std::to_string(fate.blamed) + " failures"});
            }
        }
        if (!setup_.must_be_kept(fate.version) || !setup_.must_be_handled(fate.at)) continue;
        findings_.looked(retried_are_handled);
        if (fate.is_handled || fate.dead) continue;
        findings_.violated(retried_are_handled, {now, 0, event + " is neither handled nor dead"});
    }
}

}  // namespace starling::sim
