// The findings of `starling doctor`.
#include "node/calls/diagnosis.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"

namespace starling::cli {
namespace {

Value::Map diagnosis_document(const Diagnosis& diagnosis) {
    Value::List items;
    for (const Finding& finding : diagnosis.findings) items.emplace_back(document_of(finding));
    return {{"node", diagnosis.node},
            {"severity", std::string(name_of(diagnosis.severity))},
            {"items", std::move(items)}};
}

void get_diagnosis(Node& node, const HttpRequest&, const Exchange& exchange) {
    answer_with(node.ask(calls::diagnose()), exchange, diagnosis_document);
}

const std::vector<Route> doctor_route_table{
    {"GET", "/v1/doctor", needs(scope::read | scope::metrics), "Diagnosis",
     "checks the node and its mesh, which takes up to 2 s", get_diagnosis},
};

}  // namespace

std::span<const Route> doctor_routes() {
    return doctor_route_table;
}

}  // namespace starling::cli
