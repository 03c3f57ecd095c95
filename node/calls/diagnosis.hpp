// The call behind `starling doctor`.
//
// Values, thread safe.
#pragma once

#include "node/calls/call.hpp"
#include <starling/diagnosis.hpp>

namespace starling {

constexpr Severity last_of(Severity) {
    return Severity::problem;
}

STARLING_DESCRIBE(Finding, check, name, severity, node, message, advice)
STARLING_DESCRIBE(Diagnosis, node, severity, findings)

}  // namespace starling

namespace starling::node {

struct DiagnoseAsk {
    static constexpr Call call{346, Effect::none};
    using Answer = Diagnosis;

    STARLING_NO_FIELDS
};

}  // namespace starling::node
