import { getOrInsert, type Uuid } from '@millrace/base'
import {
  brokerConfigValue,
  mergeLayers,
  parseBoolean,
  parseList,
  parseInteger,
  type Properties,
} from '@millrace/settings'
import type { ClusterImage, ConfigResource, PartitionImage } from '../image.ts'
import type { MetadataRecord } from '../records.ts'
import { configRecord } from '../snapshot.ts'
import type { BalancerChange } from './progress.ts'

type Configs = Pick<ClusterImage, 'configs'>

// The state is stored as settings, because nodes of all releases can read those and keep them in their snapshots. No client can read or
// change these resources, because their names are not the ids of brokers.
const STATE = { kind: 'broker', name: 'balancer' } as const
const NOTES = { kind: 'broker', name: 'balancer-notes' } as const
const MOVE = 'move/'
const LOST = 'lost/'
/** A note stays for this many later ones, which is far longer than its broker needs to see it. */
const KEPT_NOTES = 50

/** The `auto.balance` settings. */
export interface BalancerSettings {
  readonly isEnabled: boolean
  readonly bytesPerSecond: number
  readonly delayMs: number
  readonly excludedTopics: ReadonlySet<string>
  readonly maxDownBrokers: number
  readonly maxMoves: number
  /** Infinite if brokers are never replaced. */
  readonly replaceAfterMs: number
}

/** A reassignment that the balancer has started. Each broker of `to` replaces the one at the same position in `from`. */
export interface BalancerMove {
  readonly topicId: Uuid
  readonly partition: number
  readonly from: readonly number[]
  readonly to: readonly number[]
  /** The wall time of its start. */
  readonly sinceMs: number
}

/** What the balancer is doing. */
export interface BalancerStatus {
  /** `blocked`: replicas of a lost broker cannot be replaced. */
  readonly state: 'off' | 'balanced' | 'moving' | 'waiting' | 'blocked'
  /** Why it is waiting or blocked. */
  readonly reason: string | null
}

/** The balancer's state in the metadata. */
export interface BalancerState {
  readonly status: BalancerStatus
  /** By {@link moveKey}. */
  readonly moves: ReadonlyMap<string, BalancerMove>
  /** The brokers that have been down for too long. */
  readonly lost: ReadonlySet<number>
  /** The rate of the moves. The controller publishes it, so that it is the same for all brokers whatever their files say. */
  readonly bytesPerSecond: number
}

/** The changes of one decision, for the audit log. Controllers cannot write to topics, so the note names a broker that does. */
export interface BalancerAuditEntry {
  /** The wall time. */
  readonly atMs: number
  readonly controller: number
  readonly writer: { readonly id: number; readonly epoch: number }
  readonly changes: readonly BalancerChange[]
}

export const OFF: BalancerStatus = { state: 'off', reason: null }

/** The cluster-wide settings, or else those in the controller's file. */
export function balancerSettings(image: Configs, file: Properties): BalancerSettings {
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

/** Whether this resource holds state of the balancer rather than settings. */
export function isBalancerResource({ kind, name }: ConfigResource): boolean {
  return kind === 'broker' && (name === STATE.name || name === NOTES.name)
}

/** The key of a partition in {@link BalancerState.moves}. */
export function moveKey({ topicId, partition }: Pick<BalancerMove, 'topicId' | 'partition'>): string {
  return `${MOVE}${topicId}/${partition}`
}

/** Whether a new replica of a move gets records now. Only then does it take a slot among the moves, and a share of their rate. */
export function isCopyingTo(
  image: Pick<ClusterImage, 'brokers'>,
  { leader, isr }: PartitionImage,
  id: number,
): boolean {
  return leader !== -1 && !isr.includes(id) && image.brokers.get(id)?.fenced === false
}

/** Each change replaces the map of a resource, so a map is parsed only once. */
const PARSED = new WeakMap<Properties, BalancerState>()

/** The state of the balancer in this image. */
export function balancerState(image: Configs): BalancerState {
  const stored = image.configs(STATE)
  return getOrInsert(PARSED, stored, () => parseState(stored))
}

function parseState(stored: Properties): BalancerState {
  const moves = new Map<string, BalancerMove>()
  const lost = new Set<number>()
  for (const [key, value] of stored)
    if (key.startsWith(MOVE)) moves.set(key, JSON.parse(value) as BalancerMove)
    else if (key.startsWith(LOST)) lost.add(Number(value))
  const status = stored.get('status')
  const bytesPerSecond = Number(stored.get('rate') ?? Number.POSITIVE_INFINITY)
  return { status: status === undefined ? OFF : (JSON.parse(status) as BalancerStatus), moves, lost, bytesPerSecond }
}

/** The records that replace the stored state by this one. A balancer that is off and has no moves stores nothing. */
export function stateRecords(image: Configs, state: BalancerState): readonly MetadataRecord[] {
  const next = new Map<string, string>()
  if (state.status.state !== 'off') next.set('status', JSON.stringify(state.status))
  if (state.moves.size > 0) next.set('rate', String(state.bytesPerSecond))
  for (const id of state.lost) next.set(`${LOST}${id}`, String(id))
  for (const [key, move] of state.moves) next.set(key, JSON.stringify(move))
  const stored = image.configs(STATE)
  return [
    ...[...stored.keys()].filter((key) => !next.has(key)).map((key) => configRecord(STATE, key, null)),
    ...[...next]
      .filter(([key, value]) => stored.get(key) !== value)
      .map(([key, value]) => configRecord(STATE, key, value)),
  ]
}

/** The latest notes whose number is above `after`, the oldest first. */
export function balancerAuditEntries(
  image: Configs,
  after: number,
): readonly (BalancerAuditEntry & { readonly number: number })[] {
  return [...image.configs(NOTES)]
    .filter(([number]) => Number(number) > after)
    .map(([number, note]) => ({ ...(JSON.parse(note) as BalancerAuditEntry), number: Number(number) }))
    .toSorted((a, b) => a.number - b.number)
}

/** The records that add a note and remove the oldest. */
export function auditRecords(image: Configs, note: BalancerAuditEntry): readonly MetadataRecord[] {
  const numbers = [...image.configs(NOTES).keys()].map(Number)
  const next = Math.max(0, ...numbers) + 1
  return [
    ...numbers.filter((one) => one <= next - KEPT_NOTES).map((one) => configRecord(NOTES, String(one), null)),
    configRecord(NOTES, String(next), JSON.stringify(note)),
  ]
}
