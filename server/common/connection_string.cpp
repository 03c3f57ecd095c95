#include "server/common/connection_string.hpp"

#include "base/base64.hpp"
#include "base/characters.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"

#include <algorithm>
#include <cctype>

namespace starling::cli {
namespace {

constexpr std::size_t pin_characters = 43;

bool has_only_alphanumerics_and(std::string_view text, std::string_view others) {
    return !text.empty() && std::ranges::all_of(text, [others](char each) {
        return std::isalnum(static_cast<unsigned char>(each)) != 0 ||
               others.find(each) != std::string_view::npos;
    });
}

bool is_pin(std::string_view text) {
    return text.size() == pin_characters && has_only_alphanumerics_and(text, "-_");
}

auto bad_connection_string(const std::string& why) {
    return failure(ErrorCode::invalid, "bad_address", "invalid connection string: " + why,
                   "copy the whole string that starling token create printed, in single quotes");
}

void add_once(std::vector<std::string>& list, const std::string& item) {
    if (std::ranges::find(list, item) == list.end()) list.push_back(item);
}

std::string with_commas(const std::vector<std::string>& items) {
    std::string text;
    for (const std::string& item : items) text += (text.empty() ? "" : ",") + item;
    return text;
}

Result<void> read_url_parameter(std::string_view parameter, ConnectionString& url) {
    if (parameter.starts_with("pin=")) {
        const auto pins = split(parameter.substr(4), ',');
        if (pins.empty() || !std::ranges::all_of(pins, is_pin)) {
            return bad_connection_string("a pin must have 43 letters, digits, - or _");
        }
        for (const std::string& pin : pins) add_once(url.pins, pin);
        return {};
    }
    if (!parameter.starts_with("term=")) {
        return bad_connection_string("it has a parameter other than pin and term");
    }
    const std::uint64_t seconds = parse_number(parameter.substr(5)).value_or(0);
    if (seconds == 0 || seconds > static_cast<std::uint64_t>(session_term_max.count())) {
        return bad_connection_string("term must be 1 to 120 seconds");
    }
    url.term = std::chrono::seconds(seconds);
    return {};
}

}  // namespace

Result<ConnectionString> ConnectionString::parse(std::string_view text) {
    const auto trimmed = trimmed_text(text);
    if (!trimmed) {
        auto refused = bad_connection_string(trimmed.error().message);
        refused.value().hint = trimmed.error().hint;
        return refused;
    }
    text = *trimmed;
    if (!text.starts_with(url_scheme)) {
        return bad_connection_string("it does not begin with starling://");
    }
    text.remove_prefix(url_scheme.size());
    const std::size_t token_end = text.find('@');
    ConnectionString url{.token = std::string(text.substr(0, token_end))};
    if (token_end == std::string_view::npos || !has_only_alphanumerics_and(url.token, "-_.~")) {
        return bad_connection_string("expected a token and @ after starling://");
    }
    text.remove_prefix(token_end + 1);
    const std::size_t query = std::min(text.find('?'), text.size());
    for (const std::string& address : split(text.substr(0, query), ',')) {
        const auto [server, prefix] = split_prefix(address);
        if (!prefix.empty() && !has_only_alphanumerics_and(prefix, "/-_.~")) {
            return bad_connection_string("a path may have only letters, digits and / - _ . ~");
        }
        const auto parts = host_and_port(server);
        if (!parts || parts->port == 0) return bad_connection_string("an address is not HOST:PORT");
        add_once(url.addresses, server + prefix);
    }
    if (url.addresses.empty()) return bad_connection_string("an address is not HOST:PORT");
    for (const std::string& parameter : split(text.substr(std::min(query + 1, text.size())), '&')) {
        const auto read = read_url_parameter(parameter, url);
        if (!read) return tl::unexpected(read.error());
    }
    return url;
}

void ConnectionString::add(const Value& endpoints) {
    const auto has_prefix = [](const auto& each) { return !split_prefix(each).prefix.empty(); };
    if (std::ranges::any_of(addresses, has_prefix)) return;  // they would bypass the proxy
    for (const Value& item : list_at(endpoints, "items")) {
        const std::string address = text_at(item, "address");
        const std::string pin = text_at(item, "pin");
        if (!host_and_port(address) || !is_pin(pin)) continue;
        add_once(addresses, address);
        add_once(pins, pin);
    }
}

std::string ConnectionString::text() const {
    std::string text = std::string(url_scheme) + token + "@" + with_commas(addresses);
    if (!pins.empty()) text += "?pin=" + with_commas(pins);
    if (term == session_term_default) return text;
    return text + (pins.empty() ? "?term=" : "&term=") + std::to_string(term.count());
}

std::string connection_string(std::string_view token, const Value& endpoints) {
    ConnectionString url{.token = std::string(token)};
    url.add(endpoints);
    if (at(endpoints, "from_authority") == Value(true)) url.pins.emplace_back(authority_pin);
    return url.addresses.empty() ? std::string() : url.text();
}

// A token is longer than any placeholder, and has no colon, which every address has.
std::string without_tokens(std::string_view message) {
    constexpr std::size_t placeholder_max = 8;
    std::string text(message);
    for (std::size_t at = text.find(url_scheme); at != std::string::npos;
         at = text.find(url_scheme, at)) {
        at += url_scheme.size();
        const std::size_t end = std::min(text.find_first_of("@: \"'\\\n", at), text.size());
        if (end - at > placeholder_max && text[end] != ':') text.replace(at, end - at, "***");
    }
    return text;
}

std::optional<HostAndPort> host_and_port(std::string_view address) {
    const std::size_t colon = address.rfind(':');
    if (colon == std::string_view::npos) return std::nullopt;
    const auto port = parse_number(address.substr(colon + 1));
    std::string_view host = address.substr(0, colon);
    const bool has_brackets = host.starts_with('[') && host.ends_with(']');
    if (has_brackets) host = host.substr(1, host.size() - 2);
    if (!port || *port > UINT16_MAX) return std::nullopt;
    if (!has_only_alphanumerics_and(host, has_brackets ? ":." : "-_.")) return std::nullopt;
    return HostAndPort{std::string(host), static_cast<std::uint16_t>(*port)};
}

PrefixedAddress split_prefix(std::string_view address) {
    address = address.substr(0, address.find_last_not_of('/') + 1);
    const std::size_t slash = std::min(address.find('/'), address.size());
    return {std::string(address.substr(0, slash)), std::string(address.substr(slash))};
}

std::string pin_of_digest(std::span<const std::uint8_t> digest) {
    std::string pin = base64_text(digest).substr(0, pin_characters);
    std::ranges::replace(pin, '+', '-');
    std::ranges::replace(pin, '/', '_');
    return pin;
}

std::string curl_pin(std::string pin) {
    std::ranges::replace(pin, '-', '+');
    std::ranges::replace(pin, '_', '/');
    return "sha256//" + pin + "=";
}

}  // namespace starling::cli
