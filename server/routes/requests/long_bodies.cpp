#include "server/routes/requests/long_bodies.hpp"

#include "server/common/json.hpp"

#include <chrono>
#include <future>
#include <string_view>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t long_body_commas = 50'000;
constexpr std::chrono::milliseconds parsed_body_poll{2};

}  // namespace

struct LongBodies::Parsing {
    HttpRequest request;
    Exchange exchange;
    Then then;
    std::future<Result<Value>> json{};  // last: its destructor waits for the thread
};

bool LongBodies::takes(const HttpRequest& request) const {
    if (request.body.size() <= http_body_bytes || !parsing_.expired()) return false;  // I1
    std::size_t at = 0;
    for (std::size_t commas = 0; commas < long_body_commas && at != std::string::npos; ++commas) {
        at = request.body.find(',', at + 1);
    }
    return at != std::string::npos;
}

void LongBodies::parse(const HttpRequest& request, const Exchange& exchange, Then then) {
    const auto parsing = std::make_shared<Parsing>(Parsing{request, exchange, std::move(then)});
    // If no thread can be started, the work is deferred, and finish() does it.
    parsing->json = std::async(json_value, std::string_view(parsing->request.body));
    parsing_ = parsing;
    finish(parsing);
}

void LongBodies::finish(const std::shared_ptr<Parsing>& parsing) {
    parsing->exchange.later(parsed_body_poll, [parsing] {
        if (parsing->json.wait_for(std::chrono::seconds{0}) == std::future_status::timeout) {
            return finish(parsing);
        }
        parsing->request.json = parsing->json.get();
        parsing->then(parsing->request);
    });
}

}  // namespace starling::cli
