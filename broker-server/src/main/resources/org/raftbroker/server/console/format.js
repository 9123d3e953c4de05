// Formats numbers, times and bodies for display.

const whole = new Intl.NumberFormat("en");
const short = new Intl.NumberFormat("en", {maximumSignificantDigits: 3});

export function count(value) {
  return whole.format(Number(value));
}

/** Formats a subject's message count. A message that is not on the nodes may have expired, or may be only in the archive. */
export function messageCount({messages, storedMessages, archivedId}) {
  const stored = Math.min(Number(messages), Number(storedMessages));
  return archivedId === "0" || stored === Number(messages) ? count(stored) : `at most ${count(messages)}`;
}

/** Formats a number compactly: 12, 1.2k, 3.45M. */
export function brief(value) {
  const size = Math.abs(value);
  if (size >= 1e9) return short.format(value / 1e9) + "G";
  if (size >= 1e6) return short.format(value / 1e6) + "M";
  if (size >= 1e4) return short.format(value / 1e3) + "k";
  return size >= 100 ? whole.format(Math.round(value)) : short.format(value);
}

export function bytes(value) {
  let size = Number(value);
  for (const unit of ["B", "KiB", "MiB", "GiB"]) {
    if (size < 1024) return `${short.format(size)} ${unit}`;
    size /= 1024;
  }
  return `${short.format(size)} TiB`;
}

/** Formats a latency: 250 µs, 3.2 ms, 1.5 s. */
export function latency(seconds) {
  if (seconds === 0) return "0";
  if (seconds < 1e-3) return `${short.format(seconds * 1e6)} µs`;
  if (seconds < 1) return `${short.format(seconds * 1e3)} ms`;
  return `${short.format(seconds)} s`;
}

/** Formats a duration: 3 s, 12 min, 5 h, 3 d. */
export function span(millis) {
  const seconds = Math.max(0, Math.round(millis / 1000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172800) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86400)} d`;
}

const UNIT_MILLIS = {d: 86400000, h: 3600000, m: 60000, s: 1000, ms: 1};

/** Parses a duration in brokerctl syntax, rounding up to whole seconds. Returns 0 for an empty string. */
export function parseSeconds(text) {
  if (text === "" || text === "0") return 0;
  const [, amount, unit] = /^(\d{1,9})(ms|s|m|h|d)$/.exec(text) ?? [];
  if (!unit) throw new Error(`"${text}" is not a duration such as 30s, 5m, 12h or 7d`);
  const seconds = Math.ceil(amount * UNIT_MILLIS[unit] / 1000);
  if (seconds >= 2 ** 31) throw new Error(`"${text}" exceeds the maximum duration, 24855d`);
  return seconds;
}

/** Formats a duration without rounding, in input syntax: 90s, 12h. */
export function duration(seconds) {
  const millis = Math.round(seconds * 1000);
  const [unit, size] = Object.entries(UNIT_MILLIS).find(([, each]) => millis % each === 0);
  return `${millis / size}${unit}`;
}

export function clock(millis) {
  return new Date(Number(millis)).toLocaleTimeString("en-GB");
}

export function moment(millis) {
  const at = new Date(Number(millis));
  return `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())} ${clock(millis)}`;
}

function two(value) {
  return String(value).padStart(2, "0");
}

export function plural(value, one, many = one + "s") {
  return `${count(value)} ${Number(value) === 1 ? one : many}`;
}

/** Decodes a base64 body. */
export function fromBase64(text) {
  return Uint8Array.from(atob(text), (char) => char.charCodeAt(0));
}

export function toBase64(data) {
  let binary = "";
  for (const byte of data) binary += String.fromCharCode(byte);
  return btoa(binary);
}

/** Converts a body to its most readable form: {kind: "json" | "text" | "hex", text}. whole: false if the end of the body is missing. */
export function readable(data, whole = true) {
  const text = asText(data, whole);
  if (text === null) return {kind: "hex", text: hex(data)};
  if (/^\s*[[{]/.test(text)) {
    try {
      return {kind: "json", text: JSON.stringify(JSON.parse(text), null, 2)};
    } catch {
      // Not JSON after all; show it as text.
    }
  }
  return {kind: "text", text};
}

/** Decodes UTF-8; null if the data is not UTF-8 or has control characters. */
function asText(data, whole) {
  try {
    // Decode a truncated body in streaming mode, because it may end in the middle of a character.
    const text = new TextDecoder("utf-8", {fatal: true}).decode(data, {stream: !whole});
    return /[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f]/.test(text) ? null : text;
  } catch {
    return null;
  }
}

/** Formats bytes as a hex dump: 00000000  68 65 6c 6c 6f  |hello| */
function hex(data) {
  const lines = [];
  for (let at = 0; at < data.length; at += 16) {
    const row = [...data.subarray(at, at + 16)];
    const codes = row.map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    const chars = row.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : ".")).join("");
    lines.push(`${at.toString(16).padStart(8, "0")}  ${codes.padEnd(47)}  |${chars}|`);
  }
  return lines.join("\n");
}
