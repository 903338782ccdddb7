import type { Accepted, Done, Lane, PeerStream, Refusal, StateReport, Steps, Uuid, World } from '@millrace/base'
import { type ClusterImage, leaderlessPartitions, originalReplicas } from '@millrace/metadata'
import { firstProducerId } from '@millrace/settings'
import type { Hello } from '@millrace/rpc'
import type { Rebalance } from '@millrace/groups'
import { Backups } from './backup/backups.ts'
import type { Broker } from './broker-role.ts'
import { TrustedClock } from './clock/trusted-clock.ts'
import type { DiskReport } from './controller-link/disk-report.ts'
import type { MembershipEvents } from './controller-link/membership-events.ts'
import { Membership } from './controller-link/membership.ts'
import type { MetadataDelta } from './controller-link/metadata-delta.ts'
import { ProducerIdBlocks, randomProducerId } from './controller-link/producer-id-blocks.ts'
import { Coordinators } from './coordinators/coordinators.ts'
import { BrokerRequests } from './coordinators/runtime/broker-requests.ts'
import { Disks } from './directories/disks.ts'
import { failFastDisk } from './directories/fail-fast-disk.ts'
import { LogDirectories } from './directories/log-directories.ts'
import { DiskMoves } from './disk-moves/disk-moves.ts'
import type { BrokerEnv } from './env.ts'
import { EventLoopLag } from './event-loop-lag.ts'
import { HealthMonitor } from './health/health-monitor.ts'
import { IgnoredSettings } from './ignored-settings.ts'
import type { BrokerInspection } from './inspection.ts'
import { LagService } from './lag/lag-service.ts'
import { CurrentShareOffsets } from './lag/share-offsets.ts'
import { Lifecycle } from './lifecycle.ts'
import { brokerCounters, type BrokerStatus } from './metrics.ts'
import { NodeStreams } from './node-streams/node-streams.ts'
import { PartitionLogger } from './partition-logger.ts'
import { PeriodicTasks } from './periodic-tasks.ts'
import { acceptRelay } from './relay/relay.ts'
import { FullDirectories } from './replicas/full-directories.ts'
import { Handovers } from './replicas/handovers.ts'
import { ProducerBudget } from './producers/producer-budget.ts'
import { ReplicaProducers } from './replicas/replica-producers.ts'
import { ReplicaReads } from './replicas/replica-reads.ts'
import { ReplicaSet } from './replicas/replica-set.ts'
import { ReplicaSlots } from './replicas/replica-slots.ts'
import { ReplicaTicks } from './replicas/replica-ticks.ts'
import type { BrokerReplica, ReplicaDeps } from './replicas/replica.ts'
import { ServedReplicas } from './replicas/served-replicas.ts'
import { ReplicationStreams } from './replication/replication-streams.ts'
import { StateLedgers } from './state-ledgers.ts'
import { type BrokerTiering, createTiering, computeRemoteSizes } from './tiering/broker-tiering.ts'
import { topicMemory } from './topic-memory.ts'
import { Turn } from './turn.ts'
import type { BrokerConfig, BrokerContext } from './types.ts'
import { demotedFollowers, StandbyQueries } from './replicas/demoted-followers.ts'
import { Integrity } from './integrity/integrity.ts'
import { DiskErasure } from './erasure/disk-erasure.ts'
import { ErasureUpdates } from './erasure/erasure-updates.ts'
import { Erasures } from './erasure/erasures.ts'
import { KnownErasures } from './erasure/known-erasures.ts'

/** Builds a broker. It does nothing before `start`. */
export function createBroker(world: World, config: BrokerConfig): Broker {
  return new BrokerNode(world, config)
}

/** Builds the broker's components in dependency order. Circular dependencies are injected afterwards with `connect`. */
class BrokerNode implements Broker, BrokerInspection {
  readonly context: BrokerContext
  readonly lags: LagService
  readonly nodeStreams: NodeStreams
  readonly requests: BrokerRequests
  readonly tiering: BrokerTiering | null
  readonly backups: Backups | null
  readonly standbys: StandbyQueries
  readonly counters = brokerCounters()
  private readonly slots = new ReplicaSlots()
  private readonly turn: Turn
  readonly imageListeners: Broker['imageListeners'] = new Set()
  checkAccess: Broker['checkAccess'] = () => undefined
  private readonly clock: TrustedClock
  private readonly membership: Membership
  readonly health: HealthMonitor
  private readonly disks: Disks
  private readonly fullDirectories: FullDirectories
  private readonly streams: ReplicationStreams
  private readonly coordinators: Coordinators
  private readonly handovers: Handovers
  private readonly replicaSet: ReplicaSet
  private readonly integrity: Integrity
  private readonly erasures: Erasures
  private readonly diskMoves: DiskMoves
  private readonly ignoredSettings: IgnoredSettings
  private readonly lifecycle: Lifecycle

  // oxlint-disable-next-line max-lines-per-function -- the whole dependency graph, without logic.
  constructor(host: World, config: BrokerConfig) {
    const { counters, slots } = this
    const turn = (this.turn = new Turn(host.timers))
    const { schedule, pending, responses } = turn
    const partitionLogger = new PartitionLogger(host.log, schedule)
    const ledgers = new StateLedgers(host)
    const producerBudget = new ProducerBudget(host, ledgers)

    // Build two wrappers around `host`, both with a `TrustedClock`. They differ when a log directory stalls:
    // `logWorld`, used for log I/O, waits for the disk to recover, while `world` fails fast.
    const clock = (this.clock = new TrustedClock(host, config.nodeId))
    const logWorld = Object.create(host, { clock: { value: clock } }) as World
    const logEnv: BrokerEnv = { world: logWorld, config, counters, partitionLogger, schedule }
    const directories = new LogDirectories(logEnv, () => new ReplicaProducers(producerBudget.memory))
    const world = Object.create(logWorld, { disk: { value: failFastDisk(host.disk, directories.list) } }) as World
    const env: BrokerEnv = { world, config, counters, partitionLogger, schedule }

    // The controller and the other brokers.
    const membership = (this.membership = new Membership(env))
    const { image } = membership
    const ticks = new ReplicaTicks(config, clock.monotonicUs())
    const disconnect = (follower: number): void => this.streams.disconnect(follower)
    const health = new HealthMonitor(env, { membership, slots, ticks, directories: directories.list, disconnect })
    this.health = health
    const streams = (this.streams = new ReplicationStreams(env, { membership, slots, health }))
    const requests = (this.requests = new BrokerRequests(world, membership, config.nodeId))
    this.standbys = new StandbyQueries(env, { image, slots, requests })
    this.nodeStreams = new NodeStreams(world, membership)
    this.ignoredSettings = new IgnoredSettings(image, world.log, config.properties)

    // Local and remote storage.
    const heartbeatSoon = (): void => membership.heartbeatSoon()
    const disks = (this.disks = new Disks(env, { directories, clock, heartbeatSoon }))
    const lag = new EventLoopLag(host, counters)
    const erasures = new KnownErasures(image)
    const updates = new ErasureUpdates(membership, config.nodeId)
    const tiering = (this.tiering = createTiering({ world, config, clock, membership, slots, directories, erasures }))
    const backups = (this.backups =
      tiering && new Backups(world, { config, clock, membership, slots, requests, tiering, erasures, updates }))
    const remote = tiering?.reads ?? null
    const released = (topicId: Uuid): void => this.replicaSet.resumeTopic(topicId)
    const diskErasure = new DiskErasure(world, { image, known: erasures, directories, cache: remote, released })
    this.erasures = new Erasures(env, {
      known: erasures,
      disks: diskErasure,
      updates,
      membership,
      requests,
      slots,
      uploads: tiering?.uploads ?? null,
      backups,
    })

    // Groups and transactions.
    const replicas = new ServedReplicas({ config, clock, slots, membership, directories })
    const producerIds = createProducerIds(world, membership, tiering)
    const rebalanced = (rebalance: Rebalance): void => this.lags.rebalanced(rebalance)
    this.coordinators = new Coordinators(env, {
      controller: membership,
      requests,
      replicas,
      producerIds,
      ledgers,
      rebalanced,
    })
    const { groups, transactions, verifier, hanging, shareStates, sharePartitions } = this.coordinators
    const tasks = new PeriodicTasks(env, { clock, directories, hanging, lag, membership, producerBudget, slots, ticks })
    const expediteRetention = (): void => tasks.expediteRetention()
    this.fullDirectories = new FullDirectories({ world, image, directories, slots, expediteRetention, heartbeatSoon })
    this.lags = new LagService({ world, config, membership, slots, groups, shareStates, ledgers })
    ledgers.track('topics', topicMemory(image, slots))

    // The replicas.
    const handovers = (this.handovers = new Handovers(env, slots, disks.acknowledged))
    const integrity = new Integrity(env, { image, slots, directories, requests, remote, backups, erasures })
    this.integrity = integrity
    const replicaDeps: ReplicaDeps = {
      world,
      brokerId: config.nodeId,
      flushMode: config.flushMode,
      counters,
      partitionLogger,
      membership,
      directories,
      fullDirectories: this.fullDirectories,
      streams,
      verifier,
      acknowledged: disks.acknowledged,
      hanging,
      repairs: integrity.repairs,
      erasures,
      diskErasure,
      handovers,
      ticks,
      pending,
      responses,
      reads: new ReplicaReads(env, membership.outOfRangeCheck, remote),
      roleChanged: (replica) => {
        tiering?.uploads.replicaChanged(replica)
        this.coordinators.replicaChanged(replica)
      },
    }
    const replicaSet = (this.replicaSet = new ReplicaSet(env, {
      slots,
      disks,
      retired: integrity.retired,
      replicaDeps,
    }))
    this.diskMoves = new DiskMoves(env, { membership, directories, slots, moveList: disks.moveList, replicaSet })

    // These steps run in order at the end of each event loop turn.
    turn.stage(() => pending.write())
    turn.stage(() => membership.alterRequests.flush())
    turn.stage(() => streams.flush())
    turn.stage(() => responses.deliver())
    turn.stage(() => pending.notify())
    turn.stage(() => partitionLogger.flush())

    this.lifecycle = new Lifecycle(env, {
      turn,
      membership,
      health,
      streams,
      requests,
      disks,
      tasks,
      fullDirectories: this.fullDirectories,
      tiering,
      backups: this.backups,
      coordinators: this.coordinators,
      lags: this.lags,
      handovers,
      replicaSet,
      diskMoves: this.diskMoves,
      integrity,
      erasures: this.erasures,
    })
    this.connect()
    this.context = {
      world: host,
      config,
      image,
      integrity,
      erasures: this.erasures,
      logDirMoves: this.diskMoves,
      checkpoint: (done) => this.disks.directories.checkpoint(done),
      replicas,
      controller: membership,
      groups,
      transactions,
      shareStates,
      sharePartitions,
      shareOffsets: new CurrentShareOffsets({ world, config, membership, slots, shareStates }),
      producerIds,
      ledgers,
      producerBudget,
      failures: membership.failures,
      load: { lag, counters, disks: directories.list.map(({ logs }) => logs) },
      demotedFollowers: () => demotedFollowers(image, slots),
      remoteSizes: (replica) => computeRemoteSizes(replica, tiering),
    }
  }

  private connect(): void {
    const { membership, replicaSet, streams, lifecycle, fullDirectories } = this
    const { directories, generations, usedProducerIds } = this.disks
    directories.connect({
      failed: (directory) => {
        replicaSet.directoryFailed(directory)
        membership.heartbeatSoon()
      },
      capacityChanged: () => fullDirectories.check(),
      caughtUp: () => this.turn.pending.resume(),
    })
    const diskReport: DiskReport = {
      damaged: directories.damaged,
      offlineDirectories: () => directories.offline,
      fullDirectories: () => fullDirectories.reported,
      generations: () => generations.list,
      details: () => ({
        logDirs: directories.list.map(({ report }) => report),
        assignments: this.diskMoves.assignments,
      }),
      logEnd: ({ topicId, partition }) => this.slots.logEnd(topicId, partition),
      usedProducerIds,
      health: () => this.health.evidence(),
    }
    const events: MembershipEvents = {
      imageChanged: (changes) => this.imageChanged(changes),
      epochLost: () => {
        replicaSet.epochLost()
        streams.restart()
      },
      handoversRequested: (handovers) => this.handovers.requested(handovers),
      registrationFailed: (error) => lifecycle.registrationFailed(error),
      mayShutDown: () => lifecycle.mayShutDown(),
    }
    membership.connect(diskReport, events, this.clock)
  }

  /**
   * Applies a metadata change to all components. Updating the replicas can take many event loop turns, and clients
   * waiting for a leader election are answered only afterwards.
   */
  private *imageChanged(changes: MetadataDelta): Steps {
    this.checkAccess()
    const { image, failures } = this.membership
    if (changes.all) this.disks.generations.logOutdated(image.brokers.get(this.context.config.nodeId)?.outdated ?? [])
    this.ignoredSettings.imageChanged(changes)
    this.coordinators.groups.imageChanged(changes)
    this.coordinators.share.imageChanged(changes)
    this.integrity.imageChanged()
    yield* this.replicaSet.imageChanged(changes)
    this.streams.brokersChanged(changes.all ? image.brokers.keys() : changes.brokers)
    if (changes.all || changes.brokers.size > 0) this.health.brokersChanged()
    this.tiering?.uploads.imageChanged()
    this.erasures.imageChanged()
    failures.imageChanged(changes)
    this.lifecycle.imageChanged()
    for (const listener of this.imageListeners) listener(changes.all || changes.topicConfigs.size > 0)
  }

  reachedMs(): number {
    return this.clock.reachedMs()
  }

  start(done: (error: Error | null, value: void) => void): void {
    this.lifecycle.start(done)
  }

  stop(done: Done<void>, silent?: () => void): void {
    this.lifecycle.stop(done, silent)
  }

  accept(hello: Hello, lane: Lane, stream: PeerStream): Accepted | Refusal {
    if (this.phase === 'stopped') return { refused: 'this broker is shutting down' }
    if (typeof hello.relayTo === 'number')
      return acceptRelay({ world: this.context.world, membership: this.membership }, hello, lane, stream)
    if (hello.purpose === 'requests')
      return this.requests.accept(hello, stream, () => this.health.recordArrival(hello.nodeId))
    if (['kafka', 'kafkaUser', 'console'].includes(hello.purpose)) return this.nodeStreams.accept(hello, stream)
    return hello.purpose === 'offsets' ? this.lags.accept(hello, stream) : this.streams.accept(hello, lane, stream)
  }

  stateReports(): readonly StateReport[] {
    return this.context.ledgers.reports()
  }

  status(): BrokerStatus {
    const { membership, counters, streams, slots } = this
    let leaders = 0
    let underMinIsr = 0
    let underReplicated = 0
    let waitingProduces = 0
    for (const { produced, machine, image } of slots.all()) {
      waitingProduces += produced.parkedCount
      if (machine.role !== 'leader') continue
      leaders++
      if (!machine.enoughReplicas) underMinIsr++
      if (machine.isr.length < originalReplicas(image).length) underReplicated++
    }
    return {
      phase: this.phase,
      serving: membership.serving(),
      brokerEpoch: membership.brokerEpoch,
      controllerId: membership.controllerId,
      fenced: membership.fenced,
      isolation: membership.failures.isolation,
      metadataIndex: membership.image.index,
      clock: this.clock.status(),
      sleeps: membership.pauseDetector.pauses,
      partitions: { ...slots.phases(), leaders, underMinIsr, underReplicated },
      leaderlessPartitions: leaderlessPartitions(membership.image).length,
      directories: this.disks.directories.list.map((directory) => directory.status),
      waitingProduces,
      streams: streams.counts,
      share: this.coordinators.sharePartitions.status(),
      tiering: this.tiering?.status() ?? null,
      integrity: this.integrity.status(),
      counters: { ...counters },
    }
  }

  // The implementation of `BrokerInspection`.

  get inspection(): BrokerInspection {
    return this
  }

  get phase(): BrokerStatus['phase'] {
    return this.lifecycle.phase
  }

  get brokerEpoch(): number {
    return this.membership.brokerEpoch
  }

  get applied(): boolean {
    return this.membership.applied
  }

  get image(): ClusterImage {
    return this.membership.image
  }

  replicas(): Iterable<BrokerReplica> {
    return this.slots.all()
  }
}

function createProducerIds(world: World, membership: Membership, tiering: BrokerTiering | null): ProducerIdBlocks {
  const { image } = membership
  const random = world.random.fork('early producer ids')
  const firstId = (): number => firstProducerId(image.configs({ kind: 'broker', name: '' }))
  const mayBeRestored = (): boolean =>
    tiering !== null && (image.tierClaim === null || tiering.ownership.state === 'foreign')
  return new ProducerIdBlocks(membership, firstId, () => (mayBeRestored() ? randomProducerId(random) : null))
}
