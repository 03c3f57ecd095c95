// The definition of Auctions::step, for the source files of that class and of its interfaces.
//
// Not thread safe.
#pragma once

#include "auction/auctions.hpp"

#include <algorithm>
#include <type_traits>

namespace starling::auction {

// Runs one part, then carries to the other parts what they must know, and counts what is sent.
template <class Action>
auto Auctions::step(Moment now, Effects& out, const Action& action) {
    const std::size_t sent_before = out.outgoing().size();
    const auto finish = [&] {
        route(now, out);
        const auto sent = out.outgoing().subspan(sent_before);
        counters_.messages += static_cast<std::uint64_t>(
            std::count_if(sent.begin(), sent.end(),
                          [&](const Outgoing& each) { return each.to != members_.self(); }));
    };
    if constexpr (std::is_void_v<decltype(action())>) {
        action();
        finish();
    } else {
        auto result = action();
        finish();
        return result;
    }
}

}  // namespace starling::auction
