#include "auction/steps/call_pattern.hpp"

namespace starling::auction {

CallPattern::CallPattern(std::string_view text) {
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (text[at] == '*') {
            parts_.emplace_back();
            continue;
        }
        if (text[at] == '\\' && at + 1 < text.size()) ++at;
        parts_.back() += text[at];
    }
}

std::optional<std::vector<std::string>> CallPattern::match(std::string_view name) const {
    std::vector<std::string> texts;
    if (stars() == 0) return name == parts_.front() ? std::optional(texts) : std::nullopt;
    if (!name.starts_with(parts_.front())) return std::nullopt;
    name.remove_prefix(parts_.front().size());
    if (!name.ends_with(parts_.back())) return std::nullopt;
    name.remove_suffix(parts_.back().size());
    for (std::size_t part = 1; part < stars(); ++part) {
        const std::size_t at = name.find(parts_[part]);
        if (at == std::string_view::npos) return std::nullopt;
        texts.emplace_back(name.substr(0, at));
        name.remove_prefix(at + parts_[part].size());
    }
    texts.emplace_back(name);
    return texts;
}

bool CallPattern::covers(std::string_view name) const {
    const std::string_view label = label_of_call(name);
    return match(name) || (!label.empty() && match(label));
}

std::string CallPattern::filled(std::span<const std::string> texts) const {
    std::string name = parts_.front();
    for (std::size_t star = 0; star < stars(); ++star) name += texts[star] + parts_[star + 1];
    return name;
}

std::string_view label_of_call(std::string_view name) {
    constexpr std::size_t digits = 16;
    const std::size_t dash = name.find_last_not_of("0123456789");
    if (dash >= name.size() - 1 || dash < digits + 2 || name[dash] != '-') return {};
    const std::size_t end = dash - digits - 1;
    const bool has_hash = name.find_last_not_of("0123456789abcdef", dash - 1) == end;
    return has_hash && name[end] == '-' ? name.substr(0, end) : std::string_view();
}

std::string pattern_for_call(std::string_view name) {
    std::string pattern;
    for (const char each : name) {
        if (each == '*' || each == '\\' || each == '=') pattern += '\\';
        pattern += each;
    }
    return pattern;
}

}  // namespace starling::auction
