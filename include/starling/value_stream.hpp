// Prints a Value to a stream as JSON. starling.hpp and typed.hpp include this header.
//
// Thread safe.
#pragma once

#include <starling/value.hpp>

#include <concepts>
#include <ostream>

namespace starling {

// As a template, it takes nothing that only converts to a Value, and yields to a program's own.
template <std::same_as<Value> T>
std::ostream& operator<<(std::ostream& out, const T& value) {
    return out << value.json();
}

}  // namespace starling
