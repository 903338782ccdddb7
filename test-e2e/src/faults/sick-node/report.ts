// The conditions, and their rows in the manual.
import type { Recorder } from '../../harness/report/benchmark.ts'
import type { Figures } from './figures.ts'

export const SICKNESSES = {
  'slow-disk': 'Its disk takes 300 ms',
  'stalling-disk': 'Its disk stalls 3 s of every 5',
  'repeated-pauses': 'It pauses half of the time',
  'slow-node-link': 'Its link adds 300 ms',
  'flapping-link': 'Its link flaps every 4 s',
}
export const OUTAGES = { 'vanished-node': 'It vanishes', 'cut-partly': 'It cannot reach one peer' }
/** The conditions that must not demote any node. */
export const HARMLESS = {
  'full-load': 'Full load',
  'hot-partition': 'A hot partition',
  'one-pause': 'One pause of 4 s',
  'rolling-restart': 'A rolling restart',
  'distant-node': 'A node 70 ms away',
}
export const CONDITIONS = { ...SICKNESSES, ...OUTAGES, ...HARMLESS }
export const VICTIMS = { other: 'broker', controller: 'controller', leader: 'only leader' }
const CLIENT_TITLES = {
  bulk: 'Bulk producer',
  millrace: 'Millrace client',
  'end-to-end': 'End to end',
  java: 'Java',
  librdkafka: 'librdkafka',
}

export interface Combination {
  readonly fault: keyof typeof CONDITIONS
  readonly victim: keyof typeof VICTIMS
  /** The share of the cluster's full rate that a bulk producer uses. */
  readonly loadShare?: number
}

export interface Result extends Combination {
  readonly seconds: number
  /** Each demotion, with its time since the fault began. */
  readonly demoted: readonly { readonly node: number; readonly cause: string; readonly afterMs: number }[]
  readonly clients: Readonly<Record<string, Figures>>
  /** The bulk producer's records per second, and the time that the victim took to catch up at that rate, if it did. */
  readonly bulk: { readonly rate: number; readonly catchUpMs: number | null } | null
}

/** Records a row of the manual's table. The times are those of Millrace's producer. */
export function recordResult(add: Recorder, { fault, victim, clients, demoted, seconds, bulk }: Result): void {
  const row = fault in HARMLESS ? CONDITIONS[fault] : `${CONDITIONS[fault]} (${VICTIMS[victim]})`
  if (bulk !== null) add(row, 'Records/s', bulk.rate)
  for (const [name, title] of Object.entries(CLIENT_TITLES))
    if (name in clients) add(row, title, clients[name]?.timelyPercent ?? NaN, '%')
  const { healMs = NaN, pauseMs = NaN } = clients['millrace'] ?? {}
  add(row, 'Time to heal', healMs === null ? seconds : healMs / 1_000, 's')
  add(row, 'Longest pause', pauseMs / 1_000, 's')
  add(
    row,
    'Lost',
    Object.values(clients).reduce((sum, { lost }) => sum + lost, 0),
  )
  if (bulk !== null) add(row, 'Time to catch up', (bulk.catchUpMs ?? NaN) / 1_000, 's')
  add(row, 'Nodes demoted', new Set(demoted.map(({ node }) => node)).size)
}
