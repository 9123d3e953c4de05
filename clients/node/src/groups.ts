import type { MessageInitShape } from "@bufbuild/protobuf";
import { call } from "./calls.js";
import {
  Admin,
  type GroupDescription,
  type GroupSettingsSchema,
  type GroupStartSchema,
} from "./contract/admin_pb.js";
import type { Nodes } from "./nodes.js";
import type { CallOptions } from "./options.js";

/** The subjects of a group, its lease and its retries, as docs/api.md defines them. An absent setting has its default. */
export type GroupSettings = MessageInitShape<typeof GroupSettingsSchema>;

/** Where a new group starts: with the earliest messages, those published from now on, or those accepted at or after a time. */
export type GroupStart = "earliest" | "now" | { readonly time: Date };

/** Administers groups. A group that does not exist gives the reason GROUP_NOT_FOUND. */
export class Groups {
  constructor(private readonly nodes: Nodes) {}

  /** Creates a group. Fails with GROUP_EXISTS only if it exists with other settings. */
  create(
    name: string,
    settings: GroupSettings,
    from: GroupStart = "earliest",
    options: CallOptions = {},
  ): Promise<GroupDescription> {
    const start: MessageInitShape<typeof GroupStartSchema> =
      typeof from === "string"
        ? { start: { case: from, value: true } }
        : { start: { case: "timeMillis", value: BigInt(from.time.getTime()) } };
    return call(this.nodes, Admin.method.createGroup, { name, settings, start }, options);
  }

  /** Describes a group, and counts its backlog. */
  describe(name: string, options: CallOptions = {}): Promise<GroupDescription> {
    return call(this.nodes, Admin.method.describeGroup, { name }, options);
  }

  /** Deletes a group with its dead letters, and ends its workers. The subjects keep their messages. */
  async delete(name: string, { signal }: CallOptions = {}): Promise<void> {
    await call(this.nodes, Admin.method.deleteGroup, { name }, { signal, once: true });
  }
}
