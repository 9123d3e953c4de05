// Usage: worker GROUP
// Prints the subject and body of each message of a consumer group.

#include <chrono>
#include <iostream>
#include <thread>

#include "connection.h"

using namespace std::chrono_literals;

// Returns false to have the message redelivered.
bool Process(const broker::MessageResponse& message) {
  return (std::cout << message.subject() << ' ' << message.body() << std::endl).good();
}

grpc::Status WorkOnce(broker::Broker::Stub& stub, const std::string& group) {
  broker::PullRequest pull;
  pull.set_group(group);
  pull.set_max_messages(1);
  pull.set_wait_millis(20'000);
  grpc::ClientContext pulling;
  pulling.set_deadline(std::chrono::system_clock::now() + 30s);
  broker::PullResponse pulled;
  auto status = stub.Pull(&pulling, pull, &pulled);
  if (!status.ok() || pulled.batches().empty()) return status;

  const auto& leased = pulled.batches(0).messages(0);
  broker::SettleRequest settle;
  settle.set_group(group);
  auto* settlement = settle.add_settlements();
  *settlement->mutable_lease() = leased.lease();
  settlement->set_action(Process(leased.message()) ? broker::Settlement::ACK
                                                   : broker::Settlement::RETRY);
  grpc::ClientContext settling;
  broker::SettleResponse settled;
  status = stub.Settle(&settling, settle, &settled);
  if (status.ok() && settled.results(0).has_error()) {
    std::cerr << "the message may be redelivered: " << settled.results(0).error().message() << '\n';
  }
  return status;
}

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: worker GROUP" << std::endl;
    return 2;
  }
  auto stub = Connect();
  while (true) {
    auto status = WorkOnce(*stub, argv[1]);
    if (status.ok()) continue;
    std::cerr << status.error_message() << std::endl;
    if (IsPermanent(status)) return 1;
    std::this_thread::sleep_for(500ms);
  }
}
