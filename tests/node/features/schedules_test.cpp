// Schedules: due times, and one task for each of them through crashes, outages and wrong clocks.
#include "features/schedules/service/schedule_record.hpp"
#include "node/kit/schedule_times.hpp"
#include "tests/node/calling_village.hpp"
#include "tests/node/mutant_check.hpp"

#include <catch2/catch.hpp>

#include <set>
#include <string>
#include <vector>

namespace starling::node::schedules_test {
namespace {

using namespace std::chrono_literals;
using Times = std::vector<std::string>;

const TimeZone berlin{"Europe/Berlin", "CET-1CEST,M3.5.0,M10.5.0/3"};

// The next two due times, or the name of the error.
Times next_of(const std::string& cron, const std::string& after, const TimeZone& zone = {}) {
    const std::string start = "starling/schedule/a/";
    const auto times = due_times({.cron = cron, .zone = zone}, scheduled_ms(start + after), 2);
    if (!times) return {times.error().name};
    Times texts;
    for (const std::uint64_t each : *times)
        texts.push_back(scheduled_key("a", each, false).substr(start.size(), 16));
    return texts;
}

ScheduleSpec every(Duration interval, ScheduleOverlap overlap = ScheduleOverlap::allow) {
    return {.name = "a", .skill = "work", .every = interval, .overlap = overlap};
}

struct Scheduled : CallingVillage {
    explicit Scheduled(const ScheduleSpec& spec, std::size_t count = 3) : CallingVillage(count) {
        first_ms = value(0, ScheduleSetAsk{spec}).next_ms;
    }

    ScheduleInfo info(std::size_t index = 0) { return value(index, ScheduleFindAsk{"a"}); }

    std::vector<TaskInfo> tasks(std::size_t index = 0) { return value(index, TaskListAsk{}).tasks; }

    // Lets time pass until `offset` after the first due time.
    void go_to(Duration offset) {
        const WallTime goal = WallTime(std::chrono::milliseconds(first_ms)) + offset;
        if (goal - now().wall > 2s) skip(goal - now().wall - 1s);
        run(goal - now().wall);
    }

    void restart_all_after(Duration outage) {
        for (std::size_t index = 0; index < 3; ++index) kill(index);
        skip(outage);
        for (std::size_t index = 0; index < 3; ++index) start(index);
        for (std::size_t index = 0; index < 3; ++index) await_ready(index);
        run(4s);
    }

    // Pauses the schedule. Returns whether each second from its first to its last has one task.
    bool has_a_task_for_each_second(std::size_t index, std::uint64_t at_least) {
        value(index, SchedulePauseAsk{"a"});
        run(3500ms);
        const ScheduleInfo schedule = info(index);
        std::multiset<std::uint64_t> due;
        for (const TaskInfo& task : tasks(index)) due.insert(scheduled_ms(task.key));
        std::multiset<std::uint64_t> wanted;
        for (auto each = first_ms; each <= schedule.last_ms; each += 1000) wanted.insert(each);
        return due == wanted && due.size() >= at_least && schedule.runs == due.size() &&
               schedule.missed == 0;
    }

    std::uint64_t first_ms = 0;
};

TEST_CASE("cron has lists, ranges, steps, names and macros", "[schedules]") {
    const std::string friday = "2027-01-01T12:00:00Z";
    CHECK(next_of("*/20 * * * *", friday) == Times{"2027-01-01T12:20", "2027-01-01T12:40"});
    CHECK(next_of(" 0\t9 * * MON-Fri ", friday) == Times{"2027-01-04T09:00", "2027-01-05T09:00"});
    CHECK(next_of("0 0 * * sat-sun", friday) == Times{"2027-01-02T00:00", "2027-01-03T00:00"});
    CHECK(next_of("0 0 5 * 7", friday) == Times{"2027-01-03T00:00", "2027-01-05T00:00"});
    CHECK(next_of("0 0 */2 * mon", friday) == Times{"2027-01-11T00:00", "2027-01-25T00:00"});
    CHECK(next_of("0 0 29 feb *", friday) == Times{"2028-02-29T00:00", "2032-02-29T00:00"});
    CHECK(next_of("@Monthly", friday) == Times{"2027-02-01T00:00", "2027-03-01T00:00"});
    for (const char* wrong :
         {"", "* * * *", "0 * * * * *", "60 * * * *", "*/0 * * * *", "*/90 * * * *", "5-1 * * * *",
          "1, * * * *", "0 0 30 2 *", "0 0 L * *", "@reboot"}) {
        INFO(wrong);
        CHECK(next_of(wrong, friday) == Times{"schedule_malformed"});
    }
    for (const char* rule : {"", "CET", "CET-1CEST", "CET-1CEST,M13.5.0,M10.5.0", "<+01-1"})
        CHECK(next_of("@daily", friday, {"zone", rule}) == Times{"schedule_malformed"});
}

TEST_CASE("daylight saving drops no due time and doubles none", "[schedules]") {
    CHECK(next_of("30 2 * * *", "2027-03-27T12:00:00Z", berlin) ==
          Times{"2027-03-28T01:00", "2027-03-29T00:30"});
    CHECK(next_of("30 2 * * *", "2027-10-30T12:00:00Z", berlin) ==
          Times{"2027-10-31T00:30", "2027-11-01T01:30"});
    CHECK(next_of("30 2 * * *", "2027-10-31T01:10:00Z", berlin) ==
          Times{"2027-11-01T01:30", "2027-11-02T01:30"});
    CHECK(next_of("@daily", "2027-12-31T12:00:00Z", {"always", "EST5EDT,0/0,J365/25"}) ==
          Times{"2028-01-01T04:00", "2028-01-02T04:00"});
}

TEST_CASE("a wildcard minute or hour is due again in the repeated hour", "[schedules]") {
    CHECK(next_of("*/10 * * * *", "2027-10-31T00:50:00Z", berlin) ==
          Times{"2027-10-31T01:00", "2027-10-31T01:10"});
    CHECK(next_of("@hourly", "2027-10-31T00:00:00Z", berlin) ==
          Times{"2027-10-31T01:00", "2027-10-31T02:00"});
    CHECK(next_of("*/30 2 * * *", "2027-10-31T01:00:00Z", berlin) ==
          Times{"2027-10-31T01:30", "2027-11-01T01:00"});
    CHECK(next_of("30 * * * *", "2027-03-27T23:45:00Z", berlin) ==
          Times{"2027-03-28T00:30", "2027-03-28T01:00"});
    const TimeZone lord_howe{"Australia/Lord_Howe", "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0"};
    CHECK(next_of("25,35 * * * *", "2027-04-03T14:35:00Z", lord_howe) ==
          Times{"2027-04-03T15:05", "2027-04-03T15:55"});
}

TEST_CASE("an outage of a cron schedule keeps only its latest time", "[schedules]") {
    ScheduleRecord record{.spec = {.name = "a", .cron = "*/10 * * * *"}};
    record.advance(3'500'000, false);
    CHECK(record.missed == 4);
    REQUIRE(record.pending.size() == 1);
    CHECK(record.pending.front().key == "starling/schedule/a/1970-01-01T00:50:00Z");
}

// If this fails, a struct of the record has changed: keep reading the stored form.
TEST_CASE("the stored form of a schedule does not change", "[schedules]") {
    CHECK(to_hex(encoded(ScheduleRecord{.spec = every(1s), .pending = {{"k", 1}}})) ==
          "999fa161a4776f726bc40291c0a0ce3b9aca0092a0a001cf0000034630b8a000a000000000a"
          "0c40291c0c2009192a16b01a0000000a0");
}

// The delays cover the read, the write, the offer and the settlement of the home voter.
TEST_CASE("each due time makes one task when its home voter crashes", "[schedules]") {
    const int delay_ms = GENERATE(0, 2, 4, 6, 8, 10, 12);
    Scheduled mesh(every(1s));
    mesh.go_to(500ms);
    const std::string announcer = mesh.tasks().at(0).announcer;
    std::size_t home = 0;
    while (mesh.id(home).hex() != announcer) ++home;
    mesh.go_to(1s + delay_ms * 1ms);
    mesh.kill(home);
    mesh.run(4s);
    CHECK(mesh.has_a_task_for_each_second((home + 1) % 3, 4));
}

TEST_CASE("due times that are a few seconds late all run", "[schedules]") {
    check_unless_mutant(470, [] {
        Scheduled mesh(every(1s));
        mesh.go_to(500ms);
        mesh.restart_all_after(4s);
        return mesh.has_a_task_for_each_second(0, 8);
    });
}

TEST_CASE("a due time makes one task when the whole mesh restarts during it", "[schedules]") {
    check_unless_mutant(471, [] {
        for (Duration delay = 0ms; delay <= 12ms; delay += 2ms) {
            Scheduled mesh(every(1h));
            mesh.go_to(delay);
            mesh.restart_all_after(1min);
            if (mesh.tasks().size() != 1 || mesh.info().runs != 1) return false;
        }
        return true;
    });
}

TEST_CASE("a repeated offer does not revive a dead letter", "[schedules]") {
    check_unless_mutant(474, [] {
        ScheduleSpec spec = every(1h);
        spec.deadline = 100ms;
        Scheduled mesh(spec);
        mesh.lost = {Kind::record};
        mesh.go_to(50ms);
        // The task is stored and ends, but its run cannot be settled.
        mesh.lost = {Kind::accept, Kind::edit_asked};
        mesh.run(800ms);
        const TaskInfo dead = mesh.tasks().at(0);
        REQUIRE(dead.state == TaskState::dead);
        mesh.run(7s);
        mesh.lost = {};
        mesh.run(6s);
        return mesh.tasks().at(0).epoch == dead.epoch && mesh.info().runs == 1;
    });
}

TEST_CASE("due times are skipped while the previous task is unfinished", "[schedules]") {
    check_unless_mutant(472, [] {
        Scheduled mesh(every(1s, ScheduleOverlap::skip));
        for (const Duration offset : {500ms, 1500ms, 2500ms}) mesh.go_to(offset);
        const ScheduleInfo blocked = mesh.info();
        if (blocked.runs != 1 || blocked.skipped != 2) return false;
        CHECK(mesh.error(1, ScheduleRunAsk{"a"}).name == "schedule_busy");
        mesh.value(2, TaskCancelAsk{blocked.last_task, ""});
        mesh.go_to(3500ms);
        return mesh.info().last_ms == mesh.first_ms + 3000 && mesh.tasks().size() == 2;
    });
}

TEST_CASE("after an outage only the latest time runs, if it is within catch_up", "[schedules]") {
    const bool is_within = GENERATE(true, false);
    ScheduleSpec spec = every(1h);
    spec.catch_up = is_within ? 40min : 20min;
    Scheduled mesh(spec);
    mesh.go_to(1s);
    mesh.restart_all_after(210min);
    const ScheduleInfo schedule = mesh.info();
    CHECK(schedule.missed == (is_within ? 2 : 3));
    CHECK(schedule.last_ms == mesh.first_ms + (is_within ? 3 * 3'600'000 : 0));
    CHECK(schedule.next_ms == mesh.first_ms + 4 * 3'600'000);
    CHECK(mesh.tasks().size() == (is_within ? 2 : 1));
}

TEST_CASE("a voter whose clock is ahead does not move a schedule forward", "[schedules]") {
    check_unless_mutant(473, [] {
        Scheduled mesh(every(1s));
        mesh.clock_leads[1] = 30min;
        mesh.run(3s);
        mesh.value(1, SchedulePauseAsk{"a"});
        const std::uint64_t next_ms = mesh.value(1, SchedulePauseAsk{"a", false}).next_ms;
        return next_ms <= wall_ms(mesh.now().wall) + 1000 && mesh.info().missed == 0;
    });
}

TEST_CASE("a pause drops its due times, and setting a schedule again keeps it", "[schedules]") {
    Scheduled mesh(every(1h), 4);
    CHECK(mesh.value(3, SchedulePauseAsk{"a"}).next_ms == 0);
    ScheduleSpec again = every(1h);
    again.agent = "bob";
    const ScheduleInfo same = mesh.value(1, ScheduleSetAsk{again});
    CHECK((same.paused && same.spec.agent.empty()));
    mesh.go_to(90min);
    CHECK(scheduled_ms(mesh.value(3, ScheduleRunAsk{"a"}).key) > mesh.first_ms);
    CHECK(mesh.value(3, SchedulePauseAsk{"a", false}).next_ms == mesh.first_ms + 2 * 3'600'000);
    mesh.run(3s);
    CHECK((mesh.info().runs == 1 && mesh.info().missed == 0));
    mesh.value(2, ScheduleRemoveAsk{"a"});
    CHECK(mesh.error(1, ScheduleRemoveAsk{"a"}).name == "schedule_missing");
    mesh.go_to(121min);
    CHECK(mesh.tasks().size() == 1);
    const TaskOffer forged{.skill = "work", .key = scheduled_key("a", mesh.first_ms, false)};
    CHECK(mesh.error(0, TaskOfferAsk{forged}).name == "invalid");
}

TEST_CASE("a mesh holds 1,024 schedules, and lists them in pages", "[schedules][bulk]") {
    CallingVillage mesh(1);
    ScheduleSpec spec = every(366 * 24h);
    for (std::size_t number = 0; number < schedules_max; ++number) {
        spec.name = std::to_string(number);
        mesh.value(0, ScheduleSetAsk{spec});
    }
    spec.every = 365 * 24h;
    CHECK(mesh.value(0, ScheduleSetAsk{spec}).spec.every == spec.every);
    CHECK(mesh.error(0, ScheduleSetAsk{every(1h)}).name == "schedules_full");
    const SchedulePage first = mesh.value(0, ScheduleListAsk{});
    const SchedulePage second = mesh.value(0, ScheduleListAsk{"", first.last});
    CHECK((first.more && !second.more));
    CHECK(first.schedules.size() + second.schedules.size() == schedules_max);
    CHECK(mesh.value(0, ScheduleListAsk{"102"}).schedules.size() == 5);
}

}  // namespace
}  // namespace starling::node::schedules_test
