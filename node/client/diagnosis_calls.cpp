// The request behind `starling doctor`.
#include "node/calls/diagnosis.hpp"
#include "node/client/questions.hpp"

namespace starling {

std::string_view name_of(Severity severity) {
    if (severity == Severity::ok) return "ok";
    return severity == Severity::warning ? "warning" : "problem";
}

namespace calls {

Request<Diagnosis> diagnose() {
    return detail::request_of(node::DiagnoseAsk{});
}

}  // namespace calls
}  // namespace starling
