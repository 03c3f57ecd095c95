// Lets a handler announce its clean stop to the node before its stream ends.
//
// Thread safe like the Watch that it returns.
#pragma once

#include "runtime/api/node_inside.hpp"

#include <functional>
#include <memory>
#include <utility>

namespace starling {

// A Watch that calls `before_end`, and then ends `watch`.
[[nodiscard]] inline Watch ending_with(Watch watch, const std::shared_ptr<detail::Inbox>& inbox,
                                       std::function<void()> before_end) {
    const std::uint64_t number = watch.id();
    const auto inner = std::make_shared<std::optional<Watch>>(std::move(watch));
    detail::Line line{.open = [](const detail::Line::Sink&) { return CallId{1}; },
                      .end =
                          [inner, before_end = std::move(before_end)](CallId) {
                              before_end();
                              inner->reset();
                          }};
    auto outer =
        std::make_shared<detail::Subscription>(number, inbox, std::move(line), nullptr, nullptr);
    static_cast<void>(outer->open());
    return Watch(std::move(outer));
}

}  // namespace starling
