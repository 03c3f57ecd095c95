// An operator who applies the policy's section about the voters.  Until a node has confirmed it,
// the operator tries the next node every two seconds.
//
// Not thread safe.
#pragma once

#include "base/codec.hpp"
#include "sim/clients/workload.hpp"

#include <cstdint>
#include <optional>

namespace starling::sim {

// The strict keys of sim/clients/bank_load.hpp, whose rule a change of the voters must keep.
inline constexpr std::string_view bank_prefix = "bank/";
[[nodiscard]] Value::Map bank_policy();

// The same for the skills of sim/clients/gate_load.hpp.
inline constexpr const char* capped_skill = "capped";
inline constexpr const char* short_rate_skill = "short-rate";
inline constexpr const char* long_rate_skill = "long-rate";
inline constexpr std::size_t starts_per_window = 2;
[[nodiscard]] Duration rate_window_of(std::string_view skill);
[[nodiscard]] Value::Map limited_skills_policy();

// The same for the skill of sim/clients/bid_load.hpp.
inline constexpr const char* bidding_skill = "haul";
[[nodiscard]] Value::Map joint_policy();

class VoterPolicy final : public Workload {
public:
    // Sections that a load needs, and that every policy of this operator therefore has.
    void keep(const Value::Map& sections);

    // Replaces what it was asked for before.  An even count stands for the next odd one.
    void ask_for(std::int64_t count, std::uint32_t host, Duration now);

    // The number of voters in the policy, if the operator knows it, and since when.
    [[nodiscard]] std::optional<std::size_t> count() const;

    [[nodiscard]] Duration applied_at() const { return applied_at_; }

    [[nodiscard]] std::optional<Duration> next_time() const override { return due_; }

    void act(Duration now, Clients& clients) override;
    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;

    void on_crash(std::uint32_t) override {}

    void conclude(Duration) override {}

    [[nodiscard]] LoadCounts counts() const override { return {}; }

private:
    Value::Map kept_;
    std::int64_t count_ = 0;
    std::uint32_t next_host_ = 0;
    std::uint32_t host_ = 0;  // of the call
    std::optional<CallId> call_;
    std::optional<Duration> due_;
    Duration applied_at_{};
    Decoder decoder_;
};

}  // namespace starling::sim
