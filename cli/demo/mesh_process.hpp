// The `starling dev` process on which the demo runs, with its data.
//
// Invariants:
//   I1  The mesh starts empty, and its data is deleted when it stops. If the demo is killed, the
//       mesh stops and a small cleanup process deletes the data. After a crash of the machine, the
//       next demo of that name does.
//   I2  It deletes only its own directory, while it holds that lock: STATE/starling/demo-NAME, or
//       without a home directory a folder beside the mesh's sockets.
//
// Not thread safe: the main thread starts and destroys it.
#pragma once

#include "base/descriptor.hpp"
#include "cli/dev/child.hpp"
#include "cli/local_nodes.hpp"

#include <string>

namespace starling::cli::demo {

class MeshProcess {
public:
    MeshProcess() = default;
    ~MeshProcess();
    MeshProcess(const MeshProcess&) = delete;
    MeshProcess& operator=(const MeshProcess&) = delete;

    // Starts the selected dev mesh and waits until it is ready. Call it before any thread starts,
    // because it sets environment variables. Errors: those of `starling dev`.
    [[nodiscard]] Result<DevMesh> start(const std::string& name, std::size_t nodes);

    // The link to the console. Empty if the program was built without it.
    [[nodiscard]] const std::string& console() const { return console_; }

    // False after `starling dev stop`, for example.
    [[nodiscard]] bool is_running();

    // Empties the logs that have grown beyond a megabyte.
    void trim_logs() const;

private:
    [[nodiscard]] Result<void> start_cleanup();
    void remove_data() const;
    [[nodiscard]] Result<DevMesh> wait_for_summary(const std::string& log);

    std::string directory_;  // empty until it is locked
    Descriptor lock_;
    Descriptor lifeline_;  // the cleanup process acts when the last copy of it is closed
    Child cleanup_;
    Child child_;
    std::string console_;
};

}  // namespace starling::cli::demo
