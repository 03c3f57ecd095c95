#include "base/schema/formats.hpp"

#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <string>

namespace starling::schemas {
namespace {

// Never destroyed, because a node's thread may still validate while the process exits.
const RE2& lasting_re2(std::string_view syntax) {
    return *new RE2(std::string(syntax));
}

bool is_whole_match(std::string_view text, const RE2& syntax) {
    return RE2::FullMatch({text.data(), text.size()}, syntax);
}

int two_digits(std::string_view text, std::size_t at) {
    return (text[at] - '0') * 10 + (text[at + 1] - '0');
}

// RFC 3339, full-date.
bool is_date(std::string_view text) {
    static const RE2& syntax = lasting_re2(R"(\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01]))");
    if (!is_whole_match(text, syntax)) return false;
    const int year = two_digits(text, 0) * 100 + two_digits(text, 2);
    const bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    const std::array days{31, is_leap ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    return two_digits(text, 8) <= days.at(static_cast<std::size_t>(two_digits(text, 5) - 1));
}

// RFC 3339, full-time. A leap second ends the last minute of a day in UTC.
bool is_time(std::string_view text) {
    static const RE2& syntax = lasting_re2(R"((?:[01]\d|2[0-3]):[0-5]\d:(?:[0-5]\d|60)(?:\.\d+)?)"
                                           R"((?:[Zz]|[+-](?:[01]\d|2[0-3]):[0-5]\d))");
    if (!is_whole_match(text, syntax)) return false;
    if (two_digits(text, 6) < 60) return true;
    constexpr int day = 24 * 60;
    int minute = two_digits(text, 0) * 60 + two_digits(text, 3);
    if (text.back() != 'Z' && text.back() != 'z') {
        const std::string_view zone = text.substr(text.size() - 6);
        minute += (zone[0] == '+' ? -1 : 1) * (two_digits(zone, 1) * 60 + two_digits(zone, 4));
    }
    return (minute + day) % day == day - 1;
}

bool is_date_time(std::string_view text) {
    return text.size() > 11 && (text[10] == 'T' || text[10] == 't') &&
           is_date(text.substr(0, 10)) && is_time(text.substr(11));
}

// RFC 3339, appendix A.
bool is_duration(std::string_view text) {
    static const RE2& syntax = lasting_re2([] {
        const std::string time = R"(T(?:\d+H(?:\d+M(?:\d+S)?)?|\d+M(?:\d+S)?|\d+S))";
        return R"(P(?:(?:\d+Y(?:\d+M(?:\d+D)?)?|\d+M(?:\d+D)?|\d+D)(?:)" + time + ")?|" + time +
               R"(|\d+W))";
    }());
    return is_whole_match(text, syntax);
}

std::string ipv4_syntax() {
    const std::string octet = R"((?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d))";
    return "(?:" + octet + "\\.){3}" + octet;
}

// RFC 3986, IPv6address.
std::string ipv6_syntax() {
    const std::string group = "[[:xdigit:]]{1,4}";
    const std::string last_two = "(?:" + group + ':' + group + '|' + ipv4_syntax() + ')';
    const auto groups = [&](const std::string& count) {
        return "(?:" + group + ":){" + count + '}';
    };
    std::string all = "(?:" + groups("6") + last_two + "|::" + groups("5") + last_two;
    for (int before = 0; before <= 6; ++before) {
        all += "|(?:" + groups("0," + std::to_string(before)) + group + ")?::";
        if (before <= 4) all += groups(std::to_string(4 - before)) + last_two;
        if (before == 5) all += group;
    }
    return all + ')';
}

bool is_ipv4(std::string_view text) {
    static const RE2& syntax = lasting_re2(ipv4_syntax());
    return is_whole_match(text, syntax);
}

bool is_ipv6(std::string_view text) {
    static const RE2& syntax = lasting_re2(ipv6_syntax());
    return is_whole_match(text, syntax);
}

bool is_ip(std::string_view text) {
    return is_ipv4(text) || is_ipv6(text);
}

bool is_ipv4_prefix(std::string_view text) {
    static const RE2& syntax = lasting_re2(ipv4_syntax() + R"((?:/(?:3[0-2]|[12]?\d))?)");
    return is_whole_match(text, syntax);
}

bool is_ipv6_prefix(std::string_view text) {
    static const RE2& syntax = lasting_re2(ipv6_syntax() + R"((?:/(?:12[0-8]|1[01]\d|[1-9]?\d))?)");
    return is_whole_match(text, syntax);
}

bool is_ip_prefix(std::string_view text) {
    return is_ipv4_prefix(text) || is_ipv6_prefix(text);
}

// RFC 1123. The Punycode in a label is not decoded.
bool is_hostname(std::string_view text) {
    static const RE2& syntax =
        lasting_re2(R"([[:alnum:]](?:[[:alnum:]-]{0,61}[[:alnum:]])?)"
                    R"((?:\.[[:alnum:]](?:[[:alnum:]-]{0,61}[[:alnum:]])?)*)");
    return text.size() <= 253 && is_whole_match(text, syntax);
}

// RFC 5321, Mailbox.
bool is_email(std::string_view text) {
    static const RE2& local = lasting_re2(R"([\w!#$%&'*+/=?^`{|}~-]+(?:\.[\w!#$%&'*+/=?^`{|}~-]+)*)"
                                          R"(|"(?:[ !#-\[\]-~]|\\[ -~])*")");
    const std::size_t at = text.rfind('@');
    if (at == std::string_view::npos || !is_whole_match(text.substr(0, at), local)) return false;
    const std::string_view domain = text.substr(at + 1);
    if (!domain.starts_with('[') || !domain.ends_with(']')) return is_hostname(domain);
    const std::string_view address = domain.substr(1, domain.size() - 2);
    return address.starts_with("IPv6:") ? is_ipv6(address.substr(5)) : is_ipv4(address);
}

// RFC 3986: URI, or relative-ref, whose first segment has no colon.
std::string uri_syntax(bool is_relative) {
    const auto one_of = [](const std::string& more) {
        return R"((?:[\w.~!$&'()*+,;=)" + more + "-]|%[[:xdigit:]]{2})";
    };
    const std::string host = "(?:\\[(?:" + ipv6_syntax() +
                             R"(|[vV][[:xdigit:]]+\.[\w.~!$&'()*+,;=:-]+)\]|)" + one_of("") + "*)";
    const std::string segments = "(?:/" + one_of(":@") + "*)*";
    return std::string(is_relative ? "" : "[[:alpha:]][[:alnum:]+.-]*:") +
           "(?://(?:" + one_of(":") + "*@)?" + host + "(?::\\d*)?" + segments +
           "|/(?:" + one_of(":@") + '+' + segments + ")?|" + one_of(is_relative ? "@" : ":@") +
           '+' + segments + ")?(?:\\?" + one_of(":@/?") + "*)?(?:#" + one_of(":@/?") + "*)?";
}

bool is_uri(std::string_view text) {
    static const RE2& syntax = lasting_re2(uri_syntax(false));
    return is_whole_match(text, syntax);
}

bool is_uri_reference(std::string_view text) {
    static const RE2& syntax = lasting_re2(uri_syntax(true));
    return is_whole_match(text, syntax) || is_uri(text);
}

bool is_uuid(std::string_view text) {
    static const RE2& syntax =
        lasting_re2("[[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}");
    return is_whole_match(text, syntax);
}

template <char Version>
bool is_uuid_of(std::string_view text) {
    return is_uuid(text) && text[14] == Version &&
           std::string_view("89abAB").find(text[19]) != std::string_view::npos;
}

bool is_json_pointer(std::string_view text) {
    static const RE2& syntax = lasting_re2("(?:/(?:[^~/]|~[01])*)*");
    return is_whole_match(text, syntax);
}

bool is_base64(std::string_view text) {
    static const RE2& syntax = lasting_re2("[[:alnum:]+/]*={0,2}");
    return text.size() % 4 == 0 && is_whole_match(text, syntax);
}

// Padding is optional: pydantic writes it, and zod does not.
bool is_base64url(std::string_view text) {
    static const RE2& syntax = lasting_re2(R"((?:[\w-]{4})*(?:[\w-]{2}(?:==)?|[\w-]{3}=?)?)");
    return is_whole_match(text, syntax);
}

constexpr auto checked_formats = std::to_array<Format>({
    {"date-time", "2030-01-31T09:30:00Z", is_date_time},
    {"date", "2030-01-31", is_date},
    {"time", "09:30:00Z", is_time},
    {"duration", "P1DT12H", is_duration},
    {"email", "ann@example.com", is_email},
    {"hostname", "example.com", is_hostname},
    {"ipv4", "192.0.2.1", is_ipv4},
    {"ipv6", "2001:db8::1", is_ipv6},
    {"uri", "https://example.com/a", is_uri},
    {"uri-reference", "../a", is_uri_reference},
    {"uuid", "2eb8aa08-aa98-41ea-b4aa-73b441d16380", is_uuid},
    {"json-pointer", "/lines/0", is_json_pointer},
    // pydantic and zod write these.
    {"uuid1", "2eb8aa08-aa98-11ea-b4aa-73b441d16380", is_uuid_of<'1'>},
    {"uuid3", "2eb8aa08-aa98-31ea-b4aa-73b441d16380", is_uuid_of<'3'>},
    {"uuid4", "2eb8aa08-aa98-41ea-b4aa-73b441d16380", is_uuid_of<'4'>},
    {"uuid5", "2eb8aa08-aa98-51ea-b4aa-73b441d16380", is_uuid_of<'5'>},
    {"uuid6", "2eb8aa08-aa98-61ea-b4aa-73b441d16380", is_uuid_of<'6'>},
    {"uuid7", "2eb8aa08-aa98-71ea-b4aa-73b441d16380", is_uuid_of<'7'>},
    {"uuid8", "2eb8aa08-aa98-81ea-b4aa-73b441d16380", is_uuid_of<'8'>},
    {"ipvanyaddress", "192.0.2.1", is_ip},
    {"ipv4interface", "192.0.2.1/24", is_ipv4_prefix},
    {"ipv6interface", "2001:db8::1/32", is_ipv6_prefix},
    {"ipvanyinterface", "192.0.2.1/24", is_ip_prefix},
    {"ipv4network", "192.0.2.0/24", is_ipv4_prefix},
    {"ipv6network", "2001:db8::/32", is_ipv6_prefix},
    {"ipvanynetwork", "192.0.2.0/24", is_ip_prefix},
    {"base64", "aGk=", is_base64},
    {"base64url", "aGk", is_base64url},
});

constexpr auto descriptive_formats =
    std::to_array<std::string_view>({"binary", "password", "path", "file-path", "directory-path"});

}  // namespace

const Format* find_format(std::string_view name) {
    const auto* found = std::ranges::find(checked_formats, name, &Format::name);
    return found == checked_formats.end() ? nullptr : found;
}

bool is_descriptive_format(std::string_view name) {
    return std::ranges::find(descriptive_formats, name) != descriptive_formats.end();
}

}  // namespace starling::schemas
