// Random secrets that each stand for a viewer of the console: the one-time codes of its links, and
// the sessions of a gateway to a remote mesh.
//
// Invariants:
//   I1  A secret is looked up by its hash, and is not kept.
//   I2  A secret is valid for 12 hours. Only the newest 1,024 are remembered.
//
// Not thread safe.
#pragma once

#include "base/hash.hpp"
#include <starling/error.hpp>
#include <starling/token.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

namespace starling::cli {

inline constexpr std::chrono::hours console_lifetime{12};

struct ConsoleViewer {
    std::string agent;
    bool read_only = false;

    [[nodiscard]] TokenSpec token_spec() const;

    // The response to a login. `expires_at` is a timestamp.
    [[nodiscard]] Value::Map login_document(const std::string& token, Value expires_at) const;
};

class ConsoleSecrets {
public:
    [[nodiscard]] std::string add(ConsoleViewer viewer);
    [[nodiscard]] std::optional<ConsoleViewer> find(std::string_view secret) const;
    void remove(std::string_view secret);

private:
    struct Issued {
        Hash256 hash;
        ConsoleViewer viewer;
        std::chrono::nanoseconds until{};  // since boot
    };

    std::deque<Issued> issued_;
};

// token_refused, for a code that find() does not know.
[[nodiscard]] Error console_code_refusal();

}  // namespace starling::cli
