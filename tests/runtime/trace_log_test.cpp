#include "runtime/driver/trace_log.hpp"

#include "tests/journal/scratch.hpp"

#include <catch2/catch.hpp>

#include <array>
#include <atomic>
#include <chrono>
#include <fstream>
#include <future>
#include <memory>
#include <regex>
#include <sstream>
#include <string>
#include <vector>

namespace starling::io::trace_log_test {
namespace {

using tests::Scratch;

TraceRecord dead() {
    return {Event::member_dead, 4, {0x9c01, 7, 2, 1}};
}

std::string text_of_record(const TraceRecord& record) {
    return record_of(record, WallTime{}).text();
}

std::string written(const LogOptions& options, const TraceRecord& record) {
    {
        const auto log = TraceLog::open(options);
        REQUIRE(log);
        (*log)->write(std::array{record});
    }
    std::ifstream file(options.file);
    std::stringstream text;
    text << file.rdbuf();
    return text.str();
}

}  // namespace

TEST_CASE("a line names the event and its fields", "[io][trace_log]") {
    CHECK(text_of_record(dead()) ==
          "gossip.member_dead node=0000000000009c01 boot=7 incarnation=2 cause=silent");
}

TEST_CASE("a reason is a word, or a number if this release has no word", "[io][trace_log]") {
    CHECK(text_of_record({Event::peer_refused, 3, {1, 4, 4}}) ==
          "node.peer_refused peer=0000000000000001 reason=handshake_failed detail=4");
    CHECK_THAT(text_of_record({Event::batch_refused, 3, {1, 1, 9}}),
               Catch::EndsWith("verdict=too_many_origins"));
    CHECK_THAT(text_of_record({Event::peer_refused, 2, {1, 99}}), Catch::EndsWith("reason=99"));
}

TEST_CASE("an address is shown with dots", "[io][trace_log]") {
    CHECK(text_of_record({Event::key_refused, 2, {0xabcd, 0x7f000001}}) ==
          "node.key_refused curve=000000000000abcd address=127.0.0.1");
}

TEST_CASE("every event's line begins with its name", "[io][trace_log]") {
    std::size_t other = 0;
    for (std::size_t i = 0; i < all_events().size(); ++i) {
        const TraceRecord record{static_cast<Event>(i), 6, {1, 2, 3, 4, 5, 6}};
        if (!text_of_record(record).starts_with(all_events()[i].name)) ++other;
    }
    CHECK(other == 0);
}

TEST_CASE("a written line has the time in UTC, the level and the event", "[io][trace_log]") {
    const Scratch scratch;
    const std::string text = written({true, Level::info, scratch.file("log")}, dead());
    const std::regex form(
        R"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z warn gossip\.member_dead .*\n)");
    INFO(text);
    CHECK(std::regex_match(text, form));
}

TEST_CASE("an event below the level is counted but not written", "[io][trace_log]") {
    const Scratch scratch;
    LogOptions options{true, Level::error, scratch.file("log")};
    CHECK(written(options, dead()).empty());
}

TEST_CASE("every event is counted", "[io][trace_log]") {
    const auto log = TraceLog::open({false, Level::info, {}});
    REQUIRE(log);
    (*log)->write(std::array{dead(), dead()});
    CHECK((*log)->counts()[static_cast<std::size_t>(Event::member_dead)] == 2);
}

TEST_CASE("a log that cannot be opened names its file", "[io][trace_log]") {
    const Scratch scratch;
    const auto blocked = TraceLog::open({true, Level::info, "/proc/absent/log"});
    REQUIRE_FALSE(blocked);
    CHECK_THAT(blocked.error().message, Catch::Contains("/proc/absent/log"));
}

TEST_CASE("a program that blocks in its log holds nobody up, and the oldest give way",
          "[io][trace_log]") {
    std::promise<void> begins;
    std::promise<void> goes_on;
    std::atomic<int> told{0};
    const auto log = TraceLog::open({.file = "", .handler = [&](const LogRecord&) {
                                         if (told++ > 0) return;
                                         begins.set_value();
                                         goes_on.get_future().wait();
                                     }});
    REQUIRE(log);
    (*log)->write(std::array{dead()});
    begins.get_future().wait();
    for (int i = 0; i < 8192 + 100; ++i) (*log)->write(std::array{dead()});
    CHECK((*log)->lost() == 100);
    goes_on.set_value();
    (*log)->end(std::chrono::seconds{10});
    CHECK(told == 1 + 8192);
}

TEST_CASE("routine lines gather until a warning or a filling queue ends the wait",
          "[io][trace_log]") {
    const TraceRecord routine{Event::task_offered, 0, {}};
    REQUIRE(info_of(routine.event).level == Level::info);
    std::atomic<std::size_t> told{0};
    const auto log = TraceLog::open({.file = "",
                                     .handler =
                                         [&](const LogRecord&) {
                                             ++told;
                                             told.notify_all();
                                         },
                                     .gather_for = std::chrono::hours{1}});
    REQUIRE(log);
    const auto await_lines = [&](std::size_t count) {
        for (std::size_t seen = told; seen < count; seen = told) told.wait(seen);
    };
    (*log)->write(std::array{routine});
    await_lines(1);
    (*log)->write(std::vector(1000, routine));
    CHECK(told == 1);
    (*log)->write(std::array{dead()});
    await_lines(1002);
    (*log)->write(std::vector(1024, routine));
    await_lines(2026);
    (*log)->write(std::array{routine});
    (*log)->end(std::chrono::seconds{10});
    CHECK(told == 2027);
}

TEST_CASE("nothing is told after the end, also when the program still blocks", "[io][trace_log]") {
    auto goes_on = std::make_shared<std::promise<void>>();
    const auto told = std::make_shared<std::atomic<int>>(0);
    std::promise<void> begins;
    {
        const auto log =
            TraceLog::open({.file = "", .handler = [&begins, goes_on, told](const LogRecord&) {
                                if ((*told)++ == 0) begins.set_value();
                                goes_on->get_future().wait();
                            }});
        REQUIRE(log);
        (*log)->write(std::array{dead(), dead()});
        begins.get_future().wait();
        (*log)->end(std::chrono::milliseconds{1});
        goes_on->set_value();
    }
    CHECK(*told == 1);
}

}  // namespace starling::io::trace_log_test
