// Computes the maximum lag that a real consumer is allowed, by modeling an ideal consumer of the same records. The
// ideal consumer serves keys or partitions round-robin, and each handler call takes all waiting records. The model
// shares no code with the client.
import { type Draw, getOrInsert } from '@millrace/base'
import {
  BACKLOG,
  fixedCostMs,
  FULL_BATCH_RECORDS,
  type KeepUpPlan,
  KEYS,
  MODES,
  PAUSE_AT_MS,
  SMALL_BUFFERS,
} from './plan.ts'

/** A record of the live traffic. All times are relative to the start of that traffic. */
export interface Arrival {
  readonly atMs: number
  readonly key: number
  readonly partition: number
}

export interface Traffic {
  readonly arrivals: readonly Arrival[]
  /** The maximum time from sending a record until its handler finishes. Does not apply around the planned pause. */
  readonly boundMs: number
  /** The time at which the ideal consumer has caught up after the pause. */
  readonly recoveredAtMs: number
}

/** The factor by which the ideal consumer's handlers are slowed, to allow a real consumer some idle time. */
const SLOWDOWN = 1.1
/** The allowed multiple of the ideal lag, since a real consumer may serve its partitions in a different order. */
const LAG_FACTOR = 1.5
/**
 * The number of network round trips allowed in a record's lag. One is not enough: a record can just miss a fetch, and a
 * queue consumer may have to send acknowledgements before it fetches again.
 */
const ROUND_TRIPS = 3
/** Extra lag allowed for the producer, the broker's fsync and the client's short timers. */
const SLACK_MS = 100
/** Above this rate, several records are sent at once, because each request is costly to simulate. */
const MAX_SENDS_PER_SECOND = 200
const MAX_TRAFFIC_MS = 40_000
/**
 * After the consumer has recovered from the pause, traffic continues for this long plus twice the allowed lag. If the
 * lag grows steadily, this is long enough for it to exceed the limit.
 */
const TAIL_MS = 3_500

/** Draws the records of a plan, and computes the maximum lag allowed for them. */
export function drawTraffic(plan: KeepUpPlan, draw: Draw): Traffic {
  const all = drawArrivals(plan, draw)
  const idealLagMs = idealLags(plan, all, 0).reduce((max, lagMs) => Math.max(max, lagMs))
  const networkMs = ROUND_TRIPS * plan.roundTripMs
  const boundMs = Math.ceil(LAG_FACTOR * (idealLagMs + backlogRoundMs(plan)) + networkMs + SLACK_MS)
  const recoveredAtMs = findRecovery(plan, all, plan.pauseMs + networkMs, idealLagMs)
  return { arrivals: all.filter(({ atMs }) => atMs < recoveredAtMs + TAIL_MS + 2 * boundMs), boundMs, recoveredAtMs }
}

/** Returns the time by which a record must be handled. It never decreases from one record to the next. */
export function deadlineMs({ boundMs, recoveredAtMs }: Traffic, { atMs }: Arrival): number {
  return (atMs + boundMs < PAUSE_AT_MS ? atMs : Math.max(atMs, recoveredAtMs)) + boundMs
}

function drawArrivals({ recordsPerSecond, hotPercent, partitions }: KeepUpPlan, draw: Draw): Arrival[] {
  const burst = Math.ceil(recordsPerSecond / MAX_SENDS_PER_SECOND)
  const meanGapUs = Math.round((burst * 1e6) / recordsPerSecond)
  const arrivals: Arrival[] = []
  for (let atMs = 0; atMs < MAX_TRAFFIC_MS; atMs += draw.between(0, 2 * meanGapUs) / 1_000)
    for (let count = 0; count < burst; count++) {
      const key = draw.chance(hotPercent) ? 0 : draw.between(0, KEYS - 1)
      arrivals.push({ atMs, key, partition: key % partitions })
    }
  return arrivals
}

/** Returns the time to handle one fetch from each backlogged partition. A live record may have to wait that long. */
function backlogRoundMs({ backlogPartitions }: KeepUpPlan): number {
  return backlogPartitions * (SMALL_BUFFERS.maxPartitionBytes / BACKLOG.valueBytes) * BACKLOG.recordMs
}

/** Returns when the ideal consumer finishes the last record that was noticeably delayed by the pause. */
function findRecovery(plan: KeepUpPlan, arrivals: readonly Arrival[], pauseMs: number, usualLagMs: number): number {
  const ends = idealLags(plan, arrivals, pauseMs).map((lagMs, at) =>
    lagMs > 1.25 * usualLagMs ? (arrivals[at] as Arrival).atMs + lagMs : 0,
  )
  return Math.ceil(ends.reduce((max, endMs) => Math.max(max, endMs), PAUSE_AT_MS + pauseMs))
}

/** Returns the lag of each record with the ideal consumer. A lane is a sequence of records that must stay in order. */
export function idealLags(plan: KeepUpPlan, arrivals: readonly Arrival[], pauseMs: number): number[] {
  const { order, isBatched } = MODES[plan.mode]
  const slowdown = SLOWDOWN * (1 + plan.backlogPartitions)
  const lags = arrivals.map(() => 0)
  const waiting = new Map<number, number[]>()
  const turns: number[] = []
  const calls: { readonly lane: number; readonly endMs: number }[] = []
  for (let next = 0; next < arrivals.length || calls.length > 0;) {
    const [arrival, call] = [arrivals[next], calls[0]]
    const nowMs = Math.min(arrival?.atMs ?? Infinity, call?.endMs ?? Infinity)
    if (call?.endMs === nowMs) {
      calls.shift()
      if (waiting.get(call.lane)?.length === 0) waiting.delete(call.lane)
      else turns.push(call.lane)
    } else {
      const lane = order === 'none' ? next : (arrival as Arrival)[order]
      if (!waiting.has(lane)) turns.push(lane)
      getOrInsert(waiting, lane, () => []).push(next++)
    }
    for (const lane of turns.splice(0, plan.concurrency - calls.length)) {
      const records = (waiting.get(lane) as number[]).splice(0, isBatched ? FULL_BATCH_RECORDS : 1)
      const startMs = nowMs < PAUSE_AT_MS ? nowMs : Math.max(nowMs, PAUSE_AT_MS + pauseMs)
      const endMs = startMs + slowdown * (fixedCostMs(plan) + records.length * plan.recordMs)
      for (const at of records) lags[at] = endMs - (arrivals[at] as Arrival).atMs
      calls.splice(calls.findLastIndex((other) => other.endMs <= endMs) + 1, 0, { lane, endMs })
    }
  }
  return lags
}
