// The orders of the demo's shop. An order follows from its number, so every run has the same story.
//
// Pure functions, thread safe.
#pragma once

#include <starling/value.hpp>

#include <cstdint>
#include <string>

namespace starling::cli::demo {

inline constexpr std::uint64_t first_order = 1001;

struct Order {
    std::uint64_t number = 0;
    std::string id{};  // o-1001
    std::string customer{};
    std::string item{};
    std::int64_t units = 0;
    std::int64_t euros = 0;
    bool express = false;
    bool late = false;      // its carrier will be delayed
    bool disputed = false;  // late, and so large that the agents disagree about what to do
};

[[nodiscard]] Order order_of(std::uint64_t number);

// The order as the data of an event or the payload of a task, and back.
[[nodiscard]] Value order_document(const Order& order);
[[nodiscard]] Order order_in(const Value& document);

}  // namespace starling::cli::demo
