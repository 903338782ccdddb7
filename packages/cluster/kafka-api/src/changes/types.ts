import type { Uuid } from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'

/** A changed setting. Null: it is not set. */
export interface SettingChange {
  readonly name: string
  readonly from: string | null
  readonly to: string | null
  /** The values are secret, and left out. */
  readonly isHidden?: true
}

/** What happened to a partition, with its state before and after. */
export interface PartitionChange {
  /** Missing if the change is about the topic itself. */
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
  /** Distinguishes topics with the same name. */
  readonly id?: Uuid
  readonly action:
    | 'create'
    | 'delete'
    | 'alter'
    | 'reassign'
    | 'elect'
    | 'move'
    | 'delete-records'
    | 'reset-offsets'
    | 'delete-offsets'
    | 'commit'
    | 'abort'
  readonly settings?: readonly SettingChange[]
  readonly partitions?: readonly PartitionChange[]
}

/** Who changed something, and what. */
export interface ChangeRecord {
  /** In ISO 8601. */
  readonly time: string
  /** The node that received the request. */
  readonly node: number
  /** Null if the user did not authenticate. */
  readonly user: string | null
  readonly host: string
  readonly clientId: string | null
  readonly request: string
  readonly changes: readonly Change[]
}

/**
 * Captures the state before a request. The function that it returns is called with the response, when this node knows the state after it, and returns what has
 * changed. So neither a rejected request nor a duplicate has changes.
 */
export type Describe<Request, Response> = (
  request: Request,
  broker: BrokerContext,
) => (response: Response) => readonly Change[]

/** A request that changes nothing that should be reported, such as a consumer's offset commit. */
export const NO_CHANGES = (): readonly Change[] => []

type Settings = ReadonlyMap<string, string>

const NONE: Settings = new Map()

/** The settings that differ. A missing map has none. */
export function diffSettings(before: Settings = NONE, after: Settings = NONE): SettingChange[] {
  const names = [...new Set([...before.keys(), ...after.keys()])]
  return names
    .map((name) => ({ name, from: before.get(name) ?? null, to: after.get(name) ?? null }))
    .filter(({ from, to }) => from !== to)
}

/** Whether something with settings was created, deleted or altered. */
export function classifyChange(
  before: Settings | undefined,
  after: Settings | undefined,
): 'create' | 'delete' | 'alter' {
  if ((before?.size ?? 0) === 0) return 'create'
  return (after?.size ?? 0) === 0 ? 'delete' : 'alter'
}
