// One robot with its own node. Start up to five, and give them orders:
//
//     starling cluster secret --out fleet.secret
//     warehouse_robot 1 127.0.0.1:7001 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
//     starling task offer carry '[1, 5]' --wait --node robot-1
#include <starling/local_socket.hpp>

#include "examples/warehouse/robot.hpp"

#include <csignal>
#include <iostream>

int main(int count, char** words) {
    const std::string number = count == 4 ? words[1] : "";
    if (number.size() != 1 || number < "1" || number > "5") {
        std::cerr << "usage: warehouse_robot 1..5 ADDRESS PEERS\n";
        return 2;
    }
    const auto floor = warehouse::Floor::generate(5);
    warehouse::Chassis chassis{"robot-" + number, floor.starts[std::stoul(number) - 1],
                               std::chrono::milliseconds(100)};
    static auto node = starling::Node::open({.data_dir = chassis.name,
                                             .bind = words[2],
                                             .name = chassis.name,
                                             .secret_file = "fleet.secret",
                                             .peers = words[3],
                                             .serve = starling::local_socket()});
    const auto ended = node.and_then([&](starling::Node& open) {
        for (const int each : {SIGINT, SIGTERM}) std::signal(each, [](int) { node->stop(); });
        starling::co::Agent agent(warehouse::robot, &floor, &chassis);
        const auto ran = starling::run(open, agent);
        const auto closed = open.close();
        return ran ? closed : ran;
    });
    if (!ended) std::cerr << ended.error().message << '\n';
    return ended ? 0 : 1;
}
