#include "features/consults/runner.hpp"

#include "cli/causes/traces.hpp"
#include "cli/client/asking.hpp"
#include "cli/exec/job_runner.hpp"
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/http/message.hpp"

#include <algorithm>
#include <array>
#include <csignal>
#include <utility>

namespace starling::cli {
namespace {

struct ConsultFlag {
    std::string_view option;
    std::string_view topic;
};

constexpr auto consult_flags =
    std::to_array<ConsultFlag>({{"vote", "vote"}, {"on-conflict", "conflict"}});

// A program may print one of the records of a conflict, which stands for its value.
Value chosen_answer(const Value& request, const Value& printed) {
    const Value::List& records = list_at(at(request, "data"), "values");
    const bool is_record = std::ranges::find(records, printed) != records.end();
    return is_record ? at(printed, "value") : printed;
}

class ConsultRunner final : public JobRunner {
public:
    struct Setup {
        std::vector<std::string> words;
        std::string topic;
        std::string session;
        std::size_t slots = 1;
        std::chrono::milliseconds limit{};
    };

    ConsultRunner(const HttpClient& client, Setup setup, Terminal& terminal)
        : JobRunner(client, setup.words, terminal), setup_(std::move(setup)) {}

    ~ConsultRunner() override { join(); }

    void take(std::string_view event, const Value& document) override {
        if (event == "withdrawn") stop(text_at(document, "id"));
        if (event == "asked") start(document);
    }

    void drain(const HttpClient& client) override {
        const Value::Map fields{{"session", setup_.session}, {"topic", setup_.topic}};
        static_cast<void>(client.post("/v1/session/drain-consultations", fields));
    }

private:
    ProgramEnd run_program(const Job& job) {
        Value data = at(job.request, "data");
        if (data.as<Value::Map>() != nullptr) {
            Value::Map fields = map_of(data);
            fields["behind"] = at(job.request, "behind");
            data = std::move(fields);
        }
        return programs_.run(json_text(data) + "\n",
                             {node_variable(client_.path()), traceparent_variable(job.request)},
                             setup_.limit, &job.halt);
    }

    // Returns what became of the request, for people.
    [[nodiscard]] std::string report(const Value& request, ProgramEnd end) const {
        const std::string id = text_at(request, "id");
        const std::string target = "/v1/consultations/" + percent_encoded(id);
        std::string why = answer_failure(end);
        if (end.how == ProgramEnd::How::exited && end.number == exit_retry) {
            const auto wait = parse_duration(without_newline(end.output));
            const Value::Map fields{{"reason", why},
                                    {"retry_after_ms", std::int64_t{wait ? wait->count() : 0}}};
            static_cast<void>(client_.post(target + "/fail", fields));
            return "retry: " + why;
        }
        if (why.empty()) {
            const Value answer = chosen_answer(request, printed_value(std::move(end.output)).value);
            const auto accepted = client_.post(target, Value::Map{{"value", answer}});
            if (accepted) return "answered";
            why = "the node rejected the answer: " + accepted.error().message;
        }
        static_cast<void>(client_.post(target + "/fail", Value::Map{{"reason", why}}));
        return "failed: " + why;
    }

    // The node frees the slot of a withdrawn request at once, so its program is counted here.
    void work(Job& job) override {
        const std::string id = text_at(job.request, "id");
        std::unique_lock held(lock_);
        changed_.wait(held, [&] { return job.is_stopped || programs_running_ < setup_.slots; });
        ProgramEnd end;
        if (!job.is_stopped) {
            ++programs_running_;
            held.unlock();
            end = run_program(job);
            held.lock();
            --programs_running_;
            changed_.notify_all();
        }
        const bool is_stopped = job.is_stopped;
        held.unlock();
        const std::string outcome = is_stopped ? "withdrawn" : report(job.request, std::move(end));
        held.lock();
        terminal_.item({{"id", id}, {"end", outcome}},
                       [&] { return id + "  " + printable(outcome); });
    }

    const Setup setup_;
    std::size_t programs_running_ = 0;  // guarded by lock_
};

Result<ConsultRunner::Setup> consult_setup(const Invocation& call) {
    if (!call.has("as")) {
        return failure(ErrorCode::invalid, "missing_argument",
                       "--as is missing: it names the agent that is asked", "starling help run");
    }
    const auto slots = call.number("slots", 1, 256);
    if (!slots) return tl::unexpected(slots.error());
    const auto limit = duration_option(call, "run-limit");
    if (!limit) return tl::unexpected(limit.error());
    auto words = Programs::check(call.words);
    if (!words) return tl::unexpected(words.error());
    ConsultRunner::Setup setup{std::move(*words), {}, random_name(), *slots, *limit};
    for (const ConsultFlag& flag : consult_flags) {
        if (call.has(flag.option)) setup.topic = flag.topic;
    }
    return setup;
}

}  // namespace

bool answers_consultations(const Invocation& call) {
    return std::ranges::any_of(consult_flags,
                               [&](const ConsultFlag& flag) { return call.has(flag.option); });
}

Result<Exit> run_consultations(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    auto setup = consult_setup(call);
    if (!setup) return tl::unexpected(setup.error());
    const auto grace = duration_option(call, "grace", true);
    if (!grace) return tl::unexpected(grace.error());
    const auto signals = Signals::block({SIGINT, SIGTERM});  // before the first thread
    if (!signals) return tl::unexpected(signals.error());
    const std::string query = query_of({{"agent", call.text("as")},
                                        {"topic", setup->topic},
                                        {"session", setup->session},
                                        {"slots", std::to_string(setup->slots)}});
    const WorkStream work{"/v1/consultations" + query, "requests", *grace};
    ConsultRunner runner(*client, std::move(*setup), terminal);
    return serve_with(runner, *client, call, work, *signals);
}

}  // namespace starling::cli
