import { setTimeout as sleep } from 'node:timers/promises'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { type Kind, KINDS, type CycleContext, PREFIX } from './cycles.ts'
import type { SoakCluster } from './soak-cluster.ts'

/** The maximum unused CPU budget that can be carried over. */
const MAX_SAVED_MS = 2_000
const PAUSE_MS = 250
const RETRY_MS = 1_000
/** The run fails if a cycle keeps failing for this long. */
const GIVE_UP_MS = 300_000

/** Counts the create-and-delete cycles of one kind of resource. */
export interface Tally {
  cycles: number
  retries: number
  lastError: string
}

/**
 * Creates and deletes all kinds of resources concurrently, each at its own rate. Slows down to stay within a CPU
 * budget.
 */
export class Churn {
  readonly tallies: Readonly<Record<string, Tally>> = Object.fromEntries(
    Object.keys(KINDS).map((kind) => [kind, { cycles: 0, retries: 0, lastError: '' }]),
  )
  private readonly cluster: SoakCluster
  private readonly maxCores: number
  private savedMs = 0
  private last: { readonly atMs: number; readonly cpuMs: number }

  /** `maxCores` is the CPU budget for the nodes and this process together. */
  constructor(cluster: SoakCluster, maxCores: number) {
    this.maxCores = maxCores
    this.cluster = cluster
    this.last = { atMs: performance.now(), cpuMs: cluster.cpuMs() }
  }

  /** Resolves when `isEnough` has returned true for every kind, and the last cycle has ended. */
  async run(isEnough: (tally: Tally) => boolean): Promise<void> {
    const { cluster } = this
    await using operator = cluster.client({ clientId: 'operator' })
    const failures: unknown[] = []
    const runKind = async (kind: string, { perMinute, runCycle }: Kind): Promise<void> => {
      const tally = this.tallies[kind] as Tally
      while (!isEnough(tally) && failures.length === 0) {
        if (!this.hasProcessorTime()) {
          await sleep(PAUSE_MS)
          continue
        }
        const name = `${PREFIX}${kind.replaceAll(' ', '-')}-${tally.cycles}`
        await Promise.all([
          retry(runCycle, { cluster, operator, name, turn: tally.cycles }, tally),
          sleep(60_000 / perMinute),
        ])
        tally.cycles++
      }
    }
    await Promise.all(Object.entries(KINDS).map((kind) => runKind(...kind).catch((error) => failures.push(error))))
    if (failures.length > 0) throw failures[0]
  }

  private hasProcessorTime(): boolean {
    const now = { atMs: performance.now(), cpuMs: this.cluster.cpuMs() }
    const earnedMs = (now.atMs - this.last.atMs) * this.maxCores - (now.cpuMs - this.last.cpuMs)
    this.savedMs = Math.min(MAX_SAVED_MS, this.savedMs + earnedMs)
    this.last = now
    return this.savedMs >= 0
  }
}

async function retry(runCycle: Kind['runCycle'], cycle: CycleContext, tally: Tally): Promise<void> {
  const attempt = (): Promise<void> =>
    runCycle(cycle).catch((error: unknown) => {
      tally.retries++
      tally.lastError = String(error)
      throw error
    })
  await waitFor(cycle.name, GIVE_UP_MS, attempt, RETRY_MS)
}
