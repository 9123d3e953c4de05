import type { MessageInitShape } from "@bufbuild/protobuf";
import { call } from "./calls.js";
import {
  Admin,
  type RetentionPolicySchema,
  type SetRetentionResponse,
} from "./contract/admin_pb.js";
import type { Nodes } from "./nodes.js";
import type { CallOptions } from "./options.js";

/** The retention policy for the subjects that match a pattern; see docs/reference/admin-api.md. */
export type RetentionPolicy = MessageInitShape<typeof RetentionPolicySchema>;

/** Manages retention policies. */
export class Retention {
  constructor(private readonly nodes: Nodes) {}

  /** Sets a pattern's policy, replacing any existing policy. */
  async set(policy: RetentionPolicy, options: CallOptions = {}): Promise<void> {
    await call(this.nodes, Admin.method.setRetention, { policy }, options);
  }

  /** Resolves to a report of what a policy would remove now, without applying it. */
  dryRun(policy: RetentionPolicy, options: CallOptions = {}): Promise<SetRetentionResponse> {
    return call(this.nodes, Admin.method.setRetention, { policy, dryRun: true }, options);
  }

  /** Resolves to the policies. The first policy that matches a subject applies to it. */
  async list(options: CallOptions = {}): Promise<RetentionPolicy[]> {
    return (await call(this.nodes, Admin.method.listRetention, {}, options)).policies;
  }

  /** Deletes the policy for a pattern, or fails with RETENTION_NOT_FOUND. */
  async delete(pattern: string, { signal }: CallOptions = {}): Promise<void> {
    await call(
      this.nodes,
      Admin.method.deleteRetention,
      { subjects: pattern },
      { signal, once: true },
    );
  }
}
