// API requests from the console to its node. They carry this tab's token if the node requires one.

import {currentToken, replaceToken} from "./login.js";

const BASE = new URL("../api/", new URL(".", document.baseURI));
const TIMEOUT_MILLIS = 3000;
// Writes have a longer timeout, so that a write waiting for quorum fails with the node's more specific error.
const CHANGE_TIMEOUT_MILLIS = 20000;

/** A failed request: an error response, or no response (reason UNREACHABLE). The message is human-readable. */
export class ApiError extends Error {
  constructor(status, reason, message) {
    super(message);
    this.status = status;
    this.reason = reason;
  }

  get unreachable() {
    return this.reason === "UNREACHABLE";
  }
}

/** Sends a request and returns its successful response. If the node requires a token, asks the user for it. */
async function send(name, parameters, options) {
  const url = new URL(name, BASE);
  for (const [key, value] of Object.entries(parameters)) url.searchParams.set(key, value);
  for (;;) {
    const token = await currentToken();
    const headers = {...options.headers, ...(token ? {Authorization: `Bearer ${token}`} : {})};
    let response;
    try {
      const signal = options.signal ?? AbortSignal.timeout(options.timeout ?? TIMEOUT_MILLIS);
      response = await fetch(url, {...options, headers, signal, cache: "no-store", credentials: "omit"});
      if (response.ok) return response;
    } catch (failure) {
      if (options.signal?.aborted) throw failure;
      throw new ApiError(0, "UNREACHABLE", "this node is not responding");
    }
    const refusal = await refusalOf(response);
    if (refusal.status !== 401) throw refusal;
    replaceToken(token, refusal.message);
  }
}

async function refusalOf(response) {
  try {
    const {reason, message} = await response.json();
    return new ApiError(response.status, reason, message);
  } catch {
    return new ApiError(response.status, "NO_JSON", `the node returned ${response.status} without a reason`);
  }
}

export async function get(name, parameters = {}) {
  const response = await send(name, parameters, {});
  try {
    return await response.json();
  } catch {
    throw new ApiError(0, "UNREACHABLE", "the node's response is incomplete");
  }
}

export async function post(name, request) {
  const response = await send(name, {}, {
    method: "POST",
    headers: {"Content-Type": "application/json"},
    body: JSON.stringify(request),
    timeout: CHANGE_TIMEOUT_MILLIS,
  });
  return response.json();
}

/** Yields the events of a stream, {name, data}, until it ends or the signal aborts it. */
export async function* events(name, parameters, signal) {
  const response = await send(name, parameters, {signal, headers: {Accept: "text/event-stream"}});
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (;;) {
    const {value, done} = await reader.read();
    if (done) return;
    const blocks = (rest + value).split("\n\n");
    rest = blocks.pop();
    for (const block of blocks) {
      const event = {name: "", data: ""};
      for (const line of block.split("\n")) {
        if (line.startsWith("event: ")) event.name = line.slice(7);
        else if (line.startsWith("data: ")) event.data = line.slice(6);
      }
      if (event.name) yield {name: event.name, data: JSON.parse(event.data)};
    }
  }
}
