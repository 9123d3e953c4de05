// Helpers for displaying cluster members, as seen by the node that serves this page.

/** Returns the member's state: "up", "failed", "stopped", "not seen yet" or "left". */
export function stateOf(member) {
  return member.state === "UP" ? "up" : member.downReason || member.state.toLowerCase();
}

/** Returns this page's URL in the given member's console. */
export function consoleOf(member) {
  return `${location.protocol}//${member.httpAddress}/console/${location.hash}`;
}

/** Returns the nodes' responses, skipping nodes that did not respond. */
export function answersOf(answerByNode) {
  return Object.values(answerByNode).filter((answer) => answer !== null);
}

/** Returns a warning that lists live nodes that did not respond, or an empty string if all responded. */
export function silenceOf(answerByNode) {
  const silent = Object.keys(answerByNode).filter((id) => answerByNode[id] === null);
  return silent.length ? `These numbers exclude ${silent.join(", ")}, which did not respond.` : "";
}
