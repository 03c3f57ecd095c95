#include "features/output/commands.hpp"

#include "base/characters.hpp"
#include "cli/client/asking.hpp"
#include "cli/commands/tasks.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/lasting.hpp"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

namespace starling::cli {
namespace {

// A text is printed as it is, and any other value as a line of JSON.
//
// A screen starts over after a void marker. A pipe cannot take text back, so it gets more only
// while the valid text begins with all that it has.
class ChunkPrinter {
public:
    explicit ChunkPrinter(Terminal& terminal) : terminal_(terminal) {}

    void print(const Value& chunk) {
        if (terminal_.format() != Format::text) return terminal_.item(map_of(chunk), {});
        if (flag_at(chunk, "void"))
            return keep_first(static_cast<std::size_t>(number_at(chunk, "index")));
        const auto* text = at(chunk, "data").as<std::string>();
        starts_.push_back(valid_.size());
        valid_ += text == nullptr ? json_text(at(chunk, "data")) + '\n' : *text;
        write_rest();
    }

    void end_line() {
        if (!written_.empty() && !written_.ends_with('\n')) terminal_.fragment("\n");
    }

    [[nodiscard]] bool has_written_void_text() const { return agreed_ < written_.size(); }

private:
    void keep_first(std::size_t count) {
        if (count < starts_.size()) {
            valid_.resize(starts_[count]);
            starts_.resize(count);
        }
        agreed_ = std::min(agreed_, valid_.size());
        if (terminal_.sink() == Sink::pipe) return;
        end_line();
        terminal_.note("a part of the task runs again; its output starts over");
        written_.clear();
        agreed_ = 0;
        write_rest();
    }

    void write_rest() {
        const std::size_t both = std::min(valid_.size(), written_.size());
        while (agreed_ < both && valid_[agreed_] == written_[agreed_]) ++agreed_;
        if (has_written_void_text()) return;
        const std::string_view rest = std::string_view(valid_).substr(agreed_);
        terminal_.fragment(rest);
        written_ += rest;
        agreed_ = written_.size();
    }

    Terminal& terminal_;
    std::string valid_;
    std::vector<std::size_t> starts_;  // of its chunks
    std::string written_;
    std::size_t agreed_ = 0;  // the length of the prefix that both texts have
};

// Tasks emit at the same time, so each piece of text follows a line that names its source. With
// those lines, the text that a marker takes back can stay.
class TreePrinter {
public:
    explicit TreePrinter(Terminal& terminal) : terminal_(terminal) {}

    void print(const Value& chunk) {
        if (terminal_.format() != Format::text) return terminal_.item(map_of(chunk), {});
        const std::string task = text_at(chunk, "task");
        if (task.empty()) return heading("all output so far is void");
        const std::string agent = text_at(chunk, "agent");
        const std::string source =
            text_at(chunk, "skill") + (agent.empty() ? "" : " by " + agent) + ' ' + task;
        if (const std::string news = news_in(chunk); !news.empty())
            return heading(source + ": " + news);
        if (source != source_) heading(source);
        source_ = source;
        const auto* text = at(chunk, "data").as<std::string>();
        const std::string piece = text == nullptr ? json_text(at(chunk, "data")) + '\n' : *text;
        terminal_.fragment(piece);
        if (!piece.empty()) is_in_line_ = !piece.ends_with('\n');
    }

    void end_line() {
        if (std::exchange(is_in_line_, false)) terminal_.fragment("\n");
    }

private:
    // Empty for a chunk.
    static std::string news_in(const Value& chunk) {
        if (flag_at(chunk, "void")) {
            const auto kept = number_at(chunk, "index");
            return kept == 0 ? "its output so far is void"
                             : "its output after chunk " + std::to_string(kept) + " is void";
        }
        const Value& question = at(chunk, "question");
        if (question.is_null()) return text_at(chunk, "failure");
        const std::string id = text_at(question, "id");
        return flag_at(question, "open")
                   ? "waits for the answer to " + id + ": " + text_at(question, "text")
                   : "no longer waits for " + id;
    }

    void heading(const std::string& text) {
        end_line();
        terminal_.fragment("[" + printable(text) + "]\n");
        source_.clear();
    }

    Terminal& terminal_;
    std::string source_;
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
    TreePrinter tree_printer(terminal);
    const bool is_tree = call.has("subtasks");
    Result<bool> has_ended = false;
    bool has_reached = false;  // the command waits only for a node that has responded once
    for (std::string after; has_ended == false && Clock::now() < until;) {
        const auto page = client.get(
            "/v1/output/" + percent_encoded(*task) +
            query_of({{"after", after}, {"wait_ms", "500"}, {"subtasks", is_tree ? "true" : ""}}));
        has_reached = has_reached || page || page.error().name == "no_quorum";
        if (page && !at(*page, "error").is_null()) {
            const Value& error = at(*page, "error");
            has_ended = failure(ErrorCode::failed, text_at(error, "name"),
                                text_at(error, "message"), text_at(error, "hint"));
        } else if (page) {
            for (const Value& chunk : list_at(*page, "items")) {
                is_tree ? tree_printer.print(chunk) : printer.print(chunk);
            }
            after = text_at(*page, "last");
            has_ended = flag_at(*page, "ended") || !terminal.has_reader();
        } else if (page.error().name == "no_quorum" || (has_reached && passes(page.error()))) {
            std::this_thread::sleep_for(std::chrono::milliseconds{200});
        } else {
            has_ended = tl::unexpected(page.error());
        }
    }
    printer.end_line();
    tree_printer.end_line();
    if (has_ended == true && terminal.has_reader() && printer.has_written_void_text()) {
        return failure(ErrorCode::failed, "output_void",
                       "a part of the task ran again, so the printed text is not its output",
                       "the task is done now: discard the text, and repeat this command");
    }
    return has_ended;
}

}  // namespace starling::cli
