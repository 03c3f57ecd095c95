// Shared by the files that name the calls of the library, so that the linker needs all of them.
#pragma once

#include <starling/starling.hpp>

#include <chrono>

namespace consumer {

using namespace std::chrono_literals;

template <class T>
void use(starling::Pending<T> pending) {
    if (pending.ready()) static_cast<void>(pending.wait());
    pending.then([](const starling::Result<T>&) {});
}

}  // namespace consumer
