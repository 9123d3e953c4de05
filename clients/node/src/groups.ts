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

/** The subjects of a group, its lease and its retries, as docs/reference/api.md defines them. An absent setting has its default. */
export type GroupSettings = MessageInitShape<typeof GroupSettingsSchema>;

/** Where a group starts: with the earliest messages, those published from now on, or those accepted at or after a time. */
export type GroupStart = "earliest" | "now" | { readonly time: Date };

/** Administers groups and their dead letters. One that does not exist gives the reason GROUP_NOT_FOUND or DEAD_LETTER_NOT_FOUND. */
export class Groups {
  constructor(private readonly nodes: Nodes) {}

  /**
   * Creates a group, or keeps an existing one as it is. Fails with GROUP_EXISTS if that has other subjects, another order or
   * another fairness depth.
   */
  create(
    name: string,
    settings: GroupSettings,
    from: GroupStart = "earliest",
    options: CallOptions = {},
  ): Promise<GroupDescription> {
    const start = startOf(from);
    return call(this.nodes, Admin.method.createGroup, { name, settings, start }, options);
  }

  /** Yields the groups, sorted by name. It reads a page at a time. */
  list(options: CallOptions = {}): AsyncGenerator<GroupDescription> {
    return pages(
      (pageToken) => call(this.nodes, Admin.method.listGroups, { pageToken }, options),
      (page) => page.groups,
    );
  }

  /** Describes a group, with its backlog. */
  describe(name: string, options: CallOptions = {}): Promise<GroupDescription> {
    return call(this.nodes, Admin.method.describeGroup, { name }, options);
  }

  /** Changes the given settings, and keeps the others. */
  update(
    name: string,
    settings: GroupSettings,
    options: CallOptions = {},
  ): Promise<GroupDescription> {
    return call(this.nodes, Admin.method.updateGroup, { name, settings }, options);
  }

  /** Stops deliveries. Workers can still settle what they hold. */
  pause(name: string, options: CallOptions = {}): Promise<GroupDescription> {
    return this.update(name, { paused: true }, options);
  }

  /** Ends a pause. */
  resume(name: string, options: CallOptions = {}): Promise<GroupDescription> {
    return this.update(name, { paused: false }, options);
  }

  /** Moves all subjects of a group. Workers lose their leases. */
  seek(name: string, start: GroupStart, { signal }: CallOptions = {}): Promise<GroupDescription> {
    const to = { case: "start", value: startOf(start) } as const;
    // A second seek would deliver messages again that were settled in between.
    return call(this.nodes, Admin.method.seekGroup, { name, to }, { signal, once: true });
  }

  /** Moves one subject of a group, so that `id` is delivered next. */
  seekSubject(
    name: string,
    subject: string,
    id: number | bigint,
    { signal }: CallOptions = {},
  ): Promise<GroupDescription> {
    const to = { case: "message", value: { subject, id: BigInt(id) } } as const;
    return call(this.nodes, Admin.method.seekGroup, { name, to }, { signal, once: true });
  }

  /** Deletes a group with its dead letters, and ends its workers. The subjects keep their messages. */
  async delete(name: string, { signal }: CallOptions = {}): Promise<void> {
    await call(this.nodes, Admin.method.deleteGroup, { name }, { signal, once: true });
  }

  /** Resolves to the workers, sorted by name, with the messages that they hold. */
  async workers(group: string, options: CallOptions = {}): Promise<WorkerDescription[]> {
    return (await call(this.nodes, Admin.method.listWorkers, { group }, options)).workers;
  }

  /** Yields the messages that will be tried again, by subject and id. It reads a page at a time. */
  retries(group: string, options: CallOptions = {}): AsyncGenerator<Retry> {
    return pages(
      (pageToken) => call(this.nodes, Admin.method.listRetries, { group, pageToken }, options),
      (page) => page.retries,
    );
  }

  /** Resolves to how far each group has come in a subject, sorted by group. */
  async positions(subject: string, options: CallOptions = {}): Promise<Position[]> {
    return (await call(this.nodes, Admin.method.listPositions, { subject }, options)).positions;
  }

  /** Yields the dead letters without bodies, by subject and id. It reads a page at a time. */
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

  /** Delivers a dead letter to its group again, and removes it. Resolves to the id that the message gets. */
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
