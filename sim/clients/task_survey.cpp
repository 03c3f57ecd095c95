#include "sim/clients/task_survey.hpp"

#include <algorithm>
#include <string>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* pages_go_on = "pages_go_on";
constexpr const char* tasks_are_listed = "tasks_are_listed";

constexpr std::uint64_t survey_host_stream = 0x74617373ULL << 32U;
constexpr std::uint32_t pages = 2;      // about so many make a whole list
constexpr Duration links_settle = 11s;  // what was sent into a dead link is known to be lost
constexpr Duration news_travel = 2s;
constexpr Duration copies_checked = 8s;  // a new voter has copied the tasks and asked their runners

}  // namespace

TaskSurvey::TaskSurvey(const LoadSetup& setup, const TaskLoad& tasks, Findings& findings)
    : setup_(setup), tasks_(tasks), findings_(findings) {
    for (const char* each : {pages_go_on, tasks_are_listed}) findings_.expect(each);
}

std::optional<Duration> TaskSurvey::next_time() const {
    if (setup_.rate == 0 || !listings_.empty()) return std::nullopt;
    return setup_.survey_at;
}

void TaskSurvey::act(Duration now, Clients& clients) {
    if (!listings_.empty() || now < setup_.survey_at) return;
    clients_ = &clients;
    page_ = static_cast<std::uint32_t>(tasks_.counts().tasks / pages + 1);
    Rng choice(setup_.seed, survey_host_stream);
    for (const Wanted wanted : {Wanted::all, Wanted::open, Wanted::dead}) {
        const auto host = static_cast<std::uint32_t>(choice.below(clients.hosts()));
        listings_.push_back({.wanted = wanted, .host = host, .call = {}, .last = {}, .tasks = {}});
        ask(listings_.back());
    }
}

void TaskSurvey::ask(Listing& listing) {
    if (listing.wanted == Wanted::dead) {
        const node::DeadLetterListAsk letters{listing.last, page_};
        listing.call = clients_->call(listing.host, node::request_bytes(letters));
        return;
    }
    node::TaskListAsk tasks{{listing.last, page_}};
    if (listing.wanted == Wanted::open) tasks.query.state = TaskState::open;
    listing.call = clients_->call(listing.host, node::request_bytes(tasks));
}

void TaskSurvey::on_answer(std::uint32_t host, CallId call, ByteView body, bool, Duration now) {
    const auto listing = std::ranges::find_if(
        listings_, [&](const Listing& each) { return each.host == host && each.call == call; });
    if (listing == listings_.end()) return;
    listing->call.reset();
    if (const auto page = node::answer_from<TaskPage>(decoder_, body)) {
        take(*listing, *page, now);
    }
}

void TaskSurvey::take(Listing& listing, const TaskPage& page, Duration now) {
    findings_.looked(pages_go_on);
    const std::string before = listing.last;
    bool rises = true;
    for (const TaskInfo& task : page.tasks) {
        rises = rises && listing.last < task.id;
        listing.last = task.id;
        listing.tasks[task.id] = task.state;
    }
    const bool goes_on = before < page.last;
    if (!rises || (page.more && !goes_on)) {
        return findings_.violated(
            pages_go_on, {now, listing.host, "a page that does not go on behind the one before"});
    }
    listing.last = page.last;
    if (page.partial) return;
    listing.whole = !page.more;
    if (page.more) ask(listing);
}

void TaskSurvey::on_crash(std::uint32_t host) {
    for (Listing& listing : listings_) {
        if (listing.host == host) listing.call.reset();
    }
}

void TaskSurvey::conclude(Duration now) {
    for (const Listing& listing : listings_) {
        if (listing.whole) check(listing, now);
    }
}

bool TaskSurvey::is_known(const TaskLoad::End& end) const {
    return end.at && *end.at > setup_.healed_at + links_settle &&
           *end.at + news_travel < setup_.survey_at &&
           clients_->voters_changed_at() + copies_checked < setup_.survey_at;
}

void TaskSurvey::check(const Listing& listing, Duration now) {
    for (const auto& [task, end] : tasks_.ends()) {
        if (listing.wanted == Wanted::open && !is_known(end)) continue;
        findings_.looked(tasks_are_listed);
        const auto found = listing.tasks.find(task.hex());
        const bool belongs = listing.wanted == Wanted::all ||
                             (listing.wanted == Wanted::dead && end.state == TaskState::dead);
        const bool is_listed = found != listing.tasks.end();
        if (is_listed == belongs && (!belongs || found->second == end.state)) continue;
        const std::string as = is_listed ? "as " + std::string(name_of(found->second)) : "nowhere";
        findings_.violated(
            tasks_are_listed,
            {now, listing.host,
             task.hex() + " is " + std::string(name_of(end.state)) + ", listed " + as});
    }
}

}  // namespace starling::sim
