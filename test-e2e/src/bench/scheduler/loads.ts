import { setTimeout as sleep } from 'node:timers/promises'
import { percentile } from '../../harness/report/statistics.ts'
import type { MillraceSystem } from './millrace.ts'

const VALUE_BYTES = 100
const DAY_MS = 86_400_000
const FILL_CHUNK = 5_000
const TICK_MS = 10
/** The delay of the measured records. */
const DELAY_MS = 2_000
/** The time allowed for the remaining deliveries. A system that needs longer cannot sustain the rate. */
const DRAIN_MS = 120_000

/** Schedules records that are due in 1 to 30 days, so that they wait during the whole run. */
export async function fill(system: MillraceSystem, count: number, progress: (done: number) => void): Promise<void> {
  const value = 'x'.repeat(VALUE_BYTES)
  let previous = Promise.resolve()
  for (let done = 0; done < count; done += FILL_CHUNK) {
    const length = Math.min(FILL_CHUNK, count - done)
    const dueMs = (): number => Math.floor(Date.now() + DAY_MS * (1 + 29 * Math.random()))
    const current = system.schedule(Array.from({ length }, () => ({ value, dueMs: dueMs() })))
    await previous
    previous = current
    progress(done + length)
  }
  await previous
}

export interface Load {
  /** Records per second. */
  readonly rate: number
  readonly warmUpSeconds: number
  readonly seconds: number
  /** Called once, when the first measured record is due. */
  readonly during?: () => Promise<void>
}

export interface Lateness {
  readonly rate: number
  readonly medianMs: number
  readonly p99Ms: number
  readonly maxMs: number
  /** The counts of early, missing and duplicate deliveries include the warm-up. */
  readonly early: number
  readonly missing: number
  readonly duplicates: number
}

let loads = 0

/**
 * Schedules records at a fixed rate, and measures how late they arrive. Lateness is the time from a record's due time
 * until the consumer receives it, so a slow scheduling call can add to it.
 */
export async function measureLateness(
  system: MillraceSystem,
  { rate, warmUpSeconds, seconds, during }: Load,
): Promise<Lateness> {
  const [label, total] = [String(++loads), rate * (warmUpSeconds + seconds)]
  const startMs = Date.now()
  const dueMs = (number: number): number => startMs + DELAY_MS + Math.floor((number * 1000) / rate)
  const lateness = new Float64Array(total).fill(Number.NaN)
  let [received, duplicates] = [0, 0]
  system.onDelivery = (value) => {
    const [own, number = ''] = value.split(' ')
    if (own !== label) return
    if (Number.isNaN(lateness[Number(number)])) {
      lateness[Number(number)] = Date.now() - dueMs(Number(number))
      received++
    } else duplicates++
  }
  const pending = [sleep(DELAY_MS + 1000 * warmUpSeconds).then(during)]
  for (let sent = 0; sent < total; await sleep(TICK_MS)) {
    const length = Math.min(total, Math.ceil(((Date.now() - startMs) * rate) / 1000)) - sent
    const numbers = Array.from({ length }, (_, at) => sent + at)
    sent += length
    const records = numbers.map((number) => ({
      value: `${label} ${number} `.padEnd(VALUE_BYTES, 'x'),
      dueMs: dueMs(number),
    }))
    if (length > 0) pending.push(system.schedule(records))
  }
  await Promise.all(pending)
  const isWaiting = (): boolean => received < total && Date.now() < dueMs(total) + DRAIN_MS
  while (isWaiting()) await sleep(100)
  const measured = lateness.slice(rate * warmUpSeconds).map((ms) => (Number.isNaN(ms) ? Infinity : ms))
  const at = (percent: number): number => percentile(measured, percent)
  const early = lateness.filter((ms) => ms < 0).length
  return { rate, medianMs: at(50), p99Ms: at(99), maxMs: at(100), early, missing: total - received, duplicates }
}
