// Measures the cost of each event as operation counts, which are the same on every machine.
import { Session } from 'node:inspector/promises'
import { AdminLoad } from './admin-load.ts'
import { Cluster, type ClusterOptions } from './cluster.ts'
import { thirdCutOff } from './events.ts'
import { Meter } from './meter.ts'
import type { Product } from './product.ts'
import type { StubBroker } from './stub-broker.ts'

export interface Counts {
  readonly records: number
  readonly logBytes: number
  readonly sentBytes: number
  /**
   * The number of code blocks executed in the metadata package, summed over all nodes. Any loop over all partitions
   * shows up in this count.
   */
  readonly steps: number
}

const SCENES = {
  newTopics(cluster: Cluster): void {
    const load = new AdminLoad(cluster, 5)
    cluster.until('all topics are created', () => load.isDone)
    if (load.errors.length > 0) throw new Error(`requests for topics failed: ${load.errors.join(', ')}`)
  },
  controllerKilled: ({ active }: Cluster) => active?.kill(),
  controllerReturns(cluster: Cluster): void {
    const node = cluster.controllers.find(({ controller }) => controller === null)
    node?.start()
    cluster.until('it has the metadata', () => (node?.controller?.image.index ?? 0) >= cluster.shared.image.index)
  },
  brokerKilled: ({ brokers }: Cluster) => brokers[0]?.kill(),
  brokerReturns: ({ brokers }: Cluster) => brokers[0]?.start(),
  brokerStopped(cluster: Cluster): void {
    const broker = cluster.brokers[1] as StubBroker
    broker.stop()
    cluster.until('the broker has stopped', () => broker.state === 'stopped')
  },
  coldStart({ controllers, brokers }: Cluster): void {
    for (const node of [...controllers, ...brokers]) node.kill()
    for (const node of [...controllers, ...brokers]) node.start()
  },
  thirdCutOff,
}
export type SceneCounts = Readonly<Record<keyof typeof SCENES, Counts>>

/**
 * Starts counting executed code blocks. Each call of the returned function reports the count since the previous call.
 * V8 counts only code that is loaded after counting has started.
 */
export async function countSteps(): Promise<() => Promise<number>> {
  const session = new Session()
  session.connect()
  await session.post('Profiler.enable')
  await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true })
  return async () => {
    const { result } = await session.post('Profiler.takePreciseCoverage')
    const functions = result.flatMap((script) => (script.url.includes('/metadata/src/') ? script.functions : []))
    return functions.flatMap(({ ranges }) => ranges).reduce((total, { count }) => total + count, 0)
  }
}

export async function countScenes(
  product: Product,
  options: ClusterOptions,
  takeSteps: () => Promise<number>,
): Promise<SceneCounts> {
  let cluster = new Cluster(product, options)
  const counts: Record<string, Counts> = {}
  for (const [name, run] of Object.entries(SCENES)) {
    // After a cold start, the leaders are on whichever brokers came first, which would decide this scene's work.
    if (run === thirdCutOff) cluster = new Cluster(product, options)
    await takeSteps()
    const meter = new Meter(cluster)
    run(cluster)
    cluster.pass(100_000)
    cluster.settle()
    const { records, logBytes, sentBytes } = meter.costs()
    counts[name] = { records, logBytes, sentBytes, steps: await takeSteps() }
  }
  return counts as SceneCounts
}
