#include "sim/clients/watch_load.hpp"

#include "node/kit/carried_causes.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* watches_miss_nothing = "watches_miss_nothing";
constexpr const char* watches_catch_up = "watches_catch_up";

constexpr Duration watch_round = 500ms;

using WatchedValue = std::pair<std::int64_t, std::set<Bytes>>;
using Picture = std::map<std::pair<std::string, KeyType>, WatchedValue>;

void paint(Picture& picture, Entry&& entry) {
    WatchedValue& seen = picture[{std::move(entry.key), entry.type}];
    seen.first = entry.sum;
    seen.second = ordered(entry.values);
}

void note_deadline(std::map<Picture::key_type, std::uint64_t>& deadlines, const Entry& entry) {
    if (entry.expires_ms == 0) {
        deadlines.erase({entry.key, entry.type});
    } else {
        deadlines[{entry.key, entry.type}] = entry.expires_ms;
    }
}

// A change of a set is about one element, of anything else about the whole.
void change(Picture& picture, StateChange&& change) {
    Entry& entry = change.entry;
    if (entry.type != KeyType::set) {
        if (change.removed) {
            picture.erase({entry.key, entry.type});
        } else {
            paint(picture, std::move(entry));
        }
        return;
    }
    std::set<Bytes>& elements = picture[{entry.key, entry.type}].second;
    for (const Bytes& element : ordered(entry.values)) {
        if (change.removed) {
            elements.erase(element);
        } else {
            elements.insert(element);
        }
    }
    if (elements.empty()) picture.erase({entry.key, entry.type});
}

std::string pictured_text(const Picture& picture, const Picture::key_type& key) {
    const auto found = picture.find(key);
    if (found == picture.end()) return "nothing";
    if (key.second == KeyType::counter) return std::to_string(found->second.first);
    std::vector<std::string> texts;
    for (const Bytes& each : found->second.second) {
        texts.push_back(node::value_in_brief(value_from(each).value_or(Value())));
    }
    return fmt::format("[{}]", fmt::join(texts, ", "));
}

// REQUIRES: the pictures differ.
std::string first_picture_difference(const Picture& shown, const Picture& listed) {
    const auto [seen, held] = std::ranges::mismatch(shown, listed);
    const bool is_extra =
        held == listed.end() || (seen != shown.end() && seen->first < held->first);
    const auto& key = is_extra ? seen->first : held->first;
    return fmt::format("another picture of {}: the watch shows {}, the node lists {}", key.first,
                       pictured_text(shown, key), pictured_text(listed, key));
}

}  // namespace

WatchLoad::WatchLoad(const LoadSetup& setup, Findings& findings)
    : PacedLoad(setup, findings, Pace(LoadSetup{}, 0)), next_round_(setup.from) {
    expect({watches_miss_nothing, watches_catch_up});
}

std::optional<Duration> WatchLoad::next_timer() const {
    return next_round_;
}

void WatchLoad::work(Duration now, Clients& clients) {
    if (next_round_ <= now) {
        next_round_ = now + watch_round;
        look_after(clients);
    }
}

void WatchLoad::survey(Duration /*now*/, Clients& clients) {
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) ask(host, {}, clients);
    for (const auto& [host, watch] : watches_) {
        for (const auto& [key, seen] : watch.picture) {
            if (seen.second.size() > 1) note_siblings(host, key);
        }
    }
}

void WatchLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                          Duration /*now*/) {
    read_clock(host);
    if (const auto watch = watches_.find(host);
        watch != watches_.end() && watch->second.call == call) {
        auto record = node::answer_from<StateChange>(decoder_, body);
        if (!record) return;
        Picture& picture = watch->second.picture;
        if (record->removed) record->entry.expires_ms = 0;
        note_deadline(watch->second.deadlines, record->entry);
        if (record->entry.conflicted) note_siblings(host, {record->entry.key, record->entry.type});
        if (record->phase == starling::Phase::caught_up) watch->second.caught_up = true;
        if (record->phase == starling::Phase::current) paint(picture, std::move(record->entry));
        if (record->phase == starling::Phase::change) {
            const auto listing = listings_.find(host);
            const bool is_agreed = record->entry.type == KeyType::strict ||
                                   record->entry.reason.starts_with("group ") ||
                                   record->entry.key.starts_with("ladder/");
            if (listing != listings_.end()) {
                listing->second.changed.emplace(record->entry.key, record->entry.type);
                if (is_agreed) listing->second.later.emplace(record->entry.key, record->entry.type);
            }
            change(picture, std::move(*record));
        }
        return;
    }
    const auto listing = listings_.find(host);
    if (listing == listings_.end() || listing->second.call != call) return;
    if (auto page = node::answer_from<EntryPage>(decoder_, body)) {
        take_page(host, listing->second, std::move(*page));
    }
}

void WatchLoad::on_crash(std::uint32_t host) {
    watches_.erase(host);
    listings_.erase(host);
}

void WatchLoad::conclude(Duration now) {
    for (const auto& [host, watch] : watches_) {
        findings_.looked(watches_catch_up);
        if (!watch.caught_up) findings_.violated(watches_catch_up, {now, host, "still behind"});
        const auto listing = listings_.find(host);
        if (listing == listings_.end() || !listing->second.whole) continue;
        compare(host, watch, listing->second, now);
    }
}

void WatchLoad::look_after(Clients& clients) {
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        if (clients.state_of(host) != ProcessState::running || watches_.contains(host)) continue;
        if (const auto call = clients.call(host, node::request_bytes(node::WatchAsk{}))) {
            watches_[host].call = *call;
            read_clock(host);
        }
    }
}

void WatchLoad::read_clock(std::uint32_t host) {
    const auto watch = watches_.find(host);
    if (watch == watches_.end()) return;
    watch->second.clock_ms = std::max(watch->second.clock_ms, wall_ms(clients_->wall_of(host)));
}

void WatchLoad::ask(std::uint32_t host, std::string after, Clients& clients) {
    node::ListAsk ask;
    ask.after = std::move(after);
    if (const auto call = clients.call(host, node::request_bytes(ask))) {
        listings_[host].call = *call;
    }
}

void WatchLoad::note_siblings(std::uint32_t host, const Picture::key_type& key) {
    const auto listing = listings_.find(host);
    if (listing == listings_.end()) return;
    for (const auto& [value, expires_ms] : clients_->sibling_deadlines(host, key.first)) {
        listing->second.siblings[key][value] = expires_ms;
    }
}

void WatchLoad::take_page(std::uint32_t host, Listing& listing, EntryPage&& page) {
    listing.whole = !page.more;
    if (page.more && !page.entries.empty()) ask(host, page.entries.back().key, *clients_);
    for (Entry& entry : page.entries) {
        note_deadline(listing.deadlines, entry);
        if (entry.conflicted) note_siblings(host, {entry.key, entry.type});
        paint(listing.picture, std::move(entry));
    }
}

void WatchLoad::compare(std::uint32_t host, const Watch& watch, const Listing& listing,
                        Duration now) {
    findings_.looked(watches_miss_nothing);
    Picture shown = watch.picture;
    Picture listed = listing.picture;
    const auto leave_out = [&](const auto& key) {
        shown.erase(key);
        listed.erase(key);
    };
    std::ranges::for_each(listing.later, leave_out);
    for (const auto& [key, expires_ms] : watch.deadlines) {
        if (expires_ms <= watch.clock_ms) leave_out(key);
    }
    for (const auto& [key, expires_ms] : listing.deadlines) {
        if (expires_ms <= watch.clock_ms || listing.changed.contains(key)) leave_out(key);
    }
    for (const auto& [key, deadlines] : listing.siblings) {
        if (!shown.contains(key) || !listed.contains(key)) continue;
        for (const auto& [value, expires_ms] : deadlines) {
            // The writer removes a value by its own clock, which may be ahead or behind.
            const bool is_removed =
                listing.changed.contains(key) && !shown[key].second.contains(value);
            if (expires_ms > watch.clock_ms && !is_removed) continue;
            shown[key].second.erase(value);
            listed[key].second.erase(value);
        }
    }
    if (shown == listed) return;
    findings_.violated(watches_miss_nothing, {now, host, first_picture_difference(shown, listed)});
}

}  // namespace starling::sim
