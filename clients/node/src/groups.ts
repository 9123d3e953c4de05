import type { MessageInitShape } from "@bufbuild/protobuf";
import { call, pages } from "./calls.js";
import {
  Admin,
  type DeadLetter,
  type GroupDescription,
  type GroupSettingsSchema,
  type GroupStartSchema,
  type Position,
  type Retry,
  type WorkerDescription,
} from "./contract/admin_pb.js";
import type { Nodes } from "./nodes.js";
import type { CallOptions } from "./options.js";

/**
 * A group's subjects, lease duration and retry settings; see docs/reference/admin-api.md. An omitted setting uses its
 * default.
 */
export type GroupSettings = MessageInitShape<typeof GroupSettingsSchema>;

/** Where a group starts: with the earliest messages, those published from now on, or those accepted at or after a time. */
export type GroupStart = "earliest" | "now" | { readonly time: Date };

/**
 * Manages consumer groups and their dead letters. Calls for a nonexistent group or dead letter fail with
 * GROUP_NOT_FOUND or DEAD_LETTER_NOT_FOUND.
 */
export class Groups {
  constructor(private readonly nodes: Nodes) {}

  /**
   * Creates a group, or leaves an existing group unchanged. Fails with GROUP_EXISTS if the existing group has different
   * subjects, ordering or fairness depth.
   */
  async create(
    name: string,
    settings: GroupSettings,
    from: GroupStart = "earliest",
    options: CallOptions = {},
  ): Promise<GroupDescription> {
    if (typeof settings.subjects === "string") {
      throw new TypeError(`subjects is a string; pass an array, such as ["${settings.subjects}"]`);
    }
    const start = startOf(from);
    return call(this.nodes, Admin.method.createGroup, { name, settings, start }, options);
  }

  /** Yields the groups, sorted by name. Results are fetched one page at a time. */
  list(options: CallOptions = {}): AsyncGenerator<GroupDescription> {
    return pages(
      (pageToken) => call(this.nodes, Admin.method.listGroups, { pageToken }, options),
      (page) => page.groups,
    );
  }

  /** Returns a group's description, including its backlog. */
  describe(name: string, options: CallOptions = {}): Promise<GroupDescription> {
    return call(this.nodes, Admin.method.describeGroup, { name }, options);
  }

  /** Updates the given settings and leaves the others unchanged. */
  update(
    name: string,
    settings: GroupSettings,
    options: CallOptions = {},
  ): Promise<GroupDescription> {
    return call(this.nodes, Admin.method.updateGroup, { name, settings }, options);
  }

  /** Stops deliveries. Workers can still settle the messages they hold. */
  pause(name: string, options: CallOptions = {}): Promise<GroupDescription> {
    return this.update(name, { paused: true }, options);
  }

  /** Resumes deliveries to a paused group. */
  resume(name: string, options: CallOptions = {}): Promise<GroupDescription> {
    return this.update(name, { paused: false }, options);
  }

  /** Moves the group's cursor in all of its subjects. Workers lose their leases. */
  seek(name: string, start: GroupStart, { signal }: CallOptions = {}): Promise<GroupDescription> {
    const to = { case: "start", value: startOf(start) } as const;
    // Send at most once, because a repeated seek would redeliver messages that were settled in the
    // meantime.
    return call(this.nodes, Admin.method.seekGroup, { name, to }, { signal, once: true });
  }

  /** Moves the group's cursor in one subject so that `id` is delivered next. */
  seekSubject(
    name: string,
    subject: string,
    id: number | bigint,
    { signal }: CallOptions = {},
  ): Promise<GroupDescription> {
    const to = { case: "message", value: { subject, id: BigInt(id) } } as const;
    return call(this.nodes, Admin.method.seekGroup, { name, to }, { signal, once: true });
  }

  /** Deletes a group and its dead letters, and stops its workers. The subjects keep their messages. */
  async delete(name: string, { signal }: CallOptions = {}): Promise<void> {
    await call(this.nodes, Admin.method.deleteGroup, { name }, { signal, once: true });
  }

  /** Resolves to the workers, sorted by name, with the messages that they hold. */
  async workers(group: string, options: CallOptions = {}): Promise<WorkerDescription[]> {
    return (await call(this.nodes, Admin.method.listWorkers, { group }, options)).workers;
  }

  /** Yields the messages awaiting a retry, sorted by subject and ID. Results are fetched one page at a time. */
  retries(group: string, options: CallOptions = {}): AsyncGenerator<Retry> {
    return pages(
      (pageToken) => call(this.nodes, Admin.method.listRetries, { group, pageToken }, options),
      (page) => page.retries,
    );
  }

  /** Resolves to each group's position in a subject, sorted by group. */
  async positions(subject: string, options: CallOptions = {}): Promise<Position[]> {
    return (await call(this.nodes, Admin.method.listPositions, { subject }, options)).positions;
  }

  /** Yields the dead letters without their bodies, sorted by subject and ID. Results are fetched one page at a time. */
  deadLetters(group: string, options: CallOptions = {}): AsyncGenerator<DeadLetter> {
    return pages(
      (pageToken) => call(this.nodes, Admin.method.listDeadLetters, { group, pageToken }, options),
      (page) => page.deadLetters,
    );
  }

  /** Resolves to a dead letter with its body and headers. */
  readDeadLetter(
    group: string,
    subject: string,
    id: number | bigint,
    options: CallOptions = {},
  ): Promise<DeadLetter> {
    const letter = { group, subject, id: BigInt(id) };
    return call(this.nodes, Admin.method.readDeadLetter, letter, options);
  }

  /** Redelivers a dead letter to its group and removes the dead letter. Resolves to the ID assigned to the message. */
  async resendDeadLetter(
    group: string,
    subject: string,
    id: number | bigint,
    { signal }: CallOptions = {},
  ): Promise<number> {
    const letter = { group, subject, id: BigInt(id) };
    const options = { signal, once: true };
    return Number((await call(this.nodes, Admin.method.resendDeadLetter, letter, options)).id);
  }

  /** Removes a dead letter. */
  async dropDeadLetter(
    group: string,
    subject: string,
    id: number | bigint,
    { signal }: CallOptions = {},
  ): Promise<void> {
    const letter = { group, subject, id: BigInt(id) };
    await call(this.nodes, Admin.method.dropDeadLetter, letter, { signal, once: true });
  }
}

function startOf(from: GroupStart): MessageInitShape<typeof GroupStartSchema> {
  return typeof from === "string"
    ? { start: { case: from, value: true } }
    : { start: { case: "timeMillis", value: BigInt(from.time.getTime()) } };
}
