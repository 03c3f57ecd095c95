#include "quorum/listing.hpp"

#include "base/mutant.hpp"
#include "quorum/names.hpp"

#include <algorithm>

namespace starling::quorum {
namespace {

// I1
bool has_ended(const std::map<Ballot, Votes>& ends, const Desk& desk) {
    const std::size_t enough = STARLING_MUTANT(212, desk.electorate.majority(), 1U);
    return std::ranges::any_of(ends, [&](const auto& end) { return end.second.count() >= enough; });
}

}  // namespace

void Listing::ask(const Desk& desk, std::uint64_t sequence, Moment now, Effects& out) {
    if (asked_ == 0) started_ = now.boot_time;
    again_ = now.boot_time + Desk::patience(desk.reads, asked_);
    ++asked_;
    out.send_all(desk.electorate.seated(),
                 NamesAsked{wanted_.prefix, wanted_.after, wanted_.most, desk.boot, sequence,
                            desk.electorate.epoch(), wanted_.all});
}

// Whether a voter of ours says so: names that were asked for, in order.
bool Listing::is_possible(const NamesTold& message) const {
    const std::string* last = &wanted_.after;
    for (const NamesTold::Name& each : message.names) {
        if (each.name <= *last || !each.name.starts_with(wanted_.prefix)) return false;
        last = &each.name;
    }
    return message.through.empty() ||
           (message.through >= *last && message.through > wanted_.after &&
            message.through.starts_with(wanted_.prefix));
}

VoteCounted Listing::on_names_told(const NodeId& from, const NamesTold& message, Desk& desk,
                                   Moment now) {
    const auto voter = desk.electorate.index_of({from, message.journal});
    if (!voter) return VoteCounted::unknown_voter;
    if (heard_.has(*voter)) return VoteCounted::repeated;
    if (!is_possible(message)) return VoteCounted::impossible;
    heard_.add(*voter);
    for (const NamesTold::Name& each : message.names) {
        Ends& ends = names_[each.name];
        if (!each.ended.is_zero()) ends[each.ended].add(*voter);
    }
    if (!message.through.empty()) {
        const bool ends_earlier = STARLING_MUTANT(211, message.through < through_, false);
        if (through_.empty() || ends_earlier) through_ = message.through;
    }
    if (heard_.count() == desk.electorate.majority()) {
        desk.reads.note(now.boot_time - started_);
        stragglers_ = now.boot_time + Desk::patience_for_stragglers(desk.reads);
    }
    return VoteCounted::counted;
}

// Whether a voter took the end of a name that no majority took yet.
bool Listing::is_in_doubt(const Desk& desk) const {
    return std::ranges::any_of(names_, [&](const auto& each) {
        return !each.second.empty() && !has_ended(each.second, desk);
    });
}

ListingState Listing::state(const Desk& desk, Moment now) const {
    if (heard_.count() < STARLING_MUTANT(210, desk.electorate.majority(), 1U)) {
        return now.boot_time >= deadline_ ? ListingState::too_late : ListingState::asking;
    }
    const bool waits = stragglers_ && now.boot_time < std::min(*stragglers_, deadline_) &&
                       !desk.nobody_left(heard_.count());
    return waits && is_in_doubt(desk) ? ListingState::asking : ListingState::told;
}

NamePage Listing::page(const Desk& desk) const {
    NamePage page;
    page.more = !through_.empty();
    page.last = through_;
    for (const auto& [name, ends] : names_) {
        if (!through_.empty() && name > through_) break;
        if (has_ended(ends, desk)) continue;
        if (page.names.size() == wanted_.most) {  // voters told different ones
            page.more = true;
            page.last = page.names.back();
            break;
        }
        page.names.push_back(name);
    }
    if (!page.more && !page.names.empty()) page.last = page.names.back();
    for (std::string& name : page.names) name = without_letter(name);
    page.last = without_letter(page.last);
    return page;
}

}  // namespace starling::quorum
