# Usage: ruby publisher.rb
# Publishes each input line, "SUBJECT BODY", and prints its ID.
require 'securerandom'
require_relative 'connection'

broker = connect
$stdin.each_line(chomp: true) do |line|
  subject, body = line.b.split(' ', 2)
  # gRPC retries the call, and the key makes that safe.
  request = RaftBroker::PublishRequest.new(subject: subject.force_encoding('UTF-8'), body: body,
                                           idempotency_key: SecureRandom.uuid)
  puts broker.publish(request).id
end
