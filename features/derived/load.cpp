#include "features/derived/load.hpp"

#include <algorithm>
#include <chrono>

namespace starling::sim {
namespace {

constexpr const char* feature_has_one_value = "feature_has_one_value";
constexpr const char* feature_has_one_definition = "feature_has_one_definition";
constexpr const char* feature_versions_rise = "feature_versions_rise";
constexpr const char* feature_ages_hold = "feature_ages_hold";
constexpr const char* features_are_answered = "features_are_answered";

constexpr std::uint64_t feature_pace_stream = 0x66656100ULL << 32U;
constexpr std::uint64_t feature_choice_stream = 0x66656101ULL << 32U;
constexpr std::uint64_t feature_work_stream = 0x66656102ULL << 32U;
constexpr std::uint64_t feature_end_stream = 0x66656103ULL << 32U;

constexpr const char* simulated_feature = "score";
constexpr std::uint32_t feature_server_hosts = 3;
constexpr Duration feature_work_max = std::chrono::milliseconds{1500};
constexpr Duration feature_version_lasts = std::chrono::seconds{20};
constexpr Duration feature_age_max = std::chrono::seconds{4};
// A wrong wall clock may end the retention of a value after ten minutes.
constexpr Duration feature_surely_kept = std::chrono::minutes{8};

}  // namespace

FeatureLoad::FeatureLoad(const LoadSetup& setup, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, feature_pace_stream)) {
    if (setup.rate == 0) return;
    expect({feature_has_one_value, feature_has_one_definition, feature_versions_rise,
            feature_ages_hold, features_are_answered});
}

void FeatureLoad::check(const char* invariant, bool holds, const Violation& violation) {
    findings_.looked(invariant);
    if (!holds) findings_.violated(invariant, violation);
}

void FeatureLoad::observe_clocks(Duration now) {
    for (std::uint32_t host = 0; host < clients_->hosts(); ++host) {
        const Duration lead = clients_->clock_of(host).time_since_epoch() - now;
        if (host == clock_leads_.size()) clock_leads_.push_back(lead);
        clock_errors_ += std::chrono::abs(lead - std::exchange(clock_leads_[host], lead));
    }
}

void FeatureLoad::work(Duration now, Clients& clients) {
    observe_clocks(now);
    while (!ends_.empty() && ends_.begin()->first <= now) {
        finish(ends_.extract(ends_.begin()).mapped(), clients);
    }
    while (is_due(now)) {
        const std::uint64_t number = pace_.take();
        Rng choice(setup_.seed, feature_choice_stream + number);
        tend_servers(choice, clients);
        // Earlier subjects come again, which reveals a value that was replaced after a partition.
        const std::uint64_t back = choice.chance(1, 3) ? choice.below(12) : 0;
        const std::uint64_t subject = number / 3 - std::min(back, number / 3);
        FeatureQuery query{simulated_feature, "once-" + std::to_string(subject)};
        query.within = std::chrono::seconds{1};
        query.or_stale = choice.chance(1, 2);
        if (choice.chance(1, 3)) {
            query.subject = "often";
            query.max_age = choice.between({}, feature_age_max);
        }
        for (int agent = 0; agent < 2; ++agent) {
            const auto host = static_cast<std::uint32_t>(choice.below(clients.hosts()));
            const auto call = clients.call(host, node::request_bytes(node::FeatureGetAsk{query}));
            if (call) requests_.emplace(CallKey{host, *call}, Request{query, now});
        }
    }
}

void FeatureLoad::tend_servers(Rng& choice, Clients& clients) {
    // A version must outlast a fault, because a new one discards all jobs and values.
    const auto requests =
        static_cast<std::uint64_t>(feature_version_lasts * setup_.rate / rate_unit);
    if (choice.chance(1, 2 + requests)) ++version_;
    const auto accepted = fingerprints_.find(version_);
    const std::string usual = accepted == fingerprints_.end() ? "usual" : accepted->second;
    for (std::uint32_t place = 0; place < std::min(feature_server_hosts, clients.hosts());
         ++place) {
        const auto host = static_cast<std::uint32_t>((setup_.seed + place) % clients.hosts());
        const bool is_served = std::ranges::any_of(servers_, [&](const auto& each) {
            return each.first.first == host && each.second.version == version_;
        });
        if (!is_served) serve(host, version_, usual, clients);
    }
    const auto host = static_cast<std::uint32_t>(choice.below(clients.hosts()));
    const std::uint64_t mischief = choice.below(12);
    if (mischief == 0) serve(host, version_, "second", clients);
    if (mischief == 1 && version_ > 1) serve(host, version_ - 1, "usual", clients);
}

void FeatureLoad::serve(std::uint32_t host, std::uint32_t version, std::string fingerprint,
                        Clients& clients) {
    const FeatureServer server{simulated_feature, version, fingerprint, "analytics", {}, 4};
    const auto call = clients.call(host, node::request_bytes(node::FeatureServeAsk{server}));
    if (!call) return;
    const std::uint32_t highest = fingerprints_.empty() ? 0 : fingerprints_.rbegin()->first;
    servers_.emplace(CallKey{host, *call}, Server{version, std::move(fingerprint), highest});
}

void FeatureLoad::finish(std::size_t number, Clients& clients) {
    Computation& computation = computations_[number];
    if (!servers_.contains(computation.server)) return;
    const auto [host, stream] = computation.server;
    const std::uint64_t end = Rng(setup_.seed, feature_end_stream + number).below(16);
    if (end == 0) {
        servers_.erase(computation.server);
        return clients.end_call(host, stream);
    }
    node::FeatureReportAsk report{computation.id, std::nullopt, "no data"};
    computation.is_reported = end != 1;
    if (computation.is_reported) report = {computation.id, std::make_optional(Value(number))};
    const auto call = clients.call(host, node::request_bytes(report));
    if (call) reports_.emplace(CallKey{host, *call}, number);
}

void FeatureLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                            Duration now) {
    const CallKey key{host, call};
    if (servers_.contains(key)) {
        const auto item = node::answer_from<FeatureWork>(decoder_, body);
        if (item) on_work(key, *item, now);
        if (last) servers_.erase(key);
    } else if (const auto report = reports_.extract(key)) {
        computations_[report.mapped()].acknowledged = now;
    } else if (const auto request = requests_.extract(key)) {
        const auto value = node::answer_from<FeatureValue>(decoder_, body);
        if (value) on_value(host, request.mapped(), *value, now);
    }
}

void FeatureLoad::on_work(const CallKey& server, const FeatureWork& item, Duration now) {
    const Server& known = servers_.at(server);
    const Violation where{now, server.first,
                          known.fingerprint + " as version " + std::to_string(known.version)};
    const std::string& first =
        fingerprints_.emplace(known.version, known.fingerprint).first->second;
    check(feature_has_one_definition, first == known.fingerprint, where);
    check(feature_versions_rise, known.version >= known.highest_before, where);
    if (item.phase != FeaturePhase::compute) return;
    Rng rng(setup_.seed, feature_work_stream + computations_.size());
    const Duration takes = rng.chance(1, 3) ? Duration{1} : rng.between({}, feature_work_max);
    ends_.emplace(now + takes, computations_.size());
    computations_.push_back({server, item.id, item.subject, known.version, now});
}

bool FeatureLoad::is_age_right(const Request& request, const FeatureValue& value,
                               const Computation& computation, Duration now) const {
    // Nodes pass measurements on, and each hop may add its own clock's error and a round trip.
    const Duration slack = 4 * clock_errors_ + std::chrono::milliseconds{100};
    if (value.age > 16 * now + slack) return false;
    const Duration least = request.since - computation.acknowledged.value_or(request.since) - slack;
    const bool is_limited = request.query.max_age && !value.stale;
    return value.age >= least && (!is_limited || least <= request.query.max_age.value_or(least));
}

void FeatureLoad::on_value(std::uint32_t host, const Request& request, const FeatureValue& value,
                           Duration now) {
    observe_clocks(now);
    const std::string& subject = request.query.subject;
    const Violation where{now, host, subject + " in version " + std::to_string(value.version)};
    const auto* given = value.value.as<std::int64_t>();
    const auto number = given == nullptr ? computations_.size() : static_cast<std::size_t>(*given);
    const bool is_genuine = number < computations_.size() && computations_[number].is_reported &&
                            computations_[number].subject == subject &&
                            computations_[number].version == value.version;
    check(feature_has_one_definition, is_genuine, where);
    if (!is_genuine) return;
    const std::uint32_t before = std::exchange(returned_versions_[host], value.version);
    check(feature_versions_rise, value.version >= before, where);
    if (!value.estimated) {
        check(feature_ages_hold, is_age_right(request, value, computations_[number], now), where);
    }
    if (request.query.max_age) return;
    const std::size_t first =
        first_values_.emplace(std::pair(value.version, subject), number).first->second;
    const Duration began = std::min(computations_[first].began, computations_[number].began);
    check(feature_has_one_value, first == number || now - began > feature_surely_kept, where);
}

void FeatureLoad::survey(Duration now, Clients& /*clients*/) {
    findings_.looked(features_are_answered);
    for (const auto& [call, request] : requests_) {
        const Duration since = std::max(request.since, setup_.healed_at);
        check(features_are_answered, now < since + setup_.handled_within + 3 * feature_work_max,
              {now, call.first, request.query.subject});
    }
}

void FeatureLoad::on_crash(std::uint32_t host) {
    drop_calls(servers_, host);
    drop_calls(reports_, host);
    drop_calls(requests_, host);
    returned_versions_.erase(host);  // its disk may be lost or rolled back
}

}  // namespace starling::sim
