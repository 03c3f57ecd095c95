#include "features/output/calls.hpp"
#include "features/questions/calls.hpp"
#include "node/calls/builds.hpp"
#include "tests/node/step_mesh.hpp"

namespace starling::node::step_mesh::tree_output_test {
namespace {

// Each letter is a chunk. The root has the skill `work`, and its subtasks `part` or `leaf`.
struct Tree : Mesh {
    using Mesh::Mesh;

    void emit(const Run& run, const std::string& letters) {
        Emission emission{run.award};
        for (const char letter : letters) emission.chunks.push_back({std::string(1, letter)});
        REQUIRE(must(reply(run.node, EmitAsk{{emission}})).items.at(0).counts);
    }

    static TaskWait subtask(const std::string& name, const std::string& skill = "part") {
        return TaskWait::subtask(name, job("", skill));
    }

    Run delegate(const Run& parent, const std::string& name, Worker& worker,
                 const std::string& skill = "part") {
        open(parent, subtask(name, skill));
        return next(worker);
    }

    void await(const Run& parent, const std::string& name) {
        REQUIRE(must(reply(parent.node, WaitsAwaitAsk{parent.award, {name}})).steps.size() == 1);
    }

    // Runs a subtask of the root from its opening to its result.
    void run_part(const std::string& name, const std::string& letters) {
        const Run part = delegate(root, name, parts);
        emit(part, letters);
        finish(part);
        await(root, name);
    }

    static std::string shown(const OutputChunk& item) {
        if (item.question) return (item.question->is_open ? "?" : "!") + item.question->text;
        if (!item.failure.empty()) return '(' + item.failure + ')';
        if (item.is_void) return '(' + item.skill + ' ' + std::to_string(item.index) + ')';
        return *item.data.as<std::string>();
    }

    // Reads until it would wait, and shows the end as a full stop.
    std::string read(std::size_t index = 1) {
        for (std::string text;;) {
            const auto page = reply(index, OutputAsk{"job", cursor, 1500ms, true});
            if (!page) return text + ' ' + page.error().name;
            for (const OutputChunk& item : page->items) text += shown(items.emplace_back(item));
            cursor = page->last;
            if (page->ended) return text + '.';
            if (page->items.empty()) return text;
        }
    }

    Worker serve_roots(const std::string& agent) {
        WorkerOptions options({"work"}, 1, agent);
        options.build = agent;
        return {3, call(3, TaskServeAsk{options})};
    }

    Worker roots = serve_roots("ann");
    Worker parts = serve(2, "bob", "part");
    Worker leaves = serve(0, "cat", "leaf");
    Run root = begin(roots);
    std::string cursor;
    std::vector<OutputChunk> items;
};

TEST_CASE("a tree's chunks name their sources, and resume after each item", "[output]") {
    Tree mesh;
    mesh.emit(mesh.root, "a");
    const Run part = mesh.delegate(mesh.root, "part", mesh.parts);
    mesh.emit(part, "b");
    CHECK(mesh.read(0) == "ab");
    const Run leaf = mesh.delegate(part, "leaf", mesh.leaves, "leaf");
    mesh.emit(leaf, "cd");
    mesh.finish(leaf);
    mesh.await(part, "leaf");
    mesh.emit(part, "e");
    mesh.finish(part);
    mesh.await(mesh.root, "part");
    mesh.emit(mesh.root, "f");
    CHECK(mesh.read(0) == "cdef");
    mesh.finish(mesh.root);
    CHECK(mesh.read(1) == ".");

    const std::vector<OutputChunk> items = mesh.items;
    CHECK(items.at(0).task == mesh.root.award.task);
    CHECK(items.at(3).task == leaf.award.task);
    CHECK(items.at(3).skill + ' ' + items.at(3).agent == "leaf cat");
    CHECK(items.at(4).index == 1);
    mesh.restart_all();
    for (std::size_t count = 0; count <= items.size(); ++count) {
        mesh.cursor = count == 0 ? "" : items[count - 1].cursor;
        CHECK(mesh.read(count % 4) == std::string("abcdef.").substr(count));
    }
}

TEST_CASE("a parent's chunk after a result waits for the chunks of that subtask", "[output]") {
    Tree mesh;
    mesh.emit(mesh.root, "a");
    CHECK(mesh.read(3) == "a");
    mesh.run_part("first", "b");
    mesh.emit(mesh.root, "c");
    mesh.run_part("second", "d");
    mesh.emit(mesh.root, "e");
    CHECK(mesh.read(3) == "bcde");
}

TEST_CASE("a subtask that runs again voids only its own chunks", "[output]") {
    Tree mesh;
    mesh.run_part("first", "ab");
    const Run part = mesh.delegate(mesh.root, "second", mesh.parts);
    mesh.emit(part, "cd");
    CHECK(mesh.read() == "abcd");
    mesh.emit(mesh.root, "e");
    CHECK(mesh.read() == "e");
    mesh.fail(part);
    mesh.emit(mesh.next(mesh.parts), "cx");
    CHECK(mesh.read() == "(part 1)x");
    CHECK(mesh.items.back().task == part.award.task);
}

TEST_CASE("a requeue from a subtask voids it and the tasks below it, at any node", "[output]") {
    Tree mesh;
    mesh.run_part("kept", "a");
    const Run part = mesh.delegate(mesh.root, "forgotten", mesh.parts);
    const Run leaf = mesh.delegate(part, "leaf", mesh.leaves, "leaf");
    mesh.emit(leaf, "b");
    mesh.finish(leaf);
    mesh.await(part, "leaf");
    mesh.emit(part, "c");
    mesh.finish(part);
    mesh.await(mesh.root, "forgotten");
    mesh.fail_for_good(mesh.root);
    CHECK(mesh.read(0) == "abc dead_lettered");
    must(mesh.reply(1, DeadLetterRequeueAsk{"job", "forgotten"}));
    mesh.root = mesh.next(mesh.roots);
    mesh.run_part("forgotten", "x");
    mesh.finish(mesh.root);
    CHECK(mesh.read(2) == "(leaf 0)(part 0)x.");
    CHECK(mesh.items.at(3).task == leaf.award.task);
    mesh.cursor.clear();
    CHECK(mesh.read(1) == "ax.");
}

TEST_CASE("a fresh start voids the task and its subtasks", "[output]") {
    Tree mesh;
    mesh.emit(mesh.root, "a");
    mesh.run_part("part", "b");
    CHECK(mesh.read() == "ab");
    mesh.dismiss(mesh.roots);
    mesh.roots = mesh.serve_roots("dan");
    mesh.run(2s);
    must(mesh.reply(1, TasksAcceptAsk{{.task = "job", .afresh = true}}));
    mesh.root = mesh.next(mesh.roots);
    mesh.emit(mesh.root, "x");
    mesh.run_part("part", "y");
    mesh.finish(mesh.root);
    CHECK(mesh.read(2) == "(work 0)(part 0)xy.");
    CHECK(mesh.items.at(4).agent == "dan");
}

TEST_CASE("a reader learns that a subtask has failed, and the stream goes on", "[output]") {
    Tree mesh;
    const Run part = mesh.delegate(mesh.root, "part", mesh.parts);
    mesh.emit(part, "a");
    mesh.fail_for_good(part);
    mesh.await(mesh.root, "part");
    mesh.emit(mesh.root, "b");
    CHECK(mesh.read(0) == "a(dead_lettered)b");
    mesh.finish(mesh.root);
    CHECK(mesh.read(1) == ".");
}

TEST_CASE("a cancelled tree keeps its chunks, and ends with the error", "[output]") {
    Tree mesh;
    mesh.emit(mesh.delegate(mesh.root, "part", mesh.parts), "a");
    CHECK(mesh.read() == "a");
    must(mesh.reply(0, TaskCancelAsk{"job", "not needed"}));
    CHECK(mesh.read() == "(task_cancelled) task_cancelled");
}

TEST_CASE("a reader learns once that a subtask waits for a person, and once the end", "[output]") {
    Tree mesh;
    const Run part = mesh.delegate(mesh.root, "part", mesh.parts);
    mesh.emit(part, "a");
    const bool is_vote = GENERATE(false, true);
    const VoteRules rules{.within = 500ms, .human = HumanFallback{}};
    const Motion motion{"pay", {"yes", "no"}, {"absent"}, rules};
    mesh.suspend(part, is_vote ? TaskWait::vote("ask", motion)
                               : TaskWait::human("ask", {.text = "pay", .options = {"yes", "no"}}));
    mesh.run(3s);
    CHECK(mesh.read(0) == "a?pay");
    CHECK(mesh.read(1).empty());
    CHECK(mesh.items.back().task == part.award.task);
    must(mesh.reply(0, QuestionAnswerAsk{mesh.items.back().question.value().id, {"yes", "eva"}}));
    const Run resumed = mesh.next(mesh.parts);
    mesh.emit(resumed, "ab");
    CHECK(mesh.read(3) == "!payb");
    mesh.cursor.clear();
    CHECK(mesh.read(2) == "a!payb");
}

TEST_CASE("a subtask past its retention is a gap only for a reader that lacks it", "[output]") {
    Tree mesh;
    mesh.apply({{"skills", Map{{"part", Map{{"keep", "1h"}}}}}});
    mesh.run_part("part", "a");
    mesh.emit(mesh.root, "b");
    mesh.finish(mesh.root);
    CHECK(mesh.read() == "ab.");
    mesh.run(3s);
    mesh.skip(2h);
    mesh.run(10s);
    mesh.cursor = mesh.items.at(0).cursor;
    CHECK(mesh.read(2) == "b.");
    mesh.cursor.clear();
    CHECK(mesh.read(2) == "(output_gone)b.");
}

TEST_CASE("finished subtasks take no room in a cursor", "[output]") {
    Tree mesh;
    for (int number = 0; number < 40; ++number) mesh.run_part(std::to_string(number), "a");
    CHECK(mesh.read() == std::string(40, 'a'));
    for (const OutputChunk& item : mesh.items) CHECK(item.cursor.size() < 32);
}

TEST_CASE("a tree beyond the limit is refused before its subtasks are read", "[output]") {
    Tree mesh;
    for (std::size_t number = 0; number <= output_tree_max; ++number) {
        mesh.call(3, WaitOpenAsk{mesh.root.award, Tree::subtask(std::to_string(number), "none")});
    }
    mesh.open(mesh.root, Tree::subtask("last", "none"));
    CHECK(error_of(mesh.reply(1, OutputAsk{"job", "", 1500ms, true})) == "tree_too_large");
}

TEST_CASE("the cursor of a tree is not that of a single output", "[output]") {
    Tree mesh;
    mesh.emit(mesh.root, "a");
    CHECK(mesh.read() == "a");
    CHECK(error_of(mesh.reply(1, OutputAsk{"job", mesh.cursor})) == "invalid");
    const std::string own = must(mesh.reply(1, OutputAsk{"job"})).last;
    for (const std::string& cursor : {own, std::string("t"), mesh.cursor + "A", mesh.cursor + "!"})
        CHECK(error_of(mesh.reply(1, OutputAsk{"job", cursor, {}, true})) == "invalid");
}

TEST_CASE("a cursor from before a new offer of the id voids everything", "[output]") {
    Tree mesh;
    mesh.run_part("part", "a");
    mesh.fail_for_good(mesh.root);
    CHECK(mesh.read() == "a dead_lettered");
    TaskOffer again = job();
    again.if_dead = IfDead::restart;
    mesh.root = mesh.begin(mesh.roots, again);
    mesh.run_part("part", "b");
    CHECK(mesh.read(2) == "( 0)b");
    CHECK(mesh.items.at(1).task.empty());
}

}  // namespace
}  // namespace starling::node::step_mesh::tree_output_test
