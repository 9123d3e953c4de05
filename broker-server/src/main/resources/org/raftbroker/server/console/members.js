// Members, as this page's node sees them.

/** Returns up, failed, stopped, not seen yet or left. */
export function stateOf(member) {
  return member.state === "UP" ? "up" : member.downReason || member.state.toLowerCase();
}

/** Returns this page's URL in the given member's console. */
export function consoleOf(member) {
  return `${location.protocol}//${member.httpAddress}/console/${location.hash}`;
}

/** Returns the responses of the nodes that responded. */
export function answersOf(answerByNode) {
  return Object.values(answerByNode).filter((answer) => answer !== null);
}

/** Returns a sentence about the nodes that are up but did not respond; empty if there are none. */
export function silenceOf(answerByNode) {
  const silent = Object.keys(answerByNode).filter((id) => answerByNode[id] === null);
  return silent.length ? `These numbers exclude ${silent.join(", ")}, which did not respond.` : "";
}
