// A backup of a running node: the core gathers the agreed data, then the journal's thread copies
// the journal and marks the copy.
//
// Thread safe.
#pragma once

#include "runtime/driver/driver_loop.hpp"
#include <starling/error.hpp>

#include <functional>
#include <string>

namespace starling::io {

struct BackupOrder {
    std::string path;
    std::string directory;  // whose keys go into the backup
    std::string mesh_file;  // the one that the node was started with; empty: that of `directory`
    std::function<void(const Result<void>&)> done;
};

// `done` is called once. Errors: those of journal/backup.hpp, and node_closed.
void back_up(DriverLoop& loop, BackupOrder order);

}  // namespace starling::io
