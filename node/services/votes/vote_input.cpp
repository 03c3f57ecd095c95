#include "node/services/votes/vote_input.hpp"

#include "base/characters.hpp"
#include "base/limits.hpp"
#include "base/value_codec.hpp"
#include "crdt/operation.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/strict_records.hpp"

#include <algorithm>
#include <charconv>
#include <set>
#include <utility>

namespace starling::node {
namespace {

constexpr std::uint32_t vote_role_max = 1000;
constexpr std::uint32_t vote_denominator_max = 1000;
constexpr std::size_t vote_reason_bytes = 4096;
constexpr std::size_t round_reasons_bytes = 12 * 1024;
constexpr std::size_t all_reasons_bytes = 32 * 1024;
constexpr std::size_t vote_quote_bytes = 40;

tl::unexpected<Error> invalid_motion(const std::string& what, std::string hint) {
    return tl::unexpected(
        Error{ErrorCode::invalid, "invalid", "invalid " + what, std::move(hint), Changed::no});
}

std::string clipped_vote_text(std::string text, std::size_t most) {
    if (first_broken(text) != std::string::npos) text = harmless(text);
    if (text.size() <= most) return text;
    text.resize(most - 3);
    text.resize(std::min(text.size(), first_broken(text)));
    return text + "...";
}

std::string vote_quote(const Value& value) {
    const std::string word = clipped_vote_text(printable(vote_word(value)), vote_quote_bytes);
    return value.as<std::string>() == nullptr ? word : "'" + word + "'";
}

std::optional<std::uint32_t> vote_index(const std::vector<std::string>& names,
                                        const std::string& name) {
    const auto found = std::ranges::find(names, name);
    if (found == names.end()) return std::nullopt;
    return static_cast<std::uint32_t>(found - names.begin());
}

Result<void> check_vote_text(const std::string& what, const std::string& text, std::size_t least,
                             std::size_t most) {
    if (text.size() < least || text.size() > most) {
        return invalid_motion(what + ": " + std::to_string(text.size()) + " bytes, expected " +
                                  std::to_string(least) + " to " + std::to_string(most),
                              "pass a string of that length");
    }
    if (first_broken(text) == std::string::npos) return {};
    return invalid_motion(what + ": it is not valid UTF-8", "convert it to UTF-8");
}

Result<void> check_vote_names(const std::string& what, const std::vector<std::string>& names,
                              std::size_t least, std::size_t most) {
    if (names.size() < least || names.size() > most) {
        return invalid_motion(what + "s: " + std::to_string(names.size()) + " given, expected " +
                                  std::to_string(least) + " to " + std::to_string(most),
                              "list that many");
    }
    std::set<std::string_view> seen;
    for (const std::string& name : names) {
        if (auto fine = check_vote_text(what, name, 1, vote_name_bytes); !fine) return fine;
        if (seen.insert(name).second) continue;
        return invalid_motion(what + "s: " + vote_quote(name) + " is listed twice",
                              "list each " + what + " once");
    }
    return {};
}

Result<void> check_vote_time(const std::string& what, Duration time, Duration most) {
    if (time >= std::chrono::milliseconds{1} && time <= most) return {};
    const auto ms = std::chrono::floor<std::chrono::milliseconds>(time).count();
    const auto days = std::chrono::floor<std::chrono::days>(most).count();
    return invalid_motion(what + ": " + std::to_string(ms) + " ms, expected 1 ms to " +
                              (days == 1 ? "24 hours" : std::to_string(days) + " days"),
                          "choose a duration in that range");
}

Result<void> check_motion_sizes(const Motion& motion) {
    const HumanFallback human = motion.rules.human.value_or(HumanFallback{});
    for (const Result<void>& fine :
         {check_vote_text("question", motion.question, 1, limits::decision_question_bytes),
          check_vote_names("option", motion.options, 2, limits::decision_options),
          check_vote_names("elector", motion.electors, 1, limits::decision_electors),
          check_vote_text("id", motion.id, 0, vote_id_bytes),
          check_vote_text("agent", motion.agent, 0, limits::key_bytes),
          check_vote_text("trace", motion.trace, 0, limits::key_bytes),
          check_vote_text("addressee", human.to, 0, vote_name_bytes),
          check_vote_time("within", motion.rules.within, limits::decision_duration_max),
          check_vote_time("time for the human", human.within, limits::decision_kept)}) {
        if (!fine) return fine;
    }
    if (!motion.id.empty() && !crdt::is_key(motion.id)) {
        return invalid_motion("id: " + vote_quote(motion.id),
                              "use non-empty segments between '/', without control characters");
    }
    // Electors and the inbox get the data inside other values.
    if (detail::fault_in(Value::Map{{"", Value::Map{{"", motion.data}}}}, limits::codec_bytes)) {
        return invalid_motion("data: it has more than 14 levels of lists and maps", "flatten it");
    }
    const std::size_t bytes = value_bytes(motion.data).size();
    if (bytes <= vote_data_bytes) return {};
    return invalid_motion("data: " + std::to_string(bytes) + " bytes, expected at most 8 KiB",
                          "store the data under a key, and pass the key");
}

// Zero if the text is not a number.
std::uint32_t fraction_part(std::string_view text) {
    std::uint32_t number = 0;
    const char* last = text.data() + text.size();
    return std::from_chars(text.data(), last, number).ptr == last ? number : 0;
}

Result<void> read_vote_rule(std::string_view rule, VoteTerms& terms) {
    if (rule == "majority" || rule == "unanimous") {
        terms.rule = rule == "majority" ? VoteRule::majority : VoteRule::unanimous;
        return {};
    }
    const std::size_t slash = rule.find('/');
    terms.rule = VoteRule::fraction;
    terms.numerator = fraction_part(rule.substr(0, slash));
    terms.denominator = slash == std::string_view::npos ? 0 : fraction_part(rule.substr(slash + 1));
    if (terms.numerator > 0 && terms.numerator <= terms.denominator &&
        terms.denominator <= vote_denominator_max) {
        return {};
    }
    return invalid_motion("rule: " + vote_quote(rule),
                          "use majority, unanimous, or a fraction P/Q with 0 < P <= Q <= 1000");
}

Result<void> read_vote_roles(const std::vector<RoleWeight>& roles, VoteTerms& terms) {
    terms.roles.assign(terms.electors.size(), vote_unit);
    std::set<std::uint32_t> seen;
    for (const RoleWeight& role : roles) {
        const auto elector = vote_index(terms.electors, role.elector);
        if (!elector || !seen.insert(*elector).second) {
            return invalid_motion("roles: " + vote_quote(role.elector) +
                                      (elector ? " is listed twice" : " is not an elector"),
                                  "give each elector at most one weight");
        }
        const auto weight = vote_millionths(role.weight, vote_role_max);
        if (!weight) {
            return invalid_motion(
                "weight of " + vote_quote(role.elector) + ": " + vote_quote(role.weight),
                "use a number from 0 to 1000");
        }
        terms.roles[*elector] = *weight;
    }
    if (std::ranges::max(terms.roles) > 0) return {};
    return invalid_motion("roles: all weights are 0", "give at least one elector a weight");
}

Result<void> read_vote_share(const std::string& what, const Value& number, std::uint32_t& share) {
    const auto millionths = vote_millionths(number, 1);
    if (!millionths) {
        return invalid_motion(what + ": " + vote_quote(number), "use a number from 0 to 1");
    }
    share = *millionths;
    return {};
}

Result<void> read_human_fallback(const std::optional<HumanFallback>& human, VoteTerms& terms) {
    if (!human) return {};
    terms.has_human = true;
    terms.human_default = human->default_option;
    terms.human_within = human->within;
    terms.human_to = human->to;
    if (terms.human_default.empty() || vote_index(terms.options, terms.human_default)) return {};
    return tl::unexpected(
        Error{ErrorCode::invalid, "no_such_option",
              "the default " + vote_quote(terms.human_default) + " is not one of the options",
              "name one of the options as the default", Changed::no});
}

// Returns the mistake in an elector's answer, or an empty string.
std::string read_confidence(const Value& given, const VoteTerms& terms, VoteAnswer& answer) {
    if (given.is_null()) {
        const bool is_needed = terms.weight == VoteWeight::confidence || terms.min_confidence > 0;
        return is_needed ? "it has no confidence, which the rules of this vote need" : "";
    }
    answer.confidence = vote_millionths(given, 1);
    if (answer.confidence) return {};
    return "the confidence " + vote_quote(given) + " is not a number from 0 to 1";
}

// The same for the whole answer, which is an option or a map with one.
std::string read_vote_choice(const Value& given, const VoteTerms& terms, VoteAnswer& answer) {
    const Value::Map none;
    const auto* fields = given.as<Value::Map>();
    for (const auto& field : fields == nullptr ? none : *fields) {
        const std::string& name = field.first;
        if (name == "option" || name == "confidence" || name == "reason") continue;
        return "the field " + vote_quote(name) + " is not option, confidence or reason";
    }
    const Value& option = fields == nullptr ? given : given["option"];
    if (option.is_null()) return "it has no option";
    // A shell program that prints the option 42 or true has printed JSON.
    answer.option = vote_index(terms.options, vote_word(option));
    if (!answer.option) return vote_quote(option) + " is not one of the options";
    if (const auto* reason = given["reason"].as<std::string>()) {
        answer.reason = *reason;
    } else if (!given["reason"].is_null()) {
        return "the reason is not a string";
    }
    return read_confidence(given["confidence"], terms, answer);
}

}  // namespace

Result<VoteTerms> vote_terms_of(const Motion& motion) {
    if (auto fine = check_motion_sizes(motion); !fine) return tl::unexpected(fine.error());
    const VoteRules& rules = motion.rules;
    if (rules.rounds < 1 || rules.rounds > vote_rounds_max) {
        return invalid_motion("rounds: " + std::to_string(rules.rounds), "use 1 to 5 rounds");
    }
    VoteTerms terms{.question = motion.question,
                    .options = motion.options,
                    .electors = motion.electors,
                    .data = motion.data,
                    .weight = rules.weight,
                    .sealed = rules.sealed,
                    .rounds = rules.rounds,
                    .within = rules.within};
    for (const Result<void>& fine :
         {read_vote_rule(rules.rule, terms), read_vote_roles(rules.roles, terms),
          read_vote_share("margin", rules.margin, terms.margin),
          read_vote_share("min_confidence", rules.min_confidence, terms.min_confidence),
          read_human_fallback(rules.human, terms)}) {
        if (!fine) return tl::unexpected(fine.error());
    }
    return terms;
}

VoteAnswer vote_answer_of(const VoteRecord& record, std::uint32_t elector,
                          const Consulted& consulted) {
    const VoteTerms& terms = record.terms;
    VoteAnswer answer{record.round, elector};
    if (consulted.end != ConsultEnd::answered) {
        answer.reason = consulted.reason;
    } else if (const auto fault = read_vote_choice(consulted.value, terms, answer);
               !fault.empty()) {
        answer = {.round = record.round, .elector = elector, .reason = "invalid vote: " + fault};
    }
    const std::size_t of_round = std::min(round_reasons_bytes, all_reasons_bytes / terms.rounds);
    answer.reason = clipped_vote_text(
        std::move(answer.reason), std::min(vote_reason_bytes, of_round / terms.electors.size()));
    return answer;
}

std::optional<VoteRecord> vote_record_in(const Value& value) {
    auto record = unpacked_record<VoteRecord>(value);
    if (!record) return std::nullopt;
    const VoteTerms& terms = record->terms;
    const auto is_in_range = [&](const VoteAnswer& answer) {
        return answer.elector < terms.electors.size() &&
               answer.option.value_or(0) < terms.options.size();
    };
    const auto is_time = [](Duration time) {
        return time >= Duration{} && time <= limits::decision_kept;
    };
    const bool is_whole = terms.options.size() >= 2 && !terms.electors.empty() &&
                          terms.electors.size() <= limits::decision_electors &&
                          terms.roles.size() == terms.electors.size() && terms.rounds >= 1 &&
                          terms.rounds <= vote_rounds_max && is_time(record->step_time()) &&
                          std::ranges::all_of(record->answers, is_in_range);
    if (!is_whole) return std::nullopt;
    return record;
}

}  // namespace starling::node
