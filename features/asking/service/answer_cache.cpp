#include "features/asking/service/answer_cache.hpp"

#include "base/mutant.hpp"
#include "base/value_codec.hpp"
#include "node/kit/public_values.hpp"

#include <utility>

namespace starling::node {

void AnswerCache::store(const Hash256& key, const AgentAnswer& answer, BootTime now) {
    erase(key);  // I2
    Bytes value = value_bytes(answer.value);
    if (value.size() > answer_bytes_max) return;
    bytes_ += value.size();
    by_key_[key] = by_age_.insert(by_age_.end(), {key, answer.agent, std::move(value), now});
    while (by_age_.size() > entries_max || bytes_ > bytes_max) erase(by_age_.front().key);
}

std::optional<AskResult> AnswerCache::find(const Hash256& key, Duration max_age,
                                           BootTime now) const {
    const auto found = by_key_.find(key);
    if (found == by_key_.end()) return std::nullopt;
    const Cached& cached = *found->second;
    const Duration age = now - cached.received;
    if (STARLING_MUTANT(331, age > max_age, false)) return std::nullopt;
    return AskResult{detail::unpacked(cached.value), AnswerSource::cached, age, cached.agent};
}

void AnswerCache::erase(Hash256 key) {
    const auto found = by_key_.extract(key);
    if (!found) return;
    bytes_ -= found.mapped()->value.size();
    by_age_.erase(found.mapped());
}

}  // namespace starling::node
