#include "cli/arguments.hpp"
#include "cli/client/remote.hpp"
#include "cli/init_process.hpp"
#include "cli/terminal.hpp"
#include "server/common/connection_string.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstddef>
#include <exception>
#include <iostream>
#include <span>
#include <string>
#include <vector>

// The options of jemalloc. With a single arena, the node's loop also ages the free pages of idle
// threads, and a simulation never creates another arena, which would read the clock.
extern "C" {
[[gnu::visibility("default")]] const char* malloc_conf =
    "narenas:1,oversize_threshold:0,dirty_decay_ms:1000";

// Its address is null with sanitizers.
[[gnu::weak]] int mallctl(const char* name, void* old_value, std::size_t* old_size, void* new_value,
                          std::size_t new_size);
}

namespace starling::cli {
namespace {

// jemalloc returns free blocks above this size at once. Its first arena ignores the option and uses
// 8 MiB, so every buffer of a large value would take its page faults again.
void reuse_large_buffers() {
    std::size_t bytes = 128UL << 20U;
    if (mallctl != nullptr)
        mallctl("arena.0.oversize_threshold", nullptr, nullptr, &bytes, sizeof bytes);
}

// Errors before a format is known still come as JSON to who asked for it.
Format format_asked(const std::vector<std::string>& arguments) {
    return std::ranges::find(arguments, "--json") == arguments.end() ? Format::text : Format::json;
}

// A script of `starling run` usually ends with the code of its failed command. An overloaded node
// or a missing quorum is no fault of its work, which any other code would dead-letter.
bool should_retry_later(const Error& error) {
    const auto is_set = [](const char* name) {
        return !environment_value(name).value_or("").empty();
    };
    return (error.code == ErrorCode::overloaded || error.code == ErrorCode::no_quorum) &&
           (is_set("STARLING_TASK_ID") || is_set("STARLING_EVENT_ID"));
}

int failed(const Error& error, Terminal& terminal) {
    terminal.error(error);
    return static_cast<int>(should_retry_later(error) ? Exit::retry_later : entry_of(error).exit);
}

// head -1 has its line and ended: nothing went wrong.
bool has_reader_left() {
    pollfd output{STDOUT_FILENO, 0, 0};
    return ::poll(&output, 1, 0) == 1 && (output.revents & (POLLERR | POLLHUP)) != 0;
}

// For --verbose: the options in effect, whether from flags, the environment, a file or defaults.
void note_options(const Invocation& call, Terminal& terminal) {
    for (const auto& [name, values] : call.options) {
        for (const std::string& value : values) {
            terminal.note("option " + name + " = " + printable(name == "url" ? "***" : value));
        }
    }
}

int run(const std::vector<std::string>& arguments) {
    const Sink sink = ::isatty(STDOUT_FILENO) == 1 ? Sink::screen : Sink::pipe;
    Terminal terminal(std::cout, std::cerr, sink);
    terminal.set_format(format_asked(arguments), false);
    auto call = parse(arguments, environment_value);
    if (!call) return failed(call.error(), terminal);
    terminal.set_format(call->format, call->quiet);
    if (!call->warning.empty()) terminal.note("warning: " + call->warning);
    if (call->verbose) note_options(*call, terminal);
    if (const auto named = name_agent_by_token(*call); !named)
        return failed(named.error(), terminal);
    const auto exit = carry_out(*call, terminal);
    if (!exit) return failed(exit.error(), terminal);
    if (std::cout.good() || has_reader_left()) return static_cast<int>(*exit);
    return failed(
        {ErrorCode::failed, "file_unwritable", "cannot write to standard output", "", Changed::no},
        terminal);
}

// Copies the arguments, and overwrites the connection strings that `ps` would show.
std::vector<std::string> take_arguments(std::span<char*> words) {
    std::vector<std::string> arguments(words.begin(), words.end());
    for (char* word : words) {
        const std::string_view text(word);
        const std::size_t url = std::min(text.find(url_scheme), text.size());
        std::fill(word + url, word + text.size(), '*');
    }
    return arguments;
}

}  // namespace
}  // namespace starling::cli

int main(int count, char** words) {
    std::signal(SIGPIPE, SIG_IGN);
    starling::cli::reuse_large_buffers();
    try {
        const auto arguments = starling::cli::take_arguments({words + 1, words + count});
        starling::cli::fork_under_init();
        return starling::cli::run(arguments);
    } catch (const std::exception& error) {  // memory ran out, most likely
        std::cerr << "error E703: " << error.what() << '\n';
        return static_cast<int>(starling::cli::Exit::failed);
    }
}
