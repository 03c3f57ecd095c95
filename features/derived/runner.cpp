#include "features/derived/runner.hpp"

#include "base/characters.hpp"
#include "base/hash.hpp"
#include "cli/causes/traces.hpp"
#include "cli/client/asking.hpp"
#include "cli/exec/job_runner.hpp"
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/lasting.hpp"
#include "server/http/message.hpp"
#include <starling/text_file.hpp>

#include <csignal>
#include <filesystem>
#include <thread>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t feature_failure_bytes = 1024;

std::string shortened_failure(std::string reason) {
    reason.resize(text_start(reason, feature_failure_bytes).size());
    return reason;
}

// A script counts by its contents, so that an edit changes the fingerprint and a move does not.
std::string fingerprint_of_command(const std::vector<std::string>& words) {
    Hasher hash("starling/v1/feature-command");
    for (const std::string& word : words) {
        std::error_code ignored;
        const bool is_on_path = &word == &words.front() && word.find('/') == std::string::npos;
        const bool is_file = !is_on_path && std::filesystem::is_regular_file(word, ignored);
        hash.add(is_file ? read_text_file(word).value_or(word) : word);
    }
    return "cmd-" + hash.finish().hex().substr(0, 16);
}

class FeatureRunner final : public JobRunner {
public:
    FeatureRunner(const HttpClient& client, const std::vector<std::string>& words, std::string name,
                  Terminal& terminal)
        : JobRunner(client, words, terminal), name_(std::move(name)) {}

    ~FeatureRunner() override { join(); }

    [[nodiscard]] const std::string& session() const { return session_; }

    [[nodiscard]] std::string path() const { return "/v1/features/" + percent_encoded(name_); }

    void take(std::string_view event, const Value& document) override {
        if (event == "ready") return note("serving the feature " + printable(name_));
        if (event == "cancel") stop(text_at(document, "id"));
        if (event == "compute") start(document);
    }

    void drain(const HttpClient& client) override {
        static_cast<void>(client.post(path() + "/drain", Value::Map{{"session", session_}}));
    }

private:
    // An unreported computation would keep its slot and its waiting requests for ever.
    [[nodiscard]] Result<Value> post(const std::string& target, const Value& body) const {
        Pauses pauses;
        auto response = client_.post(target, body);
        while (!response && passes(response.error()) && !ending_) {
            std::this_thread::sleep_for(pauses.next());
            response = client_.post(target, body);
        }
        return response;
    }

    // Returns what became of the computation, for people.
    [[nodiscard]] std::string report(const std::string& id, ProgramEnd end) const {
        const std::string target = "/v1/computations/" + percent_encoded(id);
        std::string why = answer_failure(end);
        if (why.empty()) {
            const Value value = printed_value(std::move(end.output)).value;
            const auto sent = post(target + "/finish", Value::Map{{"value", value}});
            if (sent) return flag_at(*sent, "counts") ? "done" : "done, but no longer needed";
            why = "the value cannot be stored: " + sent.error().message;
        }
        if (ending_) return "stopped";  // another server takes over when the stream ends
        static_cast<void>(post(target + "/fail", Value::Map{{"reason", shortened_failure(why)}}));
        return "failed: " + why;
    }

    void work(Job& job) override {
        const std::string id = text_at(job.request, "id");
        const std::string subject = text_at(job.request, "subject");
        std::vector<std::string> variables{
            "STARLING_FEATURE=" + name_, "STARLING_SUBJECT=" + subject,
            "STARLING_COMPUTATION=" + id, node_variable(client_.path()),
            traceparent_variable(job.request)};
        if (flag_at(job.request, "behind")) variables.emplace_back("STARLING_BEHIND=1");
        const std::string outcome =
            report(id, programs_.run(subject + "\n", variables, {}, &job.halt));
        const std::scoped_lock held(lock_);
        terminal_.item({{"id", id}, {"subject", subject}, {"end", outcome}},
                       [&] { return printable(subject) + "  " + printable(outcome); });
    }

    const std::string name_;
    const std::string session_ = random_name();
};

}  // namespace

Result<Exit> serve_feature_program(const Invocation& call, Terminal& terminal) {
    if (call.words.size() < 2 || call.own_words != 1) {
        return failure(ErrorCode::invalid, "missing_argument",
                       "expected the name of the feature, then -- and the program",
                       "starling help feature serve");
    }
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto version = call.number("version", 1, UINT32_MAX);
    if (!version) return tl::unexpected(version.error());
    const auto slots = call.number("slots", 1, 256);
    if (!slots) return tl::unexpected(slots.error());
    const auto limit = duration_option(call, "run-limit");
    if (!limit) return tl::unexpected(limit.error());
    const auto grace = duration_option(call, "grace", true);
    if (!grace) return tl::unexpected(grace.error());
    const auto words = Programs::check({call.words.begin() + 1, call.words.end()});
    if (!words) return tl::unexpected(words.error());
    const auto signals = Signals::block({SIGINT, SIGTERM});  // before the first thread
    if (!signals) return tl::unexpected(signals.error());
    FeatureRunner runner(*client, *words, call.words[0], terminal);
    const std::string fingerprint =
        call.has("fingerprint") ? call.text("fingerprint") : fingerprint_of_command(*words);
    const std::string query = query_of({{"version", std::to_string(*version)},
                                        {"fingerprint", fingerprint},
                                        {"agent", call.text("as")},
                                        {"session", runner.session()},
                                        {"slots", std::to_string(*slots)},
                                        {"limit_ms", std::to_string(limit->count())}});
    const WorkStream work{runner.path() + "/serve" + query, "computations", *grace};
    return serve_with(runner, *client, call, work, *signals);
}

}  // namespace starling::cli
