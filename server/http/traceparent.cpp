#include "server/http/traceparent.hpp"

#include <cstdlib>

namespace starling::cli {

std::string valid_traceparent(std::string_view text) {
    constexpr std::string_view form = "xx-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx";
    constexpr std::string_view digits = "0123456789abcdef";
    if (text.size() < form.size() || text.starts_with("ff")) return {};
    // Only a later version may have further fields. A comma joins the values of a repeated header.
    const std::string_view rest = text.substr(form.size());
    const bool may_follow =
        !text.starts_with("00") && rest.starts_with('-') && rest.find(',') == rest.npos;
    if (!rest.empty() && !may_follow) return {};
    for (std::size_t i = 0; i < form.size(); ++i) {
        if (form[i] == '-' ? text[i] != '-' : digits.find(text[i]) == digits.npos) return {};
    }
    const auto is_zero = [](std::string_view id) { return id.find_first_not_of('0') == id.npos; };
    if (is_zero(text.substr(3, 32)) || is_zero(text.substr(36, 16))) return {};
    return "00" + std::string(text.substr(2, form.size() - 2));
}

std::string& process_traceparent() {
    static std::string traceparent = [] {
        const char* inherited = std::getenv("TRACEPARENT");
        return valid_traceparent(inherited == nullptr ? "" : inherited);
    }();
    return traceparent;
}

std::string_view process_step() {
    const char* inherited = std::getenv("STARLING_STEP_CONTEXT");
    return inherited == nullptr ? "" : inherited;
}

std::string& process_acts() {
    static std::string scopes = [] {
        const char* inherited = std::getenv("STARLING_ACT");
        const std::string text = inherited == nullptr ? "" : inherited;
        return text.substr(0, text.find_first_not_of("0123456789abcdefghijklmnopqrstuvwxyz,-"));
    }();
    return scopes;
}

}  // namespace starling::cli
