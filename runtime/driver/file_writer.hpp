// Keeps one small file up to date from a thread of its own, so that a stalled disk cannot hang the
// event loop.
//
//   I1  Only the newest content is written. The thread exists only while there is some.
//   I2  The destructor waits at most a second for the disk.
//
// Used by one thread.
#pragma once

#include <memory>
#include <optional>
#include <string>

namespace starling::io {

class FileWriter {
public:
    explicit FileWriter(std::string path);
    FileWriter(FileWriter&&) = default;
    FileWriter& operator=(FileWriter&&) = default;
    ~FileWriter();

    // Nothing removes the file. It skips a content that it has just written successfully.
    void replace(std::optional<std::string> content);

private:
    struct Shared;  // with its thread, which may outlive this

    std::shared_ptr<Shared> shared_;
};

}  // namespace starling::io
