import type { ConnectionOptions } from '@millrace/client'
import type { RegistryConnection } from '@millrace/registry'

/** A kind of resource. `acls` includes the ACLs of applications. */
export type ResourceKind = 'topics' | 'groups' | 'users' | 'quotas' | 'acls' | 'schemas' | 'connectors'

/**
 * The kinds of risk that a change can have. A risky change is applied only if the caller explicitly allows that kind of
 * risk.
 */
export type RiskType = 'data-loss' | 'routing' | 'lockout'

/** A line of a cluster file, counted from 1. */
export interface FileLocation {
  readonly file: string
  readonly line: number
}

/** A harmful effect of a change. */
export interface Risk {
  readonly type: RiskType
  readonly message: string
  /** The estimated number of affected records; null if it could not be determined. */
  readonly records?: number | null
}

/** The old and new value of a field. Null means not set, and a secret is shown as `[hidden]`. */
export interface FieldChange {
  readonly name: string
  readonly from: string | null
  readonly to: string | null
}

/** One entry of a plan. A resource can have several. */
export interface PlannedChange {
  readonly kind: ResourceKind
  readonly name: string
  readonly action: 'create' | 'update' | 'delete'
  readonly fields: readonly FieldChange[]
  readonly risks: readonly Risk[]
  readonly at: FileLocation
}

/** The difference between a file and a cluster. It contains no secrets. */
export interface ClusterPlan {
  readonly clusterId: string
  /** The changes, in the order in which they are applied. */
  readonly changes: readonly PlannedChange[]
  /** Resources that exist under a prefix that the file owns, but are not in the file. They are never changed. */
  readonly extra: readonly {
    readonly kind: ResourceKind
    readonly name: string
    /** The extra setting or schema version, if the resource itself is in the file. */
    readonly field?: string
  }[]
  readonly warnings: readonly string[]
}

/** Calls the REST API of a Connect worker, and resolves with the parsed response. */
export type ConnectRequest = (request: {
  readonly method?: string
  readonly path: string
  readonly body?: object
}) => Promise<unknown>

/** How to reach a cluster and its services. */
export interface TargetOptions {
  /** The addresses of the cluster and the credentials for it, as for `createClient`. */
  readonly connection: ConnectionOptions
  /** The schema registry. If only a URL is given, the credentials of `connection` are used. */
  readonly registry?: string | RegistryConnection | undefined
  /** The URL of a Connect worker, optionally with `USER:PASSWORD@`. */
  readonly connect?: string | ConnectRequest | undefined
  /** Kinds of resources that are neither read nor changed. */
  readonly skip?: readonly ResourceKind[] | undefined
}

/** Options of `planCluster`. */
export interface PlanOptions extends TargetOptions {
  /** Whether to rewrite existing secrets, which cannot be read back and compared. */
  readonly updateSecrets?: boolean | undefined
  /**
   * The users whose passwords are rewritten. Each user must be declared in the file. The rotation needs only these
   * users' passwords, not the file's other secrets.
   */
  readonly rotatePasswords?: readonly string[] | undefined
  /**
   * Fits the file to a small cluster: caps replicas at the broker count, and skips unsupported features with a warning.
   */
  readonly development?: boolean | undefined
}

/** Options of `applyCluster`. */
export interface ApplyOptions extends PlanOptions {
  /** The risks that you accept. If the plan has any other risk, the call rejects and changes nothing. Default: none. */
  readonly allow?: readonly RiskType[] | undefined
  /** The rate limit for copying new replicas, in bytes per second per broker. */
  readonly throttle?: number | undefined
  /** Deletes topics without a final restore point. Default: false, with which a topic is kept if that fails. */
  readonly skipBackup?: boolean | undefined
  /** Aborting this signal stops the run before the next batch of changes. */
  readonly signal?: AbortSignal | undefined
  /** Receives the plan, even if it is empty or has risks that are not allowed. */
  readonly onPlan?: ((plan: ClusterPlan) => void) | undefined
  /** Called before the first change. If it returns false, the call rejects and changes nothing. */
  readonly confirm?: ((plan: ClusterPlan) => boolean | Promise<boolean>) | undefined
  /** Receives a line of text after each batch, and while replicas are copied. */
  readonly onProgress?: ((text: string) => void) | undefined
}

/** Options of `exportCluster`. */
export interface ExportOptions extends TargetOptions {
  /** Exports only resources whose names have one of these prefixes. The exported file owns the prefixes. */
  readonly prefixes?: readonly string[] | undefined
}

/** A cluster file with the state of a cluster. */
export interface ClusterExport {
  readonly yaml: string
  /** The content of `yaml` as an object, for `JSON.stringify`. */
  readonly document: Readonly<Record<string, unknown>>
  /** What was omitted, and why. */
  readonly warnings: readonly string[]
}
