// A temporary directory for parsers that only read from a path. It is created in TMPDIR on first
// use and removed when the process exits normally.
//
// Not thread safe.
#pragma once

#include "base/assert.hpp"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>
#include <system_error>

namespace starling::fuzz {

class Scratch {
public:
    Scratch(const Scratch&) = delete;
    Scratch& operator=(const Scratch&) = delete;

    static const std::string& directory() {
        static const Scratch scratch;
        return scratch.path_;
    }

    // Replaces the file with this name and returns its path.
    static std::string write(const std::string& name, std::string_view contents) {
        std::string path = directory() + '/' + name;
        // Some file systems flush a file that is truncated and written again.
        std::filesystem::remove(path);
        std::ofstream file(path, std::ios::binary);
        file << contents << std::flush;
        STARLING_ASSERT(file.good());
        return path;
    }

private:
    Scratch() { STARLING_ASSERT(::mkdtemp(path_.data()) != nullptr); }

    ~Scratch() {
        std::error_code ignored;
        std::filesystem::remove_all(path_, ignored);
    }

    std::string path_ = std::filesystem::temp_directory_path() / "starling-fuzz-XXXXXX";
};

}  // namespace starling::fuzz
