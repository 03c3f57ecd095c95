// The files of large values on a platter, which loses and tears what was not synced.
#include "sim/disk/shelf.hpp"
#include "tests/journal/long_blobs.hpp"

#include <catch2/catch.hpp>

#include <array>

namespace starling::sim::shelf_values_test {
namespace {

bool begin(JournalShelf& shelf, const Effects& turn) {
    return shelf.begin(std::array{&turn}).has_value();
}

// Returns whether the last commit survived.
bool crash_and_check(JournalShelf& shelf, tests::LongBlobs& blobs, const tests::Pieces& before,
                     Rng& rng) {
    shelf.crash(rng);
    shelf.fail({});
    REQUIRE(shelf.open());
    const tests::Pieces found = tests::pieces_in(shelf);
    const bool has_survived = found == blobs.pieces;
    REQUIRE_FALSE(shelf.has_misread());
    REQUIRE((has_survived || found == before));
    blobs.continue_with(found);
    REQUIRE(shelf.platter().files_in("/disk/journal.db-values").size() == blobs.count());
    return has_survived;
}

TEST_CASE("a crash leaves all or none of a commit with value files, and no orphan",
          "[sim][shelf][value_files]") {
    const std::uint64_t seed = GENERATE(1U, 2U, 3U, 4U, 5U, 6U);
    INFO("seed " << seed);
    Rng rng(seed, 1);
    tests::LongBlobs blobs(seed, 700);
    JournalShelf shelf(8);
    REQUIRE(shelf.open());
    int survived = 0;
    int lost = 0;
    for (int commit = 0; commit < 150; ++commit) {
        const tests::Pieces before = blobs.pieces;
        REQUIRE(begin(shelf, blobs.draw()));
        if (rng.chance(1, 3)) ++(crash_and_check(shelf, blobs, before, rng) ? survived : lost);
        shelf.finish();
    }
    CHECK(survived > 0);
    CHECK(lost > 0);
}

TEST_CASE("a failed write or sync of a value file fails its commit", "[sim][shelf][value_files]") {
    const DiskErrors errors = GENERATE(DiskErrors{.full = true}, DiskErrors{.syncs = true});
    Rng rng(1);
    tests::LongBlobs blobs(1, 700);
    JournalShelf shelf;
    REQUIRE(shelf.open());
    REQUIRE(begin(shelf, blobs.draw()));
    shelf.finish();
    const tests::Pieces before = blobs.pieces;
    Effects turn;
    blobs.add_piece(100, turn);
    shelf.fail(errors);
    REQUIRE_FALSE(begin(shelf, turn));
    CHECK_FALSE(crash_and_check(shelf, blobs, before, rng));
}

}  // namespace
}  // namespace starling::sim::shelf_values_test
