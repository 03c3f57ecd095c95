#include "node/services/groups/delivery/group_retries.hpp"

#include "base/characters.hpp"
#include "base/mutant.hpp"
#include "node/services/groups/mail/mail.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr Duration group_backoff_max = std::chrono::minutes{1};
constexpr std::size_t why_bytes = 128;

}  // namespace

std::optional<Duration> count_failure(EventTries& tries, std::size_t batch,
                                      const GroupOptions& options) {
    if (STARLING_MUTANT(261, batch > 1, false)) {
        tries.batch = static_cast<std::uint32_t>((batch + 1) / 2);
        return Duration{};
    }
    tries.batch = 1;
    ++tries.failures;
    const std::uint32_t spent = STARLING_MUTANT(262, tries.failures, tries.attempts);
    // A message has no dead letter. Its receipt is made when it is to be delivered again.
    if (options.max_attempts > 0 && spent >= options.max_attempts && !is_mail(options.type))
        return std::nullopt;
    return doubled(options.backoff, std::max(tries.failures, 1U) - 1,
                   std::max(options.backoff, group_backoff_max));
}

std::string stored_reason(std::string_view reason) {
    return std::string(text_start(reason, why_bytes));
}

void count_crash(EventTries& tries, bool was_alone) {
    if (!is_suspect(tries) || was_alone) ++tries.crashes;
    if (is_suspect(tries)) tries.batch = 1;
    tries.in_flight = tries.is_alone = false;
}

}  // namespace starling::node
