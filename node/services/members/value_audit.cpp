#include "node/services/members/value_audit.hpp"

#include "base/characters.hpp"
#include "crdt/store.hpp"
#include "node/blobs/blobs.hpp"
#include "node/policy/standing_rules.hpp"

#include <set>
#include <string>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration audit_patience = std::chrono::seconds{2};
constexpr Duration audit_look_period = std::chrono::milliseconds{100};
constexpr std::size_t audited_blobs_at_once = 16;
constexpr std::size_t audited_keys_max = 200'000;  // bounds the time in the event loop

// Empty if none of the first keys has one of the blobs as its only value.
std::string key_with_blob(const crdt::Values& values, const std::set<BlobRef>& blobs,
                          std::uint64_t now_ms) {
    std::string key;
    std::size_t looks = 0;
    values.scan({}, now_ms, [&](const crdt::Glance& glance) {
        const auto blob =
            glance.row == nullptr ? std::nullopt : BlobRef::from_encoded(glance.row->value);
        if (blob && blobs.contains(*blob)) key = glance.key;
        return key.empty() && ++looks < audited_keys_max;
    });
    return key;
}

std::string audited_amount(std::size_t count, const std::string& noun, const std::string& key) {
    const std::string amount = std::to_string(count) + " " + noun + (count == 1 ? "" : "s");
    return key.empty() ? amount : amount + ", such as '" + printable(key) + "'";
}

}  // namespace

void ValueAudit::begin(CallId call, Then then, const Turn& turn) {
    Audit& audit = audits_[call] = {std::move(then), turn.now.boot_time + audit_patience};
    // Every download fails on a full disk, which has a finding of its own.
    audit.walk.begin(blobs_.store, turn.now.boot_time, [&](const BlobRef& blob) {
        return blobs_.store.is_missing(blob) && !health_.is_disk_low();
    });
    on_tick(turn);
}

void ValueAudit::on_tick(const Turn& turn) {
    const BootTime now = ticked_ = turn.now.boot_time;
    has_ended_one_ = false;
    for (auto each = audits_.begin(); each != audits_.end();) {
        std::size_t absent = 0;
        const bool has_all =
            each->second.walk.advance(audited_blobs_at_once, [&](const BlobRef& blob) {
                if (!blobs_.store.is_missing(blob) || blobs_.downloads.await(blob, now))
                    return true;
                if (blobs_.downloads.is_failing(blob)) ++absent;
                return false;
            });
        if (!has_all && now < each->second.until) {  // I2
            ++each;
            continue;
        }
        std::vector<Finding> findings;
        const bool is_stuck = absent > 0;  // I1
        for (auto& found : {is_stuck ? missing_values(turn) : std::nullopt, hidden_keys(turn)}) {
            if (found) findings.push_back(*found);
        }
        const Then then = std::move(each->second.then);
        each = audits_.erase(each);
        then(std::move(findings), turn);
        has_ended_one_ = true;
    }
}

std::optional<BootTime> ValueAudit::next_deadline() const {
    if (has_ended_one_) return BootTime{};  // what it has begun needs a tick
    return audits_.empty() ? std::nullopt : std::optional(ticked_ + audit_look_period);
}

std::optional<Finding> ValueAudit::missing_values(const Turn& turn) const {
    std::set<BlobRef> absent;
    for (const BlobRef& blob : blobs_.store.in_use(turn.now.boot_time)) {
        if (blobs_.store.is_missing(blob) && blobs_.downloads.is_failing(blob)) absent.insert(blob);
    }
    if (absent.empty()) return std::nullopt;
    const std::string values =
        audited_amount(absent.size(), "value",
                       key_with_blob(store_.values(), absent, wall_ms(turn.now.mesh_time())));
    const std::string repair =
        "set or delete the keys that starling ls shows as unavailable, or import them from a "
        "backup";
    Finding finding{.check = "storage",
                    .name = "value_missing",
                    .severity = Severity::problem,
                    .node = gossip_.id().hex(),
                    .message = "no node holds " + values,
                    .advice = repair};
    if (gossip_.alive_count() < gossip_.belonging_count()) {
        finding.message = "no reachable node holds " + values;
        finding.advice = "start or reconnect the members that are offline; otherwise " + repair;
    }
    return finding;
}

std::optional<Finding> ValueAudit::hidden_keys(const Turn& turn) const {
    const Policy& policy = rules_.policy();
    std::set<std::string_view> hidden;
    std::size_t looks = 0;
    for (const std::string& prefix : policy.prefixes()) {
        if (is_persistent(policy.storage_of(prefix))) continue;
        const auto visit = [&](std::string_view key, crdt::Type type, ByteView /*record*/) {
            if (!key.starts_with(prefix)) return false;
            const bool is_shared = type != crdt::Type::agreed;
            if (is_shared && !is_persistent(policy.storage_of(key))) hidden.insert(key);
            return ++looks < audited_keys_max;
        };
        store_.values().each_name_from(prefix, visit, wall_ms(turn.now.mesh_time()));
    }
    if (hidden.empty()) return std::nullopt;
    return Finding{
        .check = "storage",
        .name = "key_hidden",
        .severity = Severity::warning,
        .node = gossip_.id().hex(),
        .message = "a volatile prefix hides " +
                   audited_amount(hidden.size(), "stored key", std::string(*hidden.begin())) +
                   ", written by a node that did not have the policy yet",
        .advice = "remove the volatile rule, read or delete the keys, and apply the rule again"};
}

}  // namespace starling::node
