// Consultations: the mesh asks an agent, by name, for one answer on a topic. The topics are "vote"
// (an elector's vote) and "conflict" (the choice of a writer or an arbiter: starling/conflict.hpp).
//
//   auto watch = node.follow(calls::consultations({.agent = "judge", .topic = "conflict"}),
//                            [&](const Result<Consultation>& item) {
//       if (!item || item->phase != ConsultPhase::asked) return;
//       static_cast<void>(node.ask(calls::answer_consultation(item->id, choose(item->data))));
//   });
//
// One handler of the agent is asked. If its stream ends before it answers, the request goes to
// another handler of that agent, so delivery is at least once. Nothing is stored on disk.
//
// Values, thread safe to read.
#pragma once

#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <string>

namespace starling {

struct ConsultOptions {
    std::string agent;
    std::string topic;
    std::string session{};     // tells programs with the same agent name apart
    std::uint32_t slots = 16;  // how many requests the handler gets at a time: 1 to 256
};

enum class ConsultPhase : std::uint8_t {
    ready,      // the first item: the node has registered the handler
    asked,      // a request
    withdrawn,  // the request with this id was cancelled or timed out
};

struct Consultation {
    ConsultPhase phase{};
    std::string id{};  // stays the same when a request is delivered again
    Value data{};
    std::chrono::nanoseconds within{};  // the time that is left for the answer
    std::string trace{};
    bool behind = false;        // this node lacks state that the requester had seen
    std::string traceparent{};  // the cause of the handler's calls (trace.hpp)
};

namespace calls {

// Registers a handler until the stream ends. Errors: consultation_malformed, agent_elsewhere.
[[nodiscard]] STARLING_EXPORT Stream<Consultation> consultations(const ConsultOptions& options);

// Errors: consultation_answered (a second answer), consultation_over (withdrawn or timed out).
[[nodiscard]] STARLING_EXPORT Request<Unit> answer_consultation(const std::string& id,
                                                                const Value& answer);

// Reports that the handler has no answer. It fails in the same ways as an answer.
[[nodiscard]] STARLING_EXPORT Request<Unit> fail_consultation(const std::string& id,
                                                              const std::string& reason);

// Reports that the handler cannot answer now. The node asks again after `after`, or after its own
// backoff if that is longer. If the request's time ends before that, this is a failure.
[[nodiscard]] STARLING_EXPORT Request<Unit> retry_consultation(const std::string& id,
                                                               const std::string& reason,
                                                               std::chrono::nanoseconds after = {});

// The session's handlers of the topic get no new requests. They can still answer open ones.
[[nodiscard]] STARLING_EXPORT Request<Unit> drain_consultations(const std::string& session,
                                                                const std::string& topic);

}  // namespace calls
}  // namespace starling
