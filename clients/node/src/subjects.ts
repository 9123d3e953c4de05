import { call, pages } from "./calls.js";
import { Admin, type SubjectDescription } from "./contract/admin_pb.js";
import type { Nodes } from "./nodes.js";
import type { CallOptions } from "./options.js";

/** The limits of a subject, as docs/reference/api.md defines them. An absent one keeps its value; 0 removes a limit. */
export interface SubjectSettings {
  readonly defaultExpirationSeconds?: number;
  readonly maxAgeSeconds?: number;
  readonly maxBodyBytes?: number;
  readonly maxBytes?: bigint;
  readonly maxMessages?: bigint;
}

/** Administers subjects. A subject that does not exist gives the reason SUBJECT_NOT_FOUND. */
export class Subjects {
  constructor(private readonly nodes: Nodes) {}

  /** Creates a subject, or fails with SUBJECT_EXISTS. Without this, the first publish creates it. */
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

  /** Changes the given settings, and keeps the others. */
  update(
    subject: string,
    settings: SubjectSettings,
    options: CallOptions = {},
  ): Promise<SubjectDescription> {
    return call(this.nodes, Admin.method.updateSubject, { subject, settings }, options);
  }

  /** Describes a subject, including everything acknowledged before the call. */
  describe(subject: string, options: CallOptions = {}): Promise<SubjectDescription> {
    return call(this.nodes, Admin.method.describeSubject, { subject }, options);
  }

  /** Yields the subjects that begin with a prefix, sorted by name. It reads a page at a time. */
  list(prefix = "", options: CallOptions = {}): AsyncGenerator<SubjectDescription> {
    return pages(
      (pageToken) => call(this.nodes, Admin.method.listSubjects, { prefix, pageToken }, options),
      (page) => page.subjects,
    );
  }

  /** Removes the messages up to an id, or all with 0. Resolves to the lowest id that may still have a message. */
  async purge(subject: string, upToId = 0, { signal }: CallOptions = {}): Promise<number> {
    const request = { subject, upToId: BigInt(upToId) };
    // A second purge of all messages would remove those published in between.
    const options = { signal, once: upToId === 0 };
    return Number((await call(this.nodes, Admin.method.purgeSubject, request, options)).firstId);
  }

  /** Deletes a subject with its messages and settings. Resolves to the id that a new message would get. */
  async delete(subject: string, { signal }: CallOptions = {}): Promise<number> {
    const options = { signal, once: true };
    const { nextId } = await call(this.nodes, Admin.method.deleteSubject, { subject }, options);
    return Number(nextId);
  }
}
