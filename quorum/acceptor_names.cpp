// Acceptor: which names there are.
#include "base/limits.hpp"
#include "quorum/acceptor.hpp"
#include "quorum/freeing.hpp"
#include "quorum/names.hpp"
#include "quorum/past_decisions.hpp"
#include "quorum/record.hpp"

#include <algorithm>
#include <variant>

namespace starling::quorum {
namespace {

constexpr std::size_t looked_at_most = 10'000;  // records for one page

// Strict keys stand in registers, too: they are state.
bool is_state(const Contents& contents) {
    const auto* bytes = std::get_if<Bytes>(&contents);
    return bytes != nullptr && Record::has_author(*bytes);
}

}  // namespace

std::vector<std::string> Acceptor::names() const {
    std::vector<std::string> all;
    for (const auto& [name, record] : records_) all.push_back(name);
    return all;
}

// Nothing: it is none of these names.
std::optional<NamesTold::Name> Acceptor::told_of(const std::string& name, const Record& record,
                                                 const NamesAsked& asked, BootTime now) const {
    const Contents& contents = record.state.snapshot.contents;
    if (is_beside(name, asked.prefix) || is_state(contents)) return std::nullopt;
    if (const auto* decision = std::get_if<Decision>(&contents)) {
        const bool is_past =
            decision->is_superseded || is_replaceable(*decision, now - record.kept);
        return is_past && !asked.all ? std::nullopt : std::optional(NamesTold::Name{name});
    }
    if (over_after(record.state)) return NamesTold::Name{name, record.accepted};
    const auto* lease = std::get_if<Lease>(&contents);
    const bool is_ended = lease != nullptr && now >= record.since + ended_after(*lease);
    return is_ended ? std::nullopt : std::optional(NamesTold::Name{name});
}

VoterVerdict Acceptor::on_names_asked(const NodeId& from, const NamesAsked& message, BootTime now,
                                      Effects& out) const {
    if (damaged_ > 0) return VoterVerdict::damaged;
    NamesTold told{message.boot, message.sequence, self_.journal, {}, {}};
    auto each = message.after < message.prefix ? records_.lower_bound(message.prefix)
                                               : records_.upper_bound(message.after);
    const std::string* last = nullptr;
    for (std::size_t looked = 0; each != records_.end(); ++each, ++looked) {
        const auto& [name, record] = *each;
        if (!name.starts_with(message.prefix)) break;
        if (told.names.size() == message.most || looked == looked_at_most) {
            told.through = *last;
            break;
        }
        last = &name;
        if (auto said = told_of(name, record, message, now)) {
            told.names.push_back(std::move(*said));
        }
    }
    out.send(from, told);
    return VoterVerdict::shown;
}

}  // namespace starling::quorum
