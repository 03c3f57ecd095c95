// Three nodes that have a policy.
#pragma once

#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <string>
#include <utility>

namespace starling::node {

struct RuledMesh : Village {
    explicit RuledMesh(const Value& policy) : Village(3) {
        REQUIRE(run_until([&] { return node(0).ready() && node(1).ready() && node(2).ready(); }));
        REQUIRE(write(0, "eva", policy_replacement(policy)));
    }

    Result<Written> write(std::size_t node, const std::string& agent, WriteStep step,
                          const std::string& reason = {}) {
        WriteAsk ask;
        ask.options.agent = agent;
        ask.options.reason = reason;
        ask.steps.push_back(std::move(step));
        return this->ask<Written>(node, ask);
    }

    Entry entry(std::size_t node, const std::string& key) {
        run(std::chrono::milliseconds{10});
        const auto page = ask<EntryPage>(node, GetAsk{key, std::nullopt});
        REQUIRE(page);
        return page->entries.empty() ? Entry{} : page->entries.front();
    }
};

}  // namespace starling::node
