// Records on their way from recent rows to their tables, against a plain map.
#include "base/rng.hpp"
#include "tests/journal/scratch.hpp"

#include "journal/journal.hpp"
#include <catch2/catch.hpp>

#include <map>
#include <string>
#include <utility>
#include <vector>

namespace starling::journal::recent_test {
namespace {

constexpr Table table_a = Table::values;
constexpr Table table_b = Table::batches;

using Records = std::map<std::pair<Table, std::string>, std::string>;

// A journal whose records hardly rest, and what should be in it.
class Pair {
public:
    Pair(std::uint64_t seed, std::size_t log_file_bytes)
        : rng_(seed), log_file_bytes_(log_file_bytes) {
        open();
    }

    void commit() {
        std::vector<Effects> turns(1 + rng_.below(3));
        for (Effects& turn : turns) {
            for (std::uint64_t i = rng_.below(8); i > 0; --i) act(turn);
        }
        std::vector<const Effects*> pointers;
        for (const Effects& turn : turns) pointers.push_back(&turn);
        REQUIRE(journal_->commit(pointers));
        if (rng_.chance(1, 8)) REQUIRE(journal_->do_chores());
        if (rng_.chance(1, 16)) open();
    }

    void check() {
        Records stored;
        for (const Table table : {table_a, table_b}) {
            journal_->scan(table, [&](ByteView key, ByteView value) {
                stored[{table, std::string(text_of(key))}] = text_of(value);
            });
        }
        CHECK(stored == records_);
        const std::string first = key();
        const std::string last = key();
        const auto range = journal_->range(table_a, view_of(first), view_of(last), 1'000'000);
        REQUIRE(range);
        Records ranged;
        for (const Entry& entry : *range) {
            ranged[{table_a, std::string(text_of(entry.key))}] = text_of(entry.value);
        }
        Records expected;
        for (const auto& [at, value] : records_) {
            const bool is_in = at.first == table_a && at.second >= first && at.second <= last;
            if (is_in) expected[at] = value;
        }
        CHECK(ranged == expected);
        const auto one = journal_->read(table_b, view_of(first));
        const auto known = records_.find({table_b, first});
        CHECK(one.has_value() == (known != records_.end()));
        if (one && known != records_.end()) CHECK(text_of(*one) == known->second);
    }

private:
    void open() {
        journal_.reset();
        Options options;
        options.path = scratch_.file("journal.db");
        options.log_file_bytes = log_file_bytes_;
        auto journal = Journal::open(options);
        REQUIRE(journal);
        journal_ = std::move(*journal);
    }

    std::string key() { return "key" + std::to_string(rng_.below(60)); }

    void act(Effects& turn) {
        const Table table = rng_.chance(1, 2) ? table_a : table_b;
        const std::string at = key();
        if (rng_.chance(1, 4)) {
            turn.erase(table, view_of(at));
            records_.erase({table, at});
        } else if (rng_.chance(1, 30)) {
            // Such keys are never used again.
            const std::string gone = "gone" + std::to_string(trims_);
            const Table trimmed = trims_ % 2 == 0 ? table_a : table_b;
            if (trims_ > 0) turn.trim(trimmed, view_of(gone + "a"), view_of(gone + "b"));
            for (const char* each : {"a", "b"}) records_.erase({trimmed, gone + each});
            ++trims_;
            const std::string next = "gone" + std::to_string(trims_);
            const Table other = trims_ % 2 == 0 ? table_a : table_b;
            for (const char* each : {"a", "b", "c"}) {
                turn.persist(other, view_of(next + each), view_of("x"));
                records_[{other, next + each}] = "x";
            }
        } else {
            const std::string value(rng_.below(200), static_cast<char>('a' + rng_.below(26)));
            turn.persist(table, view_of(at), view_of(value));
            records_[{table, at}] = value;
        }
    }

    tests::Scratch scratch_;
    Rng rng_;
    std::size_t log_file_bytes_;
    std::unique_ptr<Journal> journal_;
    Records records_;
    int trims_ = 0;
};

}  // namespace

TEST_CASE("a journal holds what a map would, wherever its records are", "[journal]") {
    for (const std::size_t log_file_bytes : {0U, 2'000U, 20'000U}) {
        for (std::uint64_t seed = 1; seed <= 4; ++seed) {
            INFO("seed " << seed << ", " << log_file_bytes << " bytes");
            Pair pair(seed, log_file_bytes);
            for (int i = 0; i < 150; ++i) {
                pair.commit();
                if (i % 5 == 0) pair.check();
            }
            pair.check();
        }
    }
}

}  // namespace starling::journal::recent_test
