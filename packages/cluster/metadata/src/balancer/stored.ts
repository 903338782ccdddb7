import type { Uuid } from '@millrace/base'
import {
  brokerConfigValue,
  mergeLayers,
  parseBoolean,
  parseList,
  parseInteger,
  type Properties,
} from '@millrace/settings'
import type { ClusterImage, PartitionImage } from '../image/image.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'
import type { BalancerChange } from './progress.ts'
import { ONLY_ROW, type TableName, type TableRows } from '../records/table-records.ts'

type Tables = Pick<ClusterImage, 'table'>

/**
 * The number of recent audit entries kept in the metadata. It is high enough that a broker has ample time to copy each
 * entry to the audit log before the entry is dropped.
 */
const KEPT_NOTES = 50

/** The `auto.balance` settings. */
export interface BalancerSettings {
  readonly isEnabled: boolean
  readonly bytesPerSecond: number
  readonly delayMs: number
  readonly excludedTopics: ReadonlySet<string>
  readonly maxDownBrokers: number
  readonly maxMoves: number
  /** How long a broker must be down before its replicas are rebuilt elsewhere. Infinity disables this. */
  readonly replaceAfterMs: number
}

/**
 * A reassignment that the balancer has started. Each broker of `to` replaces the one at the same position in `from`.
 */
export interface BalancerMove {
  readonly topicId: Uuid
  readonly partition: number
  readonly from: readonly number[]
  readonly to: readonly number[]
  /** The wall-clock time at which the move started. */
  readonly sinceMs: number
}

/** What the balancer is doing. */
export interface BalancerStatus {
  /** The balancer is `blocked` when it cannot replace the replicas of a lost broker. */
  readonly state: 'off' | 'balanced' | 'moving' | 'waiting' | 'blocked'
  /** Why the balancer is waiting or blocked. */
  readonly reason: string | null
}

/** The balancer's state in the metadata. */
export interface BalancerState {
  readonly status: BalancerStatus
  /** The moves in progress, keyed by {@link moveKey}. */
  readonly moves: ReadonlyMap<string, BalancerMove>
  /**
   * The rate limit for moves. The controller publishes it so that all brokers agree, whatever their own configuration
   * says.
   */
  readonly bytesPerSecond: number
}

/**
 * The changes of one balancer decision, for the audit log. A controller cannot write to topics, so each entry names the
 * broker that must copy it to the audit log.
 */
export interface BalancerAuditEntry {
  /** The wall-clock time of the decision. */
  readonly atMs: number
  readonly controller: number
  readonly writer: { readonly id: number; readonly epoch: number }
  readonly changes: readonly BalancerChange[]
}

export const OFF: BalancerStatus = { state: 'off', reason: null }

/**
 * Reads the balancer settings from the cluster-wide configuration, falling back to the controller's properties file.
 */
export function balancerSettings(image: Pick<ClusterImage, 'configs'>, file: Properties): BalancerSettings {
  const properties = mergeLayers(image.configs({ kind: 'broker', name: '' }), file)
  const text = (name: string): string => brokerConfigValue(properties, `auto.balance.${name}`)
  const replaceAfterMs = parseInteger(text('replace.after.ms'))
  return {
    isEnabled: parseBoolean(text('enable')),
    bytesPerSecond: parseInteger(text('bytes.per.second')),
    delayMs: parseInteger(text('delay.ms')),
    excludedTopics: new Set(parseList(text('excluded.topics'))),
    maxDownBrokers: parseInteger(text('max.down.brokers')),
    maxMoves: parseInteger(text('max.moves')),
    replaceAfterMs: replaceAfterMs === -1 ? Number.POSITIVE_INFINITY : replaceAfterMs,
  }
}

/** The key of a partition in {@link BalancerState.moves}. */
export function moveKey({ topicId, partition }: Pick<BalancerMove, 'topicId' | 'partition'>): string {
  return `${topicId}/${partition}`
}

/**
 * Whether a move's new replica on broker `id` is receiving records. Only such moves count against the limit on
 * concurrent moves and share the bandwidth limit.
 */
export function isCopyingTo(
  image: Pick<ClusterImage, 'brokers'>,
  { leader, isr }: PartitionImage,
  id: number,
): boolean {
  return leader !== -1 && !isr.includes(id) && image.brokers.get(id)?.fenced === false
}

/** The state of the balancer in this image. */
export function balancerState(image: Tables): BalancerState {
  return {
    status: (image.table('balancerStatus').get(ONLY_ROW) as BalancerStatus | undefined) ?? OFF,
    moves: image.table('balancerMove'),
    bytesPerSecond: image.table('balancerRate').get(ONLY_ROW)?.bytesPerSecond ?? Number.POSITIVE_INFINITY,
  }
}

/** Whether the balancer has recorded that this broker was down for too long. */
export function isLostBroker(image: Tables, brokerId: number): boolean {
  return image.table('balancerLostBroker').has(String(brokerId))
}

/** Returns the records that store a new balancer state. A disabled balancer without moves stores nothing. */
export function stateRecords(
  image: Tables,
  { status, moves, lost, bytesPerSecond }: BalancerState & { readonly lost: ReadonlySet<number> },
): readonly MetadataRecord[] {
  const lostRows = Array.from(lost, (brokerId) => [String(brokerId), { brokerId }] as const)
  return [
    ...replaceRows(image, 'balancerStatus', status.state === 'off' ? [] : [[ONLY_ROW, status]]),
    ...replaceRows(image, 'balancerRate', moves.size === 0 ? [] : [[ONLY_ROW, { bytesPerSecond }]]),
    ...replaceRows(image, 'balancerLostBroker', lostRows),
    ...replaceRows(image, 'balancerMove', moves),
  ]
}

/** Yields the records that replace a table's contents with these rows. The rows must not contain nested objects. */
function* replaceRows<N extends TableName>(
  image: Tables,
  name: N,
  rows: Iterable<readonly [string, TableRows[N]]>,
): Iterable<MetadataRecord> {
  const stored = image.table(name)
  const next = new Map(rows)
  for (const key of stored.keys()) if (!next.has(key)) yield rowRecord(name, key, null)
  for (const [key, row] of next) {
    const fields = Object.keys(row)
    if (JSON.stringify(stored.get(key), fields) !== JSON.stringify(row, fields)) yield rowRecord(name, key, row)
  }
}

/** Returns the retained audit entries numbered above `after`, oldest first. */
export function balancerAuditEntries(
  image: Tables,
  after: number,
): readonly (BalancerAuditEntry & { readonly number: number })[] {
  return [...image.table('balancerAudit')]
    .filter(([number]) => Number(number) > after)
    .map(([number, note]) => ({ ...note, number: Number(number) }))
    .toSorted((a, b) => a.number - b.number)
}

/** Returns the records that add an audit entry and remove the oldest entries. */
export function auditRecords(image: Tables, note: BalancerAuditEntry): readonly MetadataRecord[] {
  const numbers = [...image.table('balancerAudit').keys()].map(Number)
  const next = Math.max(0, ...numbers) + 1
  return [
    ...numbers
      .filter((sequence) => sequence <= next - KEPT_NOTES)
      .map((sequence) => rowRecord('balancerAudit', String(sequence), null)),
    rowRecord('balancerAudit', String(next), note),
  ]
}
