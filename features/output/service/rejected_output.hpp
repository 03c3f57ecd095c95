// What the step log says about the output of results that an acceptance check has rejected.
//
// The recorded steps of a rejected result stay in the log. Their chunks belong to a later result
// only if a run reaches them again, and each run that does so leaves an edit of their scope.
//
// A value, not thread safe.
#pragma once

#include "features/output/service/output.hpp"

#include <set>
#include <string>
#include <vector>

namespace starling::node {

class CallHistory;

struct RejectedOutput {
    // It is empty unless the log has a rejection. `history` is that of `log`.
    [[nodiscard]] static RejectedOutput of(const auction::LogEntries& log,
                                           const CallHistory& history, const Output& output);

    std::set<std::string> unreached{};    // scopes of recorded steps, since the last rejection
    std::set<std::string> before_save{};  // those of them that a run may skip by its saved value
    std::vector<ScopedChunk> cut{};       // of recorded steps that an earlier result did not have
    bool is_followed = false;             // by a chunk that was added since the last rejection
};

}  // namespace starling::node
