// `starling new`: an agent in Python, with the text that `python -m starling new` writes.
#include "cli/commands.hpp"
#include "cli/exec/programs.hpp"
#include "cli/terminal.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>

#include <array>
#include <filesystem>
#include <optional>
#include <system_error>

namespace starling::cli {

extern const std::string_view new_agent_text;  // CMakeLists.txt makes both
extern const std::string_view new_agent_test_text;

namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

constexpr std::string_view placeholder = "NAME";
constexpr const char* own = "agents/bin/python3";
constexpr const char* has_package =
    "try:\n from starling import connect, Agent\nexcept Exception:\n raise SystemExit(1)";

Result<std::string> text_for(const std::string& path) {
    const std::string name = fs::path(path).stem();
    if (first_broken(name) != std::string_view::npos) {
        return failure(ErrorCode::invalid, "text_not_utf8",
                       printable(path) +
                           ": the file name must be valid UTF-8, because it becomes the agent name",
                       "choose another name");
    }
    std::string text(new_agent_text);
    return text.replace(text.find(placeholder), placeholder.size(), json_text(name));
}

// A Python that has the package: that of PATH, the one beside this program, as in a venv, or the
// one that the note about a missing package tells to make.
std::optional<std::string> python_with_package() {
    std::error_code unknown;
    const fs::path here = fs::read_symlink("/proc/self/exe", unknown).parent_path();
    for (const std::string& python :
         {std::string("python3"), (here / "python3").string(), std::string(own)}) {
        Programs probe({python, "-c", has_package}, 1);
        const ProgramEnd end = probe.run("", {}, 5s);
        if (end.how == ProgramEnd::How::exited && end.number == 0) return python;
    }
    return std::nullopt;
}

// Checks everything that could fail, so that the agent is not written without its test.
Result<std::string> test_path_for(const std::string& path) {
    const fs::path agent(path);
    if (agent.extension() != ".py" ||
        agent.stem().string().find_first_of(".:") != std::string::npos) {
        return failure(ErrorCode::invalid, "bad_option",
                       "--test: a test cannot import " + printable(path),
                       "choose a name such as agent.py, with no other dot and no colon");
    }
    const std::string test = agent.parent_path() / ("test_" + agent.filename().string());
    std::error_code unknown;
    if (!fs::exists(fs::symlink_status(test, unknown))) return test;
    return failure(ErrorCode::conflict, "file_exists", printable(test) + " already exists",
                   "choose another name; files are never overwritten");
}

Result<void> write_agent_test(const std::string& test, const std::string& agent) {
    constexpr std::string_view target = "TARGET";
    std::string text(new_agent_test_text);
    text.replace(text.find(target), target.size(),
                 json_text(fs::path(agent).stem().string() + ":agent"));
    return write_new_text(test, text);
}

Result<Exit> new_agent(const Invocation& call, Terminal& terminal) {
    const std::string& path = call.words.front();
    const auto python = python_with_package();
    const auto text = text_for(path);
    if (!text) return tl::unexpected(text.error());
    const auto test = call.has("test") ? test_path_for(path) : std::string();
    if (!test) return tl::unexpected(test.error());
    auto written = write_new_text(path, *text);
    if (written && !test->empty()) written = write_agent_test(*test, path);
    if (!written) return tl::unexpected(written.error());
    Value::Map document{{"path", path}, {"python", python ? Value(*python) : Value()}};
    if (!test->empty()) document["test"] = *test;
    terminal.result(std::move(document), [&] {
        return "wrote " + printable(path) + (test->empty() ? "" : " and " + printable(*test));
    });
    if (!python) {
        terminal.note(
            "missing: the Python package; in a checkout of Starling: "
            "python3 -m venv agents && agents/bin/pip install ./python");
    }
    terminal.note(fmt::format("next: starling dev, in another terminal; then {} {}",
                              shell_word(python.value_or(own)), shell_word(printable(path))));
    if (!test->empty()) {
        terminal.note(fmt::format("test: {} -m pytest {}", shell_word(python.value_or(own)),
                                  shell_word(printable(*test))));
    }
    return Exit::ok;
}

const std::vector<Command> new_agent_table{
    {.name = "new",
     .group = "work",
     .summary = "create a runnable Python agent",
     .usage = "PATH",
     .options = {{"test", "", "also write a simulated test for pytest beside it", "", 0, false,
                  true}},
     .examples = {"starling new agent.py", "starling new agent.py --test"},
     .notes = "The agent is named after its file. An existing file is never overwritten.",
     .run = new_agent},
};

}  // namespace

std::span<const Command> new_agent_commands() {
    return new_agent_table;
}

}  // namespace starling::cli
