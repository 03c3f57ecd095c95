#include "server/http/lasting.hpp"

#include "server/common/descriptor.hpp"
#include "server/common/json.hpp"
#include "server/http/server.hpp"

#include <algorithm>
#include <array>
#include <filesystem>
#include <system_error>
#include <utility>

namespace starling::cli {

bool passes(const Error& error) {
    constexpr std::array<std::string_view, 12> names{
        "node_unreachable", "connection_lost", "timed_out",      "too_many_connections",
        "calls_waiting",    "overloaded",      "node_closed",    "not_ready",
        "disk_low",         "disk_stalled",    "commit_stalled", "memory_low"};
    return std::ranges::find(names, error.name) != names.end();
}

std::chrono::milliseconds Pauses::next() {
    constexpr std::chrono::milliseconds most{2000};
    return std::exchange(next_, std::min(2 * next_, most));
}

LastingStream::LastingStream(const std::string& path, std::string target,
                             std::chrono::milliseconds patience, Lasts lasts, Listener listener)
    : stream_(
          path, std::move(target),
          [this](std::string_view name, const Value& event) { on_event(name, event); },
          [this](const Error& why) { on_lost(why); }),
      path_(path),
      patience_(patience),
      lasts_(lasts),
      listener_(std::move(listener)) {}

void LastingStream::open() {
    state_ = State::opening;
    stream_.open();  // it may take seconds to choose a remote node
    if (state_ == State::opening) due_ = Clock::now() + patience_;
}

void LastingStream::close() {
    state_ = State::closed;
    due_ = Clock::time_point::max();
    stream_.close();
}

void LastingStream::turn(Clock::time_point now) {
    if (state_ == State::opening && stream_.has_begun()) {
        state_ = State::streaming;
        due_ = Clock::time_point::max();
        accepted_ = true;
        pauses_.reset();
        if (std::exchange(told_away_, false)) listener_.back();
    }
    if (now < due_) return;
    if (state_ == State::away) return open();
    stream_.close();
    on_lost(
        {ErrorCode::unknown, "timed_out",
         "the node did not accept the stream within " + std::to_string(patience_.count()) + " ms",
         "retry with --timeout 30s, and check that its process is not paused", Changed::no});
}

// A node whose disk has stalled sends the status 200 before it refuses a stream.
void LastingStream::on_event(std::string_view name, const Value& event) {
    const bool may_refuse = lasts_ == Lasts::over_restarts && !listener_.waits_for_disk;
    if (name == "error" && may_refuse && !was_lost_) {
        Error error = error_of_problem(json_text(event));
        if (error.name == "disk_stalled") refusal_ = std::move(error);
    }
    if (!refusal_) listener_.take(name, event);
}

void LastingStream::on_lost(const Error& why) {
    if (state_ == State::closed) return;  // I1
    was_lost_ = true;
    if (const auto refusal = std::exchange(refusal_, std::nullopt)) {
        close();
        return listener_.ended(*refusal);
    }
    std::error_code ignored;
    const auto home = std::filesystem::path(path_).parent_path();
    const bool comes_back = RemoteMesh::at_path(path_) != nullptr || home.empty() ||
                            std::filesystem::exists(home, ignored);
    const bool final = lasts_ == Lasts::once || !accepted_ || !passes(why) || !comes_back;
    if (final) {
        close();
        return listener_.ended(why);
    }
    state_ = State::away;
    due_ = Clock::now() + pauses_.next();
    if (!std::exchange(told_away_, true)) listener_.away();  // I2
}

void poll_streams(const std::vector<LastingStream*>& streams, std::vector<Pollable*> others) {
    using LoopClock = LastingStream::Clock;
    constexpr std::chrono::milliseconds longest = std::chrono::minutes(1);
    auto due = LoopClock::now() + longest;
    for (LastingStream* each : streams) {
        due = std::min(due, each->due());
        others.push_back(&each->wire());
    }
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(due - LoopClock::now());
    poll_once(others, std::max(left, std::chrono::milliseconds(0)));
    for (LastingStream* each : streams) each->turn(LoopClock::now());
}

}  // namespace starling::cli
