#include "cli/mcp/presence.hpp"

#include "cli/client/asking.hpp"

#include <algorithm>
#include <utility>

namespace starling::cli {
namespace {

constexpr int attempts_max = 10;  // in about 13 s
// A lock expires 5 s after its last renewal, so its holder cannot afford longer pauses.
constexpr int quick_attempts_max = 50;
constexpr std::chrono::milliseconds quick_pause{100};
constexpr std::size_t tickets_in_query_bytes = 12 * 1024;
constexpr std::chrono::milliseconds longest_rest = std::chrono::minutes(1);

}  // namespace

void Presence::as(const std::string& agent) {
    const bool attached = stream_ && stream_->is_open();
    const bool tries = due_ != Clock::time_point::max();
    if (agent == agent_ && (attached || tries)) return;
    agent_ = agent;
    attempts_ = 0;
    due_ = Clock::now();
}

void Presence::add_to(std::vector<Pollable*>& polled) const {
    if (stream_) polled.push_back(stream_.get());
}

std::chrono::milliseconds Presence::until_due() const {
    if (due_ == Clock::time_point::max()) return longest_rest;
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(due_ - Clock::now());
    return std::clamp(left, std::chrono::milliseconds(0), longest_rest);
}

void Presence::turn() {
    if (stream_ && stream_->has_begun()) attempts_ = quick_attempts_ = 0;
    if (Clock::now() >= due_) open();
}

void Presence::open() {
    due_ = Clock::time_point::max();
    const auto socket = find_();
    if (!socket) return rest(socket.error());
    stream_ = std::make_unique<EventStream>(
        *socket,
        "/v1/session" + query_of({{"agent", agent_},
                                  {"session", session_},
                                  {"locks", locks_->joined(tickets_in_query_bytes)}}),
        [](std::string_view, const Value&) {}, [this](const Error& why) { rest(why); });
    stream_->open();
}

void Presence::rest(const Error& why) {
    if (passes(why) && !locks_->empty() && ++quick_attempts_ <= quick_attempts_max) {
        due_ = Clock::now() + quick_pause;
        return;
    }
    if (attempts_ == 0) pauses_.reset();
    if (!passes(why) || ++attempts_ >= attempts_max) return;
    due_ = Clock::now() + pauses_.next();
}

}  // namespace starling::cli
