// The requests for features.
#include "features/derived/calls.hpp"
#include "node/client/questions.hpp"

namespace starling::calls {

Stream<FeatureWork> serve_feature(const FeatureServer& server) {
    return detail::as_stream(detail::request_of(node::FeatureServeAsk{server}));
}

Request<FeatureReport> finish_computation(const std::string& id, const Value& value) {
    return detail::request_of(node::FeatureReportAsk{id, std::make_optional(value)});
}

Request<FeatureReport> fail_computation(const std::string& id, const std::string& reason) {
    return detail::request_of(node::FeatureReportAsk{id, std::nullopt, reason});
}

Request<Unit> drain_feature(const std::string& name, const std::string& session) {
    return detail::request_of(node::FeatureDrainAsk{name, session}, detail::unit);
}

Request<FeatureValue> get_feature(const FeatureQuery& query) {
    return detail::request_of(node::FeatureGetAsk{query});
}

Stream<FeatureValue> await_feature(const FeatureQuery& query) {
    return detail::as_stream(get_feature(query));
}

Request<FeaturePage> features(const std::string& after) {
    return detail::request_of(node::FeatureListAsk{after});
}

Request<FeatureValuePage> feature_values(const std::string& name, const std::string& after) {
    return detail::request_of(node::FeatureValuesAsk{name, after});
}

Request<FeatureRemoved> remove_feature(const std::string& name) {
    return detail::request_of(node::FeatureRemoveAsk{name});
}

Request<FeatureRemoved> remove_feature_value(const std::string& name, const std::string& subject) {
    return detail::request_of(node::FeatureRemoveAsk{name, subject});
}

}  // namespace starling::calls
