import type { ClientHttp2Session, ClientHttp2Stream } from "node:http2";
import { Code, ConnectError } from "@connectrpc/connect";
import { Http2SessionManager } from "@connectrpc/connect-node";

const ATTEMPT_INTERVAL_MILLIS = 1_000;
const CONNECT_TIMEOUT_MILLIS = 20_000;
const MAX_ATTEMPTS = 5;

/** A session manager whose `abort` also ends a socket that is still connecting, and would keep the process alive. */
export class Manager extends Http2SessionManager {
  private readonly sockets: { controller: AbortController };

  constructor(...[url, pings, options]: ConstructorParameters<typeof Http2SessionManager>) {
    const sockets = { controller: new AbortController() };
    super(
      url,
      pings,
      Object.defineProperty(options, "signal", {
        enumerable: true,
        get: () => sockets.controller.signal,
      }),
    );
    this.sockets = sockets;
  }

  override abort(): void {
    super.abort();
    this.sockets.controller.abort();
    this.sockets.controller = new AbortController();
  }
}

/** Connect hides its session, and reports it as connected before the peer has responded. */
function sessionOf(manager: Manager): ClientHttp2Session | undefined {
  const { s } = manager as unknown as { s: { t: string; conn: ClientHttp2Session } };
  return s.t === "ready" && !s.conn.closed && !s.conn.destroyed ? s.conn : undefined;
}

/** Resolves once the peer has acknowledged the session's settings. */
async function handshake(manager: Manager): Promise<void> {
  await manager.connect();
  const session = sessionOf(manager);
  // A session may emit an error after it has been closed, and an unhandled error would crash the process.
  session?.on("error", () => {});
  if (session?.pendingSettingsAck) {
    await new Promise((resolve) => session.once("localSettings", resolve).once("close", resolve));
  }
  if (!sessionOf(manager)) {
    throw manager.error() ?? new ConnectError("cannot connect", Code.Unavailable);
  }
}

/**
 * The session to one address. A slow handshake looks like a frozen node, so further attempts race with it instead of
 * replacing it (Happy Eyeballs; RFC 8305).
 */
export class Connection {
  private current: Manager;
  private readonly attempts = new Set<Manager>();
  private race: Promise<void> | undefined;
  private endRace: (failure?: unknown) => void = () => {};

  constructor(
    readonly authority: string,
    private readonly newManager: () => Manager,
  ) {
    this.current = newManager();
  }

  get isConnecting(): boolean {
    return this.race !== undefined;
  }

  /** Returns whether a call would be sent at once, and starts connecting if not. */
  isConnected(): boolean {
    this.ready().catch(() => {}); // the next call reports it
    return !this.isConnecting;
  }

  /** Resolves once an attempt has succeeded. Rejects if all have failed, or the first is 20 s old. */
  async ready(): Promise<void> {
    if (!this.race && !sessionOf(this.current)) {
      this.race = new Promise((resolve, reject) => {
        const next = () => this.attempts.size < MAX_ATTEMPTS && this.attempt(this.newManager());
        const expire = () => this.endRace(new ConnectError("cannot connect", Code.Unavailable));
        const timers = [
          setInterval(next, ATTEMPT_INTERVAL_MILLIS).unref(),
          setTimeout(expire, CONNECT_TIMEOUT_MILLIS).unref(),
        ];
        this.endRace = (failure) => {
          timers.forEach(clearTimeout);
          this.attempts.forEach((manager) => manager.abort());
          this.attempts.clear();
          this.race = undefined;
          failure ? reject(failure) : resolve();
        };
      });
      this.attempt(this.current);
    }
    await this.race;
  }

  private attempt(manager: Manager): void {
    this.attempts.add(manager);
    handshake(manager).then(
      () => {
        if (this.attempts.delete(manager)) {
          this.current = manager;
          this.endRace();
        }
      },
      (failure) => this.attempts.delete(manager) && !this.attempts.size && this.endRace(failure),
    );
  }

  async request(...request: Parameters<Manager["request"]>): Promise<ClientHttp2Stream> {
    await this.ready();
    const stream = await this.current.request(...request);
    // An idle publish stream must not keep the process alive. Whatever awaits a response has a timer that does.
    stream.session?.unref();
    return stream;
  }

  notifyResponseByteRead(stream: ClientHttp2Stream): void {
    this.current.notifyResponseByteRead(stream);
  }

  close(): void {
    this.endRace(new ConnectError("the connection is closed", Code.Canceled));
    this.current.abort();
  }
}
