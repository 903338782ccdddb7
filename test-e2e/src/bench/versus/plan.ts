// Which system runs which load, and how long that takes.
import { isByteBound, type Load } from './loads.ts'
import { type Column, COLUMNS, type Deployment, type Flush, type SystemName } from './systems.ts'
import { sum } from './usage.ts'

export interface Plan {
  readonly nodes: number
  readonly deployment: Deployment
  readonly systems: readonly SystemName[]
  readonly columns: readonly Column[]
  readonly loads: readonly Load[]
  /** The length of a measurement window. */
  readonly seconds: number
  readonly rounds: number
  /** The length of a measurement window for loads that write at full speed. */
  readonly longSeconds: number
  readonly longRounds: number
  /** Whether each load gets a window that counts system calls and allocations. */
  readonly hasCounts: boolean
  /** The maximum number of rounds for secondary variants, for which `isFirst` is false. */
  readonly sideRounds: number
  /** How many times a leader is killed in each system. */
  readonly failovers: number
  readonly backlogRecords: number
  /** The directory for CPU profiles; undefined for none. */
  readonly profiles: string | undefined
}

/** A system combined with one of its two flush modes. */
export interface Variant {
  readonly system: SystemName
  readonly flush: Flush
}

/** The maximum length of a load's first warm-up window, and of the window that counts system calls. */
const SHORT_SECONDS = 2

// Estimated durations in seconds, on two slow cores.
const START_SECONDS: Readonly<Record<SystemName, number>> = { Kafka: 20, before: 4, Millrace: 4 }
const FAILOVER_SECONDS: Readonly<Record<SystemName, number>> = { Kafka: 40, before: 4, Millrace: 4 }
const BETWEEN_WINDOWS_SECONDS = 0.3
const WRITEBACK_SECONDS = 2.5
const RAMP_WINDOWS = 13
const TOPIC_SECONDS = 1
const PARTITION_SECONDS = 0.03
const BACKLOG_RECORDS_PER_SECOND = 25_000

export const shortSeconds = ({ seconds }: Plan): number => Math.min(seconds, SHORT_SECONDS)

export const windowSeconds = (load: Load, plan: Plan): number => (isByteBound(load) ? plan.longSeconds : plan.seconds)

/**
 * Lists the combinations of system and flush mode to measure. Each entry of `columns` pairs a Kafka flush mode with a
 * Millrace flush mode. An older Millrace version, if included, is measured only for the first pair.
 */
export function listVariants({ systems, columns }: Pick<Plan, 'systems' | 'columns'>): readonly Variant[] {
  return systems.flatMap((system) => {
    const own = system === 'Kafka' || system === 'Millrace' ? columns : columns.slice(0, 1)
    const flushes = new Set(own.map((column) => column[system === 'Kafka' ? 'Kafka' : 'Millrace']))
    return Array.from(flushes, (flush) => ({ system, flush }))
  })
}

/**
 * Whether a variant is part of the main comparison, which is the first pair of flush modes in `columns`. System calls
 * and failovers are measured only for such variants.
 */
export function isFirst({ system, flush }: Variant, { columns: [first = COLUMNS[0]] }: Plan): boolean {
  return flush === first[system === 'Kafka' ? 'Kafka' : 'Millrace']
}

/** Whether a variant runs a load. Reads do not depend on the flush mode, so they are measured only once per system. */
export function plays(variant: Variant, load: Load, plan: Plan): boolean {
  return load.step !== 'read-backlog' || isFirst(variant, plan)
}

export function roundsOf(variant: Variant, load: Load, plan: Plan): number {
  const rounds = load.isRamp ? 1 : isByteBound(load) ? plan.longRounds : plan.rounds
  return isFirst(variant, plan) ? rounds : Math.min(rounds, plan.sideRounds)
}

/**
 * Returns a plan for each deployment. The ramp load runs only in the first deployment. Failovers run only in the last,
 * because killing a leader discards a warmed-up JVM.
 */
export function splitByDeployment(plan: Omit<Plan, 'deployment'>, deployments: readonly Deployment[]): readonly Plan[] {
  return deployments.map((deployment, at) => ({
    ...plan,
    deployment,
    loads: plan.loads.filter(({ isRamp }) => !isRamp || at === 0),
    failovers: at === deployments.length - 1 ? plan.failovers : 0,
  }))
}

/** Returns the variant whose cluster this one uses. Kafka's two flush modes share a cluster. */
export function clusterOf({ system, flush }: Variant): Variant {
  return { system, flush: system === 'Kafka' ? 'page cache' : flush }
}

export function failoversOf(variant: Variant, plan: Plan): number {
  return plan.nodes < 3 || !isFirst(variant, plan) ? 0 : plan.failovers
}

/** Estimates a load's duration with the minimum warm-up of one short window per cluster. */
export function loadSeconds(load: Load, plan: Plan): number {
  const entrants = listVariants(plan).filter((variant) => plays(variant, load, plan))
  const clusters = new Set(entrants.map((variant) => JSON.stringify(clusterOf(variant)))).size
  const counted = entrants.filter((variant) => plan.hasCounts && isFirst(variant, plan)).length
  const windows =
    sum(entrants.map((variant) => (load.isRamp ? RAMP_WINDOWS : roundsOf(variant, load, plan)))) +
    (plan.profiles === undefined ? 0 : 1)
  const filling = load.step === 'read-backlog' ? plan.backlogRecords / BACKLOG_RECORDS_PER_SECOND : 0
  // Full-speed loads need extra time for disk writeback and for replacing their full topics.
  const between = BETWEEN_WINDOWS_SECONDS + (isByteBound(load) ? WRITEBACK_SECONDS : 0)
  return sum([
    clusters * (TOPIC_SECONDS + load.partitions * PARTITION_SECONDS + filling),
    (clusters + counted) * (shortSeconds(plan) + between),
    windows * (windowSeconds(load, plan) + between),
  ])
}

export function failoverSeconds(plan: Plan): number {
  return sum(listVariants(plan).map((variant) => failoversOf(variant, plan) * FAILOVER_SECONDS[variant.system]))
}

/** Estimates a run's duration with the minimum warm-up. */
export function minSeconds(plan: Plan): number {
  const starts = listVariants(plan).filter((variant) => variant.system !== 'Kafka' || isFirst(variant, plan))
  return sum([
    ...starts.map(({ system }) => START_SECONDS[system]),
    ...plan.loads.map((load) => loadSeconds(load, plan)),
    failoverSeconds(plan),
  ])
}
