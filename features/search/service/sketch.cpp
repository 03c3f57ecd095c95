#include "features/search/service/sketch.hpp"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <limits>

#if defined(__x86_64__)
#include <immintrin.h>
#endif

namespace starling::node {
namespace {

constexpr std::size_t codes_per_block = 32;
constexpr std::size_t sketch_line_bytes = 64;  // a cache line
constexpr double sketch_code_max = 127;
constexpr double sketch_margin = 1e-9;  // relative; far above the rounding errors of doubles

struct SketchHead {
    double scale = 0;
    double error = 0;
    double length = 0;
};

// hnswlib does not align the sketches that it stores.
SketchHead head_of_sketch(const std::uint8_t* sketch) {
    SketchHead head;
    std::memcpy(&head, sketch, sizeof head);
    return head;
}

double dot_of_sketches(const std::uint8_t* a, const std::uint8_t* b, std::size_t bytes) {
    const std::size_t codes = bytes - sizeof(SketchHead);
    return dot_of_codes({a + sizeof(SketchHead), codes}, {b + sizeof(SketchHead), codes});
}

#if defined(__x86_64__)
__attribute__((target("avx2"))) std::int32_t avx2_dot_of_codes(const std::uint8_t* a,
                                                               const std::uint8_t* b,
                                                               std::size_t count) {
    const __m256i ones = _mm256_set1_epi16(1);
    __m256i sums = _mm256_setzero_si256();
    for (std::size_t at = 0; at < count; at += codes_per_block) {
        const __m256i x = _mm256_loadu_si256(reinterpret_cast<const __m256i*>(a + at));
        const __m256i y = _mm256_loadu_si256(reinterpret_cast<const __m256i*>(b + at));
        // The instruction needs one unsigned factor. Two products fit into 16 bits.
        const __m256i pairs = _mm256_maddubs_epi16(_mm256_abs_epi8(x), _mm256_sign_epi8(y, x));
        sums = _mm256_add_epi32(sums, _mm256_madd_epi16(pairs, ones));
    }
    __m128i sum = _mm_add_epi32(_mm256_castsi256_si128(sums), _mm256_extracti128_si256(sums, 1));
    sum = _mm_hadd_epi32(sum, sum);
    return _mm_cvtsi128_si32(_mm_hadd_epi32(sum, sum));
}
#endif

}  // namespace

// The inner loop has a fixed length, so compilers vectorize it for the baseline CPU.
std::int32_t portable_dot_of_codes(ByteView a, ByteView b) {
    std::int32_t sum = 0;
    for (std::size_t block = 0; block < a.size(); block += codes_per_block) {
        const auto* x = reinterpret_cast<const std::int8_t*>(a.data() + block);
        const auto* y = reinterpret_cast<const std::int8_t*>(b.data() + block);
        for (std::size_t at = 0; at < codes_per_block; ++at) sum += x[at] * y[at];
    }
    return sum;
}

std::int32_t dot_of_codes(ByteView a, ByteView b) {
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx2")) return avx2_dot_of_codes(a.data(), b.data(), a.size());
#endif
    return portable_dot_of_codes(a, b);
}

std::size_t Sketcher::sketch_bytes() const {
    const std::size_t blocks = (dimensions + codes_per_block - 1) / codes_per_block;
    return sizeof(SketchHead) + blocks * codes_per_block;
}

Bytes Sketcher::sketch_of(std::span<const float> vector, bool bounded) const {
    Bytes sketch(sketch_bytes());
    double largest = 0;
    for (const double number : vector) largest = std::max(largest, std::abs(number));
    SketchHead head;
    if (largest > 0) {
        const double scale = largest / sketch_code_max;
        const double inverse = sketch_code_max / largest;
        double squared_error = 0;
        for (std::size_t at = 0; at < vector.size(); ++at) {
            const double number = vector[at];
            const auto code = static_cast<int>(number * inverse + std::copysign(0.5, number));
            sketch[sizeof head + at] = static_cast<std::uint8_t>(code);
            squared_error += (number - scale * code) * (number - scale * code);
        }
        const double length = std::sqrt(similarity(vector, vector, VectorMetric::dot));
        const double unit = metric == VectorMetric::cosine ? length : 1;
        head = {scale / unit, std::sqrt(squared_error) / unit, length / unit};
    }
    if (!bounded) head.error = std::numeric_limits<double>::infinity();
    std::memcpy(sketch.data(), &head, sizeof head);
    return sketch;
}

// By the Cauchy-Schwarz inequality, each rest changes the dot product by at most its length times
// that of the other factor.
double Sketcher::score_bound(const std::uint8_t* a, const std::uint8_t* b, double caution) const {
    const SketchHead x = head_of_sketch(a);
    const SketchHead y = head_of_sketch(b);
    if (std::isinf(x.error + y.error)) return std::numeric_limits<double>::infinity();
    const double error = x.error * y.length + (x.length + x.error) * y.error;
    const double dot = x.scale * y.scale * dot_of_sketches(a, b, sketch_bytes()) + caution * error +
                       sketch_margin * x.length * y.length;
    if (metric != VectorMetric::l2) return dot;
    const double squares = (x.length * x.length + y.length * y.length) * (1 - sketch_margin);
    return -std::sqrt(std::max(0.0, squares - 2 * dot));
}

void Sketcher::prefetch(const std::uint8_t* sketch) const {
    for (std::size_t at = 0; at < sketch_bytes(); at += sketch_line_bytes) {
        __builtin_prefetch(sketch + at);
    }
}

double Sketcher::distance(const std::uint8_t* a, const std::uint8_t* b) const {
    prefetch(b);  // a walk through the graph jumps between sketches
    const SketchHead x = head_of_sketch(a);
    const SketchHead y = head_of_sketch(b);
    const double dot = x.scale * y.scale * dot_of_sketches(a, b, sketch_bytes());
    if (metric != VectorMetric::l2) return -dot;
    return x.length * x.length + y.length * y.length - 2 * dot;
}

}  // namespace starling::node
