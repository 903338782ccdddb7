// Compares the results of an application with those of the model.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Admin } from '@millrace/client'
import { differences } from '../../model/cases.ts'
import type { Fleet } from './fleet.ts'
import { GLOBAL, isFinal, modelOf, type Result, type Step, topicsOf } from './steps.ts'
import { KEYS, type Traffic } from './traffic.ts'

const POLL_INTERVAL_MS = 40

export interface VerdictOptions {
  readonly admin: Admin
  readonly fleet: Fleet
  readonly traffic: Traffic
  readonly steps: readonly Step[]
  /** Whether all windows have been closed. */
  readonly isComplete: boolean
  /** How long wrong results may stay the same. It is counted in polls, so a busy machine gets more time. */
  readonly patienceMs: number
}

/** Waits until the application has processed its input and has the model's results. Returns what stays different. */
export async function awaitResults(options: VerdictOptions): Promise<string[]> {
  let last: string[] = []
  let compared = { count: -1, wrong: last }
  for (let waitedMs = 0; waitedMs < options.patienceMs; waitedMs += POLL_INTERVAL_MS) {
    const { error, results } = options.fleet
    if (error !== null) return [`a worker stops: ${error}`]
    if (results.length !== compared.count) compared = { count: results.length, wrong: compareResults(options) }
    const { wrong } = compared
    const faults = wrong.length > 0 ? wrong : [...(await findUnread(options)), ...(await compareGlobal(options))]
    if (faults.length === 0) return []
    if (faults.join() !== last.join()) waitedMs = 0
    last = faults
    await sleep(POLL_INTERVAL_MS)
  }
  return last
}

export function compareResults({ fleet, traffic, steps, isComplete }: VerdictOptions): string[] {
  const checked = steps.filter((step) => isComplete || !isFinal(step))
  return checked.flatMap((step) => {
    const own = fleet.results.filter((result) => result.step === step.name && KEYS.includes(result.key))
    return explain(differences(linesOf(step, modelOf(step, traffic.history)), linesOf(step, own)))
  })
}

function linesOf({ name }: Step, results: readonly Result[]): string[] {
  const latest = new Map(
    results.map((result, at) => [result.entry === undefined ? at : `${result.key} ${result.entry}`, result]),
  )
  return [...latest.values()].flatMap(({ key, entry, value }) =>
    value === null
      ? []
      : `${name}: key ${key}${entry ? ` at ${new Date(entry).toISOString().slice(11, 16)}` : ''} has ${value}`,
  )
}

/** Sorts the differences so that a key's missing and extra results are next to each other. */
function explain(found: readonly string[]): string[] {
  const subject = (line: string): string => line.slice(line.indexOf(' '), line.indexOf(' has '))
  return found.toSorted((a, b) => subject(a).localeCompare(subject(b), 'en', { numeric: true }))
}

async function findUnread({ admin, fleet, traffic }: VerdictOptions): Promise<string[]> {
  const commits = await admin.groups.offsets(fleet.name)
  const offsets = new Map(commits.map(({ topic, partition, offset }) => [`${topic}/${partition}`, offset]))
  return [...traffic.ends]
    .filter(([partition, end]) => !partition.includes(GLOBAL) && (offsets.get(partition) ?? 0) < end)
    .map(([partition, end]) => `${partition} is read up to ${offsets.get(partition) ?? 0} of ${end}`)
}

async function compareGlobal({ fleet, traffic, steps }: VerdictOptions): Promise<string[]> {
  if (!steps.flatMap(topicsOf).includes(GLOBAL)) return []
  const rows = Array.from(traffic.history[GLOBAL], ([key, { seq }]) => `${GLOBAL}: key ${key} has ${seq}`)
  return explain(
    differences(
      fleet.processes.flatMap(() => rows),
      await fleet.globalRows(),
    ),
  )
}
