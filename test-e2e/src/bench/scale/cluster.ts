import { writeSync } from 'node:fs'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { LIMITS, type Uuid } from '@millrace/base'
import { Reader } from '@millrace/codec'
import type { FollowedImage, ImageChanges } from '@millrace/metadata'
import { ControllerNode } from './controller-node.ts'
import { bytes, figure } from './figures.ts'
import { IsrExpansions } from './isr-expansions.ts'
import { type Link, Network } from './network.ts'
import type { Product } from './product.ts'
import { type CommittedEntry, SharedImage, sum } from './shared-image.ts'
import { longestOf, Simulation } from './simulation.ts'
import { StubBroker } from './stub-broker.ts'
import { topicEntries } from './topics.ts'

export interface Size {
  readonly partitions: number
  readonly brokers: number
}

export interface ClusterOptions extends Size {
  readonly topicPartitions: number
  readonly controllers: number
  readonly link: Link
  readonly properties?: Readonly<Record<string, string>>
  /** Whether CPU time advances virtual time. If false, all counts are deterministic. */
  readonly chargesCpu: boolean
}

/** What has happened in the metadata log since the last `resetCounts`. */
export class LogCounts {
  entries = 0
  records = 0
  bytes = 0
  changedPartitions = 0
  /** The Raft terms of the entries. More than one means a failover. */
  readonly terms = new Set<number>()
  /** The number of brokers that were fenced although they were running and reachable. */
  fencedAlive = 0
  /** The longest time from the proposal of an entry until a serving broker had applied it. */
  lastReaderUs = 0
  /**
   * The durations of full garbage collections. The simulated nodes share one heap, so each pause was split among them.
   */
  readonly collectionsUs: number[] = []
  /** When a controller first reported fencing a broker. */
  detectedUs: number | null = null
}

/** Thrown when a wait times out. */
export class NotReached extends Error {}

const FIRST_CONTROLLER = 10_001
const CHECK_US = 1000
const WAIT_US = 1_800_000_000
const PROGRESS_MS = 30_000

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

/** Returns the bytes of heap and buffers that this process uses. */
export function liveBytes(): number {
  // Collect twice, because buffers are freed only after the collection that finds them.
  collectGarbage()
  collectGarbage()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

/** Production controllers and stub brokers, with all topics created and all replicas in sync. */
export class Cluster {
  readonly simulation = new Simulation()
  readonly network: Network
  readonly controllers: readonly ControllerNode[]
  readonly brokers: readonly StubBroker[]
  readonly shared: SharedImage
  counts = new LogCounts()
  /** The CPU time from the controller's election until it became active. */
  takeoverUs = 0
  /** Called once in each virtual millisecond. */
  watch: () => void = () => {}
  readonly #product: Product
  readonly #expansions: IsrExpansions
  readonly #proposedUs = new Map<number, number>()
  /** The incarnations of the unfenced brokers. */
  readonly #unfenced = new Map<number, Uuid>()
  #committed: CommittedEntry[] = []
  #committedIndex = 0
  #lastEntryUs = 0
  #isSeeding = true
  #progressMs = performance.now()

  constructor(product: Product, options: ClusterOptions) {
    this.#product = product
    const network = (this.network = new Network(this.simulation, options.link))
    const shared = (this.shared = new SharedImage(product))
    const expansions = (this.#expansions = new IsrExpansions(shared.image))
    const controllers = Array.from({ length: options.controllers }, (_, at) => FIRST_CONTROLLER + at).map((id) => ({
      id,
      address: { host: `controller-${id}`, port: 9093 },
    }))
    const parts = {
      product,
      network,
      controllers,
      shared,
      expansions,
      properties: new Map(Object.entries({ 'min.insync.replicas': '2', ...options.properties })),
      isSeeding: () => this.#isSeeding,
      proposed: (index: number) => void (this.#isSeeding || this.#proposedUs.set(index, this.nowUs)),
      committed: (entry: CommittedEntry) => this.#entryCommitted(entry),
      applied: (index: number) => {
        const tookUs = this.nowUs - (this.#proposedUs.get(index) ?? Number.POSITIVE_INFINITY)
        this.counts.lastReaderUs = Math.max(this.counts.lastReaderUs, tookUs)
      },
      warned: (event: string) => void (event.includes('fenced') && (this.counts.detectedUs ??= this.nowUs)),
    }
    this.controllers = controllers.map(({ id }) => new ControllerNode(id, parts))
    this.brokers = Array.from({ length: options.brokers }, (_, at) => new StubBroker(at + 1, parts))
    // Charge each controller only its share of a GC pause. The simulation's heap holds one metadata image per
    // controller plus one for the brokers, so collecting it takes longer than in a real controller, which holds a
    // single image.
    this.simulation.collected = (us) => {
      this.counts.collectionsUs.push(us)
      for (const { host } of this.controllers) host.process.pause(us / (controllers.length + 1))
    }
    this.#seed(options)
  }

  get nowUs(): number {
    return this.simulation.nowUs
  }

  /** How many snapshots the brokers have received. */
  get snapshots(): number {
    return sum(this.brokers.map(({ snapshots }) => snapshots))
  }

  get active(): ControllerNode | undefined {
    return this.controllers.find(({ controller }) => controller?.active === true)
  }

  /** The number of partitions that have no leader in the committed metadata, or whose leader is not serving. */
  get leaderless(): number {
    let count = 0
    for (const [id, led] of this.shared.leaderships) if (this.brokers[id - 1]?.isServing !== true) count += led
    return count
  }

  /** Runs the simulation until the condition holds. Throws {@link NotReached} after 30 virtual minutes. */
  until(what: string, isReached: () => boolean): void {
    const deadlineUs = this.nowUs + WAIT_US
    for (;;) {
      this.watch()
      if (isReached()) return
      if (this.nowUs > deadlineUs)
        throw new NotReached(`not within ${WAIT_US / 60e6} minutes: ${what}; ${this.#state()}`)
      if (performance.now() - this.#progressMs > PROGRESS_MS) this.#showProgress(what)
      const checkUs = this.nowUs + CHECK_US
      let isDue = false
      this.simulation.at(checkUs, () => (isDue = true))
      // oxlint-disable-next-line no-unmodified-loop-condition -- an event sets it.
      while (!isDue) {
        this.simulation.step()
        if (this.#committed.length > 0) this.#follow()
      }
    }
  }

  pass(us: number): void {
    const endUs = this.nowUs + us
    this.until('time passes', () => this.nowUs >= endUs)
  }

  /** Whether these brokers are unfenced and all ISR expansions are done. */
  hasRejoined(brokers: readonly StubBroker[]): boolean {
    return (
      brokers.every(
        (broker) => broker.isServing && broker.isConnected && this.#unfenced.get(broker.id) === broker.incarnationId,
      ) &&
      this.brokers.every((broker) => !broker.isReachable || !(broker.isAltering || this.#expansions.has(broker.id)))
    )
  }

  /** Whether every reachable broker has rejoined and has all metadata. */
  get isInSync(): boolean {
    const reachable = this.brokers.filter(({ isReachable }) => isReachable)
    return reachable.every(({ image }) => image.index >= this.shared.image.index) && this.hasRejoined(reachable)
  }

  /** Waits until the brokers are in sync and the metadata log has been idle for half a second. */
  settle(): void {
    this.until('the cluster is at rest', () => this.nowUs - this.#lastEntryUs > 500_000 && this.isInSync)
  }

  resetCounts(): void {
    this.counts = new LogCounts()
    this.shared.longest = longestOf([])
    this.#proposedUs.clear()
    for (const { usage } of this.network.hosts.values()) usage.reset()
  }

  #showProgress(what: string): void {
    this.#progressMs = performance.now()
    const state = this.#isSeeding ? '' : `; ${this.#state()}`
    // Write synchronously, because the event loop does not run during a simulation.
    writeSync(2, `      at ${(this.nowUs / 1e6).toFixed(1)} s of virtual time, waiting until ${what}${state}\n`)
  }

  #state(): string {
    const { brokers, controllers, counts } = this
    return [
      `${figure(counts.changedPartitions)} changes in ${bytes(counts.bytes)} of log and ${counts.terms.size} terms`,
      `${bytes(sum(controllers.map(({ host }) => host.usage.sentBytes)))} sent`,
      `${brokers.filter(({ epoch }) => epoch !== -1).length} brokers registered`,
      `${brokers.filter(({ isServing }) => isServing).length} serving`,
      `${figure(this.leaderless)} partitions without a leader`,
    ].join(', ')
  }

  /**
   * Creates the initial topics by writing directly to the metadata log while no controller is active. Delivering these
   * entries to the brokers costs no simulated time.
   */
  #seed(options: ClusterOptions): void {
    const { brokers, controllers, shared } = this
    for (const node of [...controllers, ...brokers]) node.start()
    this.until('the brokers are unfenced', () =>
      brokers.every(({ id }) => this.active?.controller?.image.brokers.get(id)?.fenced === false),
    )
    this.pass(500_000)
    const leader = this.active as ControllerNode
    const image = leader.controller?.image as FollowedImage
    leader.pretend('other')
    this.pass(10_000)
    for (const records of topicEntries(brokers, options)) {
      const index = leader.append(this.#product.encodeBatch(records))
      this.until('the topics exist', () => controllers.every((node) => (node.controller?.image.index ?? 0) >= index))
    }
    shared.load(image.index, image.snapshot())
    shared.countLeaders()
    for (const broker of brokers) {
      broker.image.index = image.index
      this.#unfenced.set(broker.id, broker.incarnationId)
    }
    this.#takeOver(leader, options)
  }

  #takeOver(leader: ControllerNode, { chargesCpu }: ClusterOptions): void {
    this.simulation.isCharging = chargesCpu
    this.#isSeeding = false
    this.resetCounts()
    leader.pretend('leader')
    this.until('the controller is active', () => this.active !== undefined)
    this.takeoverUs = leader.host.usage.cpuUs
    // The controllers took no snapshot while the log was being filled. Write one more entry to trigger that snapshot
    // now, rather than during a measurement.
    this.simulation.isCharging = false
    this.settle()
    this.brokers[0]?.stamp()
    this.pass(1_000_000)
    // Stagger the heartbeats, as they would be with real brokers.
    for (const broker of this.brokers) {
      broker.beat()
      this.pass(2_000_000 / this.brokers.length)
    }
    this.settle()
    this.simulation.isCharging = chargesCpu
  }

  #entryCommitted(entry: CommittedEntry): void {
    if (entry.index <= this.#committedIndex) return
    this.#committedIndex = entry.index
    if (!this.#isSeeding) this.#committed.push(entry)
  }

  /** Applies newly committed entries to the shared image, batched as the controller would send them. */
  #follow(): void {
    this.#lastEntryUs = this.nowUs
    while (this.#committed.length > 0) {
      let bytes = 0
      const beyond = this.#committed.findIndex(({ payload }) => (bytes += payload.length) > LIMITS.metadataFrameBytes)
      const entries = this.#committed.splice(0, beyond === -1 ? this.#committed.length : Math.max(1, beyond))
      for (const changes of this.shared.apply(entries)) this.#changed(changes)
      for (const { term, payload } of entries) {
        this.counts.terms.add(term)
        this.counts.entries++
        this.counts.records += countRecords(payload)
        this.counts.bytes += payload.length
      }
    }
  }

  #changed({ partitions, brokers }: ImageChanges): void {
    const { image } = this.shared
    this.counts.changedPartitions += partitions.length
    this.#expansions.checkAgain(partitions)
    for (const id of brokers) {
      const registered = image.brokers.get(id)
      const stub = this.brokers[id - 1]
      if (registered?.fenced !== false) {
        const isAlive = stub?.state === 'running' && stub.isReachable
        if (isAlive && this.#unfenced.get(id) === stub.incarnationId) this.counts.fencedAlive++
        this.#unfenced.delete(id)
      } else if (this.#unfenced.get(id) !== registered.incarnationId) {
        this.#unfenced.set(id, registered.incarnationId)
        for (const partition of image.partitionsOf(id)) this.#expansions.check(partition)
      }
    }
  }
}

/** Reads a metadata batch's record count, which follows its format byte. */
function countRecords(batch: Uint8Array): number {
  const reader = new Reader(batch)
  reader.uint8()
  return reader.uvarint()
}
