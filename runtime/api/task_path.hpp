// The recorded calls that one run of a C++ handler has yet to reach, and the names under which its
// calls are recorded (starling/task_build.hpp). The node decides about every call that this holds.
//
// Thread safe, because the const functions of a Task use it too.
#pragma once

#include <starling/agent.hpp>
#include <starling/task_build.hpp>
#include <starling/task_wait.hpp>

#include <cstddef>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::detail {

// The value of a wait's choice `began`. A later run must ask for the same.
[[nodiscard]] Value mark_of(const TaskWait& wait);

class TaskPath {
public:
    explicit TaskPath(const Assignment& assignment);

    [[nodiscard]] std::string recorded_name(const std::string& name);

    // The handler makes a step, or else this wait. Returns the call if the node has to admit it.
    [[nodiscard]] std::optional<HeldCall> reach(const std::string& name, const TaskWait* wait);
    [[nodiscard]] HeldCalls request_for(HeldCall call);
    void admit(const std::string& name, const std::string& recorded);
    [[nodiscard]] bool is_open_wait(const std::string& recorded);

    void note_read(const std::string& recorded);
    void note_key_read(const std::string& name);
    void note_saved_read();
    void note_all_read();
    void note_failed(const std::string& step);  // its nested calls are no longer owed

    // The stop of a run that returns now.
    [[nodiscard]] std::optional<Divergence> stop_at_return();

private:
    [[nodiscard]] std::vector<std::string> unreached() const;

    std::recursive_mutex lock_;
    std::map<std::string, RecordedCall> records_;  // until this run makes the call
    std::map<std::string, std::size_t> left_;      // with their positions
    std::map<std::string, std::string> inside_;    // the step around each nested record
    std::map<std::string, std::string> aliases_;
    std::set<std::string> known_;
    std::set<std::string> open_waits_;
    std::set<std::string> keys_read_;
};

}  // namespace starling::detail
