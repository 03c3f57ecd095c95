#include "cli/exec/run_feature.hpp"

#include "base/hash.hpp"
#include "cli/client/asking.hpp"
#include "cli/exec/runner.hpp"
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/lasting.hpp"
#include "server/http/message.hpp"
#include <starling/text_file.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <list>
#include <thread>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t feature_output_bytes = 512 * 1024;  // JSON escapes take room
constexpr std::size_t feature_failure_bytes = 1024;

// Empty if the program has a value.
std::string computation_failure(const ProgramEnd& end) {
    const std::string said = end.last_words.empty() ? "" : ": " + printable(end.last_words);
    switch (end.how) {
        case ProgramEnd::How::exited:
            if (end.number != 0) return fmt::format("exit code {}{}", end.number, said);
            return without_newline(end.output).empty() ? "the program printed nothing" + said : "";
        case ProgramEnd::How::signalled:
            return fmt::format("the program was killed by signal {}{}", end.number, said);
        case ProgramEnd::How::output_too_long:
            return "the program printed more than 512 KiB";
        case ProgramEnd::How::not_started:
            return "the program could not be started";
        case ProgramEnd::How::over_limit:
        case ProgramEnd::How::halted:
            break;
    }
    return "the program was stopped";
}

std::string shortened_failure(std::string reason) {
    if (reason.size() <= feature_failure_bytes) return reason;
    std::size_t size = feature_failure_bytes;
    while (size > 0 && (static_cast<unsigned char>(reason[size]) & 0xC0U) == 0x80U) --size;
    reason.resize(size);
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

class FeatureRunner final : public Runner {
public:
    FeatureRunner(const HttpClient& client, const std::vector<std::string>& words, std::string name,
                  Terminal& terminal)
        : Runner(client, words, feature_output_bytes, terminal), name_(std::move(name)) {}

    ~FeatureRunner() override {
        kill();
        for (Job& job : jobs_) job.thread.join();
    }

    [[nodiscard]] const std::string& session() const { return session_; }

    [[nodiscard]] std::string path() const { return "/v1/features/" + percent_encoded(name_); }

    void take(std::string_view event, const Value& document) override {
        if (event == "ready") return note("serving the feature " + printable(name_));
        const std::scoped_lock held(lock_);
        for (Job& job : jobs_) {
            if (job.has_ended) job.thread.join();
        }
        jobs_.remove_if([](const Job& job) { return job.has_ended; });
        if (event == "cancel") stop(text_at(document, "id"));
        if (event != "compute" || ending_) return;
        Job& job = jobs_.emplace_back();
        job.request = document;
        job.thread = std::thread([this, &job] { work(job); });
    }

    void on_node_lost() override {
        const std::scoped_lock held(lock_);
        stop({});
    }

    void drain(const HttpClient& client) override {
        static_cast<void>(client.post(path() + "/drain", Value::Map{{"session", session_}}));
    }

    void halt() override {
        const std::scoped_lock held(lock_);
        ending_ = true;
        stop({});
    }

    [[nodiscard]] std::size_t running() const override {
        const std::scoped_lock held(lock_);
        return static_cast<std::size_t>(std::ranges::count(jobs_, false, &Job::has_ended));
    }

private:
    struct Job {
        Value request;
        Halt halt;
        std::thread thread;
        bool has_ended = false;
    };

    // An empty id stops all jobs. The lock is held.
    void stop(const std::string& id) {
        for (Job& job : jobs_) {
            if (id.empty() || text_at(job.request, "id") == id) job.halt.ask();
        }
    }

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
        std::string why = computation_failure(end);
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

    void work(Job& job) {
        const std::string id = text_at(job.request, "id");
        const std::string subject = text_at(job.request, "subject");
        std::vector<std::string> variables{
            "STARLING_FEATURE=" + name_, "STARLING_SUBJECT=" + subject,
            "STARLING_COMPUTATION=" + id, "STARLING_NODE=unix:" + client_.path()};
        if (flag_at(job.request, "behind")) variables.emplace_back("STARLING_BEHIND=1");
        const std::string outcome =
            report(id, programs_.run(subject + "\n", variables, {}, &job.halt));
        const std::scoped_lock held(lock_);
        terminal_.item({{"id", id}, {"subject", subject}, {"end", outcome}},
                       [&] { return printable(subject) + "  " + printable(outcome); });
        job.has_ended = true;
        ring();
    }

    const std::string name_;
    const std::string session_ = random_name();
    std::list<Job> jobs_;  // guarded by lock_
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
    const auto limit = duration_option(call, "limit");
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
