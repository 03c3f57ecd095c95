#include "cli/commands/task_output.hpp"

#include "cli/client/asking.hpp"
#include "cli/commands/tasks.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/lasting.hpp"

#include <algorithm>
#include <chrono>
#include <thread>

namespace starling::cli {
namespace {

// A text is printed as it is, and any other value as a line of JSON.
class ChunkPrinter {
public:
    explicit ChunkPrinter(Terminal& terminal) : terminal_(terminal) {}

    void print(const Value& chunk) {
        if (terminal_.format() != Format::text) return terminal_.item(map_of(chunk), {});
        if (flag_at(chunk, "void"))
            return repeat_first(static_cast<std::size_t>(number_at(chunk, "index")));
        const auto* text = at(chunk, "data").as<std::string>();
        printed_.push_back(text == nullptr ? json_text(at(chunk, "data")) + '\n' : *text);
        write(printed_.back());
    }

    void end_line() {
        if (is_in_line_) write("\n");
    }

private:
    void repeat_first(std::size_t count) {
        printed_.resize(std::min(count, printed_.size()));
        end_line();
        terminal_.note("a part of the task runs again; its output starts over");
        for (const std::string& text : printed_) write(text);
    }

    void write(std::string_view text) {
        if (!text.empty()) is_in_line_ = !text.ends_with('\n');
        terminal_.fragment(text);
    }

    Terminal& terminal_;
    std::vector<std::string> printed_;
    bool is_in_line_ = false;
};

}  // namespace

Result<bool> print_task_output(const Invocation& call, const HttpClient& client,
                               Terminal& terminal) {
    using Clock = std::chrono::steady_clock;
    const auto task = task_reference(call.words[0], client);
    if (!task) return tl::unexpected(task.error());
    const auto until = call.timeout_given ? Clock::now() + call.timeout : Clock::time_point::max();
    ChunkPrinter printer(terminal);
    Result<bool> has_ended = false;
    bool has_reached = false;  // the command waits only for a node that has responded once
    for (std::string after; has_ended == false && Clock::now() < until;) {
        const auto page = client.get("/v1/output/" + percent_encoded(*task) +
                                     query_of({{"after", after}, {"wait_ms", "500"}}));
        has_reached = has_reached || page || page.error().name == "no_quorum";
        if (page && !at(*page, "error").is_null()) {
            const Value& error = at(*page, "error");
            has_ended = failure(ErrorCode::failed, text_at(error, "name"),
                                text_at(error, "message"), text_at(error, "hint"));
        } else if (page) {
            for (const Value& chunk : list_at(*page, "items")) printer.print(chunk);
            after = text_at(*page, "last");
            has_ended = flag_at(*page, "ended") || !terminal.has_reader();
        } else if (page.error().name == "no_quorum" || (has_reached && passes(page.error()))) {
            std::this_thread::sleep_for(std::chrono::milliseconds{200});
        } else {
            has_ended = tl::unexpected(page.error());
        }
    }
    printer.end_line();
    return has_ended;
}

}  // namespace starling::cli
