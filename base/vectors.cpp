#include "base/vectors.hpp"

#include "base/assert.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <string>

namespace starling {
namespace {

tl::unexpected<Error> malformed_vector(std::string what) {
    return failure(ErrorCode::invalid, "vector_malformed", std::move(what),
                   "pass a flat list of finite numbers, such as [0.1, -0.2]");
}

// Four partial sums let the additions overlap without changing their order.
template <class Term>
double sum_of_terms(std::span<const float> a, std::span<const float> b, Term term) {
    std::array<double, 4> sums{};
    std::size_t at = 0;
    for (; at + 4 <= a.size(); at += 4) {
        sums[0] += term(a[at], b[at]);
        sums[1] += term(a[at + 1], b[at + 1]);
        sums[2] += term(a[at + 2], b[at + 2]);
        sums[3] += term(a[at + 3], b[at + 3]);
    }
    for (; at < a.size(); ++at) sums[0] += term(a[at], b[at]);
    return (sums[0] + sums[1]) + (sums[2] + sums[3]);
}

double dot_product(std::span<const float> a, std::span<const float> b) {
    return sum_of_terms(a, b, [](double x, double y) { return x * y; });
}

}  // namespace

std::optional<VectorMetric> vector_metric_named(std::string_view name) {
    std::string lower(name);
    for (char& each : lower) {
        if (each >= 'A' && each <= 'Z') each = static_cast<char>(each - 'A' + 'a');
    }
    if (lower == "cosine") return VectorMetric::cosine;
    if (lower == "dot") return VectorMetric::dot;
    if (lower == "l2") return VectorMetric::l2;
    return std::nullopt;
}

Result<std::vector<float>> vector_from(const Value& list) {
    const auto* items = list.as<Value::List>();
    if (items == nullptr) return malformed_vector("the vector is not a list of numbers");
    if (items->empty() || items->size() > vector_dimensions_max) {
        return malformed_vector("the vector has " + std::to_string(items->size()) +
                                " dimensions, expected 1 to 4,096");
    }
    std::vector<float> vector;
    vector.reserve(items->size());
    const auto bad_element = [&](const char* what) {
        return malformed_vector("element " + std::to_string(vector.size()) + " of the vector " +
                                what);
    };
    for (const Value& item : *items) {
        const auto* whole = item.as<std::int64_t>();
        const auto* real = item.as<double>();
        if (whole == nullptr && real == nullptr) return bad_element("is not a number");
        const double number = real != nullptr ? *real : static_cast<double>(*whole);
        if (std::isnan(number)) return bad_element("is NaN");
        if (std::abs(number) > std::numeric_limits<float>::max()) {
            return bad_element("is infinite or too large for float32");
        }
        vector.push_back(static_cast<float>(number));
    }
    return vector;
}

Value value_of_vector(std::span<const float> vector) {
    Value::List list;
    list.reserve(vector.size());
    for (const float number : vector) list.emplace_back(static_cast<double>(number));
    return list;
}

double similarity(std::span<const float> a, std::span<const float> b, VectorMetric metric) {
    STARLING_ASSERT(a.size() == b.size());
    if (metric == VectorMetric::dot) return dot_product(a, b);
    if (metric == VectorMetric::l2) {
        const auto squared = [](double x, double y) { return (x - y) * (x - y); };
        return 0.0 - std::sqrt(sum_of_terms(a, b, squared));  // never -0.0
    }
    const double lengths = std::sqrt(dot_product(a, a) * dot_product(b, b));
    return lengths == 0 ? 0 : std::clamp(dot_product(a, b) / lengths, -1.0, 1.0);
}

}  // namespace starling
