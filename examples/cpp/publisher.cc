// Usage: publisher
// Publishes each input line, "SUBJECT BODY", and prints its ID.

#include <iostream>
#include <random>

#include "connection.h"

int main() {
  auto stub = Connect();
  std::random_device random;
  std::string run = std::to_string(random()) + "." + std::to_string(random());
  long number = 0;
  for (std::string line; std::getline(std::cin, line);) {
    auto space = line.find(' ');
    broker::PublishRequest request;
    request.set_subject(line.substr(0, space));
    request.set_body(space == std::string::npos ? "" : line.substr(space + 1));
    // gRPC retries the call, and the key makes that safe.
    request.set_idempotency_key("#" + run + "-" + std::to_string(++number));

    grpc::ClientContext context;
    broker::PublishResponse response;
    if (auto status = stub->Publish(&context, request, &response); !status.ok()) {
      std::cerr << (IsPermanent(status) ? "not published: " : "possibly published: ")
                << status.error_message() << std::endl;
      return 1;
    }
    std::cout << response.id() << std::endl;
  }
}
