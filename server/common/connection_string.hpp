// The connection string of a client on another machine.
//
//     starling://TOKEN@HOST:PORT,HOST:PORT?pin=PIN,PIN&term=10
//
// An address of a reverse proxy may end with a path prefix: HOST:PORT/PATH.
//
// A pin is the SHA-256 digest of a certificate's public key, in base64url without padding. Any pin
// is valid for any address. Without pins, the client verifies certificates as a browser does.
//
// No error contains any part of the string, because a malformed one may have the token anywhere.
// Pure functions, thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace starling::cli {

inline constexpr std::string_view url_scheme = "starling://";
inline constexpr std::chrono::seconds session_term_default{10};
inline constexpr std::chrono::seconds session_term_min{1};
inline constexpr std::chrono::seconds session_term_max{120};

// With this among its pins, a client also accepts what it would accept without pins, so the string
// survives a renewal with a new key. It has the form of a pin.
inline constexpr std::string_view authority_pin = "or-any-certificate-from-a-trusted-authority";

struct ConnectionString {
    std::string token{};
    std::vector<std::string> addresses{};
    std::vector<std::string> pins{};
    std::chrono::seconds term = session_term_default;

    // Error: bad_address.
    [[nodiscard]] static Result<ConnectionString> parse(std::string_view text);

    // Adds the addresses and pins of a response to GET /v1/endpoints, without duplicates.
    void add(const Value& endpoints);

    [[nodiscard]] std::string text() const;
};

// The string for a token and a response to GET /v1/endpoints. Empty if no node has --api.
[[nodiscard]] std::string connection_string(std::string_view token, const Value& endpoints);

// Replaces the token of each connection string in a message.
[[nodiscard]] std::string without_tokens(std::string_view message);

struct HostAndPort {
    std::string host;  // without brackets
    std::uint16_t port = 0;
};

// Nothing unless the text is NAME:PORT, IPV4:PORT or [IPV6]:PORT.
[[nodiscard]] std::optional<HostAndPort> host_and_port(std::string_view address);

struct PrefixedAddress {
    std::string server;  // HOST:PORT
    std::string prefix;  // empty, or /PATH without a slash at its end
};

[[nodiscard]] PrefixedAddress split_prefix(std::string_view address);

[[nodiscard]] std::string pin_of_digest(std::span<const std::uint8_t> digest);

// The pin as curl's --pinnedpubkey takes it.
[[nodiscard]] std::string curl_pin(std::string pin);

}  // namespace starling::cli
