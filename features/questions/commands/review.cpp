#include "features/questions/commands/review.hpp"

#include "base/characters.hpp"
#include "cli/client/asking.hpp"
#include "cli/typed.hpp"
#include "features/questions/commands/keyboard.hpp"
#include "features/questions/commands/question_texts.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/lasting.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

constexpr std::chrono::milliseconds review_poll{500};
constexpr std::chrono::milliseconds review_deadline_margin{2000};
constexpr std::chrono::milliseconds review_word_pause{2000};
constexpr std::size_t review_option_keys = 9;
constexpr std::size_t review_reason_bytes = 1024;
constexpr char review_end_of_input = '\x04';

bool is_open_question(const Value& question) {
    return text_at(question, "state") == "open";
}

std::string brief_question(const Value& question) {
    constexpr std::size_t shown_bytes = 40;
    return '"' + shortened(answer_line(question["question"]), shown_bytes) + '"';
}

// How long an answer can be held back without missing the question's deadline.
std::chrono::milliseconds longest_answer_delay(const Value& question) {
    const std::uint64_t until = ms_since_1970(text_at(question, "until")).value_or(0);
    const std::uint64_t left = until - std::min(until, inbox_clock_ms());
    const std::chrono::milliseconds time(static_cast<std::int64_t>(left));
    return std::max(time, review_deadline_margin) - review_deadline_margin;
}

// The letters that a person may go on to type after the key that chooses an option.
std::string rest_of_answer_word(char key) {
    if (key == 'y') return "es\n";
    return key == 'n' ? "o\n" : "\n";
}

// The option that a key stands for: its number, or y and n for "yes" and "no".
const Value* option_of_key(const Value::List& options, char key) {
    const auto number = static_cast<std::size_t>(key - '1');
    if (number < std::min(options.size(), review_option_keys)) return &options[number];
    if (key != 'y' && key != 'n') return nullptr;
    const auto found = std::ranges::find(options, Value(key == 'y' ? "yes" : "no"));
    return found == options.end() ? nullptr : &*found;
}

// The option that a line names, by its text or else by its number.
const Value* option_of_line(const Value::List& options, const std::string& line) {
    const auto found = std::ranges::find(options, Value(line));
    if (found != options.end()) return &*found;
    const std::uint64_t number = parse_number(line).value_or(0);
    return number >= 1 && number <= options.size() ? &options[number - 1] : nullptr;
}

class InboxReview {
public:
    InboxReview(const HttpClient& client, ReviewOptions options, Terminal& terminal)
        : client_(client), options_(std::move(options)), terminal_(terminal) {}

    // Queues the open questions after the cursor that are new to this review. Returns their number.
    Result<std::size_t> load(std::string after) {
        const std::size_t before = queue_.size();
        for (bool more = true; more;) {
            const auto page = client_.get("/v1/questions" +
                                          query_of({{"to", options_.person}, {"after", after}}));
            if (!page) return tl::unexpected(page.error());
            for (const Value& question : list_at(*page, "items")) {
                if (known_.insert(text_at(question, "id")).second) queue_.push_back(question);
            }
            cursor_ = after = text_at(*page, "last");
            more = flag_at(*page, "more");
        }
        return queue_.size() - before;
    }

    Exit run(Keyboard& keyboard) {
        say(fmt::format("Answering as {}. An answer is sent after {}; until then u takes it back.",
                        printable(options_.person), duration_text(options_.undo)));
        advance();
        while (mode_ != Mode::quitting && terminal_.has_reader()) {
            const Keyboard::Input input = keyboard.read(time_to_wait());
            if (input.kind == Keyboard::Kind::interrupted) return abandon();
            if (input.kind == Keyboard::Kind::closed) break;
            take(input.bytes);
            while (!held_.empty() && held_.front().send_at <= Clock::now()) send_first();
            if (Clock::now() >= poll_at_) poll();
        }
        mode_ = Mode::quitting;
        while (!held_.empty()) send_first();
        say(summary());
        return exit_;
    }

private:
    using Clock = std::chrono::steady_clock;
    enum class Mode : std::uint8_t { idle, choosing, answer, reason, overtaken, quitting };

    struct HeldAnswer {
        Value question;
        Value answer;
        std::string reason;
        Clock::time_point send_at;
        bool is_retried = false;
        bool may_be_accepted = false;  // an attempt had an unknown outcome
    };

    // ---- the screen: lines that scroll, and one prompt below them

    [[nodiscard]] std::string prompt() const {
        constexpr std::size_t line_bytes = 68;  // the prompt must fit one row to be redrawn
        const std::string_view shown = text_end(line_, line_bytes);
        if (mode_ == Mode::answer) return "answer: " + printable(shown);
        if (mode_ == Mode::reason) return "reason: " + printable(shown);
        if (mode_ == Mode::overtaken) return "press any key for the next question ";
        if (mode_ == Mode::quitting) return "";
        if (mode_ == Mode::idle) {
            return fmt::format("waiting for questions; {}u undo  q quit ",
                               skipped_.empty() ? "" : "b back to the skipped  ");
        }
        return fmt::format("a type  {}r reason  e evidence  s skip  u undo  q quit > ",
                           current_["draft"].is_null() ? "" : "d draft  ");
    }

    [[nodiscard]] std::string summary() const {
        const auto skipped = std::ranges::count_if(skipped_, [this](const Value& question) {
            return !unconfirmed_.contains(text_at(question, "id"));
        });
        const std::string text = fmt::format("{} answered, {} skipped", sent_, skipped);
        if (unconfirmed_.empty()) return text + '.';
        return fmt::format("{}, {} not confirmed.", text, unconfirmed_.size());
    }

    void redraw() { terminal_.verbatim("\r\x1b[K" + prompt()); }

    void say(const std::string& lines) { terminal_.verbatim("\r\x1b[K" + lines + '\n' + prompt()); }

    void show(EvidenceDetail detail) {
        std::string text =
            fmt::format("\nQuestion {} of {}\n", known_.size() - queue_.size(), known_.size());
        text += question_card(current_, inbox_clock_ms(), detail);
        std::size_t number = 0;
        for (const Value& option : list_at(current_, "options")) {
            text += fmt::format("  [{}] {}\n", ++number, answer_line(option));
        }
        if (number == 0) text += "  press a or Enter to type the answer\n";
        if (number > review_option_keys) text += "  type the number, then press Enter\n";
        text.pop_back();
        Keyboard::discard();  // I1
        say(text);
    }

    void advance() {
        reason_.clear();
        mode_ = Mode::idle;
        while (!queue_.empty()) {
            current_ = std::move(queue_.front());
            queue_.pop_front();
            refresh_current();
            if (is_open_question(current_)) {
                mode_ = Mode::choosing;
                return show(EvidenceDetail::brief);
            }
            say(brief_question(current_) + " is closed: " + question_end_text(current_));
        }
        current_ = {};
        say("\nNo more questions.");
    }

    // ---- keys

    void take(const std::string& bytes) {
        if (bytes.empty()) return;
        if (mode_ != Mode::answer && mode_ != Mode::reason) return press(bytes.front());  // I1
        for (const char byte : bytes) {
            if (byte == '\n' || byte == '\r') return finish_line();
            if (byte == '\x1b') return begin_line(Mode::choosing);
            edit_line(byte);
        }
        redraw();
    }

    void expect_word_rest(std::string rest) {
        word_rest_ = std::move(rest);
        word_until_ = Clock::now() + review_word_pause;
    }

    // I1: after y, the rest of "yes" and Enter are not commands for the next question.
    bool take_word_rest(char key) {
        const std::string rest = std::exchange(word_rest_, std::string());
        if (rest.empty() || Clock::now() > word_until_) return false;
        if (key == '\n' || key == '\r') return true;
        if (key != rest.front()) return false;
        expect_word_rest(rest.substr(1));
        return true;
    }

    void press(char key) {
        if (take_word_rest(key)) return redraw();
        if (key == 'q' || key == review_end_of_input) {
            mode_ = Mode::quitting;
        } else if (key == 'u') {
            undo();
        } else if (mode_ == Mode::overtaken) {
            advance();
        } else if (mode_ == Mode::choosing) {
            choose(key);
        } else if (key == 'b' && !skipped_.empty()) {
            queue_.insert(queue_.end(), skipped_.begin(), skipped_.end());
            skipped_.clear();
            advance();
        }
    }

    void choose(char key) {
        const Value::List& options = list_at(current_, "options");
        if (options.size() > review_option_keys && key >= '0' && key <= '9') {
            begin_line(Mode::answer);  // the number may have a second digit
            edit_line(key);
            return redraw();
        }
        if (const Value* option = option_of_key(options, key)) {
            hold(*option);
            return expect_word_rest(rest_of_answer_word(key));
        }
        if (key == 'a' || key == '\n' || key == '\r') return begin_line(Mode::answer);
        if (key == 'r') return begin_line(Mode::reason);
        if (key == 'e') return show(EvidenceDetail::full);
        if (key == 'd' && !current_["draft"].is_null()) {
            if (reason_.empty()) reason_ = text_at(current_["draft"], "reason");
            return hold(current_["draft"]["answer"]);
        }
        if (key != 's') return;
        skipped_.push_back(current_);
        advance();
    }

    void begin_line(Mode mode) {
        mode_ = mode;
        line_.clear();
        redraw();
    }

    void edit_line(char byte) {
        if (byte != '\x7f' && byte != '\b') {
            if (static_cast<unsigned char>(byte) >= ' ') line_ += byte;
            return;
        }
        if (!line_.empty()) line_.resize(text_start(line_, line_.size() - 1).size());
    }

    void finish_line() {
        const bool is_reason = std::exchange(mode_, Mode::choosing) == Mode::reason;
        const Value::List& options = list_at(current_, "options");
        const bool is_free = !is_reason && options.empty();
        const auto typed = typed_value(line_, is_free ? WordType::as_it_looks : WordType::text);
        if (!typed) return say(printable(typed.error().message));
        if (is_reason && line_.size() > review_reason_bytes) {
            return say("a reason has at most 1024 bytes; press r to type a shorter one");
        }
        if (is_reason) reason_ = line_;
        if (line_.empty()) return redraw();
        if (is_reason) return say("  reason   " + printable(reason_));
        if (is_free) return hold(*typed);
        if (const Value* option = option_of_line(options, line_)) return hold(*option);
        say(printable(line_) + " is not one of the options");
    }

    // ---- answers

    void hold(const Value& answer) {
        const auto delay = std::min(options_.undo, longest_answer_delay(current_));
        const Clock::time_point send_at = Clock::now() + delay;
        // Answers are sent in order, so that u always refers to the last one.
        for (HeldAnswer& held : held_) held.send_at = std::min(held.send_at, send_at);
        held_.push_back({current_, answer, reason_, send_at});
        const char* note = delay < options_.undo ? " (sent early to meet the deadline)" : "";
        say("  -> " + answer_line(answer) + note);
        advance();
    }

    void undo() {
        if (held_.empty() || held_.back().may_be_accepted) {
            return say("nothing to undo: a sent answer is final");
        }
        const HeldAnswer last = std::move(held_.back());
        held_.pop_back();
        if (mode_ == Mode::choosing) queue_.push_front(current_);
        queue_.push_front(last.question);
        say("took back " + answer_line(last.answer) + " for " + brief_question(last.question));
        advance();
    }

    // I2
    void send_first() {
        HeldAnswer held = std::move(held_.front());
        held_.pop_front();
        const Value body = Value::Map{
            {"answer", held.answer}, {"agent", options_.person}, {"reason", held.reason}};
        const std::string id = text_at(held.question, "id");
        const auto sent = client_.post(question_route(id, "/answer"), body);
        unconfirmed_.erase(id);
        const std::string what = answer_line(held.answer) + " for " + brief_question(held.question);
        if (sent) {
            ++sent_;
            return say("sent " + what);
        }
        const Error& error = sent.error();
        held.may_be_accepted = held.may_be_accepted || error.changed != Changed::no;
        if (passes(error) && mode_ != Mode::quitting) {  // repeating an answer is idempotent
            if (!held.is_retried) say("the node cannot take " + what + " yet; retrying");
            held.is_retried = true;
            held.send_at = Clock::now() + review_poll;
            held_.push_front(std::move(held));
            return;
        }
        const bool is_closed = error.name == "question_closed";
        const char* verdict = held.may_be_accepted && !is_closed ? "NOT CONFIRMED" : "NOT ACCEPTED";
        if (!is_closed) {
            unconfirmed_.insert(id);
            exit_ = error.name == "answer_undecided" ? Exit::no_quorum : Exit::failed;
            skipped_.push_back(held.question);
        }
        say(fmt::format("{} {}: {}", verdict, what, printable(error.message)));
    }

    Exit abandon() {
        mode_ = Mode::quitting;
        for (const HeldAnswer& held : held_) {
            const char* verdict = held.may_be_accepted ? "NOT CONFIRMED " : "NOT SENT ";
            say(verdict + answer_line(held.answer) + " for " + brief_question(held.question));
        }
        say(fmt::format("Interrupted; {} answered.", sent_));
        return Exit::interrupted;
    }

    // ---- news from the node

    [[nodiscard]] std::chrono::milliseconds time_to_wait() const {
        const auto next = held_.empty() ? poll_at_ : std::min(poll_at_, held_.front().send_at);
        return std::clamp(std::chrono::ceil<std::chrono::milliseconds>(next - Clock::now()),
                          std::chrono::milliseconds{}, review_poll);
    }

    void refresh_current() {
        auto fresh = client_.get(question_route(text_at(current_, "id")));
        if (fresh) current_ = std::move(*fresh);
    }

    // A question asked on a slow clock sorts before the cursor, so an idle review reads all.
    void poll() {
        if (mode_ == Mode::quitting) return;
        const auto added = load(mode_ == Mode::idle ? "" : cursor_);
        poll_at_ = Clock::now() + review_poll;
        if (std::exchange(is_connected_, added.has_value()) != added.has_value()) {
            say(added ? "the node is back" : printable(added.error().message) + "; retrying");
        }
        if (!added) return;
        if (mode_ == Mode::idle && !queue_.empty()) return advance();
        if (mode_ == Mode::idle) return;
        if (*added > 0) say(fmt::format("{} new in the inbox", *added));
        if (mode_ == Mode::overtaken) return;
        refresh_current();
        if (is_open_question(current_)) return;
        // The rest of a line that is being typed must not become commands; its answer is refused.
        if (mode_ != Mode::choosing) return;
        mode_ = Mode::overtaken;
        say(brief_question(current_) + " is closed: " + question_end_text(current_));
    }

    const HttpClient& client_;
    ReviewOptions options_;
    Terminal& terminal_;
    Mode mode_ = Mode::idle;
    std::set<std::string> known_;
    std::string cursor_;
    std::deque<Value> queue_;
    std::vector<Value> skipped_;
    std::set<std::string> unconfirmed_;  // the ids of questions whose answer failed or is a draft
    std::deque<HeldAnswer> held_;
    Value current_;
    std::string reason_;  // for the answer to the current question
    std::string line_;
    std::string word_rest_;  // keys that are ignored until word_until_
    Clock::time_point word_until_{};
    Clock::time_point poll_at_{};
    bool is_connected_ = true;
    std::size_t sent_ = 0;
    Exit exit_ = Exit::ok;
};

}  // namespace

Result<Exit> review_inbox(const HttpClient& client, const ReviewOptions& options,
                          Terminal& terminal) {
    InboxReview review(client, options, terminal);
    if (const auto loaded = review.load({}); !loaded) return tl::unexpected(loaded.error());
    auto signals = Signals::block({SIGINT, SIGQUIT, SIGTERM});
    if (!signals) return tl::unexpected(signals.error());
    Keyboard keyboard(std::move(*signals));
    return review.run(keyboard);
}

std::string question_route(const std::string& id, std::string_view tail) {
    return "/v1/questions/" + percent_encoded(id) + std::string(tail);
}

std::uint64_t inbox_clock_ms() {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(now / std::chrono::milliseconds{1});
}

}  // namespace starling::cli
