import { argument } from '@millrace/base'
import { callback, check, nonEmpty, withDefaults } from '../options.ts'

const { listOf, numberAtLeast, objectOf, optional, text } = argument

/** A unit of work. `work` is a name, like a topic name, and `part` is a number from 0, like a partition number. */
export interface WorkPart {
  readonly work: string
  readonly part: number
}

/** A member of a work group, as the group leader saw it during the last assignment. */
export interface WorkGroupMember {
  readonly memberId: string
  readonly isLeader: boolean
  /** The string that the member's `memberData` callback returned. */
  readonly data: string
  readonly parts: readonly WorkPart[]
}

export interface WorkGroupOptions {
  /** The name of the group. All processes that use it share the work. */
  readonly group: string
  /** The protocol type, shown in group listings. A group rejects members of another type. Default `work`. */
  readonly protocolType?: string
  /** Returns how many parts the named work has. Called on the group leader. */
  readonly countOf: (work: string) => number
  /**
   * Returns the cost of giving a part to a member. For example, the cost can be high if the member has no copy of the
   * part's state. The function runs on the group leader, and receives the `memberData` of that member and of all
   * members. An unowned part goes to the member with the lowest cost. An owned part is moved to even out the load only
   * if the cost is less than 1. Default 0.
   */
  readonly costOf?: (part: WorkPart, data: string, all: readonly string[]) => number
  /** Starts these parts, which this member now owns. */
  readonly start: (parts: readonly WorkPart[]) => void
  /** Stops these parts. Other members get them when the promise resolves. */
  readonly stop: (parts: readonly WorkPart[]) => Promise<void>
  /** Stops these parts immediately: other members may already own them. */
  readonly drop: (parts: readonly WorkPart[]) => void
  /** The data that this member shares with all others at each rebalance, such as its address. */
  readonly memberData?: () => string
  /** Called after each rebalance. Also called with an empty list when this member drops out of the group. */
  readonly onAssigned?: (
    members: readonly WorkGroupMember[],
    own: { readonly memberId: string; readonly generation: number },
  ) => void
  /**
   * Called when the member fails, for example because `start` or `stop` threw, or the group has members of another
   * protocol type. The member then drops its parts and leaves the group. Call `close` here to stop the parts gracefully
   * instead.
   */
  readonly onFailed?: (error: Error) => void
  /** Called when the member is closed, either directly or by closing its client. */
  readonly onClosed?: () => void
  /** A member that sends no heartbeat for this long is removed. Default 10 s. */
  readonly sessionTimeoutMs?: number
  /** How long the group waits for a member to stop its revoked parts. Default 60 s. */
  readonly rebalanceTimeoutMs?: number
}

const WORK_GROUP_OPTIONS = objectOf<WorkGroupOptions>("options, as in client.workGroup({ group: 'jobs', … })", {
  group: nonEmpty,
  protocolType: optional(nonEmpty),
  countOf: callback,
  costOf: optional(callback),
  start: callback,
  stop: callback,
  drop: callback,
  memberData: optional(callback),
  onAssigned: optional(callback),
  onFailed: optional(callback),
  onClosed: optional(callback),
  sessionTimeoutMs: optional(numberAtLeast(1)),
  rebalanceTimeoutMs: optional(numberAtLeast(1)),
})

export const NEW_WORK = listOf(text, 'a list of names')

const DEFAULTS = {
  protocolType: 'work',
  costOf: () => 0,
  memberData: () => '',
  onAssigned: () => undefined,
  onFailed: () => undefined,
  onClosed: () => undefined,
  sessionTimeoutMs: 10_000,
  rebalanceTimeoutMs: 60_000,
}

/** Validates the options and applies their defaults. Throws `MillraceError` CONFIG_INVALID for invalid options. */
export function workGroupSettings(options: WorkGroupOptions): Required<WorkGroupOptions> {
  check('client.workGroup', WORK_GROUP_OPTIONS, options)
  return withDefaults(DEFAULTS, options)
}
