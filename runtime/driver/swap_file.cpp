#include "runtime/driver/swap_file.hpp"

#include "base/limits.hpp"

#include "journal/options.hpp"
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstdlib>

namespace starling::io {
namespace {

constexpr std::size_t swap_window_bytes = 256 * 1024 * 1024;

}  // namespace

bool SwapFile::add_window() {
    if (!file_.is_open()) {
        std::string path = directory_ + "/swap-XXXXXX";
        file_ = Descriptor(::mkostemp(path.data(), O_CLOEXEC));
        if (!file_.is_open()) return false;
        ::unlink(path.c_str());
    }
    const std::uint64_t offset = windows_.size() * swap_window_bytes;
    void* window = ::mmap(nullptr, swap_window_bytes, PROT_READ, MAP_SHARED, file_.get(),
                          static_cast<off_t>(offset));
    if (window == MAP_FAILED) return false;
    windows_.push_back(window);
    end_ = offset;
    return true;
}

ByteView SwapFile::keep(ByteView bytes) {
    // The journal must keep its reserve, and room to store these bytes in their tables.
    const bool has_room = journal::free_bytes_at(directory_) >= end_ + 2 * limits::disk_low_bytes;
    if (!has_room || bytes.empty() || bytes.size() > swap_window_bytes) return {};
    if (end_ + bytes.size() > windows_.size() * swap_window_bytes && !add_window()) return {};
    const auto count = ::pwrite(file_.get(), bytes.data(), bytes.size(), static_cast<off_t>(end_));
    if (count != static_cast<ssize_t>(bytes.size())) return {};
    const std::uint64_t offset = std::exchange(end_, end_ + bytes.size()) % swap_window_bytes;
    return {static_cast<const std::uint8_t*>(windows_.back()) + offset, bytes.size()};
}

void SwapFile::page_out() const {
    for (void* window : windows_) ::madvise(window, swap_window_bytes, MADV_DONTNEED);
}

void SwapFile::clear() {
    for (void* window : std::exchange(windows_, {})) ::munmap(window, swap_window_bytes);
    file_ = Descriptor();
    end_ = 0;
}

}  // namespace starling::io
