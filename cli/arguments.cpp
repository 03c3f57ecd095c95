#include "cli/arguments.hpp"

#include "base/field_error.hpp"
#include "cli/config_file.hpp"
#include "cli/guesses.hpp"
#include "cli/option_rules.hpp"
#include "cli/option_values.hpp"
#include "server/common/words.hpp"

#include <boost/program_options.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>

namespace starling::cli {
namespace {

namespace po = boost::program_options;

std::vector<Option> options_of(const Command& command) {
    std::vector<Option> all(command.options.begin(), command.options.end());
    all.insert(all.end(), common_options().begin(), common_options().end());
    return all;
}

const Option* option_named(std::span<const Option> options, std::string_view name) {
    const auto found = std::ranges::find(options, name, &Option::name);
    return found == options.end() ? nullptr : &*found;
}

const Option* option_lettered(std::span<const Option> options, char letter) {
    const auto found = std::ranges::find_if(
        options, [&](const Option& each) { return each.letter != 0 && each.letter == letter; });
    return found == options.end() ? nullptr : &*found;
}

// The option that this argument writes; null when it is none of them.
const Option* option_written(std::span<const Option> options, std::string_view argument) {
    if (argument.starts_with("--")) {
        return option_named(options, argument.substr(2, argument.find('=') - 2));
    }
    return argument.size() < 2 ? nullptr : option_lettered(options, argument[1]);
}

bool is_one_of(std::span<const Option> options, std::string_view argument) {
    return option_written(options, argument) != nullptr;
}

// Whether the value of the option in this argument is the next argument.
bool takes_next(std::span<const Option> options, std::string_view argument) {
    const Option* option = option_written(options, argument);
    if (option == nullptr || option->value.empty()) return false;
    const bool attached = argument.starts_with("--") ? argument.find('=') != std::string_view::npos
                                                     : argument.size() > 2;
    return !attached;
}

// Where the words of a command may stand: before the first option that is not common to all
// commands.
std::vector<std::size_t> word_places(std::span<const std::string> arguments) {
    const auto common = common_options();
    std::vector<std::size_t> places;
    for (std::size_t i = 0; i < arguments.size() && arguments[i] != "--"; ++i) {
        const std::string& argument = arguments[i];
        const bool option = argument.size() > 1 && argument[0] == '-';
        if (option && !is_one_of(common, argument)) break;
        if (!option)
            places.push_back(i);
        else if (takes_next(common, argument))
            ++i;
    }
    return places;
}

po::options_description described(std::span<const Option> options) {
    po::options_description description;
    for (const Option& option : options) {
        const std::string letter = option.letter == 0 ? "" : fmt::format(",{}", option.letter);
        const std::string name = fmt::format("{}{}", option.name, letter);
        if (option.value.empty()) {
            description.add_options()(name.c_str(), po::bool_switch());
        } else {
            description.add_options()(name.c_str(), po::value<std::vector<std::string>>());
        }
    }
    return description;
}

std::string variable_of(const Option& option) {
    std::string name = "STARLING_";
    for (const char letter : option.name) {
        name += letter == '-' ? '_'
                              : static_cast<char>(std::toupper(static_cast<unsigned char>(letter)));
    }
    return name;
}

// -1, -0.5: no option is called so.
bool is_negative_number(std::string_view word) {
    return word.size() > 1 && word[0] == '-' && std::isdigit(static_cast<unsigned char>(word[1]));
}

// For program_options: such a word, taken before it is looked at as an option.
std::vector<po::option> take_negative_number(std::vector<std::string>& words) {
    if (!is_negative_number(words.front())) return {};
    po::option word;
    word.value = word.original_tokens = {words.front()};
    words.erase(words.begin());
    return {word};
}

std::string help_hint(const Command& command) {
    return fmt::format("starling help {}", command.name);
}

Error unknown_option(const Command& command, std::span<const Option> options,
                     const std::string& written) {
    std::vector<std::string> names;
    for (const Option& option : options) names.push_back("--" + std::string(option.name));
    const std::string word = written.substr(0, written.find('='));
    const auto near = nearest(word, names);
    return Error{
        ErrorCode::invalid, "unknown_option",
        fmt::format("starling {} has no option {}{}", command.name, printable(word),
                    near ? fmt::format("; did you mean {}?", *near) : ""),
        help_hint(command) +
            (near || command.usage.empty() ? "" : "; put -- before a value that begins with -"),
        Changed::no};
}

Error bad_option(const Command& command, std::string_view option, std::string_view why) {
    return field_error("bad_option", std::string(option), fmt::format("--{}: {}", option, why),
                       help_hint(command));
}

// What program_options throws, in our words.
Error refused(const Command& command, std::span<const Option> options, const po::error& error) {
    if (const auto* unknown = dynamic_cast<const po::unknown_option*>(&error)) {
        return unknown_option(command, options, unknown->get_option_name());
    }
    if (const auto* syntax = dynamic_cast<const po::error_with_option_name*>(&error)) {
        std::string name = syntax->get_option_name();
        name.erase(0, name.find_first_not_of('-'));
        return bad_option(command, name,
                          "the option needs a value and has none, or takes none and has one");
    }
    return Error{ErrorCode::invalid, "bad_option", error.what(), help_hint(command), Changed::no};
}

struct Parsed {
    po::variables_map flags;
    std::vector<std::string> words;
};

Result<Parsed> parse_options(const Command& command, std::span<const Option> options,
                             const std::vector<std::string>& arguments) {
    const po::options_description description = described(options);
    const int style = po::command_line_style::unix_style &
                      ~static_cast<int>(po::command_line_style::allow_guessing);
    try {
        const auto parsed = po::command_line_parser(arguments)
                                .options(description)
                                .style(style)
                                .extra_style_parser(take_negative_number)
                                .allow_unregistered()
                                .run();
        Parsed result;
        for (const auto& each : parsed.options) {
            if (each.unregistered) {
                return tl::unexpected(unknown_option(command, options, each.original_tokens.at(0)));
            }
            if (each.position_key >= 0) result.words.push_back(each.value.at(0));
        }
        po::parsed_options known(&description);
        std::ranges::copy_if(parsed.options, std::back_inserter(known.options),
                             [](const auto& each) { return each.position_key < 0; });
        po::store(known, result.flags);
        return result;
    } catch (const po::error& error) {
        return tl::unexpected(refused(command, options, error));
    }
}

bool is_on_command_line(const Option& option, const po::variables_map& flags) {
    const auto given = flags.find(std::string(option.name));
    return given != flags.end() && !given->second.defaulted();
}

// What was given to an option, before its default: a flag, else the environment.
std::vector<std::string> given_to(const Option& option, const po::variables_map& flags,
                                  const Environment& environment) {
    if (is_on_command_line(option, flags)) {
        if (option.value.empty()) return {"1"};
        return flags[std::string(option.name)].as<std::vector<std::string>>();
    }
    if (option.only_flag) return {};
    const auto variable = environment(variable_of(option));
    if (!variable || variable->empty() || *variable == "\r") return {};
    // STARLING_HTTP names a node's socket, or the port of an MCP server.
    if (option.value == "HOST:PORT" && option.name == "http" && variable->starts_with("unix:"))
        return {};
    return {*variable};
}

// What the file says that the options name; nothing when they name none.
Result<ConfigValues> config_of(const Command& command, const po::variables_map& flags,
                               const Environment& environment) {
    const Option* option = option_named(command.options, config_option);
    if (option == nullptr) return ConfigValues{};
    const auto named = given_to(*option, flags, environment);
    if (named.empty()) return ConfigValues{};
    std::string unused;  // reading the option again gives the same warning
    const auto path = understood_value(command, *option, named.back(), environment, unused);
    if (!path) return tl::unexpected(bad_option(command, option->name, path.error().message));
    return read_config(command, *path);
}

// I2.
std::vector<std::string> values_of(const Option& option, const po::variables_map& flags,
                                   const Environment& environment, const ConfigValues& config) {
    auto given = given_to(option, flags, environment);
    if (!given.empty()) return given;
    const auto filed = config.find(option.name);
    if (filed != config.end()) return filed->second;
    if (option.fallback.empty()) return {};
    return {std::string(option.fallback)};
}

// Adds the option to the call, unless it is a switch that is off.
std::optional<Error> take_option(Invocation& call, const Option& option,
                                 std::vector<std::string> values, const Environment& environment) {
    const Command& command = *call.command;
    if (values.size() > 1 && !option.repeats)
        return bad_option(command, option.name, "is given more than once");
    if (option.value.empty()) {
        const auto is_on = switch_in(values.back());
        if (is_on == true) call.options.emplace(option.name, std::vector<std::string>{"1"});
        if (is_on) return std::nullopt;
        return bad_option(command, option.name,
                          fmt::format("{} or the configuration file sets it to {}, which is "
                                      "neither true nor false",
                                      variable_of(option), printable(values.back())));
    }
    for (std::string& value : values) {
        auto understood = understood_value(command, option, value, environment, call.warning);
        if (!understood) return bad_option(command, option.name, understood.error().message);
        value = std::move(*understood);
    }
    call.options.emplace(option.name, std::move(values));
    return std::nullopt;
}

Result<Format> format_of(const Invocation& call) {
    constexpr std::array<std::pair<std::string_view, Format>, 4> formats{{{"text", Format::text},
                                                                          {"json", Format::json},
                                                                          {"jsonl", Format::jsonl},
                                                                          {"name", Format::name}}};
    if (call.has("json")) return Format::json;
    const std::string written = call.text("output");
    for (const auto& [name, format] : formats) {
        if (name == written) return format;
    }
    const bool is_sql = call.command->name == "sql";  // it reads the option again
    if (is_sql && (written == "csv" || written == "table")) return Format::text;
    return tl::unexpected(bad_option(
        *call.command, "output",
        is_sql ? "must be table, csv, json, jsonl or name" : "must be text, json, jsonl or name"));
}

std::optional<Error> read_common(Invocation& call) {
    const auto format = format_of(call);
    if (!format) return format.error();
    call.format = *format;
    call.help = call.has("help");
    call.quiet = call.has("quiet");
    call.verbose = call.has("verbose");
    const auto timeout = parse_duration(call.text("timeout"));
    if (!timeout || timeout->count() == 0) {
        return bad_option(*call.command, "timeout",
                          "must be a duration such as 150ms, 5s or 2m, and not zero");
    }
    call.timeout = *timeout;
    return std::nullopt;
}

std::optional<Error> wrong_count(const Invocation& call) {
    const Command& command = *call.command;
    if (call.help) return std::nullopt;
    const std::string usage = usage_of(command);
    const WordCount count = word_count(command);
    if (call.words.size() < count.min) {
        return Error{ErrorCode::invalid, "missing_argument",
                     "an argument is missing; usage: " + usage, help_hint(command), Changed::no};
    }
    if (call.words.size() <= count.max) return std::nullopt;
    return Error{
        ErrorCode::invalid, "too_many_arguments",
        fmt::format("unexpected argument {}; usage: {}", printable(call.words[count.max]), usage),
        help_hint(command), Changed::no};
}

// The option as the user has written it, which may be by another of its names.
std::string as_written(std::string_view name, const Command& command,
                       std::span<const std::string> arguments) {
    for (const std::string& argument : arguments) {
        const Option* option =
            argument.starts_with("--") ? option_written(command.options, argument) : nullptr;
        if (option != nullptr && option->name == name)
            return argument.substr(0, argument.find('='));
    }
    return fmt::format("--{}", name);
}

Result<Invocation> parse_for(const Command& command, const std::vector<std::string>& arguments,
                             const Environment& environment) {
    const std::vector<Option> options = options_of(command);
    auto parsed = parse_options(command, options, arguments);
    if (!parsed) return tl::unexpected(parsed.error());
    Invocation call;
    call.command = &command;
    call.words = std::move(parsed->words);
    const auto behind = std::ranges::find(arguments, "--");
    const auto others =
        behind == arguments.end() ? 0 : static_cast<std::size_t>(arguments.end() - behind) - 1;
    call.own_words = call.words.size() - std::min(others, call.words.size());
    const auto config = config_of(command, parsed->flags, environment);
    if (!config) return tl::unexpected(config.error());
    std::vector<std::string_view> flags;
    for (const Option& option : options) {
        if (is_on_command_line(option, parsed->flags)) flags.push_back(option.name);
        auto values = values_of(option, parsed->flags, environment, *config);
        if (option.name == "timeout") {
            call.timeout_given = !given_to(option, parsed->flags, environment).empty();
        }
        if (values.empty()) continue;
        if (auto error = take_option(call, option, std::move(values), environment))
            return tl::unexpected(*error);
    }
    if (auto error = read_common(call)) return tl::unexpected(*error);
    if (auto error = wrong_count(call)) return tl::unexpected(*error);
    if (const auto paths = understand_path_words(call, environment); !paths)
        return tl::unexpected<Error>(paths.error());
    const auto written = [&](std::string_view name) {
        return as_written(name, command, arguments);
    };
    if (auto error = ineffective_option(call, flags, written)) return tl::unexpected(*error);
    if (call.warning.empty()) call.warning = unused_node_warning(call, flags);
    return call;
}

// The command of this first word that the second one was to name.
std::optional<std::string> near_second_word(const std::string& first, const std::string& second) {
    std::vector<std::string> seconds;
    for (const Command* each : commands_of(first))
        seconds.emplace_back(each->name.substr(first.size() + 1));
    const auto near = nearest(second, seconds);
    if (!near || edit_distance(second, *near) >= second.size()) return std::nullopt;
    return first + " " + *near;
}

Error guessed_command(const std::string& typed, const Guess& guess) {
    const bool has_command = !guess.command.empty();
    return Error{
        ErrorCode::invalid, "unknown_command",
        fmt::format("unknown command \"{}\"{}", typed,
                    has_command ? fmt::format("; did you mean \"{}\"?", guess.command) : ""),
        has_command ? fmt::format("starling help {}", guess.command) : std::string(guess.advice),
        Changed::no};
}

}  // namespace

bool Invocation::has(std::string_view option) const {
    return options.contains(option);
}

std::string Invocation::text(std::string_view option) const {
    const auto found = options.find(option);
    return found == options.end() ? std::string{} : found->second.back();
}

std::vector<std::string> Invocation::texts(std::string_view option) const {
    const auto found = options.find(option);
    return found == options.end() ? std::vector<std::string>{} : found->second;
}

Result<std::uint64_t> Invocation::number(std::string_view option, std::uint64_t min,
                                         std::uint64_t max) const {
    const auto value = parse_number(text(option));
    if (value && *value >= min && *value <= max) return *value;
    return tl::unexpected(bad_option(
        *command, option, fmt::format("must be a whole number from {} to {}", min, max)));
}

Error unknown_command(std::span<const std::string> words) {
    const std::string both = words.size() > 1 ? words[0] + " " + words[1] : words[0];
    const bool is_half_known = !commands_of(words[0]).empty();
    if (const Guess* guess = guess_for(both)) return guessed_command(both, *guess);
    if (const Guess* guess = guess_for(words[0]); guess != nullptr && !is_half_known) {
        return guessed_command(words[0], *guess);
    }
    std::string shown = both;
    std::optional<std::string> near;
    if (is_half_known && words.size() > 1) {
        near = near_second_word(words[0], words[1]);
    } else {
        std::vector<std::string> names;
        for (const Command& command : commands()) names.emplace_back(command.name);
        near = nearest(both, names);
        if (!near) {
            shown = words[0];
            near = nearest(words[0], names);
        }
    }
    return Error{ErrorCode::invalid, "unknown_command",
                 fmt::format("unknown command \"{}\"{}", printable(shown),
                             near ? fmt::format("; did you mean \"{}\"?", *near) : ""),
                 is_half_known ? "starling help " + words[0] : "starling help", Changed::no};
}

// What "starling" and "starling mesh" mean, with --help or without.
Result<Invocation> parse_help(const std::vector<std::string>& arguments,
                              const Environment& environment) {
    std::size_t used = 0;
    const std::vector<std::string> name{"help"};
    auto call = parse_for(*find_command(name, used), arguments, environment);
    if (call) call->help = false;
    return call;
}

Result<Invocation> parse(std::span<const std::string> arguments, const Environment& environment) {
    const auto places = word_places(arguments);
    const auto version = std::ranges::find_if(
        arguments, [](const std::string& each) { return each == "--version" || each == "-V"; });
    if (places.empty() && version != arguments.end()) {
        std::vector<std::string> command(arguments.begin(), arguments.end());
        command[static_cast<std::size_t>(version - arguments.begin())] = "version";
        return parse(command, environment);
    }
    std::vector<std::string> words;
    for (const std::size_t place : places) words.push_back(arguments[place]);
    std::vector<std::string> rest(arguments.begin(), arguments.end());
    std::size_t used = 0;
    const Command* command = find_command(words, used);
    if (command == nullptr) {
        const bool is_half = words.size() == 1 && !commands_of(words[0]).empty();
        if (words.empty() || is_half) return parse_help(rest, environment);
        return tl::unexpected(unknown_command(words));
    }
    // "dev down" is not the command "dev" with an argument.
    if (used == 1 && words.size() > 1 && guess_for(words[0] + " " + words[1]) != nullptr) {
        return tl::unexpected(unknown_command(words));
    }
    for (std::size_t i = used; i > 0; --i) {
        rest.erase(rest.begin() + static_cast<std::ptrdiff_t>(places[i - 1]));
    }
    return parse_for(*command, rest, environment);
}

}  // namespace starling::cli
