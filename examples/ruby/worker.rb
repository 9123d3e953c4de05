# Usage: ruby worker.rb GROUP
# Prints the subject and body of each message of a consumer group.
require_relative 'connection'

def process(message)
  puts "#{message.subject.b} #{message.body}"
  { action: :ACK }
rescue StandardError => e
  { action: :RETRY, reason: e.message }
end

broker = connect
group = ARGV.fetch(0)
pull = RaftBroker::PullRequest.new(group: group, max_messages: 1, wait_millis: 20_000)
loop do
  broker.pull(pull, deadline: Time.now + 30).batches.each do |batch|
    leased = batch.messages.first # a pulled batch has one message
    settlement = RaftBroker::Settlement.new(lease: leased.lease, **process(leased.message))
    response = broker.settle(RaftBroker::SettleRequest.new(group: group, settlements: [settlement]))
    error = response.results.first.error
    warn "the message may be redelivered: #{error.message}" if error
  end
rescue GRPC::BadStatus => e
  pause_or_raise(e)
end
