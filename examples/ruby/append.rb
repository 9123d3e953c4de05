# Usage: ruby append.rb SUBJECT
# Adds each input line, a number, to the balance in the subject's last message, and prints the sum.
require 'securerandom'
require_relative 'connection'

def last_id_and_balance(broker, subject)
  last = broker.fetch(RaftBroker::FetchRequest.new(subject: subject, last: true))
  [last.id, Integer(last.body)]
rescue GRPC::NotFound => e
  info = detail(e, Google::Rpc::ErrorInfo) or raise
  [Integer(info.metadata['lastId']), 0]
end

broker = connect
subject = ARGV.fetch(0)
$stdin.each_line do |line|
  last_id, balance = last_id_and_balance(broker, subject)
  balance += Integer(line)
  broker.publish(RaftBroker::PublishRequest.new(subject: subject, body: balance.to_s,
                                                expected_last_id: last_id,
                                                idempotency_key: SecureRandom.uuid))
  puts balance
rescue GRPC::FailedPrecondition => e
  raise unless detail(e, Google::Rpc::ErrorInfo)&.reason == 'UNEXPECTED_LAST_ID'

  retry # another writer was first, and nothing was stored
end
