import type { Accepted, Done, IoError, Lane, PeerStream, Refusal, Steps, World } from '@millrace/base'
import { type ClusterImage, leaderlessPartitions, originOf } from '@millrace/metadata'
import { firstProducerId } from '@millrace/settings'
import type { PartitionMessage } from '@millrace/replication'
import type { Hello } from '@millrace/rpc'
import { Backups } from './backup/backups.ts'
import { ClockCheckpoints } from './clock/clock-checkpoints.ts'
import { TrustedClock } from './clock/trusted-clock.ts'
import type { DiskReport } from './controller-link/disk-report.ts'
import type { CollectedChanges } from './controller-link/image-changes.ts'
import { Membership, type MembershipParts } from './controller-link/membership.ts'
import type { MembershipEvents } from './controller-link/membership-events.ts'
import { ProducerIdBlocks, randomProducerId } from './controller-link/producer-id-blocks.ts'
import { GroupCoordinator } from './coordinators/groups/group-coordinator.ts'
import { BrokerRequests } from './coordinators/runtime/broker-requests.ts'
import type { CoordinatorBroker } from './coordinators/runtime/coordinator.ts'
import { CoordinatedStates } from './coordinators/share/coordinated-states.ts'
import { ShareCoordinator } from './coordinators/share/share-coordinator.ts'
import { DirectoryStamps } from './directories/directory-stamps.ts'
import { LogDirectories, type LogDirectoriesParts } from './directories/log-directories.ts'
import { stallProofDisk } from './directories/stall-proof-disk.ts'
import { UsedProducerIds } from './directories/used-producer-ids.ts'
import { DiskMoves } from './disk-moves/disk-moves.ts'
import { MoveList } from './disk-moves/move-list.ts'
import { IgnoredSettings } from './ignored-settings.ts'
import type { BrokerInspection } from './inspection.ts'
import { LagService } from './lag/lag-service.ts'
import { CurrentShareOffsets } from './lag/share-offsets.ts'
import type { GroupLags } from './lag/types.ts'
import { Lifecycle, type LifecycleParts } from './lifecycle.ts'
import { brokerCounters, type BrokerStatus } from './metrics.ts'
import { NodeStreams } from './node-streams/node-streams.ts'
import { PartitionLogger } from './partition-logger.ts'
import { PeriodicTasks, type PeriodicTasksParts } from './periodic-tasks.ts'
import { acceptRelay } from './relay/relay.ts'
import { AppendResponses } from './replicas/append-responses.ts'
import { FullDirectories } from './replicas/full-directories.ts'
import { PendingReplicas } from './replicas/pending-replicas.ts'
import type { BrokerReplica } from './replicas/replica.ts'
import { ReplicaProducers } from './replicas/replica-producers.ts'
import { ReplicaReads } from './replicas/replica-reads.ts'
import { ReplicaSet } from './replicas/replica-set.ts'
import { ReplicaSlots } from './replicas/replica-slots.ts'
import { ReplicaTicks } from './replicas/replica-ticks.ts'
import { ServedReplicas } from './replicas/served-replicas.ts'
import { ReplicationStreams } from './replication/replication-streams.ts'
import { DeadLetterWriter } from './share/dead-letters/dead-letter-writer.ts'
import { LedSharePartitions } from './share/share-partitions.ts'
import { type BrokerTiering, createTiering } from './tiering/broker-tiering.ts'
import { remoteSizesOf } from './tiering/remote-sizes.ts'
import type { Verification } from './transactions/transaction-verifier.ts'
import { TransactionServices } from './transactions/transaction-services.ts'
import { Turn } from './turn.ts'
import type { BrokerConfig, BrokerContext } from './types.ts'

/** The broker role of one node. */
export interface Broker {
  /** What the Kafka listeners serve from. */
  readonly context: BrokerContext
  /**
   * Recovers the logs, registers with the controller, and follows the metadata. Calls `done` when this broker serves clients, or with an
   * error if it never will: an `IoError` of the directories, or a `MillraceError` of the registration. Then it must be stopped.
   */
  start(done: (error: Error | null, value: void) => void): void
  /**
   * Controlled shutdown: has the controller move all leaderships to other brokers, as long as the timeout allows. Then responds to all waiting
   * clients, syncs the logs, and marks them as cleanly closed. Calls `silent` when all clients have their responses: the caller should close
   * their connections then, because syncing many logs takes seconds. To be called once, at any time after `start`.
   */
  stop(done: Done<void>, silent?: () => void): void
  /** Another broker opens a stream: a follower (`hello.purpose` is `replication`), a coordinator of groups (`offsets`), or a client inside of it (`kafka` or `kafkaUser`). */
  accept(hello: Hello, lane: Lane, stream: PeerStream): Accepted | Refusal
  /** Carries Kafka's protocol and HTTP between nodes. */
  readonly nodeStreams: NodeStreams
  /** Requests between brokers, for the node's services. */
  readonly requests: Pick<BrokerRequests, 'serve' | 'send'>
  /** How far the groups that this broker coordinates are behind. */
  readonly lags: GroupLags
  /** Null without `remote.log.storage.url`. */
  readonly tiering: BrokerTiering | null
  /** Restore points. Null without `remote.log.storage.url`. */
  readonly backups: Backups | null
  /** For health checks and metrics. */
  status(): BrokerStatus
  readonly inspection: BrokerInspection
}

/** The streams that `Broker.accept` takes. */
export const BROKER_PURPOSES: ReadonlySet<Hello['purpose']> = new Set([
  'replication',
  'offsets',
  'requests',
  'kafka',
  'kafkaUser',
  'console',
])

/** Builds a broker. It does nothing before `start`. */
export function createBroker(world: World, config: BrokerConfig): Broker {
  return new BrokerNode(world, config)
}

/**
 * Builds the parts of the broker in dependency order. Where two parts depend on each other, `connect` injects the second
 * into the first.
 */
class BrokerNode implements Broker, BrokerInspection {
  readonly context: BrokerContext
  readonly lags: LagService
  readonly nodeStreams: NodeStreams
  readonly counters = brokerCounters()
  private readonly slots = new ReplicaSlots()
  private readonly ignoredSettings: IgnoredSettings
  private readonly membership: Membership
  private readonly disks: DiskParts
  private readonly streams: ReplicationStreams
  private readonly groups: GroupCoordinator
  readonly requests: BrokerRequests
  private readonly shareCoordinator: ShareCoordinator
  private readonly sharePartitions: LedSharePartitions
  private readonly replicaSet: ReplicaSet
  private readonly diskMoves: DiskMoves
  private readonly pending: PendingReplicas
  readonly tiering: BrokerTiering | null
  readonly backups: Backups | null
  private readonly lifecycle: Lifecycle

  constructor(host: World, config: BrokerConfig) {
    const turn = new Turn(host.timers)
    const schedule = (): void => turn.schedule()
    const partitionLogger = new PartitionLogger(host.log, schedule)
    const { counters, slots: replicas } = this
    const { directories, world, clock } = createDirectories({ world: host, config, counters, partitionLogger })
    const common = { world, config, brokerId: config.nodeId, counters, partitionLogger, schedule }
    const membership = (this.membership = new Membership(common))
    const { image } = membership
    const ticks = new ReplicaTicks(config, world.clock.monotonicUs())
    const shared = { ...common, clock, membership, replicas, ticks }
    const disks = (this.disks = createDiskParts({ ...shared, directories }))
    const tiering = (this.tiering = createTiering({ ...shared, ...disks }))
    const streams = (this.streams = new ReplicationStreams(shared))
    const broker = { world, config, image, controller: membership, serving: () => membership.serving() }
    const requests = (this.requests = new BrokerRequests(world, membership, config.nodeId))
    const backups = (this.backups = tiering && new Backups(world, { ...shared, requests, tiering }))
    const served = new ServedReplicas({ config, clock: world.clock, slots: replicas, membership, directories })
    const { shareCoordinator, shareStates, sharePartitions } = createShareParts(broker, requests, served)
    const groups = new GroupCoordinator({ ...broker, shareStates, rebalanced: (event) => this.lags.rebalanced(event) })
    this.nodeStreams = new NodeStreams(world, membership)
    this.lags = new LagService({ ...shared, groups, shareStates })
    const producerIds = createProducerIds(world, membership, tiering)
    const transactions = new TransactionServices({ broker, requests, producerIds, groups, replicas: served })
    const replicaParts = {
      ...shared,
      ...disks,
      responses: new AppendResponses(schedule),
      pending: new PendingReplicas(schedule),
      reads: new ReplicaReads(shared, membership.outOfRangeCheck, tiering?.reads ?? null),
      send: (replica: BrokerReplica, message: PartitionMessage): void => streams.send(replica, message),
      writeRefused: (replica: BrokerReplica, error: IoError): void =>
        disks.fullDirectories.writeRefused(replica, error),
      verifyTransaction: (verification: Verification): void => transactions.ask(verification),
      roleChanged: (replica: BrokerReplica): void => {
        streams.roleChanged(replica)
        for (const part of [tiering?.uploads, groups, transactions, shareCoordinator]) part?.replicaChanged(replica)
      },
    }
    const replicaSet = (this.replicaSet = new ReplicaSet({ config, slots: replicas, ...disks, services: replicaParts }))
    const diskMoves = (this.diskMoves = new DiskMoves({ ...shared, ...disks, slots: replicas, replicaSet }))
    const parts = { ...replicaParts, turn, streams, groups, transactions, lags: this.lags, replicaSet, diskMoves }
    this.lifecycle = new Lifecycle({ ...parts, requests, shareCoordinator, sharePartitions, tiering, backups })
    addStages(parts)
    this.ignoredSettings = new IgnoredSettings(image, world.log, config.properties)
    this.groups = groups
    this.shareCoordinator = shareCoordinator
    this.sharePartitions = sharePartitions
    this.pending = replicaParts.pending
    this.connect()
    this.context = {
      world: host,
      config,
      image,
      logDirMoves: this.diskMoves,
      replicas: served,
      controller: membership,
      groups,
      transactions: transactions.coordinator,
      shareStates,
      sharePartitions,
      shareOffsets: new CurrentShareOffsets({ ...shared, shareStates }),
      producerIds,
      failures: membership.failures,
      remoteSizes: (replica) => remoteSizesOf(replica, tiering),
    }
  }

  private connect(): void {
    const { membership, replicaSet, streams, lifecycle } = this
    const { directories, stamps, usedProducerIds, fullDirectories } = this.disks
    directories.connect({
      failed: (directory) => {
        replicaSet.directoryFailed(directory)
        membership.heartbeatSoon()
      },
      roomChanged: () => fullDirectories.check(),
      caughtUp: () => this.pending.resume(),
    })
    const diskReport: DiskReport = {
      damaged: directories.damaged,
      offlineDirectories: () => directories.offline,
      fullDirectories: () => fullDirectories.reported,
      stamps: () => stamps.list,
      details: () => ({
        logDirs: directories.list.map(({ report }) => report),
        assignments: this.diskMoves.assignments,
      }),
      usedProducerIds,
    }
    const events: MembershipEvents = {
      imageChanged: (changes) => this.imageChanged(changes),
      epochLost: () => {
        replicaSet.epochLost()
        streams.restart()
      },
      registrationFailed: (error) => lifecycle.registrationFailed(error),
      mayShutDown: () => lifecycle.mayShutDown(),
    }
    membership.connect(diskReport, events, this.disks.clock)
  }

  /** Applies a change of the metadata image to all parts. The replicas may take many turns, and clients that wait for an election wait for them. */
  private *imageChanged(changes: CollectedChanges): Steps {
    const { image, failures } = this.membership
    if (changes.all) this.disks.stamps.logOutdated(image.brokers.get(this.context.config.nodeId)?.outdated ?? [])
    this.ignoredSettings.imageChanged(changes)
    this.groups.imageChanged(changes)
    this.shareCoordinator.imageChanged(changes)
    yield* this.replicaSet.imageChanged(changes)
    this.streams.brokersChanged(changes.all ? image.brokers.keys() : changes.brokers)
    this.tiering?.uploads.imageChanged()
    failures.imageChanged(changes)
    this.lifecycle.imageChanged()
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
    if (hello.purpose === 'requests') return this.requests.accept(hello, stream)
    if (['kafka', 'kafkaUser', 'console'].includes(hello.purpose)) return this.nodeStreams.accept(hello, stream)
    return hello.purpose === 'offsets' ? this.lags.accept(hello, stream) : this.streams.accept(hello, lane, stream)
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
      if (machine.isr.length < originOf(image).length) underReplicated++
    }
    return {
      phase: this.phase,
      serving: membership.serving(),
      brokerEpoch: membership.brokerEpoch,
      controllerId: membership.controllerId,
      fenced: membership.fenced,
      isolation: membership.failures.isolation,
      metadataIndex: membership.image.index,
      clock: this.disks.clock.status(),
      sleeps: membership.pauseDetector.pauses,
      partitions: { ...slots.phases(), leaders, underMinIsr, underReplicated },
      leaderlessPartitions: leaderlessPartitions(membership.image).length,
      directories: this.disks.directories.list.map((directory) => directory.status),
      waitingProduces,
      streams: streams.counts,
      share: this.sharePartitions.status(),
      tiering: this.tiering?.status() ?? null,
      counters: { ...counters },
    }
  }

  // The inspection.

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

interface DiskParts {
  readonly directories: LogDirectories
  readonly stamps: DirectoryStamps
  readonly moveList: MoveList
  readonly usedProducerIds: UsedProducerIds
  readonly clock: TrustedClock
  readonly clockCheckpoints: ClockCheckpoints
  readonly tasks: PeriodicTasks
  readonly fullDirectories: FullDirectories
}

/** The log directories, and the world for all other parts: it has the trusted clock, and its disk calls fail instead of waiting for a stalled directory. */
function createDirectories(parts: Omit<LogDirectoriesParts, 'observe'>): {
  directories: LogDirectories
  world: World
  clock: TrustedClock
} {
  const clock = new TrustedClock(parts.world, parts.config.nodeId)
  const world = Object.create(parts.world, { clock: { value: clock } }) as World
  const directories = new LogDirectories({ ...parts, world, observe: () => new ReplicaProducers() })
  const disk = stallProofDisk(parts.world.disk, directories.list)
  return { directories, clock, world: Object.create(world, { disk: { value: disk } }) as World }
}

/** The parts that maintain the log directories. */
function createDiskParts(shared: PeriodicTasksParts & MembershipParts): DiskParts {
  const { world, counters, membership, replicas, directories } = shared
  const heartbeatSoon = (): void => membership.heartbeatSoon()
  const appended = (): number => counters.leaderAppends + counters.followerAppends
  const stamps = new DirectoryStamps({ world, appended, stamped: heartbeatSoon }, directories.list)
  const tasks = new PeriodicTasks(shared)
  const expediteRetention = (): void => tasks.expediteRetention()
  const { image } = membership
  const fullDirectories = new FullDirectories({ world, image, directories, replicas, expediteRetention, heartbeatSoon })
  const usedProducerIds = new UsedProducerIds(world, directories.list)
  const clockCheckpoints = new ClockCheckpoints(world, shared.clock, directories.list)
  const { clock } = shared
  const moveList = new MoveList(world, directories)
  return { directories, stamps, moveList, clock, clockCheckpoints, usedProducerIds, tasks, fullDirectories }
}

interface ShareParts {
  readonly shareCoordinator: ShareCoordinator
  readonly shareStates: CoordinatedStates
  readonly sharePartitions: LedSharePartitions
}

/** The parts that deliver records to share groups and store their state. */
function createShareParts(broker: CoordinatorBroker, requests: BrokerRequests, replicas: ServedReplicas): ShareParts {
  const shareCoordinator = new ShareCoordinator(broker, requests)
  const shareStates = new CoordinatedStates(broker.world.timers, requests, shareCoordinator)
  const deadLetters = new DeadLetterWriter({ ...broker, replicas, requests })
  const sharePartitions = new LedSharePartitions({ ...broker, replicas, states: shareStates, deadLetters })
  return { shareCoordinator, shareStates, sharePartitions }
}

type StageParts = Pick<LifecycleParts, 'turn' | 'pending' | 'membership' | 'streams' | 'responses'> &
  Pick<MembershipParts, 'partitionLogger'>

/** What happens at the end of each turn, in this order. */
function addStages({ turn, pending, membership, streams, responses, partitionLogger }: StageParts): void {
  turn.stage(() => pending.write())
  turn.stage(() => membership.alterRequests.flush())
  turn.stage(() => streams.flush())
  turn.stage(() => responses.deliver())
  turn.stage(() => pending.notify())
  turn.stage(() => partitionLogger.flush())
}

function createProducerIds(world: World, membership: Membership, tiering: BrokerTiering | null): ProducerIdBlocks {
  const { image } = membership
  const random = world.random.fork('early producer ids')
  const firstId = (): number => firstProducerId(image.configs({ kind: 'broker', name: '' }))
  const mayBeRestored = (): boolean =>
    tiering !== null && (image.tierClaim === null || tiering.ownership.state === 'foreign')
  return new ProducerIdBlocks(membership, firstId, () => (mayBeRestored() ? randomProducerId(random) : null))
}
