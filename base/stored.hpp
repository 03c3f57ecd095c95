// Decodes the journal's records while a core is constructed.
//
// A core that started without one of its records would act as if the record were absent, and would
// later overwrite it. Its constructor therefore fails, before any of its effects is carried out.
//
// Errors: throws UndecodableRecord, which the driver reports as record_undecodable. Thread safe.
#pragma once

#include "base/codec.hpp"
#include "base/tables.hpp"

#include <stdexcept>
#include <string>
#include <utility>

namespace starling {

class UndecodableRecord : public std::runtime_error {
public:
    UndecodableRecord(Table table, ByteView key)
        : std::runtime_error("cannot decode the record " + to_hex(key) + " in table " +
                             std::to_string(static_cast<int>(table)) + " of the journal") {}
};

template <class Record>
[[nodiscard]] Record loaded_record(Decoder& decoder, Table table, ByteView key, ByteView value) {
    auto record = decoded<Record>(decoder, value);
    if (!record) throw UndecodableRecord(table, key);
    return std::move(*record);
}

}  // namespace starling
