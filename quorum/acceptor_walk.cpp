// Acceptor: its part in a walk (walk.hpp), its own or another voter's.
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "quorum/acceptor.hpp"

#include <iterator>

namespace starling::quorum {

std::string Acceptor::name_at(std::size_t index) const {
    if (index >= records_.size()) return {};
    return std::next(records_.begin(), static_cast<std::ptrdiff_t>(index))->first;
}

std::vector<Compare::Name> Acceptor::names_after(const std::string& name, std::size_t most) const {
    std::vector<Compare::Name> names;
    auto each = records_.upper_bound(name);
    for (; each != records_.end() && names.size() < most; ++each) {
        names.push_back({each->first, each->second.accepted});
    }
    return names;
}

std::uint64_t Acceptor::bytes_of(const std::string& name) const {
    const auto found = records_.find(name);
    return found == records_.end() ? 0 : found->second.bytes;
}

VoterVerdict Acceptor::on_compare(const NodeId& from, const Compare& message, BootTime now,
                                  Effects& out) {
    if (damaged_ > 0) return VoterVerdict::damaged;
    if (message.ceiling > ceiling_ + limits::round_jump) return VoterVerdict::round_too_far;
    results_.drop_old(now, out);
    if (!results_.keep_all(message.results, now, out)) return VoterVerdict::refused;
    if (from != self_.node) forget_results_up_to(message.dropped, out);
    if (STARLING_MUTANT(340, true, false)) promise_all_up_to(message.ceiling, out);
    Compared answer{message.boot, message.sequence, self_.journal};
    for (std::size_t i = 0; i < message.names.size(); ++i) {
        const Compare::Name& each = message.names[i];
        if (accepted(each.name) != each.accepted) answer.different.push_back(i);
    }
    out.send(from, answer);
    return VoterVerdict::shown;
}

}  // namespace starling::quorum
