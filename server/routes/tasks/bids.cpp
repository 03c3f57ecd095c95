#include "server/routes/tasks/bids.hpp"

#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"

#include <fmt/format.h>

#include <chrono>
#include <deque>
#include <memory>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t quoted_bid_bytes = 60;

tl::unexpected<Error> malformed_bid(std::string message) {
    return failure(ErrorCode::invalid, "bid_malformed", std::move(message),
                   R"(use an object such as {"cost": 2, "seconds": 0.5, "confidence": 0.9})");
}

std::string brief_json(const Value& value) {
    return shortened(json_text(value), quoted_bid_bytes);
}

std::optional<double> real_number(const Value& value) {
    if (const auto* whole = value.as<std::int64_t>()) return static_cast<double>(*whole);
    if (const auto* real = value.as<double>()) return *real;
    return std::nullopt;
}

Result<void> set_bid_field(Bid& bid, const std::string& name, const Value& value) {
    const auto expected = [&](std::string_view type) {
        return malformed_bid(
            fmt::format("the bid's {} must be {}, not {}", name, type, brief_json(value)));
    };
    for (const auto& [known, number] :
         {std::pair{"cost", &bid.cost}, std::pair{"seconds", &bid.seconds},
          std::pair{"confidence", &bid.confidence}}) {
        if (name != known) continue;
        *number = real_number(value);
        if (!*number && !value.is_null()) return expected("a number");
        return {};
    }
    if (name == "reason") {
        const auto* text = value.as<std::string>();
        if (text == nullptr && !value.is_null()) return expected("a string");
        if (text != nullptr) bid.reason = *text;
    } else if (name == "declined") {
        const auto* flag = value.as<bool>();
        if (flag == nullptr && !value.is_null()) return expected("true or false");
        bid.declined = flag != nullptr && *flag;
    } else {
        return malformed_bid(fmt::format(
            "a bid has no field {}; its fields are cost, seconds, confidence, reason and declined",
            shortened(printable(name), quoted_bid_bytes)));
    }
    return {};
}

// Null if the field is missing or is not an object.
Value object_field(Fields& in, std::string_view name) {
    Value given = in.value(name);
    if (given.is_null() || given.as<Value::Map>() != nullptr) return given;
    const auto* text = given.as<std::string>();
    const Value parsed = text == nullptr ? Value() : json_value(*text).value_or(Value());
    if (parsed.as<Value::Map>() != nullptr) return parsed;
    in.fault(name, fmt::format("{} must be a JSON object, not {}", name, brief_json(given)));
    return {};
}

class BidRequestQueue : public std::enable_shared_from_this<BidRequestQueue> {
public:
    explicit BidRequestQueue(const Exchange& exchange) : exchange_(exchange) {}

    void send(const BidRequest& request) {
        waiting_.push_back({request, Clock::now() + request.within});
        flush();
    }

private:
    using Clock = std::chrono::steady_clock;

    struct Waiting {
        BidRequest request;
        Clock::time_point until;
    };

    void flush() {
        for (; !waiting_.empty(); waiting_.pop_front()) {
            auto& [request, until] = waiting_.front();
            request.within = std::chrono::ceil<std::chrono::milliseconds>(until - Clock::now());
            if (request.within.count() <= 0) continue;
            if (!exchange_.has_room()) {
                return exchange_.when_drained([self = shared_from_this()] { self->flush(); });
            }
            exchange_.push("bid", json_text(document_of(request)));
        }
    }

    Exchange exchange_;
    std::deque<Waiting> waiting_;
};

}  // namespace

Result<Bid> bid_from(const Value& value) {
    const auto* fields = value.as<Value::Map>();
    if (fields == nullptr) {
        return malformed_bid("a bid must be a JSON object, not " + brief_json(value));
    }
    Bid bid;
    for (const auto& [name, field] : *fields) {
        if (auto set = set_bid_field(bid, name, field); !set) return tl::unexpected(set.error());
    }
    return bid;
}

void read_worker_fields(Fields& in, ServeOptions& options) {
    options.description = in.text("description");
    options.build = in.text("build");
    options.revision = in.text("revision");
    static_cast<void>(in.flag("exact"));  // an unread field would be refused
    options.repeatable = in.flag("repeatable");
    const Value changed = object_field(in, "changed");
    if (const auto* entries = changed.as<Value::Map>()) {
        for (const auto& [pattern, how] : *entries) {
            const auto* text = how.as<std::string>();
            options.changed[pattern] = text == nullptr ? "" : *text;  // the node refuses that
        }
    }
    const Value labels = object_field(in, "labels");
    if (const auto* map = labels.as<Value::Map>()) options.labels = *map;
    const Value fixed = object_field(in, "bid");
    if (fixed.is_null()) return;
    const auto bid = bid_from(fixed);
    if (!bid) return in.fault("bid", bid.error().message);
    options.bid = *bid;
}

Value worker_schema_in(Fields& in) {
    return object_field(in, "schema");
}

std::function<void(const BidRequest&)> bid_request_sender(const Exchange& exchange) {
    return [queue = std::make_shared<BidRequestQueue>(exchange)](const BidRequest& request) {
        queue->send(request);
    };
}

}  // namespace starling::cli
