// Calls about messages between agents.
//
// Values, thread safe.
#pragma once

#include "node/calls/groups.hpp"
#include "node/calls/state.hpp"
#include <starling/mail.hpp>

namespace starling {

constexpr MailState last_of(MailState) {
    return MailState::undeliverable;
}

STARLING_DESCRIBE(Letter, to, data, id, reply_to, keep)
STARLING_DESCRIBE(Mail, id, sender, to, data, reply_to, sent_ms, age, keep, trace, place, state,
                  failure, traceparent)
STARLING_DESCRIBE(MailName, id, to, sender)
STARLING_DESCRIBE(MailQuery, agent, unread, after, max, wait)
STARLING_DESCRIBE(MailPage, messages, last, more)
STARLING_DESCRIBE(MailDelivery, work, message, attempt, failures, traceparent)
STARLING_DESCRIBE_LATER(MailOptions, (max_attempts, backoff), reader)
STARLING_DESCRIBE(MailReport, end, reply, reason, after)

}  // namespace starling

namespace starling::node {

struct MailSendAsk {
    static constexpr Call call{205, Effect::kept, Repeat::once, Values::large, Causes::carried};
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = Published;

    Letter letter;
    WriteOptions options{};

    Footprint footprint() const {
        return {Target::none(), Growth::memory, Actor::agent(options.agent)};  // for its id
    }

    std::string& trace_field() { return options.trace; }
    STARLING_FIELDS(letter, options)
};

struct MailFindAsk {
    static constexpr Call call{206, Effect::none};
    using Answer = Mail;

    MailName name;

    STARLING_FIELDS(name)
};

struct MailListAsk {
    static constexpr Call call{207, Effect::none};
    using Answer = MailPage;

    MailQuery query;

    STARLING_FIELDS(query)
};

// Answered with a stream. An error ends it.
struct MailReceiveAsk {
    static constexpr Call call{208, Effect::none};
    using Answer = MailDelivery;

    std::string agent;
    MailOptions options{};

    STARLING_FIELDS(agent, options)
};

// Ends a delivery.
struct MailReportAsk {
    static constexpr Call call{209, Effect::some, Repeat::worker, Values::small, Causes::none};
    using Answer = WorkReported;

    std::string work;
    MailReport report{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(work, report)
};

// Acknowledges a message by its id.
struct MailReadAsk {
    static constexpr Call call{210, Effect::kept, Repeat::worker, Values::small, Causes::response};
    using Answer = Mail;

    MailName name;
    std::optional<Value> reply{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(name, reply)
};

}  // namespace starling::node
