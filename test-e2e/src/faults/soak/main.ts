// Keeps creating and removing topics, groups, producers and connections on three real nodes, and checks whether their
// memory, descriptors or files grow.
// Takes 32 minutes and half a core. Needs Linux.
import { mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { hasProc } from '../../harness/cluster/proc.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { markdownTable } from '../../harness/report/markdown-table.ts'
import { Churn } from './churn.ts'
import { leftovers } from './leftovers.ts'
import { SoakCluster, type Usage } from './soak-cluster.ts'
import { type Trend, computeTrend } from './trend.ts'

const USAGE = `npm run e2e -- soak [--minutes 30] [--snapshots DIR] [--json]

Things come and go under new names on three nodes with short retention and small caches. Prints for each node how heap, external memory, file descriptors
and disk use change after the warm-up, which is the first third of the run. Fails if one of them grows, or if something is left in the end.

  --minutes N          how long things come and go; a verdict needs at least 5
  --snapshots DIR      writes heap snapshots of node 1 there, after the warm-up and in the end`

const MAX_CORES = 0.5
const SAMPLE_MS = 15_000
const EXPIRY_MS = 300_000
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

interface Row extends Trend {
  readonly node: number
  readonly measure: keyof Usage
}

const options = program(USAGE, { minutes: '30', snapshots: null, json: false })
const minutes = options.whole('minutes', 1)
const warmUpMinutes = minutes / 3
const measures = Object.keys(MEASURES) as (keyof Usage)[]
const shown = (measure: keyof Usage, value: number, digits = 0): string =>
  (value / MEASURES[measure].unit).toFixed(digits)

async function main(): Promise<boolean> {
  if (!hasProc) throw new Error('the soak reads /proc, so it needs Linux')
  await using cluster = await SoakCluster.start()
  cleanAtSignal(() => cluster[Symbol.asyncDispose]())
  const [startMs, startCpuMs] = [performance.now(), cluster.cpuMs()]
  const minute = (): number => (performance.now() - startMs) / 60_000
  const churn = new Churn(cluster, MAX_CORES)
  const [samples] = await Promise.all([watch(cluster, churn, minute), churn.run(() => minute() >= minutes)])
  const cores = (cluster.cpuMs() - startCpuMs) / (performance.now() - startMs)
  options.say('waiting for everything to expire')
  const left = await leftovers(cluster, EXPIRY_MS)
  await snapshot(cluster, 'expired')
  const rows = computeTrends(samples.filter((sample) => sample.minute >= warmUpMinutes))
  const isGood = rows.every(({ verdict }) => verdict !== 'grows') && Object.keys(left).length === 0
  const report = { minutes, cores, things: churn.tallies, trends: rows, left, isGood, samples }
  process.stdout.write(`${options.values.json ? JSON.stringify(report) : textOf(report)}\n`)
  return isGood
}

async function watch(cluster: SoakCluster, churn: Churn, minute: () => number): Promise<Sample[]> {
  const samples: Sample[] = []
  while (minute() < minutes) {
    await sleep(SAMPLE_MS)
    const before = samples.at(-1)?.minute ?? 0
    const sample = { minute: minute(), nodes: await Promise.all(cluster.nodes.map((node) => cluster.usage(node))) }
    samples.push(sample)
    if (Math.floor(sample.minute) > Math.floor(before)) options.say(progressOf(sample, churn))
    if (before < warmUpMinutes && sample.minute >= warmUpMinutes) await snapshot(cluster, 'warm')
  }
  await snapshot(cluster, 'end')
  return samples
}

async function snapshot(cluster: SoakCluster, name: string): Promise<void> {
  const directory = options.values.snapshots
  if (directory === undefined) return
  mkdirSync(directory, { recursive: true })
  await cluster.usage(cluster.nodeAt(0), { snapshot: resolve(join(directory, `${name}.heapsnapshot`)) })
}

function progressOf({ minute, nodes }: Sample, { tallies }: Churn): string {
  const sum = (what: 'cycles' | 'retries'): number =>
    Object.values(tallies).reduce((all, tally) => all + tally[what], 0)
  const usage = measures.map(
    (measure) => `${MEASURES[measure].title}: ${nodes.map((node) => shown(measure, node[measure])).join(' ')}`,
  )
  return [`minute ${Math.floor(minute)}: ${sum('cycles')} things, ${sum('retries')} retries`, ...usage].join('; ')
}

function computeTrends(samples: readonly Sample[]): Row[] {
  return measures.flatMap((measure) =>
    [1, 2, 3].map((node) => {
      const points = samples.map(({ minute, nodes }) => [minute, (nodes[node - 1] as Usage)[measure]] as const)
      return { node, measure, ...computeTrend(points, MEASURES[measure].noise) }
    }),
  )
}

function textOf(report: {
  readonly cores: number
  readonly things: Churn['tallies']
  readonly trends: readonly Row[]
  readonly left: Readonly<Record<string, readonly string[]>>
}): string {
  const things = Object.entries(report.things)
  const trends = report.trends.map(({ node, measure, first, last, perMinute, verdict }) => [
    MEASURES[measure].title,
    String(node),
    shown(measure, first),
    shown(measure, last),
    shown(measure, perMinute, 1),
    verdict,
  ])
  const left = Object.entries(report.left).map(([kind, all]) => `Left over: ${all.length} ${kind}, such as ${all[0]}`)
  return [
    markdownTable(
      ['came and went', 'number', 'retries'],
      things.map(([kind, { cycles, retries }]) => [kind, String(cycles), String(retries)]),
    ),
    ...things.flatMap(([kind, { lastError }]) => (lastError === null ? [] : `The last retry of ${kind}: ${lastError}`)),
    markdownTable(['after the warm-up', 'node', 'first floor', 'last floor', 'slope per minute', 'verdict'], trends),
    left.length === 0 ? 'Nothing is left over.' : left.join('\n'),
    `${minutes} minutes on ${report.cores.toFixed(2)} cores.`,
  ].join('\n\n')
}

await exitWith(main())
