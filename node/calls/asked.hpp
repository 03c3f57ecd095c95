// Compares a call of a C++ or shell handler with its record (docs/internals/design/deploys.md).
//
// Pure functions, thread safe.
#pragma once

#include "base/characters.hpp"
#include "base/value_codec.hpp"
#include <starling/limit.hpp>
#include <starling/value.hpp>

#include <cstddef>
#include <string>
#include <utility>

namespace starling::node {

struct MadeCall {
    std::string name;
    std::string kind;
    Value mark;
};

// `asked` has the members of a question, vote, reservation or lock that a later run must repeat.
[[nodiscard]] inline Value mark_of_asked(Value::Map asked) {
    // The node refuses a wait that is so large, and the run must still be able to say that.
    constexpr std::size_t bytes_max = 15 * 1024;
    Value mark = Value::Map{{"asked", asked}};
    return asked.empty() || value_bytes(mark).size() > bytes_max ? Value() : mark;
}

// Empty if the call fits. Clients differ in how they write an absent member or an amount.
[[nodiscard]] inline std::string difference_from_record(const MadeCall& call,
                                                        const std::string& kind,
                                                        const Value& mark) {
    const std::string start = "'" + printable(call.name) + "' was recorded ";
    if (kind != call.kind) return start + "with the kind " + kind + ", and is now " + call.kind;
    const auto* asked = call.mark["asked"].as<Value::Map>();
    if (asked == nullptr || mark["asked"].is_null()) return {};
    const auto plain = [](const std::string& member, const Value& value) -> Value {
        const auto* text = value.as<std::string>();
        if (member == "amount" && text != nullptr) {
            if (const auto amount = LimitAmount::parse_cost(*text)) return amount->text();
        }
        return value == Value("") || value == Value(Value::List()) ? Value() : value;
    };
    for (const auto& [member, value] : *asked) {
        if (plain(member, value) != plain(member, mark["asked"][member]))
            return std::string(start).append("with another value of `").append(member).append("`");
    }
    return {};
}

[[nodiscard]] inline std::string reason_of_early_return(const std::string& unreached) {
    return "the handler returns without reaching the recorded '" + printable(unreached) + "'";
}

}  // namespace starling::node
