// What a shell offers behind the word starling, made from the table of commands.
//
//   words before the cursor ──> a command ──> its options, and the second words behind it
#include "cli/commands.hpp"
#include "cli/terminal.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

struct Choice {
    std::string word;
    std::string_view help;
};

using Choices = std::vector<Choice>;

void add_choice(Choices& choices, std::string word, std::string_view help) {
    if (std::ranges::find(choices, word, &Choice::word) == choices.end()) {
        choices.push_back({std::move(word), help});
    }
}

Choices first_words() {
    Choices choices;
    for (const Command& command : commands()) {
        const auto words = split(command.name, ' ');
        const bool has_more = words.size() > 1;
        add_choice(choices, words[0], has_more ? "several commands" : command.summary);
    }
    return choices;
}

// The second words behind this one.
Choices second_words(std::string_view first) {
    Choices choices;
    for (const Command* command : commands_of(first)) {
        add_choice(choices, std::string(command->name.substr(first.size() + 1)), command->summary);
    }
    return choices;
}

// Its options; and what stands for its first word, when that is one of a few: bash|zsh|fish.
Choices choices_of(const Command& command) {
    Choices choices;
    const std::string first = command.usage.empty() ? "" : split(command.usage, ' ').front();
    if (first.find('|') != std::string::npos && first.front() != '[') {
        for (std::string& word : split(first, '|')) add_choice(choices, std::move(word), "");
    }
    for (const Option& option : command.options) {
        add_choice(choices, "--" + std::string(option.name), option.help);
    }
    for (const Option& option : common_options()) {
        add_choice(choices, "--" + std::string(option.name), option.help);
    }
    return choices;
}

// Each command by its words and a blank, those of two words first; then first words alone.
std::vector<std::pair<std::string, Choices>> places() {
    std::vector<std::pair<std::string, Choices>> all;
    for (const Command& command : commands()) {
        Choices choices = choices_of(command);
        if (command.name.find(' ') == std::string_view::npos) {
            Choices more = second_words(command.name);
            choices.insert(choices.begin(), more.begin(), more.end());
        }
        all.emplace_back(std::string(command.name) + " ", std::move(choices));
    }
    for (const Choice& first : first_words()) {
        const bool is_whole =
            std::ranges::find(commands(), first.word, &Command::name) != commands().end();
        if (!is_whole) all.emplace_back(first.word + " ", second_words(first.word));
    }
    std::ranges::stable_sort(all, std::greater(), [](const auto& place) {
        return std::ranges::count(place.first, ' ');
    });
    all.emplace_back("", first_words());
    return all;
}

std::string quoted_for_shell(std::string_view text) {
    std::string quoted = "'";
    for (const char letter : text)
        quoted += letter == '\'' ? std::string("'\\''") : std::string(1, letter);
    return quoted + "'";
}

std::string bash_script() {
    std::string cases;
    for (const auto& [words, choices] : places()) {
        std::string list;
        for (const Choice& choice : choices) list += (list.empty() ? "" : " ") + choice.word;
        cases += fmt::format("        {}*) choices={} ;;\n", quoted_for_shell(words),
                             quoted_for_shell(list));
    }
    return "# bash completion of starling, by: starling completion bash\n"
           "_starling() {\n"
           "    local word=${COMP_WORDS[COMP_CWORD]} said= choices= each\n"
           "    for each in \"${COMP_WORDS[@]:1:COMP_CWORD-1}\"; do\n"
           "        [[ $each == -* ]] || said+=\"$each \"\n"
           "    done\n"
           "    case $said in\n" +
           cases +
           "    esac\n"
           "    mapfile -t COMPREPLY < <(compgen -W \"$choices\" -- \"$word\")\n"
           "}\n"
           "complete -o default -F _starling starling\n";
}

std::string zsh_script() {
    std::string cases;
    for (const auto& [words, choices] : places()) {
        std::string list;
        for (const Choice& choice : choices) {
            list += " " + quoted_for_shell(choice.word + ":" + std::string(choice.help));
        }
        cases += fmt::format("        {}*) choices=({} ) ;;\n", quoted_for_shell(words), list);
    }
    return "#compdef starling\n"
           "# zsh completion of starling, by: starling completion zsh\n"
           "_starling() {\n"
           "    local -a before choices\n"
           "    before=(${${words[2,CURRENT-1]}:#-*})\n"
           "    local said=\"${before[*]}${before:+ }\"\n"
           "    case $said in\n" +
           cases +
           "    esac\n"
           "    _describe starling choices || _files\n"
           "}\n"
           "if [[ ${funcstack[1]} == _starling ]]; then _starling; else compdef _starling "
           "starling; "
           "fi\n";
}

// When these words, and none of the longer places that begin so, stand before the cursor.
std::string fish_condition(const std::string& words,
                           const std::vector<std::pair<std::string, Choices>>& all) {
    std::string condition = "__starling_said " + quoted_for_shell(words);
    for (const auto& [other, choices] : all) {
        const bool is_longer = !words.empty() && other != words && other.starts_with(words);
        if (is_longer) condition += " " + quoted_for_shell(other);
    }
    return quoted_for_shell(condition);
}

std::string fish_script() {
    std::string lines;
    const auto all = places();
    for (const auto& [words, choices] : all) {
        const std::string line = "complete -c starling -n " + fish_condition(words, all);
        const bool wants_command = !choices.front().word.starts_with("--");
        if (wants_command) lines += line + " -f\n";  // no names of files
        for (const Choice& choice : choices) {
            const bool is_option = choice.word.starts_with("--");
            lines += fmt::format("{} {} -d {}\n", line,
                                 is_option ? "-l " + choice.word.substr(2) : "-a " + choice.word,
                                 quoted_for_shell(choice.help));
        }
    }
    return "# fish completion of starling, by: starling completion fish\n"
           "function __starling_said\n"
           "    set -l said (string match -v -- '-*' (commandline -opc)[2..])\n"
           "    for longer in $argv[2..]\n"
           "        string match -q -- \"$longer*\" \"$said \"; and return 1\n"
           "    end\n"
           "    if test -z \"$argv[1]\"\n"
           "        test (count $said) -eq 0\n"
           "    else\n"
           "        string match -q -- \"$argv[1]*\" \"$said \"\n"
           "    end\n"
           "end\n" +
           lines;
}

}  // namespace

std::optional<std::string> completion_for(std::string_view shell) {
    if (shell == "bash") return bash_script();
    if (shell == "zsh") return zsh_script();
    if (shell == "fish") return fish_script();
    return std::nullopt;
}

}  // namespace starling::cli
