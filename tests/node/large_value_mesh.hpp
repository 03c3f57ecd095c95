// Simulated nodes that write, read and lose values above 64 KiB.
#pragma once

#include "node/calls/policy.hpp"
#include "node/calls/work.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/group_mesh.hpp"

#include <catch2/catch.hpp>

namespace starling::node::large_values_test {

using namespace std::chrono_literals;

// A value of three pieces, no two of which are equal.
inline Value large(char letter, std::size_t bytes = 300'000) {
    std::string text(bytes, letter);
    for (std::size_t i = 0; i < bytes; i += 1000) text[i] = static_cast<char>('a' + i / 1000 % 23);
    return text;
}

template <class T>
T must(Result<T> result) {
    INFO((result ? std::string() : result.error().name + ": " + result.error().message));
    REQUIRE(result);
    return std::move(*result);
}

template <class T>
Error refusal(const Result<T>& result) {
    REQUIRE_FALSE(result);
    return result.error();
}

struct LargeMesh : group_mesh::Mesh {
    explicit LargeMesh(std::size_t count) : Mesh(count) {
        reads_slowly = true;  // as a driver, which ends every turn with a tick
    }

    Result<Written> write(std::size_t index, WriteStep step, WriteOptions options = {}) {
        return ask<Written>(index, WriteAsk{{std::move(step)}, std::move(options)});
    }

    Result<EntryPage> get(std::size_t index, const std::string& key) {
        return ask<EntryPage>(index, GetAsk{key, {}});
    }

    bool shows(std::size_t index, const std::string& key, const Value& value) {
        const EntryPage page = must(get(index, key));
        return !page.entries.empty() && page.entries.front().value() == value;
    }

    std::size_t rows(std::size_t index, Table table) {
        std::size_t count = 0;
        shelf(index).scan(table, [&](ByteView, ByteView) { ++count; });
        return count;
    }

    std::size_t pieces(std::size_t index) { return rows(index, Table::blob_pieces); }

    void restart(std::size_t index) {
        kill(index);
        start(index);
        REQUIRE(is_ready_soon(index));
    }

    void apply(const Value& policy) { must(write(0, policy_replacement(policy))); }

    CallId serve(std::size_t index) {
        return call(index, TaskServeAsk{ServeOptions{.skills = {"read"}}});
    }

    static TaskOfferAsk offer_of(const Value& payload, const std::string& key = "job") {
        return {{.skill = "read", .payload = payload, .key = key, .attempts = 1}};
    }

    // Only `writer` and the node that took the second copy get the value; later pieces are lost.
    // Returns the remaining node, which has the reference alone.
    std::size_t strand(std::size_t writer, const WriteStep& step) {
        starved = {0, 1, 2};
        const CallId writing = call(writer, WriteAsk{{step}});
        run(100ms);
        const std::size_t keeper =
            pieces((writer + 1) % 3) > 0 ? (writer + 1) % 3 : (writer + 2) % 3;
        lost = {Kind::blob_piece};
        starved.clear();
        run(3s);
        must(answer<Written>(writing));
        return 3 - writer - keeper;
    }
};

}  // namespace starling::node::large_values_test
