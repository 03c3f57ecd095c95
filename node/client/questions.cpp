#include "node/client/questions.hpp"

#include "base/field_error.hpp"
#include "base/limits.hpp"

#include <algorithm>

namespace starling::detail {
namespace {

std::optional<Error> fault_in(const ServeOptions& options) {
    const auto bad = [](const std::string& skill) {
        return skill.empty() || skill.size() > limits::name_bytes;
    };
    const bool skills = !options.skills.empty() && options.skills.size() <= limits::skills_per_node;
    if (!skills || std::ranges::any_of(options.skills, bad)) {
        return Error{ErrorCode::invalid, "worker_refused",
                     "a worker needs 1 to 64 skills, each of 1 to 256 bytes", "", Changed::no};
    }
    if (options.slots >= 1 && options.slots <= limits::list_entries) return std::nullopt;
    return field_error("worker_refused", "slots", "a worker needs 1 to 256 slots");
}

}  // namespace

std::optional<Error> too_many(std::size_t items, bool are_steps) {
    if (items <= limits::page_items) return std::nullopt;
    const std::string count = std::to_string(items);
    if (!are_steps) {
        return Error{ErrorCode::invalid, "invalid", "a list has " + count + " entries",
                     "pass at most 1000 entries", Changed::no};
    }
    return Error{ErrorCode::invalid, "too_many_operations", "a write has " + count + " steps",
                 "split it into writes of at most 256 steps; each is atomic", Changed::no};
}

std::optional<Error> too_large(std::size_t bytes) {
    if (bytes <= limits::call_bytes) return std::nullopt;
    return Error{
        ErrorCode::invalid, "batch_too_large", "a request has " + std::to_string(bytes) + " bytes",
        "split it: a request holds 16 MiB of large values and 128 KiB of others", Changed::no};
}

std::optional<Error> fault_in_step(const WriteStep& step, std::size_t most) {
    const bool is_event = step.action == WriteAction::publish;
    auto fault = fault_in(is_event ? step.value["data"] : step.value, most);
    if (!fault && is_event) fault = fault_in(step.value, most + limits::value_bytes);
    if (fault) fault->message = step.key + ": " + fault->message;
    return fault;
}

Result<EncodedCall> LengthCheck::result(Bytes request, node::Effect effect) const {
    if (fault) return tl::unexpected<Error>(*fault);
    if (auto large = too_large(request.size())) return tl::unexpected<Error>(std::move(*large));
    return EncodedCall{std::move(request), effect != node::Effect::none};
}

Error stream_lagged() {
    return Error{ErrorCode::overloaded, "lagged",
                 "the stream ended because " + std::to_string(limits::events_undelivered) +
                     " of its items were waiting to be read",
                 "call poll() or run() more often, and open the stream again", Changed::no};
}

bool restarts_after_lag(ByteView request) {
    return node::is_call<node::WatchAsk>(request) ||
           node::is_call<node::MemberEventsAsk>(request) ||
           node::is_call<node::TaskServeAsk>(request);
}

Error node_closed() {
    return Error{ErrorCode::failed, "node_closed", "the node is closed", "open it again",
                 Changed::unknown};
}

Result<node::TaskServeAsk> serve_request(const ServeOptions& options) {
    if (auto error = fault_in(options)) return tl::unexpected<Error>(std::move(*error));
    return node::TaskServeAsk{options};
}

}  // namespace starling::detail
