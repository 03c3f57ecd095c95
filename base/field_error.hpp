// The error for an invalid field, which names the field in a member so that clients need not read
// the message.
//
// Pure, thread safe.
#pragma once

#include <starling/error.hpp>

#include <string>
#include <utility>

namespace starling {

// `field` is a path, such as "task.skill", if the field lies inside another one.
[[nodiscard]] inline Error field_error(std::string name, std::string field, std::string message,
                                       std::string hint = {}) {
    Error error{ErrorCode::invalid, std::move(name), std::move(message), std::move(hint)};
    error.field = std::move(field);
    return error;
}

}  // namespace starling
