#include "cli/exec/bid_program.hpp"

#include "cli/causes/traces.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t bid_programs_max = 64;
constexpr std::size_t bid_output_bytes = 64 * 1024;

tl::unexpected<std::string> bid_program_failure(const std::string& what, const ProgramEnd& end) {
    const std::string said = end.last_words.empty() ? "" : ": " + printable(end.last_words);
    return tl::unexpected("the bid program " + what + said);
}

// The bid, or the reason why there is none.
tl::expected<Value, std::string> printed_bid(const ProgramEnd& end) {
    if (end.how == ProgramEnd::How::signalled) {
        return bid_program_failure(fmt::format("died of signal {}", end.number), end);
    }
    if (end.how == ProgramEnd::How::output_too_long) {
        return bid_program_failure("printed more than 64 KiB", end);
    }
    if (end.how != ProgramEnd::How::exited) return bid_program_failure("could not start", end);
    if (end.number == exit_declined) {
        return Value::Map{{"declined", true}, {"reason", printable(end.last_words)}};
    }
    if (end.number != 0) {
        return bid_program_failure(fmt::format("exited with code {}", end.number), end);
    }
    auto bid = json_value(end.output);
    if (bid) return std::move(*bid);
    return bid_program_failure(fmt::format("printed no valid JSON ({})", bid.error().message), end);
}

}  // namespace

BidProgram::BidProgram(const HttpClient& client, std::vector<std::string> words)
    : client_(client), programs_(std::move(words), bid_output_bytes) {}

BidProgram::~BidProgram() {
    {
        const std::scoped_lock held(lock_);
        ending_ = true;
    }
    changed_.notify_all();
    programs_.stop();
    for (std::thread& thread : threads_) thread.join();
}

void BidProgram::begin(const Value& request) {
    const std::chrono::milliseconds within(number_at(request, "within_ms"));
    const std::scoped_lock held(lock_);
    waiting_.push_back({request, Clock::now() + within});
    if (idle_ < waiting_.size() && threads_.size() < bid_programs_max) {  // I1
        threads_.emplace_back([this] { work(); });
    }
    changed_.notify_one();
}

void BidProgram::work() {
    std::unique_lock held(lock_);
    while (true) {
        ++idle_;
        changed_.wait(held, [this] { return ending_ || !waiting_.empty(); });
        --idle_;
        if (ending_) return;
        const Request request = std::move(waiting_.front());
        waiting_.pop_front();
        held.unlock();
        answer(request);
        held.lock();
    }
}

// The node shows a missing answer as late and a malformed one as failed, so its response is unused.
void BidProgram::answer(const Request& request) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(request.until - Clock::now());
    if (left.count() <= 0) return;
    const Value& job = request.document;
    const ProgramEnd end =
        programs_.run(json_text(at(job, "payload")) + "\n",
                      {"STARLING_SKILL=" + text_at(job, "skill"), node_variable(client_.path()),
                       socket_variable(client_.path()), traceparent_variable(job)},
                      left);
    if (end.how == ProgramEnd::How::over_limit) return;  // I2
    const std::string target = "/v1/bids/" + percent_encoded(text_at(job, "id"));
    const auto bid = printed_bid(end);
    static_cast<void>(bid ? client_.post(target, Value::Map{{"bid", *bid}})
                          : client_.post(target + "/fail", Value::Map{{"reason", bid.error()}}));
}

}  // namespace starling::cli
