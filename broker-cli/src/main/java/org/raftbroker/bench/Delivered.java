package org.raftbroker.bench;

/**
 * The parts of a delivered message that workloads need.
 *
 * @param previousId id of the subject's message before it
 * @param stamp the first eight bytes of the body: the message's planned send time, in nanoseconds
 *     of this process
 * @param publisher the next four bytes: the publisher's number
 */
record Delivered(long id, long previousId, int bodyBytes, long stamp, int publisher) {}
