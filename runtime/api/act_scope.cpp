#include "runtime/api/act_scope.hpp"

#include "node/calls/locks.hpp"

#include <sodium.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

namespace starling::detail {
namespace {

std::string act_scope_of(const Inbox& client) {
    static const std::string process = [] {
        std::array<std::uint8_t, 8> random{};
        randombytes_buf(random.data(), random.size());
        return to_hex(random);
    }();
    return process + std::to_string(std::hash<const Inbox*>()(&client));
}

}  // namespace

Bytes with_act_scope(const Inbox& client, Bytes request) {
    static std::atomic<bool> has_acts = false;
    const std::uint16_t number = node::number_of(request);
    const bool begins = number == node::ActAsk::call.number;
    if (!begins && (number != node::WriteAsk::call.number || !has_acts)) return request;
    CallContext context = node::context_of_call(request);
    if (!context.act.empty()) return request;
    has_acts = true;
    context.act = act_scope_of(client);
    Bytes scoped = node::with_context(context, copy_of(node::without_prefixes(request)));
    const std::string bearer = node::bearer_of(request);
    return bearer.empty() ? scoped : node::for_bearer(bearer, scoped);
}

}  // namespace starling::detail
