// Preloaded into a controller with `node --import`. Measures its resource use between requests from the parent process.
import { createImage, decodeBatch, type FollowedImage } from '@millrace/metadata'

/** A controller's resource use since the previous report. */
export interface Costs {
  readonly cpuMs: number
  readonly residentBytes: number
  /** The heap and the buffers in use, including garbage. */
  readonly heapBytes: number
  readonly entries: number
  readonly records: number
  readonly bytes: number
  readonly changedPartitions: number
  /** The longest event loop stall, including time spent waiting for a CPU. */
  readonly longestStallMs: number
  /** The most CPU time that the main thread used without yielding to the event loop. */
  readonly longestBusyMs: number
  /** The IDs of the fenced brokers, with one entry per fencing. */
  readonly fenced: readonly number[]
}

const TICK_MS = 10

const fresh = () => ({
  cpu: process.cpuUsage(),
  payloads: [] as Uint8Array[],
  changedPartitions: 0,
  longestStallMs: 0,
  longestBusyMs: 0,
  fenced: [] as number[],
})
let period = fresh()
const unfenced = new Set<number>()

const prototype = Object.getPrototypeOf(createImage()) as {
  apply: (...entry: [number, Uint8Array]) => ReturnType<FollowedImage['apply']>
}
const { apply } = prototype
prototype.apply = function (this: FollowedImage, index, payload) {
  const changes = apply.call(this, index, payload)
  // Decode the entries only after the period, so that decoding is not included in the measured costs.
  period.payloads.push(payload.slice())
  period.changedPartitions += changes.partitions.length
  for (const id of changes.brokers)
    if (this.brokers.get(id)?.fenced === false) unfenced.add(id)
    else if (unfenced.delete(id)) period.fenced.push(id)
  return changes
}

const totalMs = ({ user, system }: NodeJS.CpuUsage): number => (user + system) / 1000
const now = () => ({ wallMs: performance.now(), busyMs: totalMs(process.threadCpuUsage()) })
let last = now()

function tick(): void {
  const next = now()
  period.longestStallMs = Math.max(period.longestStallMs, next.wallMs - last.wallMs - TICK_MS)
  period.longestBusyMs = Math.max(period.longestBusyMs, next.busyMs - last.busyMs)
  last = next
}
setInterval(tick, TICK_MS).unref()

process.on('message', () => {
  tick()
  const { cpu, payloads, ...counted } = period
  const { rss, heapUsed, external } = process.memoryUsage()
  const costs: Costs = {
    ...counted,
    cpuMs: totalMs(process.cpuUsage(cpu)),
    residentBytes: rss,
    heapBytes: heapUsed + external,
    entries: payloads.length,
    records: payloads.reduce((sum, payload) => sum + decodeBatch(payload).length, 0),
    bytes: payloads.reduce((sum, { length }) => sum + length, 0),
  }
  period = fresh()
  last = now()
  process.send?.({ costs })
})
