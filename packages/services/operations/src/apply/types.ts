import type { ConnectionOptions } from '@millrace/client'
import type { RegistryConnection } from '@millrace/registry'

/** A kind of resource. `acls` includes the ACLs of applications. */
export type ResourceKind = 'topics' | 'groups' | 'users' | 'quotas' | 'acls' | 'schemas' | 'connectors'

/** What a change may do only if it is explicitly allowed. */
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

/** Null means not set. A secret is `[hidden]`. */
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
  /** In the order in which they are applied. */
  readonly changes: readonly PlannedChange[]
  /** What exists under a prefix that the file owns, but is not in the file. It is never changed. */
  readonly extra: readonly {
    readonly kind: ResourceKind
    readonly name: string
    /** Set if the file declares the resource, but not this setting or schema version of it. */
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
  /** The schema registry. With only a URL, it is accessed as the user of `connection`. */
  readonly registry?: string | RegistryConnection | undefined
  /** The URL of a Connect worker, optionally with `USER:PASSWORD@`. */
  readonly connect?: string | ConnectRequest | undefined
  /** Kinds of resources that are neither read nor changed. */
  readonly skip?: readonly ResourceKind[] | undefined
}

/** Options of `planCluster`. */
export interface PlanOptions extends TargetOptions {
  /** Also rewrites the secrets that exist, which cannot be read back and compared. */
  readonly updateSecrets?: boolean | undefined
  /** Also rewrites the passwords of these users, whom the file must declare. Other secrets are not needed. */
  readonly rotatePasswords?: readonly string[] | undefined
  /** Limits replicas to the number of brokers, and omits, with a warning, what the cluster has no feature for. */
  readonly development?: boolean | undefined
}

/** Options of `applyCluster`. */
export interface ApplyOptions extends PlanOptions {
  /** The risks that you accept. If the plan has another one, the call rejects and changes nothing. Default: none. */
  readonly allow?: readonly RiskType[] | undefined
  /** Limits the copying of new replicas, in bytes per second and broker. */
  readonly throttle?: number | undefined
  /** Stops before the next batch of changes. */
  readonly signal?: AbortSignal | undefined
  /** Receives the plan, also if it is empty or has risks that are not allowed. */
  readonly onPlan?: ((plan: ClusterPlan) => void) | undefined
  /** Called before the first change. If it returns false, the call rejects and changes nothing. */
  readonly confirm?: ((plan: ClusterPlan) => boolean | Promise<boolean>) | undefined
  /** Receives a line of text after each batch, and while replicas are copied. */
  readonly onProgress?: ((text: string) => void) | undefined
}

/** Options of `exportCluster`. */
export interface ExportOptions extends TargetOptions {
  /** Exports only the names with one of these prefixes, which the file then owns. */
  readonly prefixes?: readonly string[] | undefined
}

/** A cluster file with the state of a cluster. */
export interface ClusterExport {
  readonly yaml: string
  /** The same content, for `JSON.stringify`. */
  readonly document: Readonly<Record<string, unknown>>
  /** What was omitted, and why. */
  readonly warnings: readonly string[]
}
