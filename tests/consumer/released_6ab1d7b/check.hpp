// Shared by the parts of this program. Not thread safe.
#pragma once

#include <starling/starling.hpp>

#include <chrono>
#include <cstdlib>
#include <iostream>
#include <string>
#include <string_view>

namespace second_release {

using namespace std::chrono_literals;

inline constexpr auto patience = 30s;

inline void check(bool holds, std::string_view expectation) {
    if (holds) return;
    std::cerr << "failed: " << expectation << '\n';
    std::exit(1);
}

template <class T>
T must(starling::Result<T> result) {
    if (!result) check(false, result.error().name + ": " + result.error().message);
    if constexpr (!std::is_void_v<T>) return *std::move(result);
}

template <class T>
T must(starling::Pending<T> pending) {
    return must(pending.wait(patience));
}

template <class Done>
void poll_until(starling::Node& node, const Done& done, std::string_view expectation) {
    const auto deadline = std::chrono::steady_clock::now() + patience;
    while (!done() && std::chrono::steady_clock::now() < deadline) node.poll(10ms);
    check(done(), expectation);
}

void use_records();
void use_events(starling::Node& node);
void use_groups(starling::Node& node);
void use_mail(starling::Node& node);

}  // namespace second_release
