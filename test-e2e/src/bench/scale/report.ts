import type { Size } from './cluster.ts'
import type { Check } from './events.ts'
import { bytes, duration, figure } from './figures.ts'
import { type DecisionCosts, EVENTS, type EventResult } from './jobs.ts'

/** The maximum allowed duration of a callback. */
const CALLBACK_MS = 50

export function sizeName({ partitions, brokers }: Size): string {
  return `${partitions.toLocaleString('en-US')} / ${brokers}`
}

function amount(value: number, unit: Check['unit']): string {
  return unit === 'ms' ? duration(value) : `${figure(value)}${unit === 'times' ? ' ×' : ''}`
}

/** Formats an event's result as a progress line. */
export function describeEvent({ event, checks, costs, isMet, note }: EventResult): string {
  const parts = checks.map(
    ({ what, value, bound, unit }) => `${what}: ${amount(value, unit)} (bound ${amount(bound, unit)})`,
  )
  if (note !== undefined) parts.push(note)
  if (costs !== null && costs.fencedAlive > 0) parts.push(`${costs.fencedAlive} living brokers fenced`)
  if (costs !== null && costs.controllerWorkMs > CALLBACK_MS)
    parts.push(`a controller worked for ${duration(costs.controllerWorkMs)} in "${costs.controllerCallback}"`)
  if (costs !== null && costs.dividedCollectionsMs.length > 0)
    parts.push(`divided garbage collections: ${costs.dividedCollectionsMs.map(duration).join(', ')}`)
  return `${event} ${EVENTS[event]}: ${isMet ? 'met' : 'MISSED'}; ${parts.join('; ')}`
}

/** Formats the cost of fencing: records, log size, CPU time and the longest callback. */
export function describeFencing(costs: DecisionCosts['oneFenced']): string {
  const times = [costs.controllerCpuMs, costs.controllerCallbackMs].map(duration)
  return [figure(costs.records), bytes(costs.logBytes), ...times].join('; ')
}
