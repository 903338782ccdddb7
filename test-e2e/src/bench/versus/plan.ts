// Which system runs which load, and how long that takes.
import { isPlainProduce, type Load } from './loads.ts'
import { type Column, COLUMNS, type Flush, type SystemName } from './systems.ts'
import { sum } from './usage.ts'

export interface Plan {
  readonly nodes: number
  readonly systems: readonly SystemName[]
  readonly columns: readonly Column[]
  readonly loads: readonly Load[]
  /** The length of a window. */
  readonly seconds: number
  readonly rounds: number
  /** In how many of the rounds the baseline program and the entrants of the other columns run. */
  readonly sideRounds: number
  /** How often a leader is killed in each system. */
  readonly failovers: number
  readonly backlogRecords: number
  /** The directory for CPU profiles; undefined for none. */
  readonly profiles: string | undefined
}

/** A system in one of its two ways to acknowledge. */
export interface Entrant {
  readonly system: SystemName
  readonly flush: Flush
}

/** The length of the first window of a load and of the one that counts, at most. */
const SHORT_SECONDS = 2

// Seconds on two slow cores.
const START_SECONDS: Readonly<Record<SystemName, number>> = { Kafka: 25, before: 15, Millrace: 4, limit: 5 }
const FAILOVER_SECONDS: Readonly<Record<SystemName, number>> = { Kafka: 25, before: 4, Millrace: 4, limit: 0 }
const BETWEEN_WINDOWS_SECONDS = 0.6
const TOPIC_SECONDS = 1.5
const PARTITION_SECONDS = 0.015
const BACKLOG_RECORDS_PER_SECOND = 25_000

export const shortSeconds = ({ seconds }: Plan): number => Math.min(seconds, SHORT_SECONDS)

/** The version before and the baseline program appear only in the first of the chosen columns. */
export function entrantsOf({ systems, columns }: Pick<Plan, 'systems' | 'columns'>): readonly Entrant[] {
  return systems.flatMap((system) => {
    const own = system === 'Kafka' || system === 'Millrace' ? columns : columns.slice(0, 1)
    const flushes = new Set(own.map((column) => column[system === 'Kafka' ? 'Kafka' : 'Millrace']))
    return Array.from(flushes, (flush) => ({ system, flush }))
  })
}

/** Whether an entrant is the one of its system in the first of the chosen columns. Only these are counted and killed. */
export function isFirst({ system, flush }: Entrant, { columns: [first = COLUMNS[0]] }: Plan): boolean {
  return flush === first[system === 'Kafka' ? 'Kafka' : 'Millrace']
}

/** Reading is the same with and without syncs, so it is measured once. */
export function plays(entrant: Entrant, load: Load, plan: Plan): boolean {
  if (entrant.system === 'limit') return isPlainProduce(load)
  return load.step !== 'read-backlog' || isFirst(entrant, plan)
}

export function roundsOf(entrant: Entrant, plan: Plan): number {
  return isFirst(entrant, plan) && entrant.system !== 'limit' ? plan.rounds : Math.min(plan.rounds, plan.sideRounds)
}

/** Kafka's two ways share a cluster. */
export function clusterOf({ system, flush }: Entrant): Entrant {
  return { system, flush: system === 'Kafka' ? 'page cache' : flush }
}

export function failoversOf(entrant: Entrant, plan: Plan): number {
  return plan.nodes < 3 || entrant.system === 'limit' || !isFirst(entrant, plan) ? 0 : plan.failovers
}

/** The estimated time of a load with the least warm-up, which is one short window for each cluster. */
export function loadSeconds(load: Load, plan: Plan): number {
  const entrants = entrantsOf(plan).filter((entrant) => plays(entrant, load, plan))
  const clusters = new Set(entrants.map((entrant) => JSON.stringify(clusterOf(entrant)))).size
  const counted = entrants.filter((entrant) => isFirst(entrant, plan)).length
  const windows = sum(entrants.map((entrant) => roundsOf(entrant, plan))) + (plan.profiles === undefined ? 0 : 1)
  const filling = load.step === 'read-backlog' ? plan.backlogRecords / BACKLOG_RECORDS_PER_SECOND : 0
  // Loads without a rate fill their topics, which are then replaced.
  const between = BETWEEN_WINDOWS_SECONDS + (load.step === 'send' && load.rate === 0 ? TOPIC_SECONDS / 2 : 0)
  return sum([
    clusters * (TOPIC_SECONDS + load.partitions * PARTITION_SECONDS + filling),
    (clusters + counted) * (shortSeconds(plan) + between),
    windows * (plan.seconds + between),
  ])
}

export function failoverSeconds(plan: Plan): number {
  return sum(entrantsOf(plan).map((entrant) => failoversOf(entrant, plan) * FAILOVER_SECONDS[entrant.system]))
}

/** The estimated time of a run with the least warm-up. */
export function minSeconds(plan: Plan): number {
  const starts = entrantsOf(plan).filter((entrant) => entrant.system !== 'Kafka' || isFirst(entrant, plan))
  return sum([
    ...starts.map(({ system }) => START_SECONDS[system]),
    ...plan.loads.map((load) => loadSeconds(load, plan)),
    failoverSeconds(plan),
  ])
}
