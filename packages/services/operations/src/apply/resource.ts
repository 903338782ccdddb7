// What each kind of resource implements, and the order of their changes.
import type { ClusterFile, Secret, Settings } from './file/cluster-file.ts'
import type { Problems } from './file/problems.ts'
import type { Target } from './target.ts'
import type { PlannedChange, ResourceKind, Risk } from './types.ts'

export const HIDDEN = '[hidden]'

/** Whatever a change depends on comes before it, and an interruption leaves no user with more access than before or after. */
export const PHASES = [
  'create topics',
  // min.insync.replicas rises after replicas are added, and falls before they are removed.
  'add replicas',
  'configure topics',
  'remove replicas',
  'add partitions',
  'configure groups',
  'set quotas',
  'set compatibility',
  'register schemas',
  // With allow.everyone.if.no.acl.found, the first ACL of a resource excludes all other users.
  'allow self',
  'deny',
  'allow',
  'set passwords',
  // A connector could recreate a deleted topic, or hold what its successor needs.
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

/** A request for several items. If only some fail, it rejects with a `BatchError` that has their order. */
export interface Operation<Item> {
  /** The total weight of the steps in one call. */
  readonly batchSize: number
  /** Has the cluster validate the items, without changing anything. */
  check?(target: Target, items: readonly Item[]): Promise<void>
  run(target: Target, items: readonly Item[]): Promise<void>
}

export interface StepRisk extends Risk {
  /** Counts the affected records; null if they are unknown. */
  count?(target: Pick<Target, 'admin'>): Promise<number | null>
}

/** A change, and how to make it. */
export interface Step<Item = unknown>
  extends Pick<PlannedChange, 'name' | 'action' | 'at'>, Partial<Pick<PlannedChange, 'fields'>> {
  readonly phase: Phase
  readonly operation: Operation<Item>
  readonly item: NoInfer<Item>
  readonly risks?: readonly StepRisk[]
  /** What else must stay the same between the plan and its confirmation, such as a topic ID. */
  readonly identity?: string
  /** Default 1. */
  readonly weight?: number
  readonly secrets?: readonly Secret[]
  /** Secrets that the cluster already has, and that its errors may quote. */
  readonly storedSecrets?: readonly string[]
  /** Locates the cluster's error about one of these settings. */
  readonly settings?: Settings<unknown> | undefined
}

/** The inputs of a planner besides the state, and the receiver of its results. */
export interface Planning {
  readonly file: ClusterFile
  readonly principal: string | null
  readonly updateSecrets: boolean
  readonly rotatePasswords: readonly string[]
  /** Whether to write the values that the file spells out, but the cluster hides. They never count as a difference. */
  readonly rewriteHidden: boolean
  readonly problems: Problems
  add<Item>(step: Step<Item>): void
  /** Reports an existing resource if the file does not mention it, but owns one of `owners`, by default its name. */
  found(name: string, owners?: readonly string[]): void
  /** Reports the existing fields of a declared resource that are not `listed`, if the file owns it. */
  foundFields(
    name: string,
    fields: { readonly existing: Iterable<string>; readonly listed?: Settings<unknown> | undefined },
    owners?: readonly string[],
  ): void
  warn(text: string): void
}

export interface Exporting {
  readonly prefixes: readonly string[]
  /** A reference to a variable with a new name. */
  secret(...words: readonly string[]): { readonly env: string }
  warn(text: string): void
}

export interface Resource<State = unknown> {
  readonly kind: ResourceKind
  /** Rejects if the user may not see what the file mentions: an invisible resource is not a missing one. */
  read(target: Target, file: ClusterFile): Promise<State>
  /** Pure. */
  plan(state: State, planning: Planning): void
  /** The value of the key `kind` in a file. */
  export(target: Target, exporting: Exporting): Promise<object>
}
