// The build of a C++ worker on a real node (starling/task_build.hpp). Thread safe.
#pragma once

#include "runtime/api/node_inside.hpp"
#include <starling/task.hpp>

#include <functional>

namespace starling::detail {

using SendCall = std::function<CallId(Bytes request, io::AnswerSink sink)>;

// Unless the options name a build, this fills in the hash of the executable, and prints to standard
// error how many tasks wait for another build.
[[nodiscard]] ServeOptions with_own_build(ServeOptions options, const SendCall& send);

}  // namespace starling::detail
