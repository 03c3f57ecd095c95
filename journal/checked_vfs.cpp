#include "journal/checked_vfs.hpp"

#include "base/bytes.hpp"
#include "base/hash.hpp"
#include "base/mutant.hpp"

#include "journal/log_check.hpp"
#include "journal/log_file.hpp"
#include "journal/vfs_shim.hpp"

#include <algorithm>
#include <span>

namespace starling::journal {

struct CheckedVfs::State final : VfsShim {
    State(const std::string& name, const std::string& below);
    int on_open(sqlite3_file* file) override;

    Sums sums = Sums::read_and_written;
    Bytes page = Bytes(page_bytes);  // that is written with its sum, or is read in part
    bool checked = false;
    sqlite3_int64 log_end = 0;     // written up to here
    sqlite3_int64 log_synced = 0;  // of that

    // I5
    sqlite3_file* joined_file = nullptr;
    sqlite3_int64 joined_at = 0;
    Bytes joined;
};

namespace {

constexpr std::size_t sum_bytes = CheckedVfs::reserved_bytes;
constexpr std::size_t summed_bytes = page_bytes - sum_bytes;
constexpr std::size_t reserved_at = 20;  // in the first page
constexpr sqlite3_int64 file_header_bytes = 100;

bool is_main(sqlite3_file* file) {
    return (VfsShim::our(file).flags & SQLITE_OPEN_MAIN_DB) != 0;
}

bool is_log(sqlite3_file* file) {
    return (VfsShim::our(file).flags & SQLITE_OPEN_WAL) != 0;
}

bool is_page(int count, sqlite3_int64 offset) {
    return count == static_cast<int>(page_bytes) && offset % count == 0;
}

bool is_page_of_log(int count, sqlite3_int64 offset) {
    constexpr auto first = static_cast<sqlite3_int64>(log_header_bytes + log_frame_header_bytes);
    return count == static_cast<int>(page_bytes) && offset >= first &&
           (offset - first) % static_cast<sqlite3_int64>(log_frame_bytes) == 0;
}

// The page's place is the key: a page in another's place has another sum.
std::uint64_t sum_of(ByteView page, sqlite3_int64 offset) {
    return short_hash(page.first(summed_bytes), static_cast<std::uint64_t>(offset));
}

ReadAt reading(sqlite3_file* below) {
    return [below](std::uint64_t offset, std::span<std::uint8_t> to) {
        return below->pMethods->xRead(below, to.data(), static_cast<int>(to.size()),
                                      static_cast<sqlite3_int64>(offset)) == SQLITE_OK;
    };
}

// I5
int write_joined(sqlite3_file* file) {
    auto& state = shim_of<CheckedVfs::State>(file);
    if (state.joined_file != file) return SQLITE_OK;
    state.joined_file = nullptr;
    return below(file)->pMethods->xWrite(below(file), state.joined.data(),
                                         static_cast<int>(state.joined.size()), state.joined_at);
}

int join_write(sqlite3_file* file, ByteView bytes, sqlite3_int64 offset) {
    auto& state = shim_of<CheckedVfs::State>(file);
    if (state.joined_file != file || offset != state.joined_at + std::ssize(state.joined) ||
        state.joined.size() + bytes.size() > LogFile::piece_bytes) {
        const int code = state.joined_file == nullptr ? SQLITE_OK : write_joined(state.joined_file);
        if (code != SQLITE_OK) return code;
        state.joined_file = file;
        state.joined_at = offset;
        state.joined.clear();
    }
    append(state.joined, bytes);
    return SQLITE_OK;
}

template <auto Function, class... Arguments>
int after_joined(sqlite3_file* file, Arguments... arguments) {
    const int code = write_joined(file);
    return code == SQLITE_OK ? Function(file, arguments...) : code;
}

int size_of_file(sqlite3_file* file, sqlite3_int64* size) {
    return below(file)->pMethods->xFileSize(below(file), size);
}

int close_file(sqlite3_file* file) {
    const int written = write_joined(file);
    const int closed = below(file)->pMethods->xClose(below(file));
    return written == SQLITE_OK ? closed : written;
}

// I1. SQLite would accept a short read, and fill the rest of the page with zeros.
int read_page(sqlite3_file* file, std::span<std::uint8_t> page, sqlite3_int64 offset) {
    const int code = file->pMethods->xRead(file, page.data(), page_bytes, offset);
    if (code != SQLITE_OK) return code == SQLITE_IOERR_SHORT_READ ? SQLITE_IOERR_DATA : code;
    return STARLING_MUTANT(76, has_sum(page, offset), true) ? SQLITE_OK : SQLITE_IOERR_DATA;
}

// From version 3.45 on, SQLite reads only a part of each page of a long value.
int read_parts(sqlite3_file* file, std::span<std::uint8_t> to, sqlite3_int64 offset) {
    Bytes& page = shim_of<CheckedVfs::State>(file).page;
    while (!to.empty()) {
        const std::size_t skipped = static_cast<std::size_t>(offset) % page_bytes;
        const int code = read_page(below(file), page, offset - static_cast<sqlite3_int64>(skipped));
        if (code != SQLITE_OK) return code;
        const std::size_t count = std::min(to.size(), page_bytes - skipped);
        std::copy_n(&page[skipped], count, to.data());
        to = to.subspan(count);
        offset += static_cast<sqlite3_int64>(count);
    }
    return SQLITE_OK;
}

int read_file(sqlite3_file* file, void* to, int count, sqlite3_int64 offset) {
    auto& state = shim_of<CheckedVfs::State>(file);
    const std::span bytes(static_cast<std::uint8_t*>(to), static_cast<std::size_t>(count));
    // SQLite reads the header first, before a log can replace a first page that a crash has torn.
    const bool is_header = offset + count <= file_header_bytes;
    if (is_main(file) && !is_header && state.checked && state.sums != Sums::written) {
        return is_page(count, offset) ? read_page(below(file), bytes, offset)
                                      : read_parts(file, bytes, offset);
    }
    const int code = below(file)->pMethods->xRead(below(file), to, count, offset);
    if (code != SQLITE_OK) return code;
    if (is_main(file) && offset == 0 && bytes.size() > reserved_at)
        state.checked = bytes[reserved_at] == sum_bytes;
    if (is_log(file) && is_page_of_log(count, offset) && offset < state.log_synced) {
        const auto place = static_cast<std::uint64_t>(offset);
        if (!is_page_whole(reading(below(file)), bytes, place)) return SQLITE_IOERR_DATA;  // I2
    }
    return SQLITE_OK;
}

// I4: a header that a crash tears is not taken for one that rotted.
int begin_anew(sqlite3_file* file) {
    sqlite3_file* log = below(file);
    sqlite3_int64 size = 0;
    int code = log->pMethods->xFileSize(log, &size);
    if (code != SQLITE_OK || size == 0) return code;
    code = log->pMethods->xWrite(log, &struck_out, sizeof struck_out, log_header_bytes);
    return code == SQLITE_OK ? log->pMethods->xSync(log, SQLITE_SYNC_NORMAL) : code;
}

int write_file(sqlite3_file* file, const void* from, int count, sqlite3_int64 offset) {
    auto& state = shim_of<CheckedVfs::State>(file);
    if (is_main(file) && is_page(count, offset)) {
        std::copy_n(static_cast<const std::uint8_t*>(from), page_bytes, state.page.data());
        if (offset == 0) state.checked = state.page[reserved_at] == sum_bytes;
        if (state.checked) {
            store_u64(std::span(state.page).subspan(summed_bytes), sum_of(state.page, offset));
            from = state.page.data();
        }
    }
    if (is_log(file)) {
        if (offset == 0) {
            if (const int code = after_joined<begin_anew>(file); code != SQLITE_OK) return code;
            state.log_end = state.log_synced = 0;
        }
        state.log_end = std::max(state.log_end, offset + count);
    }
    return join_write(
        file, {static_cast<const std::uint8_t*>(from), static_cast<std::size_t>(count)}, offset);
}

int truncate_file(sqlite3_file* file, sqlite3_int64 size) {
    sqlite3_int64 before = 0;
    int code = below(file)->pMethods->xFileSize(below(file), &before);
    if (code != SQLITE_OK || before == size) return code;
    code = below(file)->pMethods->xTruncate(below(file), size);
    if (code != SQLITE_OK || !is_log(file)) return code;
    auto& state = shim_of<CheckedVfs::State>(file);
    state.log_end = state.log_synced = size;
    return below(file)->pMethods->xSync(below(file), SQLITE_SYNC_NORMAL);  // I4
}

int sync_file(sqlite3_file* file, int flags) {
    auto& state = shim_of<CheckedVfs::State>(file);
    if (is_log(file)) state.log_synced = state.log_end;
    return below(file)->pMethods->xSync(below(file), flags);
}

}  // namespace

CheckedVfs::State::State(const std::string& name, const std::string& below) : VfsShim(name, below) {
    methods_.xRead = after_joined<read_file>;
    methods_.xFileSize = after_joined<size_of_file>;
    methods_.xClose = close_file;
    methods_.xWrite = write_file;
    methods_.xTruncate = after_joined<truncate_file>;
    methods_.xSync = after_joined<sync_file>;
}

bool has_sum(ByteView page, std::int64_t offset) {
    return load_u64(page.subspan(summed_bytes)) == sum_of(page, offset);
}

// I3.
int CheckedVfs::State::on_open(sqlite3_file* file) {
    if (!is_log(file)) return SQLITE_OK;
    sqlite3_int64 size = 0;
    const int code = below(file)->pMethods->xFileSize(below(file), &size);
    if (code != SQLITE_OK) return code;
    log_end = log_synced = size;
    const bool damaged = is_log_damaged(reading(below(file)), static_cast<std::uint64_t>(size));
    return damaged ? SQLITE_IOERR_DATA : SQLITE_OK;
}

// The name is found again by this address only; nothing else follows from it.
CheckedVfs::CheckedVfs(const std::string& below, Sums sums)
    : name_("checked-" + std::to_string(reinterpret_cast<std::uintptr_t>(this))),
      state_(std::make_unique<State>(name_, below)) {
    state_->sums = sums;
}

CheckedVfs::~CheckedVfs() = default;

bool CheckedVfs::is_checked() const {
    return state_->checked;
}

}  // namespace starling::journal
