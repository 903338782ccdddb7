import { countText } from '@millrace/base'
import type { Recorder } from '../../harness/report/benchmark.ts'
import { CLICK_PARTITIONS, CLICKS, FUTURE_PARTITION, MIB } from './contents.ts'
import type { Usage } from './probed-node.ts'
import type { AgedRun, Measurement } from './run.ts'

const count = (value: number): string => countText(Math.round(value))
const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`
const mebibytes = (bytes: number): string => `${bytes < 100 * MIB ? (bytes / MIB).toFixed(1) : count(bytes / MIB)} MiB`

export function bytesRead({ readBytes }: Usage): number {
  return Object.values(readBytes).reduce((sum, bytes) => sum + bytes, 0)
}

/** Returns the most bytes read from any one `clicks` partition, excluding the one with a future timestamp. */
export function bytesReadOfWritten({ readBytes }: Usage): number {
  const rising = CLICK_PARTITIONS.filter((partition) => partition !== FUTURE_PARTITION)
  return Math.max(...rising.map((partition) => readBytes[`${CLICKS}-${partition}`] ?? 0))
}

/** Formats a step's measurement as a progress line. */
export function describeStep({ phase, step, wallMs, usage, failure }: Measurement): string {
  const used =
    usage === null
      ? ''
      : `, CPU ${seconds(usage.cpuMs)}, stall ${count(usage.stallMs)} ms (${count(usage.stallWallMs)} ms on the clock), ` +
        `read ${mebibytes(bytesRead(usage))}, memory ${mebibytes(usage.residentBytes)}`
  return `${phase}, ${step}: ${seconds(wallMs)}${used}${failure === null ? '' : `; FAILED: ${failure}`}`
}

export function recordRun(add: Recorder, column: string, { steps }: AgedRun): void {
  for (const phase of ['after a clean stop', 'after a kill']) {
    const start = steps.find((step) => step.phase === phase)
    if (start === undefined || start.failure !== null || start.usage === null) continue
    add(`Startup ${phase}, CPU time`, column, start.usage.cpuMs / 1000, 's')
    add(`Startup ${phase}, bytes read`, column, bytesRead(start.usage) / MIB, 'MiB')
  }
  const max = (field: 'stallMs' | 'peakBytes'): number => Math.max(...steps.map(({ usage }) => usage?.[field] ?? 0))
  add('Longest stall', column, max('stallMs'), 'ms')
  add('Peak memory', column, max('peakBytes') / MIB, 'MiB')
  add('Failed steps', column, steps.filter(({ failure }) => failure !== null).length)
}
