// What programs wait for comes with a result: a long one is put together of its pieces first.
//
//   short ──────────────────────────────────────────────────────────────> taken
//   a list ──> LongResults::collect() ──whole──> read from the disk ──> put in place of the list
//                                        └ lost: none, and why
//
// Invariants:
//   I1  Nobody is given a list of pieces.
//   I2  What is read has the hashes of the list; else the result is lost.
//   I3  At most limits::results_read results are in memory at a time; the others wait in turn.
//
// Not thread safe.
#pragma once

#include "auction/news.hpp"
#include "auction/results/long_results.hpp"
#include "base/limits.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <span>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

namespace starling::auction {

class Pickups {
public:
    using News = std::variant<Finished, CancelAnswer, Shown>;

    explicit Pickups(LongResults& long_results) : long_results_(long_results) {}

    void add(News news, BootTime now, Effects& out);
    void on_collected(const ContentsKey& key, bool whole, Effects& out);
    // REQUIRES: the tag is of Fetcher::pickups.
    void on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Effects& out);
    void forget(CallId call);

    // REQUIRES: 1 to limits::results_read.
    void read_at_once(std::size_t count) { read_at_once_ = count; }

    // The news of one sort, in the order in which they were complete.
    template <class Sort>
    [[nodiscard]] std::vector<Sort> take() {
        return std::exchange(std::get<std::vector<Sort>>(ready_), {});
    }

private:
    struct Pickup {
        PieceList list;
        Bytes result;            // as far as it was read
        std::size_t pieces = 0;  // of these
        std::vector<News> news;
        bool is_read = false;  // or waits for that
    };

    void give(News news);
    void begin_next(Effects& out);
    void read_on(const ContentsKey& key, Effects& out);
    void end(const ContentsKey& key, Bytes result, Effects& out);

    LongResults& long_results_;
    std::map<ContentsKey, Pickup> pickups_;
    std::deque<ContentsKey> in_turn_;                 // their pieces are here
    std::map<std::uint64_t, ContentsKey> under_way_;  // by tag
    std::uint64_t last_tag_ = 0;
    std::size_t read_at_once_ = limits::results_read;
    std::tuple<std::vector<Finished>, std::vector<CancelAnswer>, std::vector<Shown>> ready_;
};

}  // namespace starling::auction
