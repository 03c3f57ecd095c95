// Similarity search: its parts, and simulated nodes.
#include "base/blob_ref.hpp"
#include "base/packed_vectors.hpp"
#include "base/rng.hpp"
#include "features/search/calls.hpp"
#include "features/search/service/nearest_keys.hpp"
#include "node/calls/policy.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/group_mesh.hpp"
#include <starling/policy.hpp>

#include <catch2/catch.hpp>

#include <cmath>
#include <cstring>

namespace starling::node::search_test {
namespace {

using namespace std::chrono_literals;
using Catch::Contains;
using Floats = std::vector<float>;
using Keys = std::vector<std::string>;
using Scored = NearestKeys::Scored;

template <class T>
T must(Result<T> result) {
    INFO((result ? std::string() : result.error().name + ": " + result.error().message));
    REQUIRE(result);
    return std::move(*result);
}

template <class T>
std::string refusal(const Result<T>& result) {
    REQUIRE_FALSE(result);
    return result.error().name + ": " + result.error().message;
}

Floats random_vector(Rng& rng, std::size_t dimensions, double scale = 1) {
    Floats vector(dimensions);
    for (float& each : vector) {
        each = static_cast<float>((static_cast<double>(rng.below(20'001)) / 10'000 - 1) * scale);
    }
    return vector;
}

Value memory(const Floats& vector, std::int64_t number = 0) {
    return Value::Map{{"embedding", value_of_vector(vector)}, {"n", number}};
}

Value policy_of(Value::Map rule, bool strict = false) {
    const Value::Map rules{{"vector", std::move(rule)}, {"strict", strict}};
    return Value::Map{{"records", Value::Map{{"m/", rules}}}};
}

// An index with its stored values, and the answers of a plain scan.
struct Indexed {
    explicit Indexed(const VectorRule& rule) : index(rule) {}

    void put(const std::string& key, const Floats& vector, std::int64_t number = 0) {
        stored[key] =
            with_packed_vector(value_bytes(memory(vector, number)), "embedding").value_or(Bytes());
        vectors[key] = {vector, number};
        index.put(key, index.sketcher().sketch_of(vector));
    }

    void erase(const std::string& key) {
        stored.erase(key);
        vectors.erase(key);
        index.erase(key);
    }

    [[nodiscard]] Keys expected(const NearestKeys::Query& query) const {
        std::vector<Scored> all;
        for (const auto& [key, each] : vectors) {
            if (!key.starts_with(query.prefix) || (query.where && each.second != 0)) continue;
            all.push_back({similarity(each.first, query.vector, index.rule().metric), key});
        }
        std::sort(all.begin(), all.end());
        all.resize(std::min(all.size(), query.k));
        return keys_of(all);
    }

    std::optional<Keys> step(NearestKeys& search, std::size_t work) {
        SearchBudget budget{work};
        const auto read = [&](const std::string& key) {
            ++reads;
            return stored.contains(key) ? stored.at(key) : Bytes();
        };
        const auto found = search.step(read, budget);
        return found ? std::optional(keys_of(*found)) : std::nullopt;
    }

    Keys finish(NearestKeys& search) {
        for (;;) {
            if (auto found = step(search, 20'000)) return *found;
        }
    }

    static Keys keys_of(const std::vector<Scored>& all) {
        Keys keys;
        for (const Scored& each : all) keys.push_back(each.key);
        return keys;
    }

    VectorIndex index;
    std::map<std::string, Bytes> stored;
    std::map<std::string, std::pair<Floats, std::int64_t>> vectors;
    std::size_t reads = 0;
};

struct SearchMesh : group_mesh::Mesh {
    using Mesh::Mesh;

    Result<Written> write(std::size_t index, WriteStep step) {
        return ask<Written>(index, WriteAsk{{std::move(step)}});
    }

    void set(std::size_t index, const std::string& key, const Floats& vector) {
        must(write(index, WriteStep::set(key, memory(vector))));
    }

    void apply(const Value& policy) { must(write(0, policy_replacement(policy))); }

    Result<SearchHits> search(std::size_t index, const Floats& vector, SearchOptions options = {}) {
        return ask<SearchHits>(index, SearchAsk{"m/", value_of_vector(vector), std::move(options)});
    }

    Keys found(std::size_t index, const Floats& vector, SearchOptions options = {}) {
        Keys keys;
        for (const SearchHit& hit : must(search(index, vector, std::move(options))).items) {
            keys.push_back(hit.entry.key);
        }
        return keys;
    }
};

TEST_CASE("search: the SIMD and the portable dot product agree, also at the extremes") {
    Rng rng(1);
    for (const std::size_t size : {32U, 96U, 4096U}) {
        Bytes a(size);
        for (std::uint8_t& each : a) each = static_cast<std::uint8_t>(rng.below(255) - 127);
        const Bytes highest(size, 127);
        const Bytes lowest(size, static_cast<std::uint8_t>(-127));
        CHECK(dot_of_codes(a, a) == portable_dot_of_codes(a, a));
        CHECK(dot_of_codes(a, lowest) == portable_dot_of_codes(a, lowest));
        CHECK(dot_of_codes(highest, lowest) == -127 * 127 * static_cast<int>(size));
        CHECK(dot_of_codes(lowest, lowest) == 127 * 127 * static_cast<int>(size));
    }
}

TEST_CASE("search: a sketch never underestimates a score, at any scale") {
    Rng rng(2);
    const std::vector<double> scales{0, 1e-44, 1e-20, 1, 1000, 3e38};
    for (std::size_t round = 0; round < 3000; ++round) {
        const Sketcher sketcher{1 + rng.below(round % 2 == 0 ? 3 : 70),
                                static_cast<VectorMetric>(round % 3)};
        const Floats a = random_vector(rng, sketcher.dimensions, scales[rng.below(6)]);
        const Floats b =
            round % 5 == 0 ? a : random_vector(rng, sketcher.dimensions, scales[rng.below(6)]);
        const double score = similarity(a, b, sketcher.metric);
        REQUIRE(std::isfinite(score));
        REQUIRE(sketcher.score_bound(sketcher.sketch_of(a).data(), sketcher.sketch_of(b).data()) >=
                score);
    }
}

TEST_CASE("search: a packed vector takes 4 bytes a dimension and reads as the same value") {
    Rng rng(3);
    const Floats vector = random_vector(rng, 384);
    Bytes plain = value_bytes(memory(vector));
    plain.front() = 0x92;  // a list of two, as with a trailer
    plain.push_back(7);
    const Bytes packed = with_packed_vector(plain, "embedding").value_or(Bytes());
    REQUIRE(packed.size() > 4 * 384);
    CHECK(packed.size() < 4 * 384 + 24);
    CHECK(packed.back() == 7);
    CHECK(value_from(packed) == memory(vector));
    CHECK(stored_vector(packed, "embedding") == vector);
    CHECK(stored_vector(plain, "embedding") == vector);
    CHECK(stored_vector(packed, "n").empty());
    CHECK(stored_vector(packed, "other").empty());
    CHECK(stored_vector(value_bytes("text"), "embedding").empty());
    CHECK_FALSE(with_packed_vector(value_bytes(Value::Map{{"v", Value::List{0.1}}}), "v"));
    CHECK_FALSE(value_from(Bytes{0x91, 0x81, 32, 0xc4, 3, 0, 0, 0}));
    CHECK_FALSE(value_from(Bytes{0x91, 0x81, 32, 0xc4, 4, 0, 0, 0xc0, 0x7f}));  // NaN
}

TEST_CASE("search: numbers that spell the marker of large values stay unpacked") {
    const Value reference = BlobRef{{}, 100'000}.value();
    const Bytes& marked = *reference.as<Value::Bytes>();
    Floats vector(4);
    std::memcpy(vector.data(), marked.data(), 16);
    REQUIRE(vector_from(value_of_vector(vector)));
    CHECK_FALSE(with_packed_vector(value_bytes(memory(vector)), "embedding"));
}

TEST_CASE("search: exact search equals a plain scan, with filters, prefixes and ties") {
    const auto metric = GENERATE(VectorMetric::cosine, VectorMetric::dot, VectorMetric::l2);
    Rng rng(4);
    Indexed all({.prefix = "m/", .dimensions = 20, .metric = metric});
    for (std::int64_t i = 0; i < 600; ++i) {
        const std::string key = "m/" + std::to_string(i);
        const Floats vector = random_vector(rng, 20, i % 100 == 0 ? 0 : 1);
        all.put(key, vector, i % 7);
        if (i % 3 == 0) all.put(key + "/twin", vector, i % 7);
        if (i % 5 == 0) all.erase("m/" + std::to_string(i / 2));
    }
    for (std::size_t round = 0; round < 12; ++round) {
        NearestKeys::Query query{round % 4 == 3 ? "m/1" : "m/", random_vector(rng, 20), 1 + round};
        if (round % 3 == 2) query.where = must(Condition::parse(".n == 0"));
        all.reads = 0;
        NearestKeys search(all.index, query);
        CHECK(all.finish(search) == all.expected(query));
        if (!query.where) CHECK(all.reads < 100);
    }
}

TEST_CASE("search: exact search looks beyond its shortlist for ties and for unreadable keys") {
    Rng rng(9);
    Indexed all({.prefix = "m/", .dimensions = 8});
    const NearestKeys::Query query{"m/", random_vector(rng, 8), 5};
    const auto check = [&] {
        NearestKeys search(all.index, query);
        CHECK(all.finish(search) == all.expected(query));
    };
    for (int i = 0; i < 2000; ++i) all.put("m/" + std::to_string(i), random_vector(rng, 8));
    check();
    CHECK(all.reads < 100);
    for (int i = 1000; i > 0; --i) all.put("m/tie/" + std::to_string(i), query.vector);
    check();
    // These keys stay in the index, as expired ones do.
    std::erase_if(all.stored, [](const auto& each) { return each.first.starts_with("m/tie/"); });
    std::erase_if(all.vectors, [](const auto& each) { return each.first.starts_with("m/tie/"); });
    check();
}

TEST_CASE(
    "search: keys that are deleted or changed during a search are not returned as they were") {
    Rng rng(5);
    Indexed all({.prefix = "m/", .dimensions = 8});
    for (int i = 0; i < 200; ++i) all.put("m/" + std::to_string(i), random_vector(rng, 8));
    const NearestKeys::Query query{"m/", random_vector(rng, 8), 5};
    const Keys before = all.expected(query);
    NearestKeys search(all.index, query);
    while (all.reads < 4) REQUIRE_FALSE(all.step(search, 1));
    Floats opposite = query.vector;
    for (float& each : opposite) each = -each;
    all.erase(before[0]);
    all.put("m/new", opposite);  // it takes the free row
    all.put(before[1], opposite);
    CHECK(all.finish(search) == all.expected(query));
}

TEST_CASE("search: the graph finds new keys at once, and gives way to a scan if it has too few") {
    Rng rng(6);
    Indexed all({.prefix = "m/", .dimensions = 8, .approximate = true, .ef = 30});
    for (std::size_t i = 0; i < VectorIndex::graph_rows_min + 10; ++i) {
        all.put("m/" + std::to_string(i), random_vector(rng, 8));
    }
    while (!all.index.unlinked().empty()) all.index.link_next();
    std::size_t recalled = 0;
    NearestKeys::Query query{"m/", {}, 10};
    for (int round = 0; round < 20; ++round) {
        query.vector = random_vector(rng, 8);
        const std::string key = "m/" + std::to_string(round);
        all.put(key, query.vector);
        if (round % 2 == 0) all.index.link_next();
        NearestKeys search(all.index, query);
        const Keys found = all.finish(search);
        CHECK_FALSE(search.is_exact());
        CHECK(found.at(0) == key);
        for (const std::string& each : all.expected(query)) {
            recalled += static_cast<std::size_t>(std::ranges::count(found, each));
        }
    }
    CHECK(recalled >= 190);
    while (!all.index.unlinked().empty()) all.index.link_next();
    for (const std::string& key : all.expected({"m/", query.vector, 60})) all.erase(key);
    NearestKeys search(all.index, query);
    CHECK(all.finish(search) == all.expected(query));
    CHECK(search.is_exact());
}

TEST_CASE("search: many equal vectors do not hide the others in the graph") {
    Rng rng(7);
    Indexed all(
        {.prefix = "m/", .dimensions = 16, .metric = VectorMetric::l2, .approximate = true});
    for (int i = 0; i < 1200; ++i) {
        all.put("m/" + std::to_string(1000 + i), i < 600 ? Floats(16) : random_vector(rng, 16));
    }
    while (!all.index.unlinked().empty()) all.index.link_next();
    int found = 0;
    for (int i = 0; i < 100; ++i) {
        const std::string key = "m/" + std::to_string(1600 + i);
        NearestKeys search(all.index, {"m/", all.vectors.at(key).first, 1});
        found += all.finish(search) == Keys{key} ? 1 : 0;
    }
    CHECK(found >= 98);
    const NearestKeys::Query zero{"m/", Floats(16), 10};
    NearestKeys search(all.index, zero);
    CHECK(all.finish(search) == all.expected(zero));
}

TEST_CASE("search: vectors that are too similar for their sketches are searched exactly") {
    Rng rng(8);
    const VectorMetric metric = GENERATE(VectorMetric::l2, VectorMetric::cosine);
    Indexed all({.prefix = "m/", .dimensions = 24, .metric = metric, .approximate = true});
    for (int i = 0; i < 1200; ++i) {
        Floats far = random_vector(rng, 24);
        for (float& each : far) each += 100;
        all.put("m/" + std::to_string(i), far);
    }
    while (!all.index.unlinked().empty()) all.index.link_next();
    for (int i = 0; i < 5; ++i) {
        const NearestKeys::Query query{"m/", all.vectors.at("m/" + std::to_string(i)).first, 10};
        NearestKeys search(all.index, query);
        CHECK(all.finish(search) == all.expected(query));
        CHECK(search.is_exact());
    }
}

TEST_CASE("search: the policy names what is wrong with a vector rule") {
    const auto fault = [](Value::Map rule) {
        return refusal(Policy::parse(policy_of(std::move(rule))));
    };
    CHECK_THAT(fault({}), Contains("records.m/.vector.dimensions: this field is required"));
    CHECK_THAT(fault({{"dimensions", 4097}}), Contains("1 to 4,096"));
    CHECK_THAT(fault({{"dimension", 3}}), Contains("did you mean dimensions?"));
    CHECK_THAT(fault({{"dimensions", 3}, {"metric", "taxi"}}), Contains("vector.metric"));
    CHECK_THAT(fault({{"dimensions", 3}, {"ef", 9}}), Contains("has no effect"));
    CHECK(Policy::parse(policy_of({{"dimensions", 3}, {"metric", "L2"}})));
    CHECK(policy_warnings(policy_of({{"dimensions", 3}, {"field", ".v"}})).at(0).blocks_apply);
    const Value::Map rules{{"m/", Value::Map{{"vector", Value::Map{{"dimensions", 3}}}}},
                           {"m/x/", Value::Map{{"ttl", "1m"}}}};
    const Value nested = Value::Map{{"records", rules}};
    CHECK_THAT(policy_warnings(nested).at(0).message, Contains("leaves out"));
    CHECK(must(Policy::parse(nested)).ttl_of("m/x/1") == Duration(1min));
}

TEST_CASE("search: writes are validated, rounded, packed, and found at every node") {
    const bool strict = GENERATE(false, true);
    SearchMesh mesh(3);
    CHECK_THAT(refusal(mesh.search(0, {1, 0})), Contains("vector_index_missing"));
    mesh.apply(policy_of({{"dimensions", 2}}, strict));
    const auto set = [&](const Value& vector) {
        return mesh.write(0, WriteStep::set("m/a", Value::Map{{"embedding", vector}}));
    };
    CHECK_THAT(refusal(set(Value::List{1})), Contains("vector_malformed") && Contains("1 dim"));
    CHECK_THAT(refusal(set(Value::List{1, std::nan("")})),
               Contains("element 1 of the vector is NaN"));
    CHECK_THAT(refusal(set(Value::List{1e39, 1})), Contains("too large for float32"));
    CHECK_THAT(refusal(set("text")), Contains("not a list"));
    const Value::Map large{{"embedding", Value::List{1, 0}}, {"text", std::string(70'000, 'x')}};
    CHECK_THAT(refusal(mesh.write(0, WriteStep::set("m/a", large))), Contains("value_too_long"));
    must(set(Value::List{1, 0.1}));
    must(mesh.write(0, WriteStep::patch("m/a", Value::Map{{"n", 0}})));
    must(mesh.write(1, WriteStep::set("m/plain", "no vector")));
    mesh.set(1, "m/b", {0, 1});
    mesh.run(200ms);
    for (std::size_t node = 0; node < 3; ++node) {
        const SearchHits hits = must(mesh.search(node, {1, 0}, {.with_vectors = true}));
        REQUIRE(hits.items.size() == 2);
        CHECK(hits.items[0].entry.value() == memory({1, 0.1F}));
        CHECK(hits.items[0].score == similarity(Floats{1, 0}, Floats{1, 0.1F}));
    }
    CHECK(must(mesh.search(0, {1, 0})).items.at(0).entry.value() == Value(Value::Map{{"n", 0}}));
    const Bytes numbers{0, 0, 0x80, 0x3f, 0xcd, 0xcc, 0xcc, 0x3d};
    bool is_packed = false;
    mesh.shelf(2).scan(Table::values, [&](ByteView, ByteView row) {
        is_packed = is_packed || std::search(row.begin(), row.end(), numbers.begin(),
                                             numbers.end()) != row.end();
    });
    CHECK(is_packed);
    CHECK_THAT(refusal(mesh.search(0, {1})), Contains("vector_malformed: the query"));
    CHECK_THAT(refusal(mesh.search(0, {1, 0}, {.k = 0})), Contains("k is 0"));
    CHECK_THAT(refusal(mesh.search(0, {1, 0}, {.where = "n"})), Contains("condition_malformed"));
    must(mesh.write(0, WriteStep::patch("m/a", Value::Map{{"embedding", nullptr}})));
    CHECK(mesh.found(0, {1, 0}) == Keys{"m/b"});
}

TEST_CASE("search: a partitioned node finds its own writes, and no deleted or expired key") {
    SearchMesh mesh(3);
    mesh.apply(policy_of({{"dimensions", 2}}));
    mesh.set(0, "m/a", {1, 0});
    must(mesh.write(0, WriteStep::set("m/brief", memory({1, 1})).with_ttl(1s)));
    mesh.run(100ms);
    mesh.drops = [](std::size_t from, std::size_t to, Kind) { return from == 2 || to == 2; };
    mesh.set(2, "m/c", {0, 1});
    CHECK(mesh.found(2, {1, 0}) == Keys{"m/a", "m/brief", "m/c"});
    must(mesh.write(2, WriteStep::del("m/a")));
    mesh.run(1s);
    CHECK(mesh.found(2, {1, 0}) == Keys{"m/c"});
    CHECK(mesh.found(0, {1, 0}) == Keys{"m/a"});
    mesh.drops = {};
    mesh.run(5s);
    for (std::size_t node = 0; node < 3; ++node) CHECK(mesh.found(node, {1, 0}) == Keys{"m/c"});
}

TEST_CASE("search: when one of two concurrent values expires, the other one is found") {
    SearchMesh mesh(3);
    mesh.apply(policy_of({{"dimensions", 2}}));
    mesh.set(0, "m/other", {1, 1});
    const CallId lasting = mesh.call(0, WriteAsk{{WriteStep::set("m/a", memory({1, 0}))}});
    mesh.clock_leads[1] = 10ms;
    must(mesh.write(1, WriteStep::set("m/a", memory({0, 1})).with_ttl(1s)));
    must(mesh.answer<Written>(lasting));
    mesh.run(100ms);
    CHECK(mesh.found(2, {1, 0}, {.k = 1}) == Keys{"m/other"});
    mesh.kill(1);  // it would remove its value
    mesh.run(1s);
    CHECK(mesh.found(2, {1, 0}, {.k = 1}) == Keys{"m/a"});
}

TEST_CASE("search: existing keys are indexed in steps after a new rule and after a restart") {
    SearchMesh mesh(1);
    const auto write_all = [&](int first,
                               const std::function<WriteStep(const std::string&, int)>& step) {
        for (; first < 1500; first += 100) {
            WriteAsk ask;
            for (int i = first; i < first + 100; ++i)
                ask.steps.push_back(step("m/" + std::to_string(i), i));
            must(mesh.ask<Written>(0, ask));
        }
    };
    write_all(0, [](const std::string& key, int i) {
        return WriteStep::set(key, memory({static_cast<float>(i), 0}, i));
    });
    mesh.set(0, "m/wrong", {1, 2, 3});
    mesh.apply(policy_of({{"dimensions", 2}, {"metric", "l2"}}));
    CHECK(mesh.found(0, {999.2F, 0}, {.k = 2}) == Keys{"m/999", "m/1000"});

    const CallId filtered =
        mesh.call(0, SearchAsk{"m/", Value::List{0, 0}, {.where = ".n == 1499"}});
    CHECK(mesh.found(0, {5, 0}, {.k = 1}) == Keys{"m/5"});
    CHECK(mesh.answers(filtered).empty());  // it reads every value, in several ticks

    std::vector<CallId> slow(8);
    for (CallId& each : slow)
        each = mesh.call(0, SearchAsk{"m/", Value::List{0, 0}, {.where = ".n == -1"}});
    must(mesh.ask<SearchHits>(0, SearchAsk{"m/777", Value::List{0, 0}, {}}));
    for (const CallId each : slow) CHECK(mesh.answers(each).empty());
    CHECK(must(mesh.answer<SearchHits>(filtered)).items.at(0).score == -1499);

    mesh.kill(0);
    mesh.start(0);
    CHECK(mesh.found(0, {999.2F, 0}, {.k = 2}) == Keys{"m/999", "m/1000"});
    REQUIRE(mesh.is_ready_soon(0));
    mesh.apply(policy_of({{"dimensions", 2}, {"metric", "dot"}}));
    CHECK(mesh.found(0, {1, 0}, {.k = 1}) == Keys{"m/1499"});
    write_all(100, [](const std::string& key, int) { return WriteStep::del(key); });
    CHECK(mesh.found(0, {1, 0}, {.k = 1}) == Keys{"m/99"});  // from a new, smaller index
    mesh.apply(Value::Map{});
    CHECK_THAT(refusal(mesh.search(0, {1, 0})), Contains("vector_index_missing"));
}

}  // namespace
}  // namespace starling::node::search_test
