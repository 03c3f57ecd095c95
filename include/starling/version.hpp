// The version of Starling that a program was compiled with, and the one that it runs with.
// The former is in the macros STARLING_VERSION_MAJOR, _MINOR, _PATCH and _TEXT.
//
// Thread safe.
#pragma once

#include <starling/export.hpp>
#include <starling/version_macros.hpp>

#include <string_view>

namespace starling {

// The version of the library that runs, such as "0.2.0".
[[nodiscard]] STARLING_EXPORT std::string_view version();

// The highest protocol level that this library supports (starling/upgrade.hpp).
[[nodiscard]] STARLING_EXPORT unsigned wire_version_number();

}  // namespace starling
