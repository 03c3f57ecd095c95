#include "node/services/members/name_findings.hpp"

#include "base/assert.hpp"
#include "base/characters.hpp"
#include "base/via_address.hpp"

namespace starling::node {

std::optional<std::string> unresolved_among(std::span<const std::string> addresses,
                                            const std::set<std::string>& unresolved) {
    for (const std::string& address : addresses) {
        const auto found = unresolved.find(std::string(relay_in(address).value_or(address)));
        if (found != unresolved.end()) return *found;
    }
    return std::nullopt;
}

Finding unresolved_names_finding(const std::string& node, const std::set<std::string>& names) {
    STARLING_ASSERT(!names.empty());
    const std::string& first = *names.begin();
    const std::string more =
        names.size() > 1 ? " and " + std::to_string(names.size() - 1) + " more" : "";
    return {"reachability",
            "names_unresolved",
            Severity::warning,
            node,
            "this node cannot resolve the name " + printable(first.substr(0, first.rfind(':'))) +
                more + ", so it tries the last addresses that it knows",
            advice_for_names};
}

}  // namespace starling::node
