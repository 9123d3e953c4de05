/**
 * A small client of RaftBroker. It publishes each message once, subscribes without gaps or duplicates, and fetches messages. It
 * works while any node of the cluster can be reached.
 *
 * For other methods (PublishBatch, SubscribeBatches, Broadcast, IncIdx), use the generated clients in raftbroker/contract. They
 * do not need this one.
 */
export { Client, type PublishOptions } from "./client.js";
export { BrokerError } from "./errors.js";
export { type Message, type Start } from "./message.js";
export { type Publisher } from "./publisher.js";
