// The expiry that a lock's event stream sends.
#include "server/routes/deciding/lock_stream.hpp"

#include <catch2/catch.hpp>

#include <chrono>

namespace starling::cli::lock_stream_test {
namespace {

using namespace std::chrono_literals;

TEST_CASE("a pause between decoding a grant and sending it does not lengthen the lock",
          "[server][locks]") {
    const auto read = [](std::span<const std::uint8_t>, std::chrono::nanoseconds now) {
        Lease lease;
        lease.remaining = 10s - now;
        return Result<Lease>(lease);
    };
    calls::Stream<Lease> stream{{}, read};
    const LockExpiry expiry(stream);
    for (const auto now : {7s, 9s}) {
        CHECK(expiry.until_boot_ms(stream.read({}, now)->remaining) == Value(10'000));
    }
}

}  // namespace
}  // namespace starling::cli::lock_stream_test
