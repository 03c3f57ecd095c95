#include "sim/world/voter_policy.hpp"

#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"
#include "sim/plan/fault.hpp"

#include <string>

namespace starling::sim {

Value::Map bank_policy() {
    return {{"records", Value::Map{{std::string(bank_prefix), Value::Map{{"strict", true}}}}}};
}

Value::Map joint_policy() {
    const Value::Map rules{{"joint", true}, {"joint_window", "20ms"}};
    return {{"skills", Value::Map{{bidding_skill, rules}}}};
}

// The long window outlasts the wait of a new gatekeeper.
Duration rate_window_of(std::string_view skill) {
    return std::chrono::seconds{skill == long_rate_skill ? 30 : 5};
}

Value::Map limited_skills_policy() {
    Value::Map skills{{capped_skill, Value::Map{{"max_running", 1}, {"per", ".customer"}}}};
    for (const char* skill : {short_rate_skill, long_rate_skill}) {
        const std::string window = std::to_string(count_ms(rate_window_of(skill)) / 1000) + 's';
        skills[skill] = Value::Map{{"rate", std::to_string(starts_per_window) + '/' + window}};
    }
    return {{"skills", skills}};
}

void VoterPolicy::keep(const Value::Map& sections) {
    for (const auto& [name, section] : sections) kept_[name] = section;
}

void VoterPolicy::ask_for(std::int64_t count, std::uint32_t host, Duration now) {
    count_ = count + 1 - count % 2;
    next_host_ = host;
    call_.reset();
    due_ = now;
}

std::optional<std::size_t> VoterPolicy::count() const {
    if (due_ || count_ == 0) return std::nullopt;
    return static_cast<std::size_t>(count_);
}

void VoterPolicy::act(Duration now, Clients& clients) {
    if (!due_ || now < *due_) return;
    due_ = now + std::chrono::seconds{2};
    const std::string after = std::to_string(count_ms(voters_replaced_after)) + "ms";
    Value::Map policy = kept_;
    policy["voters"] = Value::Map{{"count", count_}, {"replace_after", after}};
    const node::WriteAsk ask{{node::policy_replacement(policy)}};
    host_ = next_host_++ % clients.hosts();
    call_ = clients.call(host_, node::request_bytes(ask));
}

void VoterPolicy::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                            Duration now) {
    if (host != host_ || call != call_ || !node::answer_from<Written>(decoder_, body)) return;
    due_.reset();
    applied_at_ = now;
}

}  // namespace starling::sim
