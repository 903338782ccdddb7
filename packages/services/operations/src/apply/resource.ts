// The interface that each kind of resource implements, and the order in which changes are applied.
import type { ClusterFile, Secret, Settings } from './file/cluster-file.ts'
import type { Problems } from './file/problems.ts'
import type { Target } from './target.ts'
import type { PlannedChange, ResourceKind, Risk } from './types.ts'

export const HIDDEN = '[hidden]'

/**
 * The order in which changes are applied. A resource is created before anything that depends on it. The order also
 * ensures that an interrupted run leaves no user with more access than in the old or the new state.
 */
export const PHASES = [
  'create topics',
  // Order these phases so that min.insync.replicas is raised after replicas are added, and lowered before they are
  // removed.
  'add replicas',
  'configure topics',
  'remove replicas',
  'add partitions',
  'configure groups',
  'set quotas',
  'set compatibility',
  'register schemas',
  // Create the current user's own allow ACLs before any other ACLs. With `allow.everyone.if.no.acl.found`, the first
  // ACL on a resource denies access to all other users, which could lock this user out.
  'allow self',
  'deny',
  'allow',
  'set passwords',
  // Delete connectors before configuring new connectors or deleting topics. An old connector could hold resources that
  // its replacement needs, or recreate a deleted topic.
  'delete connectors',
  'configure connectors',
  'delete schemas',
  'delete topics',
  'delete users',
  'revoke allow',
  'revoke deny',
  'lock out',
] as const

export type Phase = (typeof PHASES)[number]

/** A request for several items. On partial failure, it rejects with a `BatchError` whose results are in item order. */
export interface Operation<Item> {
  /** The maximum total `weight` of the steps in one call. */
  readonly batchSize: number
  /** Has the cluster validate the items, without changing anything. */
  check?(target: Target, items: readonly Item[]): Promise<void>
  run(target: Target, items: readonly Item[]): Promise<void>
}

export interface StepRisk extends Risk {
  /** Counts the affected records; null if they are unknown. */
  count?(target: Pick<Target, 'admin'>): Promise<number | null>
  /** Returns further effects, as sentence fragments. */
  details?(target: Pick<Target, 'applications'>): Promise<readonly string[]>
}

/** A change, and how to make it. */
export interface Step<Item = unknown>
  extends Pick<PlannedChange, 'name' | 'action' | 'at'>, Partial<Pick<PlannedChange, 'fields'>> {
  readonly phase: Phase
  readonly operation: Operation<Item>
  readonly item: NoInfer<Item>
  readonly risks?: readonly StepRisk[]
  /** An extra value, such as a topic ID, that must not change between planning and confirmation. */
  readonly identity?: string
  /** How much the step counts toward its operation's `batchSize`. Default 1. */
  readonly weight?: number
  readonly secrets?: readonly Secret[]
  /** Secrets that are already stored in the cluster, and must be redacted from its error messages. */
  readonly storedSecrets?: readonly string[]
  /** The step's settings, used to find the line in the file when the cluster rejects a setting. */
  readonly settings?: Settings<unknown> | undefined
}

/** The context of a planner: the file, the options, and callbacks that collect the results. */
export interface Planning {
  readonly file: ClusterFile
  readonly principal: string | null
  readonly updateSecrets: boolean
  readonly rotatePasswords: readonly string[]
  /**
   * Whether to rewrite a setting if the cluster hides its value and the file gives a literal value (not a secret
   * reference). Such a setting cannot be compared, so it would otherwise never count as changed.
   */
  readonly rewriteHidden: boolean
  readonly problems: Problems
  add<Item>(step: Step<Item>): void
  /**
   * Registers a resource that exists in the cluster. If the resource is under a prefix that the file owns but is not
   * listed in the file, the plan reports it as extra. The prefixes are matched against `owners`, which defaults to
   * `name`.
   */
  found(name: string, owners?: readonly string[]): void
  /** Reports the fields of an owned resource that exist in the cluster but are not `listed` in the file. */
  foundFields(
    name: string,
    fields: { readonly existing: Iterable<string>; readonly listed?: Settings<unknown> | undefined },
    owners?: readonly string[],
  ): void
  warn(text: string): void
}

export interface Exporting {
  readonly prefixes: readonly string[]
  /** Returns a reference to an environment variable, with a unique name built from `words`. */
  secret(...words: readonly string[]): { readonly env: string }
  warn(text: string): void
}

export interface Resource<State = unknown> {
  readonly kind: ResourceKind
  /**
   * Reads the cluster's current state. Rejects if the user is not authorized to see a resource that the file lists,
   * because that resource would otherwise appear to be missing.
   */
  read(target: Target, file: ClusterFile): Promise<State>
  /** Plans the steps from `state` to the file. Performs no I/O. */
  plan(state: State, planning: Planning): void
  /** Returns this resource kind's section of an exported file. */
  export(target: Target, exporting: Exporting): Promise<object>
}
