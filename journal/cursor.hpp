// A statement of the journal in use: bound from the constructor, reset at the end.
//
// Included by journal/*.cpp only.  Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/tables.hpp"

#include <sqlite3.h>

#include <cstddef>
#include <cstdint>

namespace starling::journal {

class Cursor {
public:
    explicit Cursor(sqlite3_stmt* statement) : statement_(statement) {}

    Cursor(sqlite3_stmt* statement, Table table) : statement_(statement) {
        add(sqlite3_bind_int(statement_, 1, static_cast<int>(table)));
    }

    Cursor(const Cursor&) = delete;
    Cursor& operator=(const Cursor&) = delete;

    ~Cursor() {
        sqlite3_reset(statement_);
        sqlite3_clear_bindings(statement_);
    }

    Cursor& with(int index, ByteView bytes) {
        // An empty span may have no address, and SQLite takes that for NULL.
        add(bytes.empty() ? sqlite3_bind_zeroblob(statement_, index, 0)
                          : sqlite3_bind_blob64(statement_, index, bytes.data(), bytes.size(),
                                                SQLITE_STATIC));
        return *this;
    }

    Cursor& with(int index, std::size_t number) {
        add(sqlite3_bind_int64(statement_, index, static_cast<sqlite3_int64>(number)));
        return *this;
    }

    bool next() {
        if (code_ == SQLITE_OK || code_ == SQLITE_ROW) code_ = sqlite3_step(statement_);
        return code_ == SQLITE_ROW;
    }

    [[nodiscard]] bool done() const { return code_ == SQLITE_DONE; }

    [[nodiscard]] std::uint64_t number(int index) const {
        return static_cast<std::uint64_t>(sqlite3_column_int64(statement_, index));
    }

    [[nodiscard]] ByteView field(int index) const {
        const void* data = sqlite3_column_blob(statement_, index);
        const auto size = static_cast<std::size_t>(sqlite3_column_bytes(statement_, index));
        return {static_cast<const std::uint8_t*>(data), size};
    }

private:
    void add(int code) {
        if (code_ == SQLITE_OK) code_ = code;
    }

    sqlite3_stmt* statement_;
    int code_ = SQLITE_OK;
};

}  // namespace starling::journal
