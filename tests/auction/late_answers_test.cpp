// Questions of which the answer lies on the disk, one by one.
#include "auction/messages/encoding.hpp"
#include "base/limits.hpp"
#include "tests/auction/parts.hpp"

#include <catch2/catch.hpp>

namespace starling::auction::part::late_answers_test {
namespace {

const Bytes long_result(60'000, 7);

// What a custodian has written, and reads back.
struct Shelf : RecordSource {
    void scan(Table table, const Visit& visit) const override {
        const auto found = tables.find(table);
        if (found == tables.end()) return;
        for (const auto& [key, value] : found->second) visit(key, value);
    }

    [[nodiscard]] std::optional<Bytes> read(Table, ByteView) const override { return {}; }

    void write(const Effects& out) {
        for (const Stored& each : out.stored()) {
            auto& records = tables[each.table];
            records.erase(copy_of(out.view(each.key)));
            if (!each.erase) records[copy_of(out.view(each.key))] = copy_of(out.view(each.value));
        }
    }

    std::map<Table, std::map<Bytes, Bytes>> tables;
};

Query query_of(std::uint64_t request) {
    return {.request = request, .task = task(1), .after = {}};
}

// A custodian of the first task, which ended with this result.
struct Ended : Parts {
    explicit Ended(const Bytes& result = long_result) { end(1, result); }

    void end(std::uint64_t number, const Bytes& result) {
        custodian.on_record(bob, record_of(number), at(0s), out);
        StoreResult news = result_of(number, epoch_of(1, bob));
        news.held.outcome.result = result;
        news.accepted = true;
        REQUIRE(custodian.on_store(bob, news, at(1s), out) == Verdict::done);
        shelf.write(out);
        out.clear();
    }

    // Reads what was asked for; the questions that waited.
    std::vector<Waiting> read() {
        const std::vector<Fetch> fetches(out.fetches().begin(), out.fetches().end());
        std::vector<Waiting> waiting;
        for (const Fetch& fetch : fetches) {
            const auto& records = shelf.tables[fetch.table];
            const auto found = records.find(copy_of(out.view(fetch.first)));
            std::vector<ByteView> stored;
            if (found != records.end()) stored.emplace_back(found->second);
            auto ready = custodian.on_fetched(fetch.tag, stored, later);
            if (!ready) continue;
            for (Waiting& each : ready->waiting) waiting.push_back(std::move(each));
        }
        return waiting;
    }

    Shelf shelf;
    Effects later;
};

TEST_CASE("whoever repeats a question waits once, for one read", "[auction][contents]") {
    Ended ended;
    for (int time = 0; time < 100; ++time) {
        const Grant grant{task(1), {1, bob, Boot{7}, 1}, epoch_of(2, eve), {}};
        CHECK(ended.custodian.on_grant(eve, grant, at(2s), ended.out) == Verdict::later);
    }
    CHECK(ended.custodian.await_contents(eve, query_of(1), ended.out) == Verdict::later);
    CHECK(ended.custodian.await_contents(eve, query_of(2), ended.out) == Verdict::later);
    CHECK(ended.out.fetches().size() == 1);
    CHECK(ended.out.outgoing().empty());
    CHECK(ended.read().size() == 3);
    CHECK(ended.custodian.find(task(1))->held->outcome.result == long_result);
    CHECK_FALSE(ended.custodian.await_contents(eve, query_of(3), ended.out));
    ended.custodian.on_answered(task(1));
    CHECK(ended.custodian.find(task(1))->held->outcome.result.empty());
}

TEST_CASE("the same result stored again needs no disk, another one is shown the accepted",
          "[auction][contents]") {
    Ended ended;
    StoreResult same = result_of(1, epoch_of(1, bob));
    same.held.outcome.result = long_result;
    CHECK(ended.custodian.on_store(bob, same, at(2s), ended.out) == Verdict::done);
    StoreResult other = same;
    other.held.outcome.result.back() = 8;
    CHECK(ended.custodian.on_store(bob, other, at(2s), ended.out) == Verdict::later);
    REQUIRE(ended.read().size() == 1);
    CHECK(ended.custodian.on_store(bob, other, at(2s), ended.out) == Verdict::stale);
    CHECK(ended.last<StoredResult>().accepted->outcome.result == long_result);
}

TEST_CASE("questions that wait are bounded, by number and by bytes",
          "[auction][contents][limits][bulk]") {
    Ended ended;
    for (std::uint64_t request = 1; request <= limits::late_questions; ++request) {
        REQUIRE(ended.custodian.await_contents(eve, query_of(request), ended.out) ==
                Verdict::later);
    }
    CHECK(ended.custodian.await_contents(eve, query_of(0), ended.out) == Verdict::crowded);
    CHECK(ended.read().size() == limits::late_questions);
    ended.custodian.on_answered(task(1));
    CHECK(ended.custodian.await_contents(eve, query_of(0), ended.out) == Verdict::later);

    Ended other;
    StoreResult large = result_of(1, epoch_of(1, bob));
    large.accepted = true;
    large.held.outcome.result.resize(limits::result_bytes);
    std::size_t waiting = 0;
    Verdict verdict = Verdict::later;
    for (std::uint64_t number = 2; verdict == Verdict::later; ++number) {
        other.end(number, long_result);
        large.task = task(number);
        verdict = other.custodian.on_store(bob, large, at(2s), other.out);
        waiting += verdict == Verdict::later ? 1 : 0;
    }
    CHECK(verdict == Verdict::crowded);
    CHECK(waiting == limits::late_questions_bytes / (limits::result_bytes + 512));
}

TEST_CASE("as many tasks are read at a time as the limit says, the others in turn",
          "[auction][contents][limits]") {
    Ended ended;
    for (std::uint64_t number = 2; number <= limits::contents_read + 2; ++number) {
        ended.end(number, long_result);
    }
    for (std::uint64_t number = 1; number <= limits::contents_read + 2; ++number) {
        Query query = query_of(number);
        query.task = task(number);
        CHECK(ended.custodian.await_contents(eve, query, ended.out) == Verdict::later);
    }
    CHECK(ended.out.fetches().size() == limits::contents_read);
    CHECK(ended.read().size() == limits::contents_read);
    CHECK(ended.later.fetches().size() == 2);
}

TEST_CASE("what is kept anew while it is read is read again", "[auction][contents]") {
    Ended ended;
    CHECK(ended.custodian.await_contents(eve, query_of(1), ended.out) == Verdict::later);
    const std::uint64_t first = ended.out.fetches()[0].tag;
    ended.custodian.forget(ended.out);
    ended.end(1, long_result);
    CHECK_FALSE(ended.custodian.on_fetched(first, {}, ended.out));
    REQUIRE(ended.out.fetches().size() == 1);
    CHECK(ended.read().size() == 1);
    CHECK(ended.custodian.find(task(1))->held->outcome.result == long_result);
}

TEST_CASE("a question about what was forgotten meanwhile is asked again all the same",
          "[auction][contents]") {
    Ended ended;
    CHECK(ended.custodian.await_contents(eve, query_of(1), ended.out) == Verdict::later);
    ended.custodian.forget(ended.out);
    CHECK(ended.read().size() == 1);
    CHECK_FALSE(ended.custodian.await_contents(eve, query_of(1), ended.out));
}

// As version f58e42e stored it, with its result; or with what is known of one that lies elsewhere.
struct StoredState {
    Held held;
    std::optional<Contents> contents = {};

    void encode(Writer& out) const {
        out.list(contents ? 7 : 6);
        held.epoch.encode(out);
        put_optional(out, std::optional<Held>(held));
        out.boolean(true);
        put_list(out, Attempts{});
        out.uint(1);
        out.duration({});
        if (contents) contents->encode(out);
    }
};

void store(Shelf& shelf, std::uint64_t number, const StoredState& state) {
    Bytes key = copy_of(task(number).view());
    shelf.tables[Table::tasks][key] = encoded(record_of(number).record);
    key.push_back('s');
    shelf.tables[Table::tasks][key] = encoded(state);
}

TEST_CASE("a result that version f58e42e stored leaves the memory, too", "[auction][contents]") {
    Shelf shelf;
    const StoreResult news = result_of(1, epoch_of(1, bob));
    Held held = news.held;
    held.outcome.result = long_result;
    store(shelf, 1, {held});

    Parts parts;
    parts.custodian.load(shelf, at(0s));
    CHECK(parts.custodian.next_deadline() <= BootTime{1h});
    parts.custodian.on_tick(at(0s), parts.out);
    shelf.write(parts.out);
    REQUIRE(parts.custodian.find(task(1))->contents);
    CHECK(parts.custodian.find(task(1))->held->outcome.result.capacity() == 0);
    CHECK(parts.custodian.next_deadline() > BootTime{1h});

    Parts next;
    next.custodian.load(shelf, at(0s));
    CHECK(next.custodian.find(task(1))->contents == parts.custodian.find(task(1))->contents);
    CHECK(shelf.tables[Table::contents].size() == 1);
    CHECK(shelf.tables[Table::contents].begin()->second == long_result);
}

TEST_CASE("the oldest results go when all are too long, how their tasks ended stays",
          "[auction][contents][limits]") {
    const std::uint64_t fit = limits::results_kept_bytes / limits::result_bytes;
    const auto kept_of = [](std::uint64_t count) {
        Shelf shelf;
        for (std::uint64_t number = 1; number <= count; ++number) {
            const Held held = result_of(number, epoch_of(1, bob)).held;
            store(shelf, number, {held, Contents{number, limits::result_bytes, true}});
        }
        Parts parts;
        parts.custodian.load(shelf, at(0s));
        parts.custodian.on_tick(at(0s), parts.out);
        std::vector<std::uint64_t> kept;
        for (std::uint64_t number = 1; number <= count; ++number) {
            const Custody* custody = parts.custodian.find(task(number));
            REQUIRE(custody != nullptr);
            CHECK(custody->accepted);
            if (custody->contents) kept.push_back(number);
        }
        return kept;
    };
    CHECK(kept_of(fit).size() == fit);
    const auto kept = kept_of(fit + 1);
    CHECK(kept.size() == fit);
    CHECK(kept.front() == 2);
}

}  // namespace
}  // namespace starling::auction::part::late_answers_test
