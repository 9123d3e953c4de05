API = File.expand_path('../api', __dir__)
$LOAD_PATH << API
require 'google/protobuf/well_known_types'
require 'google/rpc/error_details_pb'
require 'raftbroker/broker_services_pb'
$stdout.sync = true
# Some versions of the gem run no signal handler while a call waits.
%w[INT TERM].each { |signal| trap(signal, 'SYSTEM_DEFAULT') }

def connect
  options = {
    'grpc.service_config' => File.read("#{API}/service-config.json"),
    'grpc.max_receive_message_length' => 16 << 20,
    'grpc.per_rpc_retry_buffer_size' => 16 << 20,
    'grpc.keepalive_time_ms' => 5000,
    'grpc.keepalive_timeout_ms' => 3000,
    'grpc.http2.ping_timeout_ms' => 3000,
    'grpc.http2.max_pings_without_data' => 0,
    'grpc.max_reconnect_backoff_ms' => 2000,
    'grpc.default_authority' => ENV['RAFTBROKER_TLS_NAME']
  }.compact
  server = ENV.fetch('RAFTBROKER_SERVER', '127.0.0.1:9091')
  RaftBroker::Broker::Stub.new(server, credentials, channel_args: options)
end

def credentials
  return :this_channel_is_insecure unless ENV.key?('RAFTBROKER_CA')

  # On the channel, so that the health checks carry the token too.
  header = { 'authorization' => "Bearer #{ENV.fetch('RAFTBROKER_TOKEN')}" }
  token = GRPC::Core::CallCredentials.new(proc { header })
  GRPC::Core::ChannelCredentials.new(File.read(ENV['RAFTBROKER_CA'])).compose(token)
end

def detail(error, type)
  error.to_rpc_status&.details&.find { |any| any.is(type) }&.unpack(type)
end

# Waits before a retry, or raises the error if it is permanent.
def pause_or_raise(error)
  is_rejection = detail(error, Google::Rpc::ErrorInfo) && !error.is_a?(GRPC::Unavailable)
  delay = detail(error, Google::Rpc::RetryInfo)&.retry_delay
  raise error if is_rejection && !delay

  warn "retrying after: #{error.details}"
  sleep((delay&.to_f || 0.5) * rand(1.0..1.5))
end
