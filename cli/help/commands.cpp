// `starling completion` and `starling man`.
#include "cli/commands.hpp"

#include "cli/arguments.hpp"
#include "cli/help/help.hpp"
#include "cli/terminal.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>

#include <array>
#include <filesystem>
#include <system_error>
#include <utility>

namespace starling::cli {
namespace {

// Where each shell looks for it, below a prefix such as /usr/local/share.
constexpr std::array<std::pair<std::string_view, std::string_view>, 3> completion_files{
    {{"bash", "bash-completion/completions/starling"},
     {"zsh", "zsh/site-functions/_starling"},
     {"fish", "fish/vendor_completions.d/starling.fish"}}};

Result<Exit> print_completion(const Invocation& call, Terminal& terminal) {
    const auto script = completion_for(call.words[0]);
    if (!script) {
        return failure(ErrorCode::invalid, "invalid",
                       "there is no completion for " + printable(call.words[0]),
                       "starling completion bash, zsh or fish");
    }
    terminal.result({{"name", call.words[0]}, {"script", *script}}, [&] { return *script; });
    return Exit::ok;
}

Result<void> write_below(const std::string& directory, std::string_view name,
                         std::string_view text) {
    const auto path = std::filesystem::path(directory) / name;
    std::error_code cause;
    std::filesystem::create_directories(path.parent_path(), cause);
    return write_text(path, text);
}

// Man pages and completions below a directory, as they lie below /usr/share.
Result<Exit> write_all_help(const std::string& directory, Terminal& terminal) {
    std::vector<ManPage> pages{man_page()};
    for (const Command& command : commands()) pages.push_back(man_page(command));
    for (const ManPage& page : pages) {
        const auto written = write_below(directory, "man/man1/" + page.file, page.text);
        if (!written) return tl::unexpected(written.error());
    }
    for (const auto& [shell, file] : completion_files) {
        const auto written = write_below(directory, file, *completion_for(shell));
        if (!written) return tl::unexpected(written.error());
    }
    terminal.result({{"out", directory}}, [&] {
        return fmt::format("{} man pages and the completions of {} shells in {}", pages.size(),
                           completion_files.size(), printable(directory));
    });
    return Exit::ok;
}

Result<Exit> print_man(const Invocation& call, Terminal& terminal) {
    if (call.has("out")) return write_all_help(call.text("out"), terminal);
    std::size_t used = 0;
    const Command* command = call.words.empty() ? nullptr : find_command(call.words, used);
    if (command == nullptr && !call.words.empty()) {
        return tl::unexpected(unknown_command(call.words));
    }
    const ManPage page = command == nullptr ? man_page() : man_page(*command);
    terminal.result({{"name", page.file}, {"page", page.text}}, [&] { return page.text; });
    return Exit::ok;
}

const std::vector<Command> help_table{
    {.name = "completion",
     .group = "about",
     .summary = "print a shell completion script",
     .usage = "bash|zsh|fish",
     .examples = {"starling completion bash",
                  "starling completion bash > ~/.local/share/bash-completion/completions/starling",
                  "starling completion zsh > ~/.zfunc/_starling",
                  "starling completion fish > ~/.config/fish/completions/starling.fish"},
     .run = print_completion},
    {.name = "man",
     .group = "about",
     .summary = "print the man page of a command or of starling",
     .usage = "[COMMAND]",
     .words_max = 2,
     .options = {{"out", "DIR",
                  "write all man pages and completions to DIR, laid out like /usr/share"}},
     .examples = {"starling man mesh init", "starling man set | man -l -"},
     .notes = "An installation already includes the pages: man starling, man starling-set.",
     .run = print_man},
};

}  // namespace

std::span<const Command> help_commands() {
    return help_table;
}

}  // namespace starling::cli
