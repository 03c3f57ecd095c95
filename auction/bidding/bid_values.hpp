// Converts bids and preferences between the form that programs use and the integers of bids.hpp.
// This is the only place in the cores that computes with floating-point numbers.
//
// Pure functions, thread safe.
#pragma once

#include "auction/bidding/bids.hpp"
#include <starling/bid.hpp>
#include <starling/error.hpp>
#include <starling/value.hpp>

namespace starling::auction {

[[nodiscard]] double from_millionths(std::int64_t millionths);

// Error bid_malformed: a number is NaN or out of range.
[[nodiscard]] Result<Price> price_of(const starling::Bid& bid);
[[nodiscard]] starling::Bid public_bid(const Price& price);
[[nodiscard]] BidEntry public_entry(const Quote& row);

// The value of `.bid` in a condition. It lacks the fields that the price lacks.
[[nodiscard]] Value value_of(const Price& price);

// Takes the name of a rule or a map of weights. Error: prefer_malformed.
[[nodiscard]] Result<Preference> preference_of(const Value& prefer);
[[nodiscard]] Value value_of(const Preference& preference);

}  // namespace starling::auction
