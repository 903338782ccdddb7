import type { Uuid } from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'

/** A changed setting. A null value means that the setting is not set. */
export interface SettingChange {
  readonly name: string
  readonly from: string | null
  readonly to: string | null
  /** Set if the values are omitted because they are secret. */
  readonly isHidden?: true
}

/** What happened to a partition, with its state before and after. */
export interface PartitionChange {
  /** The partition's topic. Omitted if the enclosing change is already about that topic. */
  readonly topic?: string
  readonly partition: number
  readonly from?: number | string | readonly number[] | null
  readonly to?: number | string | readonly number[] | null
  /** Why automatic balancing made the change. */
  readonly reason?: string
}

/** One thing that an administrative request has changed. */
export interface Change {
  readonly type:
    | 'topic'
    | 'group'
    | 'acl'
    | 'user'
    | 'quota'
    | 'broker'
    | 'controller'
    | 'feature'
    | 'transaction'
    | 'schema'
  readonly name: string
  /** The topic id, which distinguishes topics with the same name. */
  readonly id?: Uuid
  readonly action:
    | 'create'
    | 'delete'
    | 'alter'
    | 'reassign'
    | 'elect'
    | 'move'
    | 'delete-records'
    | 'erase'
    | 'reset-offsets'
    | 'delete-offsets'
    | 'commit'
    | 'abort'
  readonly settings?: readonly SettingChange[]
  readonly partitions?: readonly PartitionChange[]
}

/** An audit record of who made which changes. */
export interface ChangeRecord {
  /** The time of the change, in ISO 8601 format. */
  readonly time: string
  /** The node that received the request. */
  readonly node: number
  /** The user name, or null if the client did not authenticate. */
  readonly user: string | null
  readonly host: string
  readonly clientId: string | null
  readonly request: string
  readonly changes: readonly Change[]
}

/**
 * Captures the state before a request, and returns a function that lists what has changed since. That function is
 * called with the response, once this node has the new state. Because states are compared, a rejected or duplicate
 * request reports no changes.
 */
export type Describe<Request, Response> = (
  request: Request,
  broker: BrokerContext,
) => (response: Response) => readonly Change[]

/** A request that changes nothing that should be reported, such as a consumer's offset commit. */
export const NO_CHANGES = (): readonly Change[] => []

type Settings = ReadonlyMap<string, string>

const NONE: Settings = new Map()

/** Returns the settings that differ. A missing map counts as empty. */
export function diffSettings(before: Settings = NONE, after: Settings = NONE): SettingChange[] {
  const names = [...new Set([...before.keys(), ...after.keys()])]
  return names
    .map((name) => ({ name, from: before.get(name) ?? null, to: after.get(name) ?? null }))
    .filter(({ from, to }) => from !== to)
}

/** Classifies a change as a creation, deletion or alteration, from the settings before and after. */
export function classifyChange(
  before: Settings | undefined,
  after: Settings | undefined,
): 'create' | 'delete' | 'alter' {
  if ((before?.size ?? 0) === 0) return 'create'
  return (after?.size ?? 0) === 0 ? 'delete' : 'alter'
}
