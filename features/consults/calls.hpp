// Calls by which a service consults an agent, and by which the agent's program answers.
//
// Values, thread safe.
#pragma once

#include "node/calls/call.hpp"
#include <starling/consult.hpp>

#include <optional>
#include <string>
#include <string_view>

namespace starling {

constexpr ConsultPhase last_of(ConsultPhase) {
    return ConsultPhase::withdrawn;
}

STARLING_DESCRIBE(ConsultOptions, agent, topic, session, slots)
STARLING_DESCRIBE(Consultation, phase, id, data, within, trace, behind, traceparent)

}  // namespace starling

namespace starling::node {

enum class ConsultEnd : std::uint8_t {
    answered,
    failed,  // the handler failed, or the request could not be made
    absent,  // the agent has no handler of the topic
    late,    // its handler did not answer in time
};

constexpr ConsultEnd last_of(ConsultEnd) {
    return ConsultEnd::late;
}

struct Consulted {
    ConsultEnd end{};
    Value value{};         // the answer
    std::string reason{};  // why there is none, for people

    STARLING_FIELDS(end, value, reason)
};

// Made by services. Ending the call withdraws the request.
struct ConsultAsk {
    static constexpr Call call{255, Effect::none};
    static constexpr std::size_t value_max = 192 * 1024;
    using Answer = Consulted;

    std::string agent;
    std::string topic;
    Value data{};
    Duration within{};
    std::string trace{};
    bool waits_for_agent = true;  // false: `absent` as soon as no node has a handler
    bool behind = false;          // this node lacks state that the original requester had seen
    std::string node{};           // in hexadecimal; its handler is preferred, if it has one

    STARLING_FIELDS(agent, topic, data, within, trace, waits_for_agent, behind, node)
};

// A stream.
struct ConsultServeAsk {
    static constexpr Call call{256, Effect::none};
    using Answer = Consultation;

    ConsultOptions options;

    STARLING_FIELDS(options)
};

struct ConsultAnswerAsk {
    static constexpr Call call{257, Effect::some, Repeat::worker, Values::small, Causes::none};
    static constexpr std::size_t value_max = 80 * 1024;
    using Answer = Done;

    std::string id;
    Value value{};
    bool failed = false;
    std::string reason{};
    std::optional<Duration> retry_after{};  // with `failed`: the handler is asked again

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS_LATER((id, value, failed, reason), retry_after)
};

struct ConsultDrainAsk {
    static constexpr Call call{258, Effect::some, Repeat::worker, Values::small, Causes::none};
    using Answer = Done;

    std::string session;
    std::string topic;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(session, topic)
};

}  // namespace starling::node
