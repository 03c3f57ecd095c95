// One row per call of a local program: what decodes it, who serves it.
//
// Not thread safe.
#pragma once

#include "node/calls/members.hpp"
#include "node/core/parts.hpp"

#include <tuple>
#include <type_traits>

namespace starling::node {

// A list of types. A std::tuple of all requests would take long to compile.
template <class... Asks>
struct AskList {
    template <class... More>
    AskList<Asks..., More...> operator+(std::type_identity<std::tuple<More...>>) const;
};

template <class... S>
auto asks_of(const std::tuple<S...>*)
    -> decltype(((AskList<>{} + std::type_identity<MemberAsks>{}) + ... +
                 std::type_identity<typename S::Asks>{}));

using AllAsks = decltype(asks_of(static_cast<const Services*>(nullptr)));

// Serves one call; a malformed or unknown one is answered with an error.
void serve(NodeCore::Parts& parts, CallId call, ByteView request, const Turn& turn);

// Serves the call of another service.
void serve(NodeCore::Parts& parts, const ServiceCalls::Step& step, const Turn& turn);

}  // namespace starling::node
