#include "runtime/os/curve_pair.hpp"

#include "base/assert.hpp"

#include <sodium.h>

namespace starling::io {

CurvePair::~CurvePair() {
    sodium_memzero(secret.data(), secret.size());
}

CurvePair CurvePair::of(const Secret& secret) {
    CurvePair pair;
    pair.secret = secret;
    STARLING_ASSERT(crypto_scalarmult_base(pair.key.bytes.data(), secret.data()) == 0);
    return pair;
}

}  // namespace starling::io
