#include "base/json_schema.hpp"

#include "base/schema/graph.hpp"

#include <utility>

namespace starling {

std::string pointer_to(std::string_view place, std::string_view step) {
    std::string pointer(place);
    pointer += '/';
    for (const char c : step) {
        if (c == '~') {
            pointer += "~0";
        } else if (c == '/') {
            pointer += "~1";
        } else {
            pointer += c;
        }
    }
    return pointer;
}

Result<Schema> Schema::parse(const Value& document) {
    auto graph = std::make_shared<schemas::Graph>();
    if (auto error = schemas::read_document(document, *graph)) return tl::unexpected(*error);
    if (auto error = schemas::link(*graph)) return tl::unexpected(*error);
    Schema schema;
    schema.graph_ = std::move(graph);
    return schema;
}

const std::optional<Error>& Schema::ambiguity() const {
    return graph_->ambiguity;
}

const schemas::Subschema& Schema::root() const {
    return graph_->parts.front();
}

std::optional<Schema::Fault> Schema::fault_in(const Value& value) const {
    schemas::Budget budget(steps_max);
    auto fault = schemas::first_fault(root(), value, budget);
    if (budget.is_spent()) return Fault{{}, {}, "the value is too large to validate"};
    return fault;
}

}  // namespace starling
