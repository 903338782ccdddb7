import type { Cluster } from './cluster.ts'
import type { Host } from './network.ts'
import { sum } from './shared-image.ts'
import { longestOf } from './simulation.ts'

export interface Costs {
  /** The longest time from a partition losing its leader until every reachable broker knew the new leader. */
  readonly leaderlessMs: number
  readonly fencedAlive: number
  readonly controllerCallbackMs: number
  /** The longest callback that included no full garbage collection. */
  readonly controllerWorkMs: number
  /** Identifies the controller's slowest callback by the first characters of its source code. */
  readonly controllerCallback: string
  readonly brokerCallbackMs: number
  readonly brokerWorkMs: number
  /** The bytes that all controllers sent to brokers and to each other. */
  readonly sentBytes: number
  readonly entries: number
  readonly records: number
  readonly logBytes: number
  readonly changedPartitions: number
  /** The CPU time of the busiest controller. */
  readonly controllerCpuMs: number
  readonly lastReaderMs: number
  /**
   * The durations of the long GC pauses. All simulated nodes share one heap, so each controller was charged only a
   * fraction of each pause.
   */
  readonly dividedCollectionsMs: readonly number[]
  /**
   * The bottleneck of the recovery: the resource that was busiest after the fault was detected. If no resource was busy
   * for at least a third of that time, the value is 'timeouts and round trips'.
   */
  readonly boundBy: 'controller CPU' | 'controller link' | 'broker CPU' | 'timeouts and round trips'
}

/** Measures a cluster, starting when the meter is created. */
export class Meter {
  readonly startUs: number
  readonly #cluster: Cluster
  readonly #snapshots: number
  #longestOutageUs = 0
  /**
   * The current period with leaderless partitions. `index` is the metadata entry after which every partition had a
   * leader again.
   */
  #outage: { readonly sinceUs: number; index: number | null } | null = null
  #busySinceUs: number
  #before = new Map<Host, { readonly cpuUs: number; readonly sentBytes: number }>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.startUs = this.#busySinceUs = cluster.nowUs
    this.#snapshots = cluster.snapshots
    cluster.resetCounts()
    cluster.watch = () => this.#watch()
  }

  /**
   * Marks the moment when the fault was detected. Only the time from then on is used to determine the bottleneck
   * (`boundBy`).
   */
  detected(): void {
    const { nowUs, network } = this.#cluster
    this.#busySinceUs = nowUs
    this.#before = new Map(
      [...network.hosts.values()].map((host) => [host, { cpuUs: host.usage.cpuUs, sentBytes: host.usage.sentBytes }]),
    )
  }

  /** Waits until every partition has a leader that is known to the fraction `share` of the reachable brokers. */
  untilLed(share = 1): void {
    this.#cluster.until('every partition has a leader', () => this.#outage === null || this.#knowing() >= share)
  }

  msSince(us: number): number {
    return (this.#cluster.nowUs - us) / 1000
  }

  costs(): Costs {
    const { counts, controllers, shared, nowUs } = this.#cluster
    const usages = controllers.map(({ host }) => host.usage)
    const [longest] = usages.toSorted((a, b) => b.longestWorkUs - a.longestWorkUs)
    const hasLoaded = this.#cluster.snapshots > this.#snapshots
    const broker = hasLoaded ? longestOf([shared.longest, shared.loadCost.longest]) : shared.longest
    return {
      leaderlessMs: Math.max(this.#longestOutageUs, nowUs - (this.#outage?.sinceUs ?? nowUs)) / 1000,
      fencedAlive: counts.fencedAlive,
      controllerCallbackMs: Math.max(...usages.map(({ longestUs }) => longestUs)) / 1000,
      controllerWorkMs: (longest?.longestWorkUs ?? 0) / 1000,
      controllerCallback: longest?.longest ?? '',
      brokerCallbackMs: broker.us / 1000,
      brokerWorkMs: broker.workUs / 1000,
      sentBytes: sum(usages.map(({ sentBytes }) => sentBytes)),
      entries: counts.entries,
      records: counts.records,
      logBytes: counts.bytes,
      changedPartitions: counts.changedPartitions,
      controllerCpuMs: Math.max(...usages.map(({ cpuUs }) => cpuUs)) / 1000,
      lastReaderMs: counts.lastReaderUs / 1000,
      dividedCollectionsMs: counts.collectionsUs.map((us) => us / 1000),
      boundBy: this.#boundBy(),
    }
  }

  #boundBy(): Costs['boundBy'] {
    const { controllers, brokers, network, nowUs } = this.#cluster
    const max = (nodes: readonly { readonly host: Host }[], key: 'cpuUs' | 'sentBytes'): number =>
      Math.max(...nodes.map(({ host }) => host.usage[key] - (this.#before.get(host)?.[key] ?? 0)))
    const busyUs: [Costs['boundBy'], number][] = [
      ['controller CPU', max(controllers, 'cpuUs')],
      ['controller link', network.transferUs(max(controllers, 'sentBytes'))],
      ['broker CPU', max(brokers, 'cpuUs')],
      ['timeouts and round trips', (nowUs - this.#busySinceUs) / 3],
    ]
    return busyUs.reduce((busiest, resource) => (resource[1] > busiest[1] ? resource : busiest))[0]
  }

  #watch(): void {
    const { leaderless, nowUs, shared } = this.#cluster
    if (leaderless > 0) this.#outage = { sinceUs: this.#outage?.sinceUs ?? nowUs, index: null }
    if (leaderless > 0 || this.#outage === null) return
    this.#outage.index ??= shared.image.index
    if (this.#knowing() < 1) return
    this.#longestOutageUs = Math.max(this.#longestOutageUs, nowUs - this.#outage.sinceUs)
    this.#outage = null
  }

  #knowing(): number {
    const index = this.#outage?.index ?? Number.POSITIVE_INFINITY
    const reachable = this.#cluster.brokers.filter(({ isReachable }) => isReachable)
    return reachable.filter(({ image }) => image.index >= index).length / reachable.length
  }
}
