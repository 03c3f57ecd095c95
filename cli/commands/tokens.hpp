// The options with which a command names who signs for it.
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"
#include <starling/error.hpp>
#include <starling/token.hpp>

namespace starling::cli {

// From --root-key, --secret-file or --admin-token.  Both members are empty if none is given.
// Errors: bad_option, token_refused, and those of reading a file.
[[nodiscard]] Result<TokenSigner> token_signer_of(const Invocation& call);

}  // namespace starling::cli
