// The process that runs one measured consumer. It takes a job as its argument, and replies to each message with its
// current figures.
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import type { Load } from '../clients/measure.ts'
import { percentile } from '../report.ts'
import { type LiveJob, type LiveRecord, PROGRAMS } from './programs.ts'
import { machineMs, sentAtMs } from './traffic.ts'

export interface Reading {
  readonly atMs: number
  /** The number of records that were handled since the process started. */
  readonly handled: number
  /** The CPU time of all threads since the process started. */
  readonly cpuMs: number
  /** The latency of the records since the previous reading, or null if there were none. */
  readonly p99Ms: number | null
}

const BATCH_MS = 20

const latencies: number[] = []
let handled = 0

function count({ value }: LiveRecord, nowMs: number): void {
  handled++
  latencies.push(nowMs - sentAtMs(value as Uint8Array))
}

process.once('disconnect', () => process.exit(0))
process.on('message', () => {
  const atMs = machineMs()
  const { user, system } = process.cpuUsage()
  const sorted = Float64Array.from(latencies.splice(0)).sort()
  const p99Ms = sorted.length === 0 ? null : percentile(sorted, 99)
  process.send?.({ atMs, handled, cpuMs: (user + system) / 1_000, p99Ms } satisfies Reading)
})

const job = JSON.parse(process.argv[2] as string) as LiveJob
const { load } = (await import(job.installed)) as { load: Load }
await PROGRAMS[job.client].run({
  ...job,
  load,
  onRecord: async (record) => {
    await nextTurn()
    count(record, machineMs())
  },
  onBatch: async (records) => {
    await sleep(BATCH_MS)
    const nowMs = machineMs()
    for (const record of records) count(record, nowMs)
  },
})
