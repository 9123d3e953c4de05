import { call, pages } from "./calls.js";
import { Admin, type SubjectDescription } from "./contract/admin_pb.js";
import type { Nodes } from "./nodes.js";
import type { CallOptions } from "./options.js";

/** A subject's limits; see docs/reference/admin-api.md. An omitted limit is unchanged; 0 removes a limit. */
export interface SubjectSettings {
  readonly defaultExpirationSeconds?: number;
  readonly maxAgeSeconds?: number;
  readonly maxBodyBytes?: number;
  readonly maxBytes?: bigint;
  readonly maxMessages?: bigint;
}

/** Manages subjects. Calls for a nonexistent subject fail with SUBJECT_NOT_FOUND. */
export class Subjects {
  constructor(private readonly nodes: Nodes) {}

  /**
   * Creates a subject, or fails with SUBJECT_EXISTS. This call is optional, because the first publish creates a subject
   * automatically.
   */
  create(
    subject: string,
    settings: SubjectSettings = {},
    { signal }: CallOptions = {},
  ): Promise<SubjectDescription> {
    return call(
      this.nodes,
      Admin.method.createSubject,
      { subject, settings },
      { signal, once: true },
    );
  }

  /** Updates the given settings and leaves the others unchanged. */
  update(
    subject: string,
    settings: SubjectSettings,
    options: CallOptions = {},
  ): Promise<SubjectDescription> {
    return call(this.nodes, Admin.method.updateSubject, { subject, settings }, options);
  }

  /** Returns a subject's description, which reflects all changes acknowledged before the call. */
  describe(subject: string, options: CallOptions = {}): Promise<SubjectDescription> {
    return call(this.nodes, Admin.method.describeSubject, { subject }, options);
  }

  /** Yields the subjects that begin with a prefix, sorted by name. Results are fetched one page at a time. */
  list(prefix = "", options: CallOptions = {}): AsyncGenerator<SubjectDescription> {
    return pages(
      (pageToken) => call(this.nodes, Admin.method.listSubjects, { prefix, pageToken }, options),
      (page) => page.subjects,
    );
  }

  /**
   * Removes the messages up to the given ID, or all messages if the ID is 0. Resolves to the lowest ID that may still
   * have a message.
   */
  async purge(subject: string, upToId = 0, { signal }: CallOptions = {}): Promise<number> {
    const request = { subject, upToId: BigInt(upToId) };
    // Send a full purge at most once, because a retry would remove messages published in the
    // meantime.
    const options = { signal, once: upToId === 0 };
    return Number((await call(this.nodes, Admin.method.purgeSubject, request, options)).firstId);
  }

  /** Deletes a subject with its messages and settings. Resolves to the ID that the next message would be assigned. */
  async delete(subject: string, { signal }: CallOptions = {}): Promise<number> {
    const options = { signal, once: true };
    const { nextId } = await call(this.nodes, Admin.method.deleteSubject, { subject }, options);
    return Number(nextId);
  }
}
