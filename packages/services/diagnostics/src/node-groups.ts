// The responses of a node's HTTP endpoint at `/groups` and below.
import type { MemberFailure } from '@millrace/base'

export interface LagStatus {
  readonly status: string
  readonly secondsToRetention: number | null
  readonly losesRecords: boolean | null
}

export interface GroupSummary extends LagStatus {
  readonly group: string
  readonly type: string
  readonly state: string
  readonly members: number
  readonly sumLag: number | null
  readonly maxLag: number | null
  readonly maxLagSeconds: number | null
  readonly rebalances: number
  /** When and why the group has stopped; null if it has not. */
  readonly stop?: {
    readonly since: string | null
    readonly cause: RebalanceCause | null
    readonly failure: MemberFailure | null
  } | null
}

/** The response of `/groups`. */
export interface NodeGroups {
  readonly groups: readonly GroupSummary[]
  readonly unmonitored?: number
  readonly unloadedPartitions?: number
}

export interface GroupLag extends GroupSummary {
  readonly partitions: readonly (LagStatus & {
    readonly topic: string
    readonly partition: number
    readonly offset: number
    readonly logEnd: number | null
    readonly lag: number | null
    readonly lagSeconds: number | null
    readonly clientId: string | null
    readonly host: string | null
  })[]
}

export interface GroupRebalances {
  readonly group: string
  readonly state: string
  readonly watchedSince: string
  readonly count: number
  readonly totalMs: number
  readonly reasons: Readonly<Record<string, number>>
  readonly rebalances: readonly {
    readonly generation: number
    readonly startedAt: string
    readonly durationMs: number
    readonly members: number
    readonly moved: number | null
    readonly moves: readonly RebalanceMove[]
    readonly causes: readonly RebalanceCause[]
  }[]
}

export interface RebalanceMove {
  readonly topic: string | null
  readonly partitions: readonly number[]
  readonly from: string | null
  readonly to: string
}

export interface RebalanceCause {
  readonly reason: string
  readonly memberId: string
  readonly clientId: string
  readonly detail: string
}

/** The delivered but unfinished records of a share group, in the partitions that one broker leads. */
export interface GroupDeliveries {
  readonly deliveries: readonly {
    readonly topic: string
    readonly partition: number
    readonly state: 'available' | 'acquired' | 'archiving'
    readonly deliveryCount: number
    readonly firstOffset: number
    readonly records: number
  }[]
}

/** Returns the path of a group. URLs drop the segments `.` and `..`, so such a name gets a semicolon. */
export function groupPath(group: string): string {
  return `/groups/${encodeURIComponent(group.replace(/^\.\.?;*$/, '$&;'))}`
}
