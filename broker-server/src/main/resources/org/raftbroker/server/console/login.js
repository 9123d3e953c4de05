// This tab's token: an API key or a JWT that the user enters, or the result of a login with OpenID Connect (code flow with PKCE, RFC 7636).

import {show} from "./dom.js";
import {toBase64} from "./format.js";

const TOKEN = "raftbroker-console-token";
const ATTEMPT = "raftbroker-console-login";
const HERE = location.origin + location.pathname;

const byId = (id) => document.getElementById(id);
const urlSafe = (bytes) => toBase64(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
const random = () => urlSafe(crypto.getRandomValues(new Uint8Array(32)));

// Requests wait for this promise while the dialog is open or a login is being completed.
let pending = completeLogin().catch((error) => ask(`The login failed: ${error.message}`));

/** Returns the token; null if there is none. */
export async function currentToken() {
  await pending;
  return sessionStorage.getItem(TOKEN);
}

/** Prompts the user for a new token. Opens only one dialog, even if several requests were rejected. */
export function replaceToken(refused, why) {
  if (byId("token").open || sessionStorage.getItem(TOKEN) !== refused) return;
  sessionStorage.removeItem(TOKEN);
  pending = ask(refused ? `Access denied: ${why}.` : "Your permissions determine what you can view and change.");
}

export function logOut() {
  sessionStorage.removeItem(TOKEN);
  location.replace(HERE);
}

/** Opens the dialog. Never resolves: the page reloads, so that no state from the previous user remains. */
function ask(why) {
  byId("token-why").textContent = why;
  byId("token").oncancel = (event) => event.preventDefault(); // without a token, the page can show nothing
  byId("token-form").onsubmit = (event) => {
    event.preventDefault();
    sessionStorage.setItem(TOKEN, byId("token-text").value.trim());
    location.reload();
  };
  byId("token").showModal();
  byId("token-text").focus();
  offerLogin();
  return new Promise(() => {});
}

async function offerLogin() {
  const provider = await (await fetch("../api/login")).json();
  show(byId("oidc"), provider.clientId !== "");
  byId("oidc").onclick = () => beginLogin(provider);
}

async function beginLogin(provider) {
  const attempt = {provider, state: random(), verifier: random(), page: location.hash};
  sessionStorage.setItem(ATTEMPT, JSON.stringify(attempt));
  const challenge = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(attempt.verifier));
  const url = new URL(provider.authorizationUrl);
  const parameters = {
    response_type: "code", client_id: provider.clientId, redirect_uri: HERE, scope: provider.scope, state: attempt.state,
    code_challenge: urlSafe(new Uint8Array(challenge)), code_challenge_method: "S256",
  };
  for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, value);
  location.assign(url);
}

/** Exchanges the code for a token, if the provider has just redirected the user back. */
async function completeLogin() {
  const answer = new URLSearchParams(location.search);
  if (!answer.has("state")) return;
  const attempt = JSON.parse(sessionStorage.getItem(ATTEMPT));
  sessionStorage.removeItem(ATTEMPT);
  history.replaceState(null, "", HERE + (attempt?.page ?? ""));
  if (attempt?.state !== answer.get("state")) throw new Error("it was not started in this tab");
  if (!answer.has("code")) throw new Error(answer.get("error_description") ?? answer.get("error"));
  const body = new URLSearchParams({
    grant_type: "authorization_code", client_id: attempt.provider.clientId, redirect_uri: HERE, code: answer.get("code"), code_verifier: attempt.verifier,
  });
  const tokens = await (await fetch(attempt.provider.tokenUrl, {method: "POST", body, credentials: "omit"})).json();
  if (!tokens.id_token) throw new Error(tokens.error_description ?? tokens.error ?? "the provider sent no ID token");
  sessionStorage.setItem(TOKEN, tokens.id_token);
}
