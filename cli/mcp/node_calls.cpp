#include "cli/mcp/node_calls.hpp"

#include "server/common/json.hpp"
#include "server/http/message.hpp"

#include <algorithm>
#include <utility>

namespace starling::cli {
namespace {

using namespace std::chrono_literals;

constexpr auto answer_within = 90s;  // a tool waits for 50 s at most
constexpr std::chrono::milliseconds longest_sleep = 1min;

// The node did nothing of such a request.
bool is_away(const Error& error) {
    return error.name == "node_unreachable" || error.name == "too_many_connections";
}

}  // namespace

std::uint64_t NodeCalls::get(const std::string& target, Answered answered) {
    return begin(http_request_text("GET", target, {}), Repeat::when_lost, std::move(answered));
}

std::uint64_t NodeCalls::post(const std::string& target, const Value& body, Answered answered) {
    return begin(http_request_text("POST", target, json_text(body)), Repeat::never,
                 std::move(answered));
}

std::uint64_t NodeCalls::begin(std::string request, Repeat repeat, Answered answered) {
    if (calls_.size() >= calls_max) {
        answered(failure(ErrorCode::overloaded, "overloaded", "256 calls are in flight",
                         "wait for their responses"));
        return 0;
    }
    Call call{std::move(request), repeat, std::move(answered), Clock::now() + patience_};
    calls_.emplace(++last_, std::move(call));
    const std::uint64_t number = last_;
    attempt(number);
    return calls_.contains(number) ? number : 0;
}

void NodeCalls::attempt(std::uint64_t number) {
    const auto socket = find_();
    if (!socket) return end(number, tl::unexpected(socket.error()));
    Call& call = calls_.at(number);
    call.due = Clock::now() + answer_within;
    call.channel = std::make_unique<HttpChannel>(*socket);
    call.channel->begin(
        call.request, [this, number](const Result<HttpReply>& reply) { take(number, reply); },
        call.due);
}

void NodeCalls::take(std::uint64_t number, const Result<HttpReply>& reply) {
    const auto found = calls_.find(number);
    if (found == calls_.end()) return;
    Call& call = found->second;
    const auto document = document_of(reply);
    const bool lost = !document && document.error().name == "connection_lost";
    const bool again =
        !document && (is_away(document.error()) || (lost && call.repeat == Repeat::when_lost));
    const auto next = Clock::now() + call.pauses.next();
    if (!again || next > call.patient_until) return end(number, document);
    call.due = next;
    spent_.push_back(std::move(call.channel));
}

void NodeCalls::end(std::uint64_t number, const Result<Value>& document) {
    const auto found = calls_.find(number);
    Call call = std::move(found->second);
    calls_.erase(found);
    if (call.channel) spent_.push_back(std::move(call.channel));
    call.answered(document);
}

void NodeCalls::drop(std::uint64_t number) {
    const auto found = calls_.find(number);
    if (found == calls_.end()) return;
    if (found->second.channel) spent_.push_back(std::move(found->second.channel));
    calls_.erase(found);
}

bool NodeCalls::is_idle() const {
    return calls_.empty();
}

void NodeCalls::add_to(std::vector<Pollable*>& polled) const {
    for (const auto& [number, call] : calls_) {
        if (call.channel) polled.push_back(call.channel.get());
    }
}

std::chrono::milliseconds NodeCalls::until_due() const {
    if (!spent_.empty()) return 0ms;
    auto due = Clock::now() + longest_sleep;
    for (const auto& [number, call] : calls_) due = std::min(due, call.due);
    return std::max(0ms, std::chrono::ceil<std::chrono::milliseconds>(due - Clock::now()));
}

void NodeCalls::turn() {
    spent_.clear();
    std::vector<std::uint64_t> late;
    for (const auto& [number, call] : calls_) {
        if (Clock::now() >= call.due) late.push_back(number);
    }
    for (const std::uint64_t number : late) {
        const auto found = calls_.find(number);
        if (found == calls_.end()) continue;
        if (!found->second.channel) {
            attempt(number);
        } else {
            found->second.channel->expire(Clock::now());
        }
    }
}

}  // namespace starling::cli
