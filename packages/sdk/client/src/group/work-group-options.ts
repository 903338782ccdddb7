import { argument } from '@millrace/base'
import { callback, check, nonEmpty, withDefaults } from '../options.ts'

const { listOf, numberFrom, objectOf, optional, text } = argument

/** A part of the work: `work` names it, as a topic has a name, and `part` counts from 0, as partitions do. */
export interface WorkPart {
  readonly work: string
  readonly part: number
}

/** A member of a work group, as its leader saw it when it divided the work. */
export interface WorkGroupMember {
  readonly memberId: string
  readonly isLeader: boolean
  /** What its `memberData` has returned. */
  readonly data: string
  readonly parts: readonly WorkPart[]
}

export interface WorkGroupOptions {
  readonly group: string
  /** The type in lists of groups. A group refuses members of another type. Default `work`. */
  readonly protocolType?: string
  /** How many parts a work has. The leader of the group asks. */
  readonly countOf: (work: string) => number
  /**
   * What it costs a member to take over a part, for example because it has no copy of the state. The leader of the group asks, with the data of this member and
   * of all. A part that nobody has goes where the cost is lowest. One that has a member moves to another one, so that all have as many, only where the cost is less
   * than 1. Default 0.
   */
  readonly costOf?: (part: WorkPart, data: string, all: readonly string[]) => number
  /** This member has these parts from now on. */
  readonly start: (parts: readonly WorkPart[]) => void
  /** Ends these parts. Other members get them when the promise resolves. */
  readonly stop: (parts: readonly WorkPart[]) => Promise<void>
  /** Ends these parts at once: other members may have them already. */
  readonly drop: (parts: readonly WorkPart[]) => void
  /** What this member tells all others when the group divides the work, such as its address. */
  readonly memberData?: () => string
  /** Called each time the group has divided the work, and without members when this one has lost the group. */
  readonly onAssigned?: (
    members: readonly WorkGroupMember[],
    own: { readonly memberId: string; readonly generation: number },
  ) => void
  /** The member has ended with this error, for example because the group has members of another type. */
  readonly onFailed?: (error: Error) => void
  /** A member that is not heard of for so long is removed. Default 10 s. */
  readonly sessionTimeoutMs?: number
  /** How long the group waits until a member has ended parts that others get. Default 60 s. */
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
  sessionTimeoutMs: optional(numberFrom(1)),
  rebalanceTimeoutMs: optional(numberFrom(1)),
})

export const NEW_WORK = listOf(text, 'a list of names')

const DEFAULTS = {
  protocolType: 'work',
  costOf: () => 0,
  memberData: () => '',
  onAssigned: () => undefined,
  onFailed: () => undefined,
  sessionTimeoutMs: 10_000,
  rebalanceTimeoutMs: 60_000,
}

/** Throws `MillraceError` CONFIG_INVALID for invalid options. */
export function workGroupSettings(options: WorkGroupOptions): Required<WorkGroupOptions> {
  check('client.workGroup', WORK_GROUP_OPTIONS, options)
  return withDefaults(DEFAULTS, options)
}
