// The version of Starling that a program was compiled with, and the one that it runs with.
//
// Thread safe.
#pragma once

#include <starling/export.hpp>

#include <string_view>

// CMake writes these lines (cmake/starling_version.cmake).
#define STARLING_VERSION_MAJOR 0
#define STARLING_VERSION_MINOR 5
#define STARLING_VERSION_PATCH 0
#define STARLING_VERSION_TEXT "0.5.0"

namespace starling {

// The version of the library that runs, such as "1.2.3".
[[nodiscard]] STARLING_EXPORT std::string_view version();

// The highest protocol level that this library supports (starling/upgrade.hpp).
[[nodiscard]] STARLING_EXPORT unsigned wire_version_number();

}  // namespace starling
