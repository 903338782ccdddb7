// The jobs that run in child processes, so that each cluster has its own heap.
import { Cluster, type ClusterOptions, liveBytes, NotReached } from './cluster.ts'
import * as events from './events.ts'
import type { EventOptions, Outcome } from './events.ts'
import { coordinatorFailover } from './groups.ts'
import { type Costs, Meter } from './meter.ts'
import type { Product } from './product.ts'
import { SharedImage } from './shared-image.ts'
import type { StubBroker } from './stub-broker.ts'

export const EVENTS = {
  '1': 'broker failure',
  '2': 'rack failure',
  '3a': 'controller failover',
  '3b': 'controller failover in a rack failure',
  '4': 'rolling restart',
  '5': 'cold start',
  '6': 'topic changes in a rolling restart',
  '7': 'a broker with an image one hour old',
  '8': 'controller pauses 200 ms every 10 s',
  '9': 'coordinator failover',
} as const
export type EventId = keyof typeof EVENTS

/**
 * Each inner list is a sequence of `EVENTS` that run on the same cluster. '2', '3b' and '5' leave the cluster unusable,
 * so each must end its list.
 */
export const SCENES: readonly (readonly EventId[])[] = [['8', '1', '9', '3a', '7', '2'], ['3b'], ['4', '6', '5']]

export interface EventResult extends Outcome {
  readonly event: EventId
  /** Whether all checks passed and no healthy broker was fenced. */
  readonly isMet: boolean
}

/** What the controller's decisions cost, without a network and without other voters. */
export interface DecisionCosts {
  readonly oneFenced: Costs
  readonly thirdFenced: Costs
  readonly takeoverMs: number
  readonly imageBytes: number
  readonly snapshotBytes: number
}

export function runEvents(
  product: Product,
  options: ClusterOptions & EventOptions & { readonly events: readonly EventId[] },
  report: (result: EventResult) => void,
): void {
  const restarts = options.events.includes('4') || options.events.includes('6')
  const properties = {
    'max.partitions': String(2 * options.partitions + 10_000),
    // Shorten the interval so that leaders are rebalanced during the rolling restart, as they would be during a real
    // restart that takes minutes.
    ...(restarts && { 'leader.imbalance.check.interval.seconds': '10' }),
  }
  const cluster = new Cluster(product, { ...options, properties })
  let rolling: ReturnType<typeof events.rollingRestart> | undefined
  let killed: Outcome | undefined
  const runs: Record<EventId, () => Outcome> = {
    '1': () => (killed ??= events.brokerKilled(cluster)),
    '2': () => events.thirdCutOff(cluster),
    '3a': () => events.controllerKilled(cluster),
    '3b': () => events.controllerKilledMeanwhile(cluster),
    '4': () => (rolling ??= events.rollingRestart(cluster, options))[0],
    '5': () => events.coldStart(cluster),
    '6': () => (rolling ??= events.rollingRestart(cluster, options))[1],
    '7': () => events.oldImage(cluster),
    '8': () => events.controllerPauses(cluster),
    '9': () => coordinatorKilled(runs['1'](), options.brokers),
  }
  for (const event of options.events) {
    try {
      cluster.settle()
      const outcome = runs[event]()
      const isMet = outcome.checks.every(({ value, bound }) => value <= bound) && !outcome.costs?.fencedAlive
      report({ event, isMet, ...outcome })
    } catch (error) {
      if (!(error instanceof NotReached)) throw error
      report({ event, isMet: false, checks: [], costs: null, note: error.message })
    }
  }
}

/** Computes the coordinator failover time: the time to announce new leaders plus the time to load the groups. */
function coordinatorKilled({ costs }: Outcome, brokers: number): Outcome {
  const { heardAgainMs, longestCallbackMs, heard } = coordinatorFailover({ groups: 10_000, members: 50_000, brokers })
  return {
    checks: [events.within('its members are heard again', (costs?.leaderlessMs ?? 0) + heardAgainMs, 5000)],
    costs: null,
    note: `it had ${heard} of 50,000 members in 10,000 groups; the next one's longest callback took ${Math.round(longestCallbackMs)} ms`,
  }
}

export function measureDecisions(product: Product, options: ClusterOptions): DecisionCosts {
  const link = { megabits: Number.POSITIVE_INFINITY, latencyUs: 0 }
  const cluster = new Cluster(product, { ...options, controllers: 1, link })
  const { imageBytes, snapshotBytes } = measureImage(product, cluster)
  // Do not restart the failed brokers, because they would need a metadata snapshot. When an older release is measured,
  // a snapshot takes seconds, which is long enough for broker sessions to expire.
  const fence = (failed: readonly StubBroker[], fail: (broker: StubBroker) => void): Costs => {
    const meter = new Meter(cluster)
    // Send a heartbeat from each broker first, so that their sessions expire together.
    for (const broker of failed) broker.beat()
    cluster.pass(1000)
    for (const broker of failed) fail(broker)
    cluster.until('the brokers are fenced', () =>
      failed.every(({ id }) => cluster.shared.image.brokers.get(id)?.fenced),
    )
    return meter.costs()
  }
  const oneFenced = fence(cluster.brokers.slice(0, 1), (broker) => broker.kill())
  cluster.settle()
  const thirdFenced = fence(events.oneRack(cluster), ({ host }) => host.cut())
  return { oneFenced, thirdFenced, takeoverMs: cluster.takeoverUs / 1000, imageBytes, snapshotBytes }
}

function measureImage(product: Product, { shared }: Cluster): Pick<DecisionCosts, 'imageBytes' | 'snapshotBytes'> {
  const snapshot = shared.image.snapshot()
  const beforeBytes = liveBytes()
  const copy = new SharedImage(product)
  copy.load(shared.image.index, snapshot)
  const imageBytes = liveBytes() - beforeBytes
  if (copy.image.topics.size !== shared.image.topics.size) throw new Error('the snapshot lacks topics')
  return { imageBytes, snapshotBytes: snapshot.length }
}
