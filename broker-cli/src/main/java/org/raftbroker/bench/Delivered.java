package org.raftbroker.bench;

/**
 * The parts of a delivered message that workloads need.
 *
 * @param previousId ID of the subject's previous message
 * @param stamp the first eight bytes of the body: the message's scheduled send time, on this
 *     process's nanosecond clock
 * @param publisher the next four bytes: the publisher's number
 */
record Delivered(long id, long previousId, int bodyBytes, long stamp, int publisher) {}
