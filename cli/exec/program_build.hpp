// The build of a worker of `starling run --skill`: a hash of its command, of the program, and of
// the files that the arguments name. It also has the options --revision and --changed.
//
// A value, thread safe.
#pragma once

#include "cli/command.hpp"
#include "cli/exec/runner.hpp"
#include "server/http/client.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <string>

namespace starling::cli {

class ProgramBuild {
public:
    // Error: bad_option.
    [[nodiscard]] static Result<ProgramBuild> of(const Invocation& call);

    [[nodiscard]] Value::Map fields() const;  // of /v1/serve

    // Every run reads its script anew, so an edit would continue old tasks under the old build.
    // Returns the stop of such a task, or null.
    [[nodiscard]] Value stop_for(const Value& task) const;

    void warn_of_stranded_tasks(const HttpClient& client, const Invocation& call,
                                Runner& runner) const;

private:
    std::string hash_;
    std::string revision_;
    Value::Map changed_;
    bool is_repeatable_ = false;
    std::string script_;  // the program if it is a script, or else the first file that it gets
    std::string script_hash_;
};

}  // namespace starling::cli
