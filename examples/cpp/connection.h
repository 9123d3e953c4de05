#pragma once

#include <grpcpp/grpcpp.h>

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <optional>
#include <stdexcept>
#include <string>

#include "google/rpc/error_details.pb.h"
#include "raftbroker/broker.grpc.pb.h"

inline std::string Setting(const char* name, const char* fallback = "") {
  const char* value = std::getenv(name);
  return value ? value : fallback;
}

inline std::string ReadFile(const std::string& path) {
  std::ifstream file(path);
  if (!file) throw std::runtime_error("cannot read " + path);
  return {std::istreambuf_iterator<char>(file), {}};
}

inline std::shared_ptr<grpc::ChannelCredentials> Credentials() {
  if (Setting("RAFTBROKER_CA").empty()) return grpc::InsecureChannelCredentials();
  grpc::SslCredentialsOptions tls;
  tls.pem_root_certs = ReadFile(Setting("RAFTBROKER_CA"));
  // On the channel, so that the health checks carry the token too.
  auto token = grpc::AccessTokenCredentials(Setting("RAFTBROKER_TOKEN"));
  return grpc::CompositeChannelCredentials(grpc::SslCredentials(tls), token);
}

inline std::unique_ptr<broker::Broker::Stub> Connect() {
  grpc::ChannelArguments options;
  options.SetServiceConfigJSON(ReadFile(API "/service-config.json"));
  options.SetInt("grpc.max_receive_message_length", 16 << 20);
  options.SetInt("grpc.per_rpc_retry_buffer_size", 16 << 20);
  options.SetInt("grpc.keepalive_time_ms", 5000);
  options.SetInt("grpc.keepalive_timeout_ms", 3000);
  options.SetInt("grpc.http2.ping_timeout_ms", 3000);
  options.SetInt("grpc.http2.max_pings_without_data", 0);
  options.SetInt("grpc.max_reconnect_backoff_ms", 2000);
  if (auto name = Setting("RAFTBROKER_TLS_NAME"); !name.empty()) {
    options.SetString("grpc.default_authority", name);
  }
  auto server = Setting("RAFTBROKER_SERVER", "127.0.0.1:9091");
  return broker::Broker::NewStub(grpc::CreateCustomChannel(server, Credentials(), options));
}

template <typename Type>
std::optional<Type> Detail(const grpc::Status& error) {
  google::rpc::Status status;
  if (!status.ParseFromString(error.error_details())) return std::nullopt;
  for (const auto& any : status.details()) {
    if (Type detail; any.UnpackTo(&detail)) return detail;
  }
  return std::nullopt;
}

inline bool IsPermanent(const grpc::Status& error) {
  return Detail<google::rpc::ErrorInfo>(error) && error.error_code() != grpc::UNAVAILABLE &&
         !Detail<google::rpc::RetryInfo>(error);
}
