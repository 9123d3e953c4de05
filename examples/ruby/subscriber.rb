# Usage: ruby subscriber.rb SUBJECT
# Prints the ID and body of each message, from the first one on.
require_relative 'connection'

broker = connect
request = RaftBroker::SubscribeRequest.new(subject: ARGV.fetch(0), from_id: 1)
loop do
  broker.subscribe(request).each do |message|
    next if message.id.zero? # a broadcast, which is not stored

    puts "#{message.id} #{message.body}"
    request.from_id = message.id + 1
  end
rescue GRPC::BadStatus => e
  pause_or_raise(e)
end
