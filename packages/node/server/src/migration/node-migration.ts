import { type Timer, type World, isInternalTopic } from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'
import type { Client } from '@millrace/client'
import type { CopyOrigin, CopyStatus, MetadataSync, Mirror, NodeCopies } from '@millrace/migration'
import { mirrorBytesPerSecond, mergeLayers, mirrorSource } from '@millrace/settings'
import type { NodeCluster } from '../cluster/node-cluster.ts'
import type { HealthReason } from '../http/health.ts'
import { mirrorModule } from '../lazy-modules.ts'
import { LeaderPartitions } from './leader-partitions.ts'

export interface NodeMigrationDeps {
  readonly world: World
  readonly broker: BrokerContext
  /** Returns the bytes read from this broker's logs since it started. */
  readonly fetchedBytes: () => number
  readonly openCluster: () => Promise<NodeCluster>
  /** Opens a client for the source cluster. Null if no source is configured. */
  readonly openSource: (() => Promise<Client>) | null
  /**
   * Returns a fingerprint of the settings for `openSource`, to detect changes. This field is null if those settings
   * cannot change.
   */
  readonly sourceVersion: (() => Promise<string>) | null
}

const CHECK_INTERVAL_US = 1_000_000
/** A failing mirror causes a health warning once it is this far behind. */
const LAG_WARNING_MS = 60_000
const WITHOUT_SOURCE =
  'This node leads copies of topics of another cluster, but has no migration.source.config, so they are stalled. Set it and restart the node.'

/** The connection to the source cluster. It is replaced when the source's settings change. */
interface Link {
  readonly source: Client
  readonly version: string | undefined
  readonly mirror: Mirror
}

interface Running {
  link: Link
  readonly connect: () => Promise<Link>
  readonly target: Client
  readonly follower: MetadataSync
  readonly clients: ClientActivity
}

/** Mirrors topics of another cluster while any mirror topic is active. */
export class NodeMigration {
  private readonly deps: NodeMigrationDeps
  private readonly led: LeaderPartitions
  private running: Running | null = null
  private problem: string | null = null
  private isStopped = false
  private polling: Promise<void> = Promise.resolve()
  private timer: Timer | null = null
  private bytesPerSecond = Number.POSITIVE_INFINITY

  constructor(deps: NodeMigrationDeps) {
    this.deps = deps
    this.led = new LeaderPartitions(deps.broker)
  }

  start(): void {
    if (this.deps.openSource !== null) this.poll()
  }

  view(): NodeCopies {
    const { running, problem } = this
    const copies = running?.link.mirror.status() ?? []
    return { node: this.deps.broker.config.nodeId, problem: problem ?? running?.follower.problem ?? this.idle, copies }
  }

  get problems(): readonly HealthReason[] {
    const { problem, copies } = this.view()
    const messages = [problem, describeMirrors(copies)].filter((message) => message !== null)
    return messages.map((message) => ({ reason: 'migration', message }))
  }

  async stop(): Promise<void> {
    this.isStopped = true
    this.timer?.cancel()
    await this.polling
    await this.end()
  }

  /**
   * A warning if this node leads mirror topics but has no source cluster configured, or null if there is no such
   * problem. It is computed on demand, because a node without a source runs no periodic check.
   */
  private get idle(): string | null {
    const isNeeded = this.deps.openSource === null && this.hasMirrors && [...this.led.all()].length > 0
    return isNeeded ? WITHOUT_SOURCE : null
  }

  private get hasMirrors(): boolean {
    return this.copies.size > 0
  }

  /** The source of each mirror topic, by its local name. */
  private get copies(): ReadonlyMap<string, CopyOrigin> {
    const copies = new Map<string, CopyOrigin>()
    for (const [name, settings] of this.deps.broker.image.configured('topic')) {
      const source = settings.has('mirror.source') ? mirrorSource(settings) : null
      if (source !== null) copies.set(name, { ...source, clusterId: settings.get('mirror.source.cluster.id') || null })
    }
    return copies
  }

  private poll(): void {
    const { log, timers } = this.deps.world
    this.polling = this.follow().then(
      () => void (this.problem = null),
      (error: Error) => {
        const problem = `This node cannot copy topics: ${error.message}`
        if (problem !== this.problem) log.error({ error }, 'cannot copy topics from the source cluster; retrying')
        this.problem = problem
      },
    )
    void this.polling.then(
      () => (this.timer = this.isStopped ? null : timers.after(CHECK_INTERVAL_US, () => this.poll())),
    )
  }

  private async follow(): Promise<void> {
    if (!this.hasMirrors) return this.end()
    const { image, config } = this.deps.broker
    const changed = [String(config.nodeId), ''].map((name) => image.configs({ kind: 'broker', name }))
    this.bytesPerSecond = mirrorBytesPerSecond(mergeLayers(...changed, config.properties))
    this.running ??= await this.begin()
    this.running.clients.poll()
    if (isFailing(this.running)) await this.reconnect(this.running)
  }

  /**
   * Reconnects to the source cluster if the connection settings have changed. The `MetadataSync` in `running.follower`
   * is kept, because it remembers which ACLs the source had.
   */
  private async reconnect(running: Running): Promise<void> {
    const former = running.link
    if ((await this.deps.sourceVersion?.()) === former.version) return
    running.link = await running.connect()
    former.mirror.stop()
    this.deps.world.log.info({}, 'migration.source.config has changed; reconnecting to the source cluster')
    await former.source.close({ timeoutMs: 0 })
  }

  private async begin(): Promise<Running> {
    const { world, broker, fetchedBytes, openCluster, openSource, sourceVersion } = this.deps
    const [{ Mirror, MetadataSync }, cluster] = await Promise.all([mirrorModule.get(), openCluster()])
    const { clock } = cluster
    const bytesPerSecond = (): number => this.bytesPerSecond
    const clients = new ClientActivity(broker, () => fetchedBytes() - this.led.reads.bytes)
    // Mirroring yields to active clients only if the operator has not set an explicit rate limit.
    const isThrottled = (): boolean => clients.isActive && !Number.isFinite(this.bytesPerSecond)
    const partitions = (): ReturnType<LeaderPartitions['all']> => this.led.all()
    const connect = async (): Promise<Link> => {
      const version = await sourceVersion?.()
      const source = await (openSource as () => Promise<Client>)()
      const mirror = new Mirror({ source, clock, log: world.log, partitions, bytesPerSecond, isThrottled })
      return { source, version, mirror }
    }
    const link = await connect()
    const target = cluster.client({ clientId: 'migration' })
    const follower = new MetadataSync({
      clock,
      log: world.log,
      get source() {
        return running.link.source
      },
      target,
      copies: () => this.copies,
      followsGroups: () => this.follows,
    })
    const running: Running = { link, connect, target, follower, clients }
    return running
  }

  /**
   * Whether this node does the cluster-wide mirroring work, such as copying group offsets. That work goes to the leader
   * of the first online mirror partition, ordered by topic name and partition number.
   */
  private get follows(): boolean {
    const { image, config } = this.deps.broker
    for (const name of [...this.copies.keys()].toSorted())
      for (const { leader } of image.topicByName(name)?.partitions ?? [])
        if (leader !== -1) return leader === config.nodeId
    return false
  }

  private async end(): Promise<void> {
    const { running } = this
    this.running = null
    if (running === null) return
    running.link.mirror.stop()
    running.follower.stop()
    await Promise.all([running.link.source.close({ timeoutMs: 0 }), running.target.close({ timeoutMs: 0 })])
  }
}

/** Whether there is a failure that new source settings could fix. Stopped mirrors do not count. */
function isFailing({ link, follower }: Running): boolean {
  return (
    follower.problem !== null || link.mirror.status().some((copy) => copy.problem !== null && copy.state !== 'stopped')
  )
}

/**
 * Describes one mirror that is stopped, stalled or missing records, or returns null if there is none. Transient
 * failures appear only in `/migration`.
 */
export function describeMirrors(copies: readonly CopyStatus[]): string | null {
  const troubles = copies.flatMap(describeProblem).toSorted((one, other) => one.rank - other.rank)
  const [first] = troubles
  if (first === undefined) return null
  return `${first.text}${troubles.length === 1 ? '' : ' /migration shows more such copies.'}`
}

function describeProblem({
  topic,
  partition,
  state,
  behindMs,
  problem,
  warning,
}: CopyStatus): { rank: number; text: string }[] {
  const copy = `The copy of ${topic}-${partition}`
  if (state === 'stopped') return [{ rank: 0, text: `${copy} has stopped: ${problem}.` }]
  if (problem !== null && behindMs >= LAG_WARNING_MS) return [{ rank: 1, text: `${copy} is stalled: ${problem}.` }]
  return warning === null ? [] : [{ rank: 2, text: `${copy} goes on, but ${warning}.` }]
}

/** Clients count as active until they have been idle for this long. */
const REMEMBERED_US = 10_000_000

/**
 * Detects whether clients are using a broker, either by reading from it or by writing to partitions that it replicates.
 */
class ClientActivity {
  private readonly broker: BrokerContext
  private readonly fetchedBytes: () => number
  private last: { readonly written: number; readonly fetched: number } | null = null
  private untilUs = 0
  /** The result of the last check. The first check has no baseline, and assumes that there are clients. */
  isActive = true

  constructor(broker: BrokerContext, fetchedBytes: () => number) {
    this.broker = broker
    this.fetchedBytes = fetchedBytes
  }

  poll(): void {
    const { broker, last } = this
    let written = 0
    for (const { topic, copied } of broker.replicas.all())
      if (copied.source === null && !isInternalTopic(topic)) written += copied.endOffset
    const fetched = this.fetchedBytes()
    const nowUs = broker.world.clock.monotonicUs()
    if (last !== null && (written > last.written || fetched > last.fetched)) this.untilUs = nowUs + REMEMBERED_US
    this.isActive = last === null || nowUs < this.untilUs
    this.last = { written, fetched }
  }
}
