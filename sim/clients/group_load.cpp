#include "sim/clients/group_load.hpp"

#include "base/hash.hpp"
#include "base/value_codec.hpp"
#include "node/services/groups/records/group_outputs.hpp"

#include <algorithm>
#include <set>
#include <tuple>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* events_kept = "events_are_kept";
constexpr const char* out_once = "events_come_out_once";
constexpr const char* in_order = "events_come_in_order";
constexpr const char* all_handled = "events_are_handled";
constexpr const char* same_again = "replays_are_the_same";
constexpr const char* sets_once = "sets_count_once";
constexpr const char* tally_prefix = "tally/";

constexpr std::uint64_t event_pace_stream = 0x65766e00ULL << 32U;
constexpr std::uint64_t event_choice_stream = 0x65766e01ULL << 32U;
constexpr std::uint64_t work_stream = 0x65766e02ULL << 32U;
constexpr std::uint64_t reset_stream = 0x65766e03ULL << 32U;
constexpr std::uint64_t prefetch_stream = 0x65766e04ULL << 32U;
constexpr std::uint32_t members_most = 3;
// A delivery waits for the node's next disk sync. On a slow disk, four slots handle about 60 events
// per second, which is too few to replay a busy plan in time after a late reset.
constexpr std::uint32_t busy_event_rate = 10 * (rate_unit / 1s);
constexpr std::uint32_t busy_consumer_slots = 16;
constexpr Duration member_missed = 200ms;      // between two looks
constexpr std::uint64_t resets_most = 4;       // of one request: who made it may try again
constexpr std::uint64_t events_per_round = 8;  // consecutive events of one shared subject

std::uint64_t number_of(const CloudEvent& event) {
    const auto* number = event.data.as<std::int64_t>();
    return number == nullptr ? 0 : static_cast<std::uint64_t>(*number);
}

// A few events are counted: each of them holds up its subject for a commit.
bool is_tallied(const CloudEvent& event) {
    return number_of(event) % 4 == 1;
}

// Whether an event is published at the same instant as the one before it. A burst spans both
// tallied events of a round, so that they race for their counter.
bool continues_burst(std::uint64_t number) {
    const std::uint64_t place = number % events_per_round;
    return place >= 2 && place <= 5;
}

std::uint64_t tally_in(const Entry& entry) {
    return static_cast<std::uint64_t>(*entry.values.front().as<std::int64_t>());
}

// What a handler makes of an event: equal events, equal outputs.
Value output_for(const CloudEvent& event) {
    return Hasher("starling/sim/output")
        .add(std::string_view(event.type))
        .add(std::string_view(event.subject))
        .add(std::string_view(event.id))
        .add(event.published_ms)
        .add(number_of(event))
        .finish()
        .hex();
}

GroupOptions group_options() {
    GroupOptions options{.group = "sim", .type = "sim/work"};
    options.out = "sim/done";
    options.slots = 4;
    options.since_ms = 0;
    options.limit = 5s;
    return options;
}

// A member that prefetches has no timeout, so it must report every delivery.
bool prefetches(std::uint64_t seed, std::uint32_t host) {
    return Rng(seed, prefetch_stream + host).chance(1, 3);
}

// `shared`: the number of subjects that all hosts publish to; 0: each host has two of its own.
std::string subject_of(std::uint32_t host, std::uint64_t number, std::uint32_t shared) {
    if (shared > 0) return "all/" + std::to_string(number / events_per_round % shared);
    return std::to_string(host) + "/" + std::to_string(number % 2);
}

}  // namespace

GroupLoad::GroupLoad(const LoadSetup& setup, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, event_pace_stream)) {
    if (setup.rate == 0) return;
    looks_ = setup.from;
    expect({events_kept, out_once, in_order, all_handled, same_again, sets_once});
    Rng choice(setup.seed, reset_stream);
    if (setup.from < setup.healed_at && choice.chance(1, 2)) {
        resets_ = choice.between(setup.from, setup.healed_at);
    }
}

std::optional<Duration> GroupLoad::next_timer() const {
    return soonest({looks_, resets_, first_of(handled_)});
}

void GroupLoad::work(Duration now, Clients& clients) {
    if (looks_ && now >= *looks_) {
        for (std::uint32_t host = 0; host < std::min(members_most, clients.hosts()); ++host) {
            if (!members_.contains(host)) join(host, clients);
        }
        looks_ = now + member_missed;
    }
    if (resets_ && now >= *resets_) reset_group(clients);
    while (const auto due = pace_.next()) {
        if (*due > now && (setup_.subjects == 0 || !continues_burst(pace_.done()))) break;
        publish(pace_.take(), now, clients);
    }
    while (!handled_.empty() && handled_.begin()->first <= now) {
        const auto due = handled_.extract(handled_.begin());
        const auto& [host, report] = due.mapped();
        static_cast<void>(clients.call(host, node::request_bytes(node::GroupReportAsk{report})));
    }
}

void GroupLoad::survey(Duration /*now*/, Clients& clients) {
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        replicas_[host] = {};
        list_tallies(host);
        const auto call = clients.call(host, node::request_bytes(node::DeadEventsAsk{}));
        if (call) mourning_.emplace(host, *call);
    }
}

void GroupLoad::join(std::uint32_t host, Clients& clients) {
    GroupOptions options = group_options();
    if (setup_.rate > busy_event_rate) options.slots = busy_consumer_slots;
    const bool prefetch = prefetches(setup_.seed, host);
    if (prefetch) options.limit = {};
    const auto call =
        clients.call(host, node::request_bytes(node::GroupServeAsk{options, prefetch}));
    if (call) members_[host] = *call;
}

void GroupLoad::reset_group(Clients& clients) {
    resets_.reset();
    for (std::uint32_t host = 0; host < clients.hosts() && !resetting_; ++host) {
        const auto call = clients.call(host, node::request_bytes(node::GroupResetAsk{"sim", 0}));
        if (call) resetting_ = CallKey{host, *call};
    }
}

void GroupLoad::publish(std::uint64_t number, Duration now, Clients& clients) {
    Rng choice(setup_.seed, event_choice_stream + number);
    const auto drawn = static_cast<std::uint32_t>(choice.below(clients.hosts()));
    const std::uint32_t host = writer_at(setup_, drawn, now);
    const Publication event{.type = "sim/work",
                            .data = static_cast<std::int64_t>(number),
                            .subject = subject_of(host, number, setup_.subjects)};
    const auto call =
        clients.call(host, node::request_bytes(node::WriteAsk{{WriteStep::publish(event)}}));
    if (!call) return;
    ++counts_.edits;
    published_[number] = {now, setup_.publisher_at(host), ""};
    waiting_.emplace(CallKey{host, *call}, number);
}

void GroupLoad::read(std::uint32_t host, const std::string& after) {
    const EventQuery query{.type = "sim/*", .after = after, .since_ms = 0, .max = 1000};
    const auto call = clients_->call(host, node::request_bytes(node::EventsAsk{query}));
    if (call) reading_.emplace(host, *call);
}

void GroupLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                          Duration now) {
    const auto member = members_.find(host);
    if (member != members_.end() && member->second == call) {
        const auto work = node::answer_from<GroupWork>(decoder_, body);
        if (work && !work->events.empty()) on_work(host, *work, now);
        return;
    }
    if (reading_.erase({host, call}) > 0) {
        const auto page = node::answer_from<EventPage>(decoder_, body);
        if (page) on_page(host, *page);
        return;
    }
    if (auto tallying = tallying_.extract({host, call})) {
        const auto page = node::answer_from<EntryPage>(decoder_, body);
        if (page) return on_tally(host, std::move(tallying.mapped()), *page, now);
        // A node whose disk has stalled fails the read, and the delivery may have no timeout.
        const WorkReport retry{.id = tallying.mapped().report.id, .end = WorkEnd::retry};
        handled_.emplace(now, Handled{host, retry});
        return;
    }
    if (mourning_.erase({host, call}) > 0) {
        const auto page = node::answer_from<RejectedPage>(decoder_, body).value_or(RejectedPage());
        for (const RejectedEvent& each : page.events) {
            if (each.group == "sim" && each.reason.ends_with("died"))
                dead_.insert(number_of(each.event));
        }
        return;
    }
    if (listing_.erase({host, call}) > 0) {
        const auto page = node::answer_from<EntryPage>(decoder_, body).value_or(EntryPage());
        auto& tallies = replicas_[host].tallies.emplace_back();
        for (const Entry& entry : page.entries) tallies[entry.key] = tally_in(entry);
        if (!replicas_[host].whole) read(host, "");
        return;
    }
    if (resetting_ == CallKey{host, call}) {
        is_reset_ = node::answer_from<GroupChanged>(decoder_, body).has_value();
        return;
    }
    const auto waiting = waiting_.extract({host, call});
    if (!waiting) return;
    const auto written = node::answer_from<Written>(decoder_, body);
    ++(written ? counts_.answered : counts_.failed);
    if (written) published_[waiting.mapped()].version = written->version;
}

// Now and then a program is slow, has to try again, or says nothing at all.
void GroupLoad::on_work(std::uint32_t host, const GroupWork& work, Duration now) {
    Rng choice(setup_.seed, work_stream + works_++);
    WorkReport report{.id = work.id};
    if (work.events.front().type != "sim/work") {  // it reports a gap
        handled_.emplace(now, Handled{host, report});
        return;
    }
    report.output = output_for(work.events.front());
    const std::uint64_t kind = choice.below(20);
    if (kind == 0 && now < setup_.healed_at && !prefetches(setup_.seed, host)) return;
    if (kind == 1) {
        report.end = WorkEnd::retry;
        report.after = 50ms;
    }
    const Duration takes = choice.between(Duration{0}, 20ms);
    if (!is_tallied(work.events.front())) {
        handled_.emplace(now + takes, Handled{host, report});
        return;
    }
    const std::string key = tally_prefix + work.events.front().subject;
    const auto call = clients_->call(host, node::request_bytes(node::GetAsk{key, {}}));
    if (call) tallying_[{host, *call}] = {key, report, takes};
}

void GroupLoad::on_tally(std::uint32_t host, Tallying tallying, const EntryPage& page,
                         Duration now) {
    const std::uint64_t tally = page.entries.empty() ? 0 : tally_in(page.entries.front());
    tallying.report.set = Value::Map{{tallying.key, tally + 1}};
    handled_.emplace(now + tallying.takes, Handled{host, std::move(tallying.report)});
}

void GroupLoad::list_tallies(std::uint32_t host) {
    const auto call = clients_->call(host, node::request_bytes(node::ListAsk{tally_prefix, ""}));
    if (call) listing_.emplace(host, *call);
}

// Commits go on while the outputs are read.
void GroupLoad::check_tallies(std::uint32_t host, const Replica& replica, Duration now) {
    if (replica.tallies.size() < 2) return;
    const auto all = expected(replica);
    auto before = replica.tallies.front();
    auto after = replica.tallies.back();
    std::map<std::string, std::uint64_t> outputs;
    for (const auto& [key, tally] : before) outputs[key] = 0;
    bool has_all = setup_.must_be_handled(setup_.healed_at);
    for (const CloudEvent& output : replica.outputs) {
        const auto found = all.find(output.id);
        has_all = has_all && found != all.end();
        if (found == all.end() || !is_tallied(found->second.event->second)) continue;
        ++outputs[tally_prefix + output.subject];
    }
    for (const auto& [key, count] : outputs) {
        findings_.looked(sets_once);
        if (count <= after[key] && (!has_all || before[key] <= count)) continue;
        findings_.violated(sets_once, {now, host,
                                       key + " is " + std::to_string(after[key]) + " beside " +
                                           std::to_string(count) + " outputs"});
    }
}

void GroupLoad::on_page(std::uint32_t host, const EventPage& page) {
    Replica& replica = replicas_[host];
    for (const CloudEvent& event : page.events) {
        if (event.type == "sim/work")
            replica.events.emplace_back(number_of(event), event);
        else
            replica.outputs.push_back(event);
    }
    replica.whole = !page.more;
    page.more ? read(host, page.last) : list_tallies(host);
}

void GroupLoad::on_crash(std::uint32_t host) {
    members_.erase(host);
    counts_.lost += drop_calls(waiting_, host);
    drop_calls(reading_, host);
    std::erase_if(handled_, [&](const auto& each) { return each.second.host == host; });
    drop_calls(listing_, host);
    drop_calls(tallying_, host);
    drop_calls(mourning_, host);
    replicas_.erase(host);
}

void GroupLoad::conclude(Duration now) {
    for (const auto& [host, replica] : replicas_) {
        if (!replica.whole) {
            findings_.violated(events_kept, {now, host, "no list"});
            continue;
        }
        check_events(host, replica, now);
        check_outputs(host, replica, now);
        check_tallies(host, replica, now);
    }
}

void GroupLoad::check_events(std::uint32_t host, const Replica& replica, Duration now) {
    std::map<std::uint64_t, int> times;
    for (const auto& [number, event] : replica.events) ++times[number];
    for (const auto& [number, published] : published_) {
        const auto found = times.find(number);
        const int count = found == times.end() ? 0 : found->second;
        const bool is_certain = setup_.must_be_kept(published.version);
        if (is_certain) findings_.looked(events_kept);
        if (count == 1 || (count == 0 && !is_certain)) continue;
        findings_.violated(events_kept, {now, host,
                                         "event " + std::to_string(number) + " is there " +
                                             std::to_string(count) + " times"});
    }
}

// By the id of the output, which is made of both.
std::map<std::string, GroupLoad::Handling> GroupLoad::expected(const Replica& replica) const {
    std::map<std::string, Handling> all;
    const std::uint64_t resets = resetting_ ? resets_most : 1;
    for (const auto& event : replica.events) {
        const std::vector<std::optional<CloudEvent>> handled{event.second};
        for (std::uint64_t reset = 1; reset <= resets; ++reset) {
            const auto output =
                node::output_of(Value(), {"sim", reset, handled}, group_options(), WallTime{});
            const auto contents = value_from(output.contents);
            const auto* id = contents ? (*contents)["id"].as<std::string>() : nullptr;
            if (id != nullptr) all[*id] = {reset, &event};
        }
    }
    return all;
}

void GroupLoad::check_outputs(std::uint32_t host, const Replica& replica, Duration now) {
    const auto all = expected(replica);
    std::set<std::string> seen;
    std::map<std::uint64_t, std::set<std::uint64_t>> handled;  // since each reset
    // By reset, subject and publisher.
    std::map<std::tuple<std::uint64_t, std::string, std::uint32_t>, std::uint64_t> latest;
    for (const CloudEvent& output : replica.outputs) {
        findings_.looked(out_once);
        if (!seen.insert(output.id).second) {
            findings_.violated(out_once, {now, host, "output " + output.id});
            continue;
        }
        const auto found = all.find(output.id);
        if (found == all.end()) continue;  // its event is gone
        const auto& [reset, event] = found->second;
        const auto& [number, contents] = *event;
        const std::string what = "event " + std::to_string(number);
        findings_.looked(same_again);
        if (output.data != output_for(contents)) findings_.violated(same_again, {now, host, what});
        findings_.looked(in_order);
        std::uint64_t& before = latest[{reset, contents.subject, published_[number].publisher}];
        if (number < before) {
            findings_.violated(in_order,
                               {now, host, what + " came out behind " + std::to_string(before)});
        }
        before = std::max(before, number);
        handled[reset].insert(number);
    }
    handled.try_emplace(is_reset_ ? 2 : 1);  // a group without any output is judged too
    check_handled(host, replica, handled.rbegin()->second, now);
}

void GroupLoad::check_handled(std::uint32_t host, const Replica& replica,
                              const std::set<std::uint64_t>& handled, Duration now) {
    for (const auto& [number, event] : replica.events) {
        if (!setup_.must_be_handled(published_[number].at)) continue;
        findings_.looked(all_handled);
        if (handled.contains(number) || dead_.contains(number)) continue;
        findings_.violated(all_handled,
                           {now, host, "event " + std::to_string(number) + " has no output"});
    }
}

}  // namespace starling::sim
