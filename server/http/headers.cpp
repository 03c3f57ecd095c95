#include "server/http/headers.hpp"

namespace starling::cli {
namespace {

std::string_view without_spaces_around(std::string_view text) {
    const std::size_t first = text.find_first_not_of(" \t");
    if (first == std::string_view::npos) return {};
    return text.substr(first, text.find_last_not_of(" \t") + 1 - first);
}

}  // namespace

std::optional<std::string> header_in(const HttpRequest& request, std::string_view name) {
    const auto found = request.headers.find(name);
    if (found == request.headers.end()) return std::nullopt;
    return found->second;
}

std::string lower_case(std::string_view text) {
    std::string lower(text);
    for (char& letter : lower) {
        if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
    }
    return lower;
}

std::string unquoted(std::string_view text) {
    if (!text.starts_with('"')) return std::string(text);
    std::string contents;
    for (std::size_t i = 1; i < text.size(); ++i) {
        if (text[i] == '"') return i + 1 == text.size() ? contents : std::string(text);
        if (text[i] == '\\' && i + 1 < text.size()) ++i;
        contents += text[i];
    }
    return std::string(text);
}

std::vector<std::string> elements_of(std::string_view text, char separator) {
    std::vector<std::string> elements;
    std::size_t start = 0;
    bool is_quoted = false;
    for (std::size_t i = 0; i <= text.size(); ++i) {
        if (i == text.size() || (text[i] == separator && !is_quoted)) {
            const std::string_view element = without_spaces_around(text.substr(start, i - start));
            if (!element.empty()) elements.emplace_back(element);
            start = i + 1;
        } else if (text[i] == '"') {
            is_quoted = !is_quoted;
        } else if (is_quoted && text[i] == '\\' && i + 1 < text.size()) {
            ++i;
        }
    }
    return elements;
}

MediaType MediaType::of(std::string_view content_type) {
    constexpr std::string_view charset_is = "charset=";
    const std::vector<std::string> parts = elements_of(lower_case(content_type), ';');
    if (parts.empty()) return {};
    MediaType type{parts.front()};
    for (const std::string_view part : parts) {
        if (part.starts_with(charset_is)) type.charset = unquoted(part.substr(charset_is.size()));
    }
    return type;
}

bool MediaType::has_format(std::string_view format) const {
    const std::size_t mark = name.find_last_of("/+");
    return mark != std::string::npos && std::string_view(name).substr(mark + 1) == format;
}

}  // namespace starling::cli
