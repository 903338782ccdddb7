import { mkdirSync } from 'node:fs'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { sum } from '../../harness/report/statistics.ts'
import type { Scenario } from '../../harness/trial/scenario.ts'
import { custom } from '../../harness/trial/schedules.ts'
import type { Row } from '../../harness/trial/stage.ts'
import { Churn } from './churn.ts'
import { leftovers, onNodes } from './leftovers.ts'
import { SoakCluster, type Usage } from './soak-cluster.ts'
import { computeTrend } from './trend.ts'

const SAMPLE_MS = 15_000
const KIB = 1024

/**
 * The measured quantities. `noise` is how much a quantity can grow without indicating a leak. For example, a single
 * pooled buffer already takes 1 MiB.
 */
const MEASURES = {
  heap: { title: 'heap, KiB', unit: KIB, noise: 1024 * KIB },
  external: { title: 'external memory, KiB', unit: KIB, noise: 3072 * KIB },
  descriptors: { title: 'file descriptors', unit: 1, noise: 20 },
  disk: { title: 'disk, KiB', unit: KIB, noise: 1024 * KIB },
} as const satisfies Record<keyof Usage, object>

interface Sample {
  readonly minute: number
  readonly nodes: readonly Usage[]
}

export interface SoakOptions {
  readonly nodes: number
  /** The CPU budget for the nodes and this process together. */
  readonly maxCores: number
  /** The churn ends when it has lasted this long, and each kind has had `cycles` cycles. */
  readonly minutes: number
  readonly cycles?: number
  readonly expiryMs?: number
  /** The directory for heap snapshots of node 1. */
  readonly snapshots?: string | undefined
}

export function soak({ nodes, maxCores, minutes, cycles = 1, expiryMs = 300_000, snapshots }: SoakOptions): Scenario {
  return async (stage) => {
    const cluster = await SoakCluster.start(stage, nodes)
    const churn = new Churn(cluster, maxCores)
    const [startMs, startCpuMs] = [performance.now(), cluster.cpuMs()]
    const minute = (): number => (performance.now() - startMs) / 60_000
    const samples: Sample[] = []
    let cores = 0

    async function snapshot(name: string): Promise<void> {
      if (snapshots === undefined) return
      mkdirSync(snapshots, { recursive: true })
      await cluster.usage(cluster.nodeAt(0), { snapshot: resolve(snapshots, `${name}.heapsnapshot`) })
    }

    /** Samples the nodes after the warm-up, which is the first third of the run. */
    async function watch(signal: AbortSignal): Promise<void> {
      await sleep(minutes * 20_000, null, { signal }).then(() => snapshot('warm'))
      for (; minute() < minutes; await sleep(SAMPLE_MS, null, { signal }))
        samples.push({ minute: minute(), nodes: await Promise.all(cluster.nodes.map((node) => cluster.usage(node))) })
      await snapshot('end')
    }

    const schedule = custom('things come and go', async (signal) => {
      // These are the connections of the runner.
      const { connections = [] } = onNodes(cluster)
      const churning = churn.run((tally) => signal.aborted || (minute() >= minutes && tally.cycles >= cycles))
      await Promise.all([watch(signal), stage.attempt('cycle-failed', churning)])
      cores = (cluster.cpuMs() - startCpuMs) / (performance.now() - startMs)
      stage.say('waiting for everything to expire')
      stage.report(await leftovers(cluster, expiryMs, connections))
      await snapshot('expired')
      return Object.values(churn.tallies).every((tally) => tally.cycles > 0)
    })

    return {
      // The steady topic counts as the first operation.
      progress: () => 1 + sum(Object.values(churn.tallies).map((tally) => tally.cycles)),
      schedule: [schedule],
      async check() {
        const trends = cluster.nodes.flatMap((_, at) => trendsOf(samples, at))
        stage.table(
          'came and went',
          Object.entries(churn.tallies).map(([kind, tally]) => ({ kind, ...tally })),
        )
        stage.table('after the warm-up', trends)
        stage.report({
          grows: trends.filter(({ verdict }) => verdict === 'grows').map((row) => Object.values(row).join(' ')),
        })
        return { minutes, cores: cores.toFixed(2) }
      },
    }
  }
}

function trendsOf(samples: readonly Sample[], at: number): Row[] {
  return Object.entries(MEASURES).map(([name, { title, unit, noise }]) => {
    const points = samples.map(({ minute, nodes }) => [minute, (nodes[at]?.[name as keyof Usage] ?? 0) / unit] as const)
    const { first, last, perMinute, verdict } = computeTrend(points, noise / unit)
    const floors = { 'first floor': Math.round(first), 'last floor': Math.round(last) }
    return { measure: title, node: at + 1, ...floors, 'slope per minute': perMinute.toFixed(1), verdict }
  })
}
