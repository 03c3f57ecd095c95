// Keeps the files of a journal private to their owner. SQLite creates a database with mode 0644,
// and gives the files beside it the mode of the database.
//
// Thread safe.
#pragma once

#include <string>

struct sqlite3;

namespace starling::journal {

// Creates an empty file with mode 0600 if there is none. SQLite reports any failure when it opens
// the path.
void create_private(const std::string& path);

// Removes all access of group and others from the files of an open database. A file that belongs to
// another user keeps its mode.
void restrict_to_owner(sqlite3* database);

}  // namespace starling::journal
