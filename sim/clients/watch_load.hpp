// A client beside every node that watches all keys, and what it must have seen in the end.
//
//      watch ──current.. caught_up──change, change..──> its own picture of the keys
//        └── the node crashes: a new picture          in the end: what the node lists
//
// Invariants:
//   watches_miss_nothing  the picture that the changes make is what the node holds; a strict write
//                         whose outcome was unknown may take effect after the node was asked, and
//                         so may the resolution of a conflict or the removal of an expired value;
//                         a listing hides a value from its deadline on, a watch from its removal
//   watches_catch_up      every watch is told that it has everything that was there before
//
// Not thread safe.
#pragma once

#include "node/calls/state.hpp"
#include "sim/clients/paced_load.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace starling::sim {

class WatchLoad final : public PacedLoad {
public:
    // The rate of the setup says only whether there is anything to see.
    WatchLoad(const LoadSetup& setup, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

private:
    // What one sees of a key: the sum of a counter, the elements of a set, else one value.
    using Seen = std::pair<std::int64_t, std::set<Bytes>>;
    using Picture = std::map<std::pair<std::string, KeyType>, Seen>;
    using Deadlines = std::map<std::pair<std::string, KeyType>, std::uint64_t>;

    struct Watch {
        CallId call;
        bool caught_up = false;
        Picture picture;
        Deadlines deadlines;         // of the values in the picture
        std::uint64_t clock_ms = 0;  // the latest time that the node's clock has shown
    };

    // What the node itself says in the end.
    struct Listing {
        CallId call;
        bool whole = false;
        Picture picture;
        // Keys that an agreement changed after it began: strict ones, and those of groups.
        std::set<std::pair<std::string, KeyType>> later;
        std::set<std::pair<std::string, KeyType>> changed;  // after it began, by anything
        Deadlines deadlines;
        // An entry has only its winner's deadline. These are those of the concurrent values that
        // the node stored when the listing began, or later.
        std::map<Picture::key_type, std::map<Bytes, std::uint64_t>> siblings;
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;
    [[nodiscard]] std::optional<Duration> next_timer() const override;

    void look_after(Clients& clients);
    void read_clock(std::uint32_t host);
    void ask(std::uint32_t host, std::string after, Clients& clients);
    void note_siblings(std::uint32_t host, const Picture::key_type& key);
    void take_page(std::uint32_t host, Listing& listing, EntryPage&& page);
    void compare(std::uint32_t host, const Watch& watch, const Listing& listing, Duration now);

    Duration next_round_;
    std::map<std::uint32_t, Watch> watches_;
    std::map<std::uint32_t, Listing> listings_;
};

}  // namespace starling::sim
