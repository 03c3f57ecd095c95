// Values above 64 KiB in keys, events, messages and tasks, on simulated nodes.
#include "base/blob_ref.hpp"
#include "base/rng.hpp"
#include "node/blobs/blob_store.hpp"
#include "node/calls/mail.hpp"
#include "node/calls/transfer.hpp"
#include "node/calls/work.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/large_value_mesh.hpp"

#include <catch2/catch.hpp>

namespace starling::node::large_values_test {
namespace {

TEST_CASE("every node reads a large value, also after all have restarted", "[large]") {
    const std::size_t bytes = GENERATE(limits::value_bytes + 1, 2 * limits::blob_piece_bytes - 6,
                                       limits::large_value_bytes);
    LargeMesh mesh(3);
    const Value value = large('x', bytes);
    must(mesh.write(0, WriteStep::set("doc", value)));
    mesh.run(20ms);
    for (std::size_t i = 0; i < 3; ++i) CHECK(mesh.shows(i, "doc", value));
    for (std::size_t i = 0; i < 3; ++i) mesh.restart(i);
    CHECK(mesh.shows(2, "doc", value));
}

TEST_CASE("a value of 64 KiB needs no blob", "[large]") {
    LargeMesh mesh(1);
    must(mesh.write(0, WriteStep::set("doc", large('x', limits::value_bytes))));
    CHECK(mesh.pieces(0) == 0);
}

// Stores the records of 32 GiB of values that `table` owns, but only one byte of each value.
void fill_with_blobs(Shelf& shelf, Table table) {
    Effects out;
    BlobStore store(shelf, Boot{1}, BootTime{});
    for (std::uint64_t i = 0; i < limits::blobs_stored_bytes / limits::large_value_bytes; ++i) {
        const BlobRef ref{blob_hasher().add(i).finish(), limits::large_value_bytes};
        store.add_piece(ref, 0, view_of("x"), out);
        store.complete(ref, out);
        Bytes owner{static_cast<std::uint8_t>(table)};
        append(owner, view_of("owner" + std::to_string(i)));
        out.persist(Table::blob_owners, owner, ByteView(ref.key()));
    }
    shelf.take(out);
}

TEST_CASE("large events do not take the room of large keys and tasks", "[large]") {
    LargeMesh mesh(1);
    fill_with_blobs(mesh.shelf(0), Table::events);
    mesh.restart(0);
    must(mesh.write(0, WriteStep::set("doc", large('x'))));
    must(mesh.ask<TaskInfo>(0, LargeMesh::offer_of(large('y'))));
}

TEST_CASE("a node that holds 32 GiB of large keys refuses another", "[large]") {
    LargeMesh mesh(1);
    fill_with_blobs(mesh.shelf(0), Table::values);
    mesh.restart(0);
    CHECK(refusal(mesh.write(0, WriteStep::set("doc", large('x')))).name == "large_values_full");
}

TEST_CASE("a value above a limit is refused with that limit", "[large]") {
    LargeMesh mesh(1);
    using Map = Value::Map;
    mesh.apply(Map{{"records", Map{{"stock/", Map{{"strict", true}}}}},
                   {"skills", Map{{"read", Map{{"max_running", 1}, {"per", ".customer"}}}}}});
    const auto message = [&](WriteStep step) {
        const Error error = refusal(mesh.write(0, std::move(step)));
        CHECK(error.name == "value_too_long");
        return error.message;
    };
    using Catch::Contains;
    CHECK_THAT(message(WriteStep::set("doc", large('x', limits::large_value_bytes + 1))),
               Contains("at most 16777216"));
    CHECK_THAT(message(WriteStep::set("stock/1", large('x'))), Contains("in a strict key"));
    CHECK_THAT(message(WriteStep::insert("tags", large('x'))), Contains("element of a set"));
    CHECK_THAT(message(WriteStep::patch("doc", Value::Map{{"a", large('x')}})), Contains("patch"));
    CHECK_THAT(refusal(mesh.ask<TaskInfo>(0, LargeMesh::offer_of(large('x')))).message,
               Contains("\"per\""));
    CHECK(mesh.pieces(0) == 0);

    must(mesh.write(0, WriteStep::set("doc", Value::Map{{"a", large('x')}})));
    CHECK_THAT(message(WriteStep::patch("doc", Value::Map{{"b", 1}})), Contains("a larger one"));
    WriteStep conditional = WriteStep::set("doc", 1);
    conditional.condition = ".b == null";
    CHECK_THAT(message(conditional), Contains("a larger one"));
}

TEST_CASE("large lists and maps arrive whole, and are refused where a large string is",
          "[large][bulk]") {
    using Map = Value::Map;
    const Value rows = Value::List(20'000, Map{{"n", -1}, {"name", "a row"}, {"x", 0.5}});
    const bool is_map = GENERATE(false, true);
    const Value value = is_map ? Value(Map{{"a", rows}, {"b", 1}, {"c", rows}}) : rows;
    LargeMesh mesh(1);
    mesh.apply(Map{{"records", Map{{"stock/", Map{{"strict", true}}}}}});
    must(mesh.ask<Written>(0, WriteAsk{{WriteStep::set("a", value), WriteStep::set("b", rows)}}));
    CHECK((mesh.shows(0, "a", value) && mesh.shows(0, "b", rows)));
    must(mesh.ask<TaskInfo>(0, LargeMesh::offer_of(value)));
    CHECK((must(mesh.answer<AssignmentNews>(mesh.serve(0))).assignment.payload == value));
    for (const WriteStep& step :
         {WriteStep::set("stock/1", value), WriteStep::insert("tags", value),
          WriteStep::patch("doc", Map{{"a", value}})}) {
        CHECK(refusal(mesh.write(0, step)).name == "value_too_long");
    }
    must(mesh.write(0, WriteStep::publish({.type = "t", .data = value})));
    const EventsAsk all{{.type = "t", .since_ms = 0}};
    CHECK((must(mesh.ask<EventPage>(0, all)).events.at(0).data == value));
}

TEST_CASE("a client cannot forge a reference", "[large]") {
    LargeMesh mesh(1);
    const Value forged = BlobRef{{}, 100'000}.value();
    CHECK(refusal(mesh.write(0, WriteStep::set("doc", forged))).name == "invalid");
    const WriteAsk beside{{WriteStep::set("a", large('x')), WriteStep::set("b", forged)}};
    CHECK(refusal(mesh.ask<Written>(0, beside)).name == "invalid");

    const Value inside = Value::List{forged, large('x')};
    must(mesh.write(0, WriteStep::set("doc", inside)));
    CHECK(mesh.shows(0, "doc", inside));
}

TEST_CASE("a large value is on a second node when its write returns", "[large]") {
    LargeMesh mesh(3);
    must(mesh.write(0, WriteStep::set("doc", large('x'))));
    CHECK(std::max(mesh.pieces(1), mesh.pieces(2)) == 3);
    must(mesh.write(0, WriteStep::set("all", large('y')), {.copies = 3}));
    mesh.kill(0);
    CHECK(mesh.shows(1, "all", large('y')));
    CHECK(mesh.shows(2, "doc", large('x')));
}

TEST_CASE("silent peers do not add up their delays of a large write", "[large]") {
    LargeMesh mesh(5);
    mesh.lost = {Kind::blob_keep};
    const CallId call = mesh.call(0, WriteAsk{{WriteStep::publish({"raw", large('y')})}});
    mesh.run(5s);  // a client's default timeout
    REQUIRE_FALSE(mesh.answers(call).empty());
    CHECK(refusal(mesh.answer<Written>(call)).name == "copies_missing");
}

TEST_CASE("a write says so if its large value has fewer copies than it asked for", "[large]") {
    LargeMesh mesh(2);
    mesh.lost = {Kind::blob_piece};
    must(mesh.write(0, WriteStep::set("doc", large('x'))));
    const Error error = refusal(mesh.write(0, WriteStep::publish({"raw", large('y')})));
    CHECK(error.name == "copies_missing");
    CHECK(error.changed == Changed::yes);
    mesh.lost.clear();
    CHECK(mesh.shows(1, "doc", large('x')));
}

TEST_CASE("a small write overtakes large writes only of other keys", "[large]") {
    LargeMesh mesh(2);
    const CallId first = mesh.call(0, WriteAsk{{WriteStep::set("doc", large('x'))}});
    const CallId second = mesh.call(0, WriteAsk{{WriteStep::set("doc", 2)}});
    const CallId other = mesh.call(0, WriteAsk{{WriteStep::set("other", 3)}});
    CHECK(mesh.answers(other).size() == 1);
    CHECK(mesh.answers(second).empty());
    must(mesh.answer<Written>(first));
    must(mesh.answer<Written>(second));
    CHECK(mesh.shows(0, "doc", 2));
}

TEST_CASE("a repeated large write with an id counts once", "[large]") {
    LargeMesh mesh(2);
    const WriteStep event = WriteStep::publish({"raw", large('x')});
    const std::string version = must(mesh.write(0, event, {.id = "once"})).version;
    CHECK(must(mesh.write(1, event, {.id = "once"})).version == version);
    const WriteStep other = WriteStep::publish({"raw", large('y')});
    CHECK(refusal(mesh.write(0, other, {.id = "once"})).name == "id_differs");
}

TEST_CASE("a blob is stored once, and dropped after its last owner", "[large]") {
    LargeMesh mesh(2);
    for (const char* key : {"a", "b"}) must(mesh.write(0, WriteStep::set(key, large('x'))));
    must(mesh.write(0, WriteStep::del("a")));
    mesh.restart(1);
    mesh.skip(11min);
    for (std::size_t i = 0; i < 2; ++i) CHECK(mesh.pieces(i) == 3);

    mesh.run(3s);
    must(mesh.write(0, WriteStep::set("b", "small")));
    mesh.run(3s);
    const HistoryPage history = must(mesh.ask<HistoryPage>(0, HistoryAsk{"b", {}}));
    CHECK(history.changes.at(1).value_gone);
    CHECK(history.changes.at(1).value.is_null());
    mesh.skip(2min);
    for (const Table table : {Table::blob_pieces, Table::blobs, Table::blob_owners}) {
        CHECK(mesh.rows(0, table) + mesh.rows(1, table) == 0);
    }
}

TEST_CASE("a node that was away gets large values without a reader", "[large]") {
    LargeMesh mesh(3);
    mesh.kill(2);
    must(mesh.write(0, WriteStep::set("doc", large('x'))));
    must(mesh.write(0, WriteStep::publish({"raw", large('y')})));
    mesh.start(2);
    CHECK(mesh.run_until([&] { return mesh.pieces(2) == 6; }));
}

TEST_CASE("a read of a value that nobody gives fails, and a watch waits for it", "[large]") {
    LargeMesh mesh(3);
    const std::size_t reader = mesh.strand(0, WriteStep::set("doc", large('x')));
    const CallId watch = mesh.call(reader, WatchAsk{"", false});
    must(mesh.write(reader, WriteStep::set("later", 1)));
    CHECK(refusal(mesh.get(reader, "doc")).name == "value_unavailable");
    CHECK(mesh.shows(reader, "later", 1));
    CHECK(mesh.answers(watch).empty());

    mesh.lost.clear();
    CHECK((must(mesh.answer<StateChange>(watch, 0)).entry.value() == large('x')));
    CHECK(must(mesh.answer<StateChange>(watch, 1)).phase == Phase::caught_up);
    CHECK(must(mesh.answer<StateChange>(watch, 2)).entry.key == "later");
}

TEST_CASE("a watch passes all overwritten values that are missing after one wait", "[large]") {
    LargeMesh mesh(3);
    const std::size_t reader = mesh.strand(0, WriteStep::set("doc", large('a')));
    const CallId watch = mesh.call(reader, WatchAsk{"doc", true});
    for (const char letter : {'b', 'c', 'd'}) {
        mesh.call(0, WriteAsk{{WriteStep::set("doc", large(letter))}});
    }
    must(mesh.write(0, WriteStep::del("doc")));
    mesh.run(12s);
    REQUIRE(mesh.answers(watch).size() == 1);
    CHECK(must(mesh.answer<StateChange>(watch)).removed);
}

TEST_CASE("a download has several pieces under way, and asks again for lost ones", "[large]") {
    LargeMesh mesh(2);
    const Value value = large('x', 60 * limits::blob_piece_bytes);
    const CallId writing = mesh.call(0, WriteAsk{{WriteStep::set("doc", value)}});
    REQUIRE(mesh.run_until([&] { return mesh.pieces(1) > 1; }));
    CHECK(mesh.pieces(1) == 7);
    mesh.lost = {Kind::blob_piece};
    mesh.run(100ms);
    mesh.lost.clear();
    must(mesh.answer<Written>(writing));
    CHECK(mesh.pieces(1) == 61);
    mesh.run(20ms);  // the reference follows
    CHECK(mesh.shows(1, "doc", value));
}

TEST_CASE("a download begins again after its first pieces have expired", "[large]") {
    LargeMesh mesh(3);
    const WriteAsk write{{WriteStep::set("doc", large('x'))}, {.copies = 3}};
    mesh.call(0, write);
    REQUIRE(mesh.run_until([&] { return mesh.pieces(1) == 1; }));
    mesh.kill(0);
    mesh.run(15s);
    mesh.skip(11min);
    REQUIRE(mesh.pieces(1) == 0);
    mesh.start(0);
    REQUIRE(mesh.is_ready_soon(0));
    mesh.run(3s);
    must(mesh.ask<Written>(0, write));
    CHECK(mesh.pieces(1) == 3);
}

TEST_CASE("a node fetches a blob again if its own pieces are gone or a peer's are wrong",
          "[large]") {
    LargeMesh mesh(3);
    must(mesh.write(0, WriteStep::set("doc", large('x')), {.copies = 3}));
    Effects damage;
    const std::size_t damaged = GENERATE(0U, 1U);
    mesh.shelf(damaged).scan(Table::blob_pieces, [&](ByteView key, ByteView piece) {
        damage.persist(Table::blob_pieces, key, ByteView(Bytes(piece.size(), 7)));
    });
    mesh.shelf(damaged).take(damage);
    mesh.kill(2);
    mesh.forget_table(2, Table::blob_pieces);
    mesh.start(2);
    REQUIRE(mesh.is_ready_soon(2));
    CHECK(mesh.shows(2, "doc", large('x')));
}

TEST_CASE("a page of keys, events, messages or an export ends at a large value", "[large]") {
    LargeMesh mesh(1);
    for (const char letter : {'a', 'b'}) {
        must(mesh.write(0, WriteStep::set(std::string(1, letter), large(letter))));
        must(mesh.write(0, WriteStep::publish({"raw", large(letter)})));
        must(mesh.ask<Published>(0, MailSendAsk{{"bob", large(letter)}, {.agent = "ann"}}));
    }
    const EntryPage keys = must(mesh.ask<EntryPage>(0, ListAsk{"", ""}));
    CHECK((keys.more && keys.entries.size() == 1 && keys.entries[0].value() == large('a')));
    const MailPage mail = must(mesh.ask<MailPage>(0, MailListAsk{{.agent = "bob"}}));
    CHECK((mail.more && mail.messages.size() == 1 && mail.messages[0].data == large('a')));
    EventQuery query{.type = "raw", .since_ms = 0};
    query.by_time = GENERATE(false, true);
    for (const char letter : {'a', 'b'}) {
        const EventPage page = must(mesh.ask<EventPage>(0, EventsAsk{query}));
        CHECK((page.events.size() == 1 && page.events[0].data == large(letter)));
        query.after = page.last;
    }

    const KeyRecordPage exported = must(mesh.ask<KeyRecordPage>(0, ExportAsk{""}));
    CHECK((exported.more && exported.records.size() == 1));
    LargeMesh other(1);
    CHECK(must(other.ask<ImportProgress>(0, ImportAsk{exported.records})).written == 1);
    CHECK(must(other.ask<ImportProgress>(0, ImportAsk{exported.records})).unchanged == 1);
    CHECK(other.shows(0, "a", large('a')));
}

TEST_CASE("an event of any size near 64 KiB arrives whole", "[large]") {
    LargeMesh mesh(1);
    EventQuery query{.type = "raw", .since_ms = 0};
    for (std::size_t bytes = limits::value_bytes - 30; bytes < limits::value_bytes + 3; ++bytes) {
        must(mesh.write(0, WriteStep::publish({"raw", large('x', bytes), "s"})));
        const EventPage page = must(mesh.ask<EventPage>(0, EventsAsk{query}));
        CHECK((page.events.at(0).data == large('x', bytes)));
        query.after = page.last;
    }
}

TEST_CASE("large events count towards the budget, and their blobs go with them", "[large]") {
    LargeMesh mesh(1);
    mesh.history_bytes = 400'000;  // about five of these events
    mesh.restart(0);
    for (char letter = 'a'; letter < 'u'; ++letter) {
        must(mesh.write(0, WriteStep::publish({"raw", large(letter)})));
    }
    mesh.skip(2min);
    CHECK(mesh.rows(0, Table::events) <= 16);  // a burst may fill three times the budget
    CHECK(mesh.pieces(0) == 3 * mesh.rows(0, Table::events));
}

TEST_CASE("a consumer gets large events in order, in batches of at most 16 MiB", "[large]") {
    LargeMesh mesh(1);
    constexpr std::size_t bytes = 6 * 1024 * 1024;
    for (const char letter : {'a', 'b', 'c'}) {
        must(mesh.write(0, WriteStep::publish({"raw", large(letter, bytes), "s"})));
    }
    auto consumer = mesh.join(0, {.batch = 10, .since_ms = 0});
    const GroupWork first = mesh.next(consumer);
    CHECK((first.events.size() == 2 && first.events[1].data == large('b', bytes)));
    mesh.finish(consumer, first);
    const GroupWork second = mesh.next(consumer);
    CHECK((second.events.size() == 1 && second.events[0].data == large('c', bytes)));
    CHECK(second.attempt == 1);
}

TEST_CASE("an event whose data is missing holds up only its subject", "[large]") {
    LargeMesh mesh(3);
    const std::size_t node = mesh.strand(0, WriteStep::publish({"raw", large('x'), "s"}));
    mesh.publish(node, "s", 1);
    mesh.publish(node, "t", 2);
    auto consumer = mesh.join(node, {.batch = GENERATE(1U, 10U), .since_ms = 0});
    const GroupWork other = mesh.next(consumer);
    CHECK(other.events.at(0).subject == "t");
    mesh.finish(consumer, other);
    mesh.run(2s);

    mesh.lost.clear();
    const GroupWork late = mesh.next(consumer);
    CHECK((late.events.at(0).data == large('x')));
    CHECK(late.attempt == 1);
    mesh.finish(consumer, late);
    const GroupWork last = late.events.size() > 1 ? late : mesh.next(consumer);
    CHECK(last.events.back().data == Value(1));
}

TEST_CASE("an event whose data stays missing becomes a dead letter without data", "[large]") {
    LargeMesh mesh(3);
    const std::size_t node = mesh.strand(0, WriteStep::publish({"raw", large('x'), "s"}));
    mesh.publish(node, "s", 1);
    mesh.skip(11min);
    mesh.run(3s);
    auto consumer = mesh.join(node, {.since_ms = 0});
    CHECK(mesh.next(consumer).events.at(0).data == Value(1));
    mesh.run(2s);
    const auto dead = must(mesh.ask<DeadEventsAsk::Answer>(node, DeadEventsAsk{}));
    CHECK(dead.events.at(0).event.data.is_null());
}

TEST_CASE("an acknowledged task keeps its large payload when its node dies", "[large]") {
    LargeMesh mesh(7);
    const std::string key = GENERATE("job", "");
    must(mesh.ask<TaskInfo>(5, LargeMesh::offer_of(large('x'), key)));
    mesh.kill(5);
    const auto given = must(mesh.answer<AssignmentNews>(mesh.serve(6))).assignment;
    CHECK((given.payload == large('x')));
    CHECK(must(mesh.ask<TaskReport>(6, TaskFinishAsk{given.award, 1})).counts);

    mesh.run(12s);
    mesh.skip(2min);
    for (const std::size_t index : {0U, 1U, 2U, 3U, 4U, 6U}) CHECK(mesh.pieces(index) == 0);
}

TEST_CASE("an offer is not acknowledged before a quorum has its payload", "[large]") {
    LargeMesh mesh(3);
    mesh.lost = {Kind::blob_piece};
    CHECK(refusal(mesh.ask<TaskInfo>(0, LargeMesh::offer_of(large('x')))).name == "offer_unknown");
    mesh.run(12s);
    CHECK(mesh.rows(1, Table::tasks) + mesh.rows(2, Table::tasks) == 0);
    mesh.lost.clear();
    CHECK((must(mesh.answer<AssignmentNews>(mesh.serve(1))).assignment.payload == large('x')));
    CHECK(refusal(mesh.ask<TaskInfo>(2, LargeMesh::offer_of(large('y')))).name == "key_differs");
}

TEST_CASE("an attempt without its payload fails, and the dead letter keeps the payload",
          "[large]") {
    LargeMesh mesh(4);
    must(mesh.ask<TaskInfo>(0, LargeMesh::offer_of(large('x'))));
    mesh.run(100ms);
    mesh.lost = {Kind::blob_piece};
    const CallId worker = mesh.serve(3);
    mesh.run(25s);
    const TaskInfo dead = must(mesh.ask<TaskInfo>(0, TaskShowAsk{"job"}));
    CHECK(dead.state == TaskState::dead);
    CHECK_THAT(dead.why, Catch::Contains("could not fetch the payload"));
    CHECK(mesh.answers(worker).empty());

    mesh.lost.clear();
    mesh.skip(11min);
    mesh.run(3s);
    must(mesh.ask<TaskInfo>(1, DeadLetterRequeueAsk{"job"}));
    CHECK((must(mesh.answer<AssignmentNews>(worker)).assignment.payload == large('x')));
}

TEST_CASE("a missing payload delays neither a worker's other tasks nor its stop notices",
          "[large]") {
    LargeMesh mesh(4);
    must(mesh.ask<TaskInfo>(0, LargeMesh::offer_of(large('x'))));
    mesh.run(100ms);
    mesh.lost = {Kind::blob_piece};
    const CallId worker = mesh.call(3, TaskServeAsk{ServeOptions{.skills = {"read"}, .slots = 2}});
    mesh.run(2s);
    must(mesh.ask<TaskInfo>(0, LargeMesh::offer_of(1, "small")));
    CHECK(must(mesh.answer<AssignmentNews>(worker)).assignment.key == "small");
    must(mesh.ask<TaskInfo>(0, TaskCancelAsk{"small", ""}));
    CHECK(must(mesh.answer<AssignmentNews>(worker, 1)).stop == TaskStop::cancelled);

    SECTION("the task starts when its payload arrives") {
        mesh.lost.clear();
        CHECK((must(mesh.answer<AssignmentNews>(worker, 2)).assignment.payload == large('x')));
    }
    SECTION("a cancelled task frees its slot, and never starts") {
        must(mesh.ask<TaskInfo>(0, TaskCancelAsk{"job", ""}));
        must(mesh.ask<TaskInfo>(0, LargeMesh::offer_of(2, "next")));
        CHECK(must(mesh.answer<AssignmentNews>(worker, 2)).assignment.key == "next");
        mesh.lost.clear();
        mesh.run(4s);
        CHECK(mesh.answers(worker).size() == 3);
    }
}

TEST_CASE("an attempt without its payload fails even if a key has the same value", "[large]") {
    LargeMesh mesh(4);
    mesh.drops = [](std::size_t, std::size_t to, Kind kind) {
        return to == 3 && kind == Kind::blob_piece;
    };
    must(mesh.ask<TaskInfo>(0, LargeMesh::offer_of(large('x'))));
    must(mesh.write(0, WriteStep::set("doc", large('x'))));
    mesh.serve(3);
    mesh.run(25s);
    CHECK(must(mesh.ask<TaskInfo>(0, TaskShowAsk{"job"})).state == TaskState::dead);
}

TEST_CASE("no acknowledged large value is lost when nodes restart and pieces are dropped",
          "[large]") {
    const std::uint64_t seed = GENERATE(range<std::uint64_t>(1, 9));
    INFO("seed " << seed);
    Rng rng(seed, 0);
    LargeMesh mesh(3);
    std::map<std::string, CallId> writes;
    for (char letter = 'a'; letter < 'm'; ++letter) {
        const std::string key(1, letter);
        writes[key] = mesh.call(rng.below(3), WriteAsk{{WriteStep::set(key, large(letter))}});
        mesh.run(std::chrono::milliseconds(rng.below(16)));
        mesh.lost.clear();
        if (rng.below(4) == 0) mesh.lost = {rng.below(2) == 0 ? Kind::blob_piece : Kind::blob_kept};
        if (rng.below(3) == 0) mesh.restart(rng.below(3));
    }
    mesh.lost.clear();
    mesh.run(6s);
    std::size_t acknowledged = 0;
    for (const auto& [key, call] : writes) {
        if (mesh.answers(call).empty()) continue;  // its node was killed first
        must(mesh.answer<Written>(call));
        ++acknowledged;
        for (std::size_t i = 0; i < 3; ++i) CHECK(mesh.shows(i, key, large(key[0])));
    }
    CHECK(acknowledged > 0);
}

}  // namespace
}  // namespace starling::node::large_values_test
