// The entry of an error.
#include "server/common/catalogue.hpp"

#include <algorithm>
#include <cctype>

namespace starling::cli {
namespace {

bool equal_but_case(std::string_view a, std::string_view b) {
    return std::ranges::equal(
        a, b, [](unsigned char x, unsigned char y) { return std::toupper(x) == std::toupper(y); });
}

}  // namespace

const CatalogueEntry* entry_of(std::string_view code_or_name) {
    const auto found = std::ranges::find_if(catalogue(), [&](const CatalogueEntry& entry) {
        return entry.name == code_or_name || equal_but_case(entry.code, code_or_name);
    });
    return found == catalogue().end() ? nullptr : &*found;
}

const CatalogueEntry& entry_of(const Error& error) {
    if (const auto* named = entry_of(std::string_view(error.name))) return *named;
    const auto* general = entry_of(name_of(error.code));
    return *general;
}

}  // namespace starling::cli
