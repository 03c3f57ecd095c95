// The tickets of the locks of models, and how a session resumes its locks with them after a restart
// of the node.
//
// Not thread safe: everything in the thread that polls the node.
#pragma once

#include "base/bytes.hpp"
#include "server/common/words.hpp"
#include "server/routes/deciding/held_acts.hpp"
#include "server/routes/routes.hpp"
#include <starling/act.hpp>
#include <starling/claim.hpp>
#include <starling/trace.hpp>

#include <fmt/format.h>

#include <charconv>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::cli {

// HANDLE.FENCE.KIND.SUBJECT, with the key of an act or one pattern of a claim in hexadecimal. The
// mesh has the rest.
[[nodiscard]] inline std::string lock_ticket(const std::string& handle, std::uint64_t fence,
                                             std::string_view kind, const std::string& subject) {
    return fmt::format("{}.{}.{}.{}", handle, fence, kind,
                       to_hex(Bytes(subject.begin(), subject.end())));
}

[[nodiscard]] inline std::string ticket_for(const ActState& act, const HeldActs::Held& held) {
    return lock_ticket(act.id, act.fence, "act", held.key);
}

[[nodiscard]] inline std::string ticket_for(const ClaimState& state,
                                            const HeldActs::Held& /*held*/) {
    return lock_ticket(state.claim.id, state.fence, "claim", state.claim.patterns.front());
}

template <class State>
void resume_for_model(const Served& served, const std::string& handle, HeldActs::Held held,
                      calls::Stream<State> stream) {
    held.stage = HeldActs::Stage::held;
    if (!served.acts->add(handle, std::move(held))) return;
    const auto lose = [weak = std::weak_ptr(served.acts), handle] {
        const auto locks = weak.lock();
        if (auto* lost = locks ? locks->find(handle) : nullptr) lost->stage = HeldActs::Stage::lost;
    };
    auto watch = served.node->follow(std::move(stream), [lose](const Result<State>& state) {
        if (!state) lose();
    });
    if (!watch) return lose();
    served.acts->find(handle)->watch = std::move(*watch);
}

// Skips the locks that the server knows, and tickets that are not valid.
inline void resume_model_locks(const Served& served, const std::string& agent,
                               const std::string& session,
                               const std::vector<std::string>& tickets) {
    if (session.empty() || tickets.empty()) return;
    const TraceScope scope({{}, agent, {}, session});
    for (const std::string& ticket : tickets) {
        const std::vector<std::string> parts = split(ticket, '.');
        if (parts.size() != 4 || served.acts->knows(parts[0])) continue;
        const std::string& handle = parts[0];
        std::uint64_t fence = 0;
        std::from_chars(parts[1].data(), parts[1].data() + parts[1].size(), fence);
        const Bytes bytes = from_hex(parts[3]).value_or(Bytes{});
        if (fence == 0 || bytes.empty()) continue;
        const std::string subject(bytes.begin(), bytes.end());
        if (parts[2] == "act") {
            resume_for_model(served, handle, {session, subject},
                             calls::act(subject, {.agent = agent, .id = handle, .fence = fence}));
        } else if (parts[2] == "claim") {
            resume_for_model(served, handle, {session},
                             calls::claim({handle, agent, {subject}}, {.fence = fence}));
        }
    }
}

}  // namespace starling::cli
