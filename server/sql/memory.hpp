// Limits the memory of the query that runs in this thread.
//
// SQLite's own heap limit covers the whole process, so a query could use it up and make a commit of
// the journal fail. Instead, SQLite's allocator is wrapped before main() begins, and the wrapper
// counts only in a thread that has an SqlMemory.
//
// Not thread safe: an object belongs to the thread that made it.
#pragma once

#include <starling/value.hpp>

#include <cstddef>
#include <cstdint>

namespace starling::cli {

class SqlMemory {
public:
    explicit SqlMemory(std::size_t limit);
    SqlMemory(const SqlMemory&) = delete;
    SqlMemory& operator=(const SqlMemory&) = delete;
    ~SqlMemory();

    // False if the process had used SQLite before the wrapper could be installed.
    [[nodiscard]] static bool is_enforced();

    // Counts more bytes, or fewer. False: they exceed the limit, and were not counted.
    bool take(std::int64_t bytes) {
        if (bytes > 0 && bytes > left_) return false;
        left_ -= bytes;
        return true;
    }

    // Counts bytes that are allocated already.
    void add(std::int64_t bytes) { left_ -= bytes; }

private:
    std::int64_t left_;
};

// About the memory that a value takes.
[[nodiscard]] std::int64_t sql_weight_of(const Value& value);

}  // namespace starling::cli
