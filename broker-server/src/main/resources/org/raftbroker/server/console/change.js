// Runs a write operation and reports its result.

import {setText} from "./dom.js";

/** Runs an action and displays its result text or error in the `result` element. Ignores the second click of a double click. */
export async function change(result, action) {
  if (result.changing) return;
  result.changing = true;
  result.className = "result";
  try {
    setText(result, await action());
    result.className = "result good";
  } catch (error) {
    setText(result, error.message + (error.unreachable || error.status >= 500 ? ". The change may have taken effect." : ""));
    result.className = "result bad";
    result.scrollIntoView({block: "center"});
  }
  result.changing = false;
}
