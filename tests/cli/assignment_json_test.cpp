#include "base/rng.hpp"
#include "server/documents/documents.hpp"

#include <catch2/catch.hpp>

#include <array>
#include <string>

namespace starling::cli::assignment_json_test {
namespace {

std::string some_text(Rng& rng) {
    constexpr std::array texts{"", "pay", "a \"quoted\"\n name", "caf\xc3\xa9", "\xff broken"};
    return texts.at(rng.below(texts.size()));
}

// Every field gets its default value in some cases, and another one in others.
template <class T>
void fill(Rng& rng, std::string_view name, T& field) {  // NOLINT(misc-no-recursion)
    if constexpr (IsOptional<T>::value) {
        if (rng.below(4) != 0) fill(rng, name, field.emplace());
    } else if constexpr (IsVector<T>::value) {
        field.resize(rng.below(4));
        for (auto& each : field) fill(rng, name, each);
    } else if constexpr (std::same_as<T, std::string>) {
        field = name != "owned" ? some_text(rng) : rng.below(2) == 0 ? "" : "lock";
    } else if constexpr (std::same_as<T, Value>) {
        if (rng.below(2) == 0) field = Value::Map{{"kind", "lock"}, {some_text(rng), 0.5}};
    } else if constexpr (std::same_as<T, Duration>) {
        field = std::chrono::microseconds{600 * rng.below(3)};
    } else if constexpr (Closed<T>) {
        field = static_cast<T>(rng.below(static_cast<std::uint64_t>(last_of(T{})) + 1));
    } else if constexpr (std::is_arithmetic_v<T>) {
        field = static_cast<T>(rng.below(2));
    } else {
        each_field(field, [&](std::string_view inner, auto& each) { fill(rng, inner, each); });
    }
}

TEST_CASE("the JSON of an assignment has the members of its document", "[cli][documents]") {
    for (std::uint64_t seed = 0; seed < 200; ++seed) {
        Rng rng(seed, 0);
        Assignment task;
        fill(rng, {}, task);
        const auto printed = Value::from_json(assignment_json(task));
        INFO("seed " << seed);
        REQUIRE(printed.has_value());
        CHECK(printed->json() == Value(document_of(task)).json());
    }
}

}  // namespace
}  // namespace starling::cli::assignment_json_test
