import type { MessageInitShape } from "@bufbuild/protobuf";
import { call } from "./calls.js";
import {
  Admin,
  type RetentionPolicySchema,
  type SetRetentionResponse,
} from "./contract/admin_pb.js";
import type { Nodes } from "./nodes.js";
import type { CallOptions } from "./options.js";

/** What the subjects of a pattern keep, as docs/reference/api.md defines it. */
export type RetentionPolicy = MessageInitShape<typeof RetentionPolicySchema>;

/** Administers retention policies. */
export class Retention {
  constructor(private readonly nodes: Nodes) {}

  /** Sets the policy of a pattern, and replaces its previous one. */
  async set(policy: RetentionPolicy, options: CallOptions = {}): Promise<void> {
    await call(this.nodes, Admin.method.setRetention, { policy }, options);
  }

  /** Resolves to what a policy would remove now, and changes nothing. */
  dryRun(policy: RetentionPolicy, options: CallOptions = {}): Promise<SetRetentionResponse> {
    return call(this.nodes, Admin.method.setRetention, { policy, dryRun: true }, options);
  }

  /** Resolves to the policies. A subject follows the first one that matches it. */
  async list(options: CallOptions = {}): Promise<RetentionPolicy[]> {
    return (await call(this.nodes, Admin.method.listRetention, {}, options)).policies;
  }

  /** Deletes the policy of a pattern, or fails with RETENTION_NOT_FOUND. */
  async delete(pattern: string, { signal }: CallOptions = {}): Promise<void> {
    await call(
      this.nodes,
      Admin.method.deleteRetention,
      { subjects: pattern },
      { signal, once: true },
    );
  }
}
