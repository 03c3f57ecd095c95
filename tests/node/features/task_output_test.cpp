#include "features/output/calls.hpp"
#include "node/calls/recovery.hpp"
#include "tests/node/step_mesh.hpp"

namespace starling::node::step_mesh {
namespace {

// Each letter is a chunk. The worker is at node 3, which is no voter.
struct Stage : Mesh {
    using Mesh::Mesh;

    std::string emit(const std::string& letters, const std::string& step = {}) {
        Emission emission{task.award};
        for (const char letter : letters) emission.chunks.push_back({std::string(1, letter), step});
        const auto error = must(reply(task.node, EmitAsk{{emission}})).items.at(0).error;
        return error ? error->name : "";
    }

    // Reads until it would wait. It shows a marker as its index, and the end as a full stop.
    std::string read(std::size_t index = 1) {
        for (std::string text;;) {
            const auto page = reply(index, OutputAsk{"job", cursor, 1500ms});
            if (!page) return text + ' ' + page.error().name;
            for (const OutputChunk& each : page->items) {
                text += each.is_void ? std::to_string(each.index) : *each.data.as<std::string>();
            }
            cursor = page->last;
            if (page->ended) return text + '.';
            if (page->items.empty()) return text;
        }
    }

    void move_worker() {
        kill(3);
        worker = serve(2, "bob");
        task = next(worker);
    }

    Worker worker = serve(3);
    Run task = begin(worker);
    std::string cursor;
};

TEST_CASE("a reader resumes at another node, and ends with the task", "[output]") {
    Stage mesh;
    mesh.emit("ab");
    CHECK(mesh.read(0) == "ab");
    mesh.emit("c");
    CHECK(mesh.read(1) == "c");
    mesh.emit("d");
    mesh.finish(mesh.task, "result");
    mesh.restart_all();
    CHECK(mesh.read(2) == "d.");
    mesh.cursor.clear();
    CHECK(mesh.read(3) == "abcd.");
    CHECK(mesh.end_of().result == Value("result"));
}

TEST_CASE("after a crash only the chunks that differ are void", "[output]") {
    Stage mesh;
    mesh.emit("a");
    mesh.emit("bc", "first");
    mesh.record(mesh.task, "first", 1);
    mesh.emit("def", "second");
    mesh.run(3s);
    CHECK(mesh.read() == "abcdef");
    mesh.move_worker();
    mesh.emit("a");
    CHECK(mesh.read().empty());
    mesh.emit("dx", "second");
    mesh.record(mesh.task, "second", 2);
    mesh.finish(mesh.task);
    CHECK(mesh.read() == "4x.");
}

TEST_CASE("chunks that the last attempt does not emit are void", "[output]") {
    Stage mesh;
    mesh.emit("ab");
    CHECK(mesh.read() == "ab");
    mesh.move_worker();
    mesh.finish(mesh.task);
    CHECK(mesh.read() == "0.");
}

TEST_CASE("a result is not accepted before its chunks are on a quorum", "[output]") {
    Stage mesh;
    mesh.lost = {Kind::log_write};
    mesh.emit("ab");
    mesh.call(3, TaskFinishAsk{mesh.task.award, {}});
    mesh.run(500ms);
    CHECK(mesh.show().state == TaskState::running);
    mesh.lost.clear();
    CHECK(mesh.end_of().state == TaskState::done);
    mesh.kill(3);
    CHECK(mesh.read() == "ab.");
}

TEST_CASE("a reader gets the chunks of a failed task, and then its error", "[output]") {
    Stage mesh;
    mesh.emit("ab");
    mesh.fail_for_good(mesh.task);
    mesh.end_of();
    CHECK(mesh.read() == "ab dead_lettered");
}

TEST_CASE("a reader learns that the task was cancelled", "[output]") {
    Stage mesh;
    must(mesh.reply(0, TaskCancelAsk{"job", "not needed"}));
    CHECK(error_of(mesh.reply(1, OutputAsk{"job"})) == "task_cancelled");
}

TEST_CASE("an output that no voter has is an error, and not an empty stream", "[output]") {
    Stage mesh;
    mesh.emit("ab");
    mesh.finish(mesh.task);
    for (std::size_t node = 0; node < mesh.size; ++node) {
        mesh.kill(node);
        mesh.forget_table(node, Table::task_steps);
    }
    for (std::size_t node = 0; node < mesh.size; ++node) mesh.start(node);
    mesh.run(1s);
    CHECK(error_of(mesh.reply(1, OutputAsk{"job", {}, 19s})) == "output_gone");
}

TEST_CASE("the output of a finished task outlives all of its voters' disks", "[output]") {
    Stage mesh;
    mesh.emit("ab");
    mesh.finish(mesh.task, std::string(GENERATE(1U, 20'000U), 'r'));
    mesh.run(2s);
    for (std::size_t voter = 0; voter < 3; ++voter) {
        mesh.kill(voter);
        mesh.put_shelf_back(voter);  // an empty one
        mesh.start(voter);
        mesh.await_ready(voter);
        mesh.run(30s);
    }
    CHECK(mesh.read() == "ab.");
}

TEST_CASE("a forced recovery keeps the output of a finished task", "[output]") {
    Stage mesh;
    mesh.emit("ab");
    mesh.finish(mesh.task);
    mesh.run(2s);
    mesh.kill(0);
    mesh.kill(2);
    REQUIRE(must(mesh.reply(3, RecoverAsk{true})).recovered);
    mesh.kill(1);
    CHECK(mesh.read(3) == "ab.");
}

}  // namespace
}  // namespace starling::node::step_mesh
