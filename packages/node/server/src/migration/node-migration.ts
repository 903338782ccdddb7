import type { Timer, World } from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'
import type { Client } from '@millrace/client'
import type { CopyOrigin, CopyStatus, Follower, Mirror, NodeCopies } from '@millrace/migration'
import { copyBytesPerSecond, layered, mirrorSource } from '@millrace/settings'
import type { NodeCluster } from '../cluster/node-cluster.ts'
import type { HealthReason } from '../http/health.ts'
import { mirrorModule } from '../inside.ts'
import { ClientActivity } from './client-activity.ts'
import { LedPartitions } from './led-partitions.ts'

export interface NodeMigrationParts {
  readonly world: World
  readonly broker: BrokerContext
  /** What was read from the logs of this broker since its start. */
  readonly fetchedBytes: () => number
  readonly openCluster: () => Promise<NodeCluster>
  /** Opens a client of the cluster from which topics are copied. Null if the node does not know one. */
  readonly openSource: (() => Promise<Client>) | null
  /** Changes when `openSource` would use other settings. Null if they are fixed. */
  readonly sourceVersion: (() => Promise<string>) | null
}

const CHECK_INTERVAL_US = 1_000_000
/** A copy that is so far behind and fails is a warning of the node. */
const STILL_MS = 60_000
const WITHOUT_SOURCE =
  'This node leads copies of topics of another cluster, but has no migration.source.config, so they are stalled. Set it and restart the node.'

/** What is replaced when the settings for the source change. */
interface Link {
  readonly source: Client
  readonly version: string | undefined
  readonly mirror: Mirror
}

interface Running {
  link: Link
  readonly connect: () => Promise<Link>
  readonly target: Client
  readonly follower: Follower
  readonly clients: ClientActivity
}

/** Mirrors topics of another cluster while any mirror topic is active. */
export class NodeMigration {
  private readonly parts: NodeMigrationParts
  private readonly led: LedPartitions
  private running: Running | null = null
  private problem: string | null = null
  private isStopped = false
  private looking: Promise<void> = Promise.resolve()
  private timer: Timer | null = null
  private bytesPerSecond = Number.POSITIVE_INFINITY

  constructor(parts: NodeMigrationParts) {
    this.parts = parts
    this.led = new LedPartitions(parts.broker)
  }

  start(): void {
    if (this.parts.openSource !== null) this.look()
  }

  view(): NodeCopies {
    const { running, problem } = this
    const copies = running?.link.mirror.status() ?? []
    return { node: this.parts.broker.config.nodeId, problem: problem ?? running?.follower.problem ?? this.idle, copies }
  }

  get problems(): readonly HealthReason[] {
    const { problem, copies } = this.view()
    const messages = [problem, aboutCopies(copies)].filter((message) => message !== null)
    return messages.map((message) => ({ reason: 'migration', message }))
  }

  async stop(): Promise<void> {
    this.isStopped = true
    this.timer?.cancel()
    await this.looking
    await this.end()
  }

  /** Nodes without a source check only on request. */
  private get idle(): string | null {
    const isNeeded = this.parts.openSource === null && this.hasCopies && [...this.led.all()].length > 0
    return isNeeded ? WITHOUT_SOURCE : null
  }

  private get hasCopies(): boolean {
    return this.copies.size > 0
  }

  /** What each copy copies, by its name here. */
  private get copies(): ReadonlyMap<string, CopyOrigin> {
    const copies = new Map<string, CopyOrigin>()
    for (const [name, settings] of this.parts.broker.image.configured('topic')) {
      const source = settings.has('mirror.source') ? mirrorSource(settings) : null
      if (source !== null) copies.set(name, { ...source, clusterId: settings.get('mirror.source.cluster.id') || null })
    }
    return copies
  }

  private look(): void {
    const { log, timers } = this.parts.world
    this.looking = this.follow().then(
      () => void (this.problem = null),
      (error: Error) => {
        const problem = `This node cannot copy topics: ${error.message}`
        if (problem !== this.problem) log.error({ error }, 'cannot copy topics from the source cluster; retrying')
        this.problem = problem
      },
    )
    void this.looking.then(
      () => (this.timer = this.isStopped ? null : timers.after(CHECK_INTERVAL_US, () => this.look())),
    )
  }

  private async follow(): Promise<void> {
    if (!this.hasCopies) return this.end()
    const { image, config } = this.parts.broker
    const changed = [String(config.nodeId), ''].map((name) => image.configs({ kind: 'broker', name }))
    this.bytesPerSecond = copyBytesPerSecond(layered(...changed, config.properties))
    this.running ??= await this.begin()
    this.running.clients.look()
    if (isFailing(this.running)) await this.reconnect(this.running)
  }

  /** The follower stays, because it remembers which ACLs the source had. */
  private async reconnect(running: Running): Promise<void> {
    const former = running.link
    if ((await this.parts.sourceVersion?.()) === former.version) return
    running.link = await running.connect()
    former.mirror.stop()
    this.parts.world.log.info({}, 'migration.source.config has changed; reconnecting to the source cluster')
    await former.source.close({ timeoutMs: 0 })
  }

  private async begin(): Promise<Running> {
    const { world, broker, fetchedBytes, openCluster, openSource, sourceVersion } = this.parts
    const [{ Mirror, Follower }, cluster] = await Promise.all([mirrorModule.get(), openCluster()])
    const { clock } = cluster
    const bytesPerSecond = (): number => this.bytesPerSecond
    const clients = new ClientActivity(broker, () => fetchedBytes() - this.led.reads.bytes)
    // An operator who sets a limit has decided what the copies may take.
    const isThrottled = (): boolean => clients.isActive && !Number.isFinite(this.bytesPerSecond)
    const partitions = (): ReturnType<LedPartitions['all']> => this.led.all()
    const connect = async (): Promise<Link> => {
      const version = await sourceVersion?.()
      const source = await (openSource as () => Promise<Client>)()
      const mirror = new Mirror({ source, clock, log: world.log, partitions, bytesPerSecond, isThrottled })
      return { source, version, mirror }
    }
    const link = await connect()
    const target = cluster.client({ clientId: 'migration' })
    const follower = new Follower({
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

  /** The leader of the first partition that has one does what only one node should do. */
  private get follows(): boolean {
    const { image, config } = this.parts.broker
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

/** A stopped copy is no failure that other settings could end. */
function isFailing({ link, follower }: Running): boolean {
  return (
    follower.problem !== null || link.mirror.status().some((one) => one.problem !== null && one.state !== 'stopped')
  )
}

/** Names one copy that has stopped, is stalled or lacks records; null if there is none. Transient failures are left to `/migration`. */
export function aboutCopies(copies: readonly CopyStatus[]): string | null {
  const troubles = copies.flatMap(troubleOf).toSorted((one, other) => one.rank - other.rank)
  const [first] = troubles
  if (first === undefined) return null
  return `${first.text}${troubles.length === 1 ? '' : ' /migration shows more such copies.'}`
}

function troubleOf({
  topic,
  partition,
  state,
  behindMs,
  problem,
  warning,
}: CopyStatus): { rank: number; text: string }[] {
  const copy = `The copy of ${topic}-${partition}`
  if (state === 'stopped') return [{ rank: 0, text: `${copy} has stopped: ${problem}.` }]
  if (problem !== null && behindMs >= STILL_MS) return [{ rank: 1, text: `${copy} is stalled: ${problem}.` }]
  return warning === null ? [] : [{ rank: 2, text: `${copy} goes on, but ${warning}.` }]
}
