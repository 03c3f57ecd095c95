#include "cli/load/source.hpp"

#include "base/decimals.hpp"
#include "base/rng.hpp"
#include "base/text_table.hpp"
#include "base/timestamp.hpp"
#include "cli/typed.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <optional>

namespace starling::cli {
namespace {

using namespace std::chrono_literals;
using std::chrono::nanoseconds;

constexpr auto per_context_token = 200us;
constexpr auto per_generated_token = 25ms;
constexpr std::int64_t tokens_max = 10'000'000;

// The generator: bursts of 5 s whose rate changes around a mean of one request in 400 ms.
constexpr std::uint64_t synthetic_stream = 0x6c6f6164;
constexpr auto burst = 5s;
constexpr std::uint64_t gap_ms_min = 150;
constexpr std::uint64_t gap_ms_max = 700;
constexpr std::size_t requests_max = 1'000'000;

// "2023-11-16 18:17:03.9799600" as time since 1970.
std::optional<nanoseconds> parse_timestamp(std::string_view text) {
    // The nanoseconds of later years would overflow.
    constexpr std::chrono::sys_days end = std::chrono::year(2262) / 1 / 1;
    const auto time = Timestamp::parse(text);
    if (!time || !time->utc_ms() || time->local >= end.time_since_epoch()) return std::nullopt;
    return time->local - time->offset.value_or(0s) + time->fraction;
}

std::optional<std::uint32_t> parse_tokens(std::string_view text) {
    constexpr std::int64_t whole = 1'000'000'000;
    const auto number = scaled_decimal(text, whole, tokens_max * whole);
    if (!number || *number % whole != 0) return std::nullopt;
    return static_cast<std::uint32_t>(*number / whole);
}

// The row that names the columns.
struct TraceHead {
    char separator = ',';
    std::size_t cells = 0;
    std::array<std::size_t, 3> places{};  // of the time, the tokens read, the tokens written
};

// Only the letters of a name count, in any case.
std::optional<TraceHead> trace_head(std::string_view line) {
    const char separator = table_separator(line);
    std::vector<std::string> names;
    for (const std::string_view cell : table_cells(line, separator)) {
        std::string& name = names.emplace_back(cell);
        std::erase_if(name, [](unsigned char each) { return std::isalnum(each) == 0; });
        for (char& each : name) each = static_cast<char>(std::tolower(each));
    }
    const auto place = [&](const char* name) {
        return static_cast<std::size_t>(std::ranges::find(names, name) - names.begin());
    };
    const TraceHead head{separator,
                         names.size(),
                         {place("timestamp"), place("contexttokens"), place("generatedtokens")}};
    return std::ranges::max(head.places) < names.size() ? std::optional(head) : std::nullopt;
}

// Gives the fault of the line; nothing when it was read, or is blank.
std::string read_line(std::string_view line, const TraceHead& head,
                      std::vector<LoadRequest>& requests) {
    auto cells = table_cells(line, head.separator);
    if (std::ranges::all_of(cells, std::ranges::empty)) return {};
    while (cells.size() > head.cells && cells.back().empty()) cells.pop_back();
    if (cells.size() != head.cells)
        return fmt::format("{} fields instead of {}", cells.size(), head.cells);
    const std::array fields{cells[head.places[0]], cells[head.places[1]], cells[head.places[2]]};
    const auto at = parse_timestamp(fields[0]);
    if (!at) return "expected a time such as 2023-11-16 18:17:03.97, found " + printable(fields[0]);
    const auto context = parse_tokens(fields[1]);
    const auto generated = parse_tokens(fields[2]);
    if (!context) return "expected a number of tokens, found " + printable(fields[1]);
    if (!generated) return "expected a number of tokens, found " + printable(fields[2]);
    requests.push_back({*at, *context, *generated});
    return {};
}

void start_at_zero(std::vector<LoadRequest>& requests) {
    std::ranges::stable_sort(requests, {}, &LoadRequest::at);
    if (requests.empty()) return;
    const auto first = requests.front().at;
    for (LoadRequest& each : requests) each.at -= first;
}

// Mostly small, sometimes very large: the product of two uniform draws over their range.
std::uint32_t long_tailed(Rng& rng, std::uint64_t most) {
    return static_cast<std::uint32_t>(1 + rng.between(0, most) * rng.between(0, most) / most);
}

}  // namespace

nanoseconds service_time(const LoadRequest& request) {
    return request.context * nanoseconds(per_context_token) +
           request.generated * nanoseconds(per_generated_token);
}

Result<std::vector<LoadRequest>> azure_requests(std::string_view text, const std::string& name) {
    std::optional<TraceHead> head;
    std::vector<LoadRequest> requests;
    for (const auto& [number, line] : table_lines(text)) {
        if (!head) {  // titles may stand above it
            head = trace_head(line);
            continue;
        }
        const std::string wrong = read_line(line, *head, requests);
        if (wrong.empty()) continue;
        return failure(ErrorCode::invalid, "trace_malformed",
                       fmt::format("{}:{}: {}", name, number, wrong));
    }
    if (!head) {
        return failure(ErrorCode::invalid, "trace_malformed",
                       name + ":1: the first line must be TIMESTAMP,ContextTokens,GeneratedTokens");
    }
    if (requests.empty()) {
        return failure(ErrorCode::invalid, "trace_malformed", name + ":1: there are no requests");
    }
    start_at_zero(requests);
    return requests;
}

std::vector<LoadRequest> synthetic_requests(std::uint64_t seed, nanoseconds length) {
    Rng rng(seed, synthetic_stream);
    std::vector<LoadRequest> requests;
    nanoseconds now{};
    nanoseconds burst_end{};
    nanoseconds mean_gap{};
    while (now < length && requests.size() < requests_max) {
        if (now >= burst_end) {
            burst_end = now + burst;
            mean_gap = std::chrono::milliseconds(rng.between(gap_ms_min, gap_ms_max));
        }
        requests.push_back({now, long_tailed(rng, 6000), long_tailed(rng, 120)});
        now += rng.exponential(mean_gap);
    }
    return requests;
}

Result<std::vector<LoadRequest>> load_requests(const std::string& source, std::uint64_t seed,
                                               nanoseconds length) {
    constexpr std::string_view azure = "azure:";
    constexpr std::string_view synthetic = "synthetic";
    if (source == synthetic) return synthetic_requests(seed, length);
    if (source.starts_with("synthetic:")) {
        const auto own = parse_number(std::string_view(source).substr(synthetic.size() + 1));
        if (own) return synthetic_requests(*own, length);
    }
    if (!source.starts_with(azure)) {
        return failure(ErrorCode::invalid, "source_unknown",
                       "unknown load source " + printable(source),
                       "synthetic, synthetic:SEED or azure:FILE.csv");
    }
    const std::string path = source.substr(azure.size());
    const auto text = written_text(path);
    if (!text) return tl::unexpected(text.error());
    auto requests = azure_requests(*text, path);
    if (requests)
        std::erase_if(*requests, [&](const LoadRequest& each) { return each.at >= length; });
    return requests;
}

}  // namespace starling::cli
