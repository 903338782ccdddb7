import { markdownTable } from '../../harness/report/markdown-table.ts'
import type { Size } from './cluster.ts'
import type { Check } from './events.ts'
import { bytes, duration, figure } from './figures.ts'
import { type DecisionCosts, EVENTS, type EventResult } from './jobs.ts'
import type { Link } from './network.ts'

export interface Results {
  readonly link: Link
  readonly decisions: (Size & DecisionCosts & { readonly revision: string })[]
  readonly sizes: (Size & { readonly events: EventResult[] })[]
}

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
  const parts = checks.map(({ what, value, unit }) => `${what}: ${amount(value, unit)}`)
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

function decisionTable(decisions: Results['decisions']): string {
  return markdownTable(
    [
      'partitions / brokers',
      'code',
      'one broker fenced: records; log; CPU; longest callback',
      'a third at once: the same',
      'new controller',
      'metadata in each node',
      'per partition',
    ],
    decisions.map((result) => [
      sizeName(result),
      result.revision,
      describeFencing(result.oneFenced),
      describeFencing(result.thirdFenced),
      duration(result.takeoverMs),
      bytes(result.imageBytes),
      `${figure(result.imageBytes / result.partitions)} B`,
    ]),
  )
}

function boundTable(events: readonly EventResult[]): string {
  const rows = events.flatMap(({ event, checks, note }) => {
    const name = `${event} ${EVENTS[event]}`
    if (checks.length === 0) return [[name, note ?? '', '', '', 'MISSED']]
    return checks.map(({ what, value, bound, unit }, at) => [
      at === 0 ? name : '',
      what,
      amount(value, unit),
      amount(bound, unit),
      value <= bound ? 'met' : 'MISSED',
    ])
  })
  return markdownTable(['event', 'measure', 'result', 'bound', ''], rows)
}

function costTable(events: readonly EventResult[]): string {
  const rows = events.flatMap(({ event, costs }) =>
    costs === null
      ? []
      : [
          [
            event,
            costs.leaderlessMs === 0 ? 'never' : duration(costs.leaderlessMs),
            figure(costs.fencedAlive),
            `${duration(costs.controllerCallbackMs)}; ${duration(costs.brokerCallbackMs)}`,
            `${duration(costs.controllerWorkMs)}; ${duration(costs.brokerWorkMs)}`,
            bytes(costs.sentBytes),
            bytes(costs.logBytes),
            figure(costs.entries),
            figure(costs.changedPartitions),
            costs.changedPartitions === 0
              ? ''
              : `${figure((costs.controllerCpuMs * 1000) / costs.changedPartitions)} µs`,
            costs.lastReaderMs === 0 ? '' : duration(costs.lastReaderMs),
            costs.boundBy,
          ],
        ],
  )
  const head = [
    'event',
    'without a leader',
    'living brokers fenced',
    'longest callback: controller; broker',
    'without a full collection',
    'sent by controllers',
    'log',
    'entries',
    'partition changes',
    'CPU per change',
    'decision to last reader',
    'bound by',
  ]
  return markdownTable(head, rows)
}

export function tables({ link, decisions, sizes }: Results): string {
  const sections = sizes.map(({ events, ...size }) => {
    const notes = events.flatMap(({ event, note, checks }) => (note && checks.length > 0 ? [`${event}: ${note}.`] : []))
    const title = `${figure(size.partitions)} partitions on ${size.brokers} brokers`
    return [title, boundTable(events), costTable(events), ...notes].join('\n\n')
  })
  if (decisions.length > 0) sections.unshift(`The cost of decisions, on one controller\n\n${decisionTable(decisions)}`)
  const method = `Simulated: production controllers and stub brokers in virtual time, with links of ${figure(link.megabits)} Mbit/s and ${link.latencyUs} µs.
A callback takes the CPU time that it really used. A broker's production code applies the metadata once, and every stub is charged that time.
All nodes share one heap, so a full garbage collection is longer than in a real node. Collections count in all times, unless a column says otherwise.
One of more than 500 ms is divided: each controller pauses for its share of the heap.
The stubs have no logs, replicas or clients. "Without a leader" counts from the fault, so it includes the time to detect it.`
  return [...sections, method].join('\n\n')
}
