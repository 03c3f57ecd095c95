#include "cli/terminal.hpp"

#include "base/characters.hpp"
#include "server/common/catalogue.hpp"
#include "server/common/connection_string.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ostream>

namespace starling::cli {
namespace {

constexpr std::string_view api_version = "starling/v1";

std::string name_in(const Value& item) {
    // The events of a watch wrap the thing that they are about.
    for (const char* field : {"entry", "member"}) {
        if (at(item, field).as<Value::Map>() != nullptr) return name_in(at(item, field));
    }
    for (const char* field : {"name", "id", "key", "prefix"}) {
        if (std::string name = text_at(item, field); !name.empty()) return name;
    }
    return {};
}

// Exactly one line, so that `-o name` prints one for every result and every item of a listing.
std::string listed_name(const Value& item) {
    std::string name = name_in(item);
    for (const char* field : {"contract", "lease", "group", "field", "version", "skill", "agent"}) {
        if (name.empty()) name = text_at(item, field);
    }
    if (name.empty()) return "-";
    return name.find_first_of("\r\n") == std::string::npos ? name : printable(name);
}

}  // namespace

void Terminal::set_format(Format format, bool quiet) {
    format_ = format;
    quiet_ = quiet;
}

void Terminal::line(std::ostream& stream, std::string_view text) {
    if (text.empty()) return;
    stream << text;
    if (text.back() != '\n') stream << '\n';
    stream.flush();
}

void Terminal::result(Value::Map document, const std::function<std::string()>& text) {
    const auto items = document.find("items");
    const Value::List* list = items == document.end() ? nullptr : items->second.as<Value::List>();
    if (format_ == Format::text) return line(out_, text());
    if (format_ == Format::name && list == nullptr) return line(out_, listed_name(document));
    if (format_ != Format::json && list != nullptr) {
        const auto print = [this](const Value& each) {
            line(out_, format_ == Format::name ? listed_name(each) : json_text(each));
        };
        std::ranges::for_each(*list, print);
        // `dead ls` lists dead events beside its items, which are tasks.
        const auto* events = document["events"].as<Value::List>();
        if (events != nullptr) std::ranges::for_each(*events, print);
        return;
    }
    document["apiVersion"] = std::string(api_version);
    line(out_, format_ == Format::json ? json_pages(document) : json_text(document));
}

bool Terminal::has_reader() const {
    return out_.good();
}

void Terminal::item(Value::Map document, const std::function<std::string()>& text) {
    if (format_ == Format::text) return line(out_, text());
    if (format_ == Format::name)
        return line(out_, name_in(document).empty() ? "" : listed_name(document));
    line(out_, json_text(document));
}

void Terminal::text(std::string_view text) {
    line(out_, text);
}

void Terminal::value(std::string_view text) {
    out_ << (sink_ == Sink::screen ? harmless(text) : std::string(text)) << '\n';
    out_.flush();
}

void Terminal::fragment(std::string_view text) {
    verbatim(sink_ == Sink::screen ? harmless(text) : std::string(text));
}

void Terminal::verbatim(std::string_view text) {
    out_ << text;
    out_.flush();
}

void Terminal::note(std::string_view text) {
    if (!quiet_) line(err_, without_tokens(text));
}

void Terminal::error(const Error& error) {
    if (format_ == Format::json || format_ == Format::jsonl) {
        Value::Map document = document_of(error);
        document["apiVersion"] = std::string(api_version);
        return line(err_, without_tokens(json_text(document)));
    }
    const CatalogueEntry& entry = entry_of(error);
    line(err_, fmt::format("error {}: {}", entry.code, without_tokens(error.message)));
    if (!error.cycle.empty()) {
        line(err_, printable(fmt::format("  cycle: {} -> {}", fmt::join(error.cycle, " -> "),
                                         error.cycle.front())));
    }
    line(err_, "  try: " + without_tokens(next_step(error)));
    line(err_, fmt::format("  see: starling explain {}", entry.code));
}

std::string table_text(const std::vector<std::vector<std::string>>& rows) {
    std::vector<std::size_t> widths;
    for (const auto& row : rows) {
        widths.resize(std::max(widths.size(), row.size()));
        for (std::size_t i = 0; i < row.size(); ++i)
            widths[i] = std::max(widths[i], character_count(row[i]));
    }
    std::string text;
    for (const auto& row : rows) {
        for (std::size_t i = 0; i < row.size(); ++i) {
            text += row[i];
            if (i + 1 < row.size()) text.append(widths[i] - character_count(row[i]) + 2, ' ');
        }
        text += '\n';
    }
    return text;
}

}  // namespace starling::cli
