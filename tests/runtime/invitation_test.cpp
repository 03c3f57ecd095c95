// Invitations on the loopback interface: guests that join, and others that do not.
#include "runtime/identity/identity.hpp"
#include "runtime/identity/invitation_line.hpp"
#include "runtime/identity/invitation_messages.hpp"
#include "runtime/identity/sealed_exchange.hpp"
#include "runtime/os/clocks.hpp"
#include "runtime/os/descriptor.hpp"
#include "runtime/os/tcp_stream.hpp"
#include "tests/journal/scratch.hpp"
#include <starling/invitation.hpp>
#include <starling/text_file.hpp>

#include <catch2/catch.hpp>

#include <atomic>
#include <string>
#include <thread>
#include <vector>

namespace starling::io::invitation_test {
namespace {

using tests::Scratch;
using namespace std::chrono_literals;

constexpr std::string_view letters =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

InvitationLine sample() {
    InvitationLine line;
    line.host.bytes.fill(1);
    line.secret.bytes.fill(2);
    line.mesh.bytes.fill(3);
    line.addresses = {"10.0.0.5:40123", "[fe80::1]:40123"};
    return line;
}

BootTime soon() {
    return read_clocks().boot_time + 20s;
}

// A mesh of one, and an invitation into it that is served by a thread.
class House {
public:
    explicit House(std::chrono::nanoseconds lasts = 1h) {
        const auto ann = make_identity(scratch_.file("ann"));
        REQUIRE(ann);
        const auto mesh = make_mesh({"house", {{ann->token, {"127.0.0.1:1"}}}, root_key()});
        REQUIRE(mesh);
        mesh_file_ = *mesh;
        auto opened = Invitation::open({read_mesh(*mesh)->id, {"127.0.0.1:0"}, "", lasts});
        REQUIRE(opened);
        invitation_.emplace(std::move(*opened));
    }

    House(const House&) = delete;
    House& operator=(const House&) = delete;

    ~House() {
        stop_.ring();
        if (host_.joinable()) host_.join();
    }

    void open_door() {
        host_ = std::thread([this] { result_ = invitation_->wait(admit(), stop_.fd()); });
    }

    // What the host's wait() gave.
    Result<std::optional<Newcomer>> result() {
        host_.join();
        return *result_;
    }

    Invitation::Admit admit() {
        return [this](const Newcomer& guest) -> Result<std::string> {
            ++asked;
            if (failures-- > 0) return failure(ErrorCode::failed, "node_unreachable", "no node");
            const auto admission = certify(mesh_file_, guest.member, root_key());
            if (!admission) return tl::unexpected<Error>(admission.error());
            return admission->mesh_file;
        };
    }

    [[nodiscard]] std::string root_key() const { return scratch_.file("mesh.root"); }

    [[nodiscard]] std::string dir(const std::string& name) const { return scratch_.file(name); }

    [[nodiscard]] const std::string& line() const { return invitation_->line(); }

    [[nodiscard]] Invitation& invitation() { return *invitation_; }

    Result<Joined> join(const std::string& name) { return accept_invitation(line(), {dir(name)}); }

    // Connects as anybody can.
    [[nodiscard]] Descriptor knock() const {
        const auto door = lookup(*parse_address(invitation_->addresses().front()), Names::ask);
        auto socket = dial(*door, soon());
        REQUIRE(socket);
        return std::move(*socket);
    }

    // Asks to join, and breaks off before the answer is read.
    void ask_and_vanish(const std::string& name) {
        const auto line = parse_invitation(this->line());
        const GuestMessage message{Errand::join, text_of(*token_of(dir(name))), {}};
        const SealedQuestion question(line->host, line->secret, message_bytes(message));
        const Descriptor socket = knock();
        REQUIRE(send_sized(socket, question.sealed(), soon()));
        REQUIRE(receive_sized(socket, 1 << 20, soon()));
    }

    std::atomic<int> asked = 0;
    std::atomic<int> failures = 0;

private:
    Scratch scratch_;
    std::string mesh_file_;
    std::optional<Invitation> invitation_;
    Wake stop_;
    std::optional<Result<std::optional<Newcomer>>> result_;
    std::thread host_;
};

}  // namespace

TEST_CASE("a line is read back as it was printed", "[io][invitation]") {
    CHECK(parse_invitation(text_of(sample())) == sample());
}

TEST_CASE("a line with any one character mistyped is refused", "[io][invitation]") {
    const std::string text = text_of(sample());
    std::size_t accepted = 0;
    for (std::size_t i = 0; i < text.size(); ++i) {
        for (const char letter : letters) {
            std::string wrong = text;
            wrong[i] = letter;
            if (letter != text[i] && parse_invitation(wrong)) ++accepted;
        }
    }
    CHECK(accepted == 0);
}

TEST_CASE("a line that is cut off, or has something behind it, is refused by name",
          "[io][invitation]") {
    const std::string text = text_of(sample());
    for (std::size_t size = 0; size < text.size(); ++size) {
        const auto parsed = parse_invitation(std::string_view(text).substr(0, size));
        REQUIRE_FALSE(parsed);
        CHECK(parsed.error().name == "bad_invitation");
    }
    CHECK_FALSE(parse_invitation(text + "A"));
    CHECK_FALSE(parse_invitation(text + " "));
}

TEST_CASE("a sealed question and its answer arrive, each unlike the next", "[io][invitation]") {
    const CurvePair host = random_pair();
    const GuestSecret secret = sample().secret;
    const SealedQuestion question(host.key, secret, view_of("may I?"));
    CHECK(question.sealed() != SealedQuestion(host.key, secret, view_of("may I?")).sealed());
    const auto opened = read_question(host, secret, question.sealed());
    REQUIRE(opened);
    CHECK(starling::text_of(opened->text) == "may I?");
    const auto answer = question.open(answer_to(*opened, view_of("yes")));
    REQUIRE(answer);
    CHECK(starling::text_of(*answer) == "yes");
}

TEST_CASE("a question opens only for its host, its secret, and unchanged", "[io][invitation]") {
    const CurvePair host = random_pair();
    const GuestSecret secret = sample().secret;
    const SealedQuestion question(host.key, secret, view_of("may I?"));
    CHECK_FALSE(read_question(random_pair(), secret, question.sealed()));
    CHECK_FALSE(read_question(host, GuestSecret{}, question.sealed()));
    for (std::size_t i = 0; i < question.sealed().size(); ++i) {
        Bytes changed = question.sealed();
        changed[i] ^= 1;
        CHECK_FALSE(read_question(host, secret, changed));
        changed.resize(i);
        CHECK_FALSE(read_question(host, secret, changed));
    }
}

TEST_CASE("an answer opens only for the question that it answers", "[io][invitation]") {
    const CurvePair host = random_pair();
    const GuestSecret secret = sample().secret;
    const SealedQuestion question(host.key, secret, view_of("may I?"));
    const SealedQuestion other(host.key, secret, view_of("may I?"));
    const Bytes answer = answer_to(*read_question(host, secret, question.sealed()), view_of("yes"));
    CHECK(question.open(answer));
    CHECK_FALSE(other.open(answer));
    CHECK_FALSE(question.open({}));
    Bytes changed = answer;
    changed.back() ^= 1;
    CHECK_FALSE(question.open(changed));
}

TEST_CASE("a guest joins by the line, and the invitation ends with it", "[io][invitation]") {
    House house;
    house.open_door();
    const auto joined = house.join("bob");
    REQUIRE(joined);
    CHECK_FALSE(joined->before);
    CHECK(joined->mesh_name == "house");
    const auto mesh = read_mesh(*read_text_file(joined->mesh_file));
    REQUIRE(mesh);
    CHECK(mesh->members.size() == 2);
    const auto self = std::ranges::find(mesh->members, joined->id, &MeshSummary::Entry::id);
    REQUIRE(self != mesh->members.end());
    CHECK(self->addresses == std::vector<std::string>{"127.0.0.1:7847"});
    const auto guest = house.result();
    REQUIRE(guest);
    REQUIRE(*guest);
    CHECK((*guest)->id == joined->id);
}

TEST_CASE("a used line lets nobody else in", "[io][invitation]") {
    House house;
    house.open_door();
    house.ask_and_vanish("bob");
    const auto refused = house.join("eve");
    REQUIRE_FALSE(refused);
    CHECK(refused.error().name == "invitation_used");
    CHECK(house.join("bob"));
    CHECK(house.result());
    CHECK(house.asked == 1);
}

TEST_CASE("a guest that lost the answer gets it again", "[io][invitation]") {
    House house;
    house.open_door();
    house.ask_and_vanish("bob");
    house.ask_and_vanish("bob");
    const auto joined = house.join("bob");
    REQUIRE(joined);
    CHECK(house.result().value()->id == joined->id);
    CHECK(house.asked == 1);
}

TEST_CASE("an invitation that was served is closed: the line says so", "[io][invitation]") {
    House house;
    house.open_door();
    REQUIRE(house.join("bob"));
    REQUIRE(house.result());
    const auto late = house.join("eve");
    REQUIRE_FALSE(late);
    CHECK(late.error().name == "invitation_over");
}

TEST_CASE("of two guests at once one gets in", "[io][invitation]") {
    House house;
    house.open_door();
    std::optional<Result<Joined>> eve;
    std::thread second([&] { eve = house.join("eve"); });
    const auto bob = house.join("bob");
    second.join();
    CHECK(bob.has_value() != eve->has_value());
    CHECK(house.result());
    CHECK(house.asked == 1);
}

TEST_CASE("strangers hold nobody up and use nothing up", "[io][invitation]") {
    House house;
    house.open_door();
    std::vector<Descriptor> silent;
    for (int i = 0; i < 40; ++i) silent.push_back(house.knock());
    const Descriptor browser = house.knock();
    CHECK(::send(browser.get(), "GET / HTTP/1.1\r\n\r\n", 18, MSG_NOSIGNAL) == 18);
    CHECK_FALSE(receive_sized(browser, 100, soon()));
    const Descriptor liar = house.knock();
    CHECK(send_sized(liar, Bytes(200, 7), soon()));
    CHECK_FALSE(receive_sized(liar, 100, soon()));
    CHECK(house.join("bob"));
    CHECK(house.result());
    CHECK(house.asked == 1);
}

TEST_CASE("who has the address and the wrong keys gets no answer", "[io][invitation]") {
    House house;
    house.open_door();
    auto line = *parse_invitation(house.line());
    line.secret.bytes[0] ^= 1;
    const auto refused = accept_invitation(text_of(line), {house.dir("eve")});
    REQUIRE_FALSE(refused);
    CHECK(refused.error().name == "invitation_over");
    CHECK(house.asked == 0);
}

TEST_CASE("a guest hears why it was not admitted, and can try again", "[io][invitation]") {
    House house;
    house.failures = 1;
    house.open_door();
    const auto refused = house.join("bob");
    REQUIRE_FALSE(refused);
    CHECK(refused.error().name == "node_unreachable");
    CHECK(house.join("bob"));
    CHECK(house.result());
}

TEST_CASE("a guest names four addresses at most, and only such as can be read",
          "[io][invitation]") {
    House house;
    const std::vector<std::string> five(5, "10.0.0.8:7847");
    CHECK(accept_invitation(house.line(), {house.dir("bob"), five}).error().name ==
          "too_many_addresses");
    CHECK(accept_invitation(house.line(), {house.dir("bob"), {"here"}}).error().name ==
          "bad_address");
}

TEST_CASE("a directory of another mesh is refused by its name and uses nothing up",
          "[io][invitation]") {
    House house;
    House other;
    other.open_door();
    REQUIRE(accept_invitation(other.line(), {house.dir("bob")}));
    house.open_door();
    const auto refused = house.join("bob");
    REQUIRE_FALSE(refused);
    CHECK(refused.error().name == "mesh_foreign");
    CHECK(refused.error().message.find("mesh house (") != std::string::npos);
    CHECK(house.asked == 0);
}

TEST_CASE("a directory of this mesh is as it was, with or without an inviter", "[io][invitation]") {
    House house;
    house.open_door();
    REQUIRE(house.join("bob"));
    REQUIRE(house.result());
    const std::string text = read_text_file(house.dir("bob") + "/mesh.json").value();
    const auto again = house.join("bob");
    REQUIRE(again);
    CHECK(again->before);
    CHECK(read_text_file(house.dir("bob") + "/mesh.json").value() == text);
}

TEST_CASE("an invitation ends when its time is over", "[io][invitation]") {
    House house(0ns);
    const auto over = house.invitation().wait(house.admit());
    REQUIRE_FALSE(over);
    CHECK(over.error().name == "invitation_ended");
    CHECK(over.error().changed == Changed::no);
}

TEST_CASE("an invitation can be stopped and served on", "[io][invitation]") {
    House house;
    const Wake stop;
    stop.ring();
    const auto stopped = house.invitation().wait(house.admit(), stop.fd());
    REQUIRE(stopped);
    CHECK_FALSE(*stopped);
    house.open_door();
    CHECK(house.join("bob"));
}

TEST_CASE("an invitation names at least one address that can be read", "[io][invitation]") {
    const std::string mesh(64, 'a');
    CHECK(Invitation::open({mesh, {}}).error().name == "bad_address");
    CHECK(Invitation::open({mesh, {"here"}}).error().name == "bad_address");
    CHECK(Invitation::open({"mesh", {"127.0.0.1:0"}}).error().name == "invalid");
}

}  // namespace starling::io::invitation_test
