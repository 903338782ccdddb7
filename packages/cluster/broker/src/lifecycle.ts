import type { Done, Timer, World } from '@millrace/base'
import type { ClockCheckpoints } from './clock/clock-checkpoints.ts'
import type { Membership } from './controller-link/membership.ts'
import type { GroupCoordinator } from './coordinators/groups/group-coordinator.ts'
import type { BrokerRequests } from './coordinators/runtime/broker-requests.ts'
import type { ShareCoordinator } from './coordinators/share/share-coordinator.ts'
import { readBrokerEpoch, writeBrokerEpoch } from './directories/broker-epoch-file.ts'
import type { DirectoryStamps } from './directories/directory-stamps.ts'
import type { LogDirectories } from './directories/log-directories.ts'
import type { UsedProducerIds } from './directories/used-producer-ids.ts'
import type { DiskMoves } from './disk-moves/disk-moves.ts'
import type { MoveList } from './disk-moves/move-list.ts'
import type { LagService } from './lag/lag-service.ts'
import type { BrokerStatus } from './metrics.ts'
import type { PeriodicTasks } from './periodic-tasks.ts'
import type { AppendResponses } from './replicas/append-responses.ts'
import type { FullDirectories } from './replicas/full-directories.ts'
import type { PendingReplicas } from './replicas/pending-replicas.ts'
import type { ReplicaSet } from './replicas/replica-set.ts'
import type { ReplicationStreams } from './replication/replication-streams.ts'
import type { TransactionServices } from './transactions/transaction-services.ts'
import type { Turn } from './turn.ts'
import type { BrokerConfig } from './types.ts'

/** If a quorum is left, it elects a new controller well within this time. */
const WITHOUT_CONTROLLER_US = 4_000_000
const CONTROLLER_CHECK_US = 250_000

/** The broker starts to serve after this time even if it could not create all logs, because a disk may be full. */
const LOG_CREATION_US = 10_000_000

export interface LifecycleParts {
  readonly world: World
  readonly config: BrokerConfig
  readonly turn: Turn
  readonly tasks: PeriodicTasks
  readonly directories: LogDirectories
  readonly stamps: DirectoryStamps
  readonly moveList: MoveList
  readonly diskMoves: DiskMoves
  readonly usedProducerIds: UsedProducerIds
  readonly fullDirectories: FullDirectories
  readonly membership: Membership
  readonly replicaSet: ReplicaSet
  readonly clockCheckpoints: ClockCheckpoints
  readonly pending: PendingReplicas
  readonly responses: AppendResponses
  readonly streams: ReplicationStreams
  readonly groups: GroupCoordinator
  readonly transactions: TransactionServices
  readonly shareCoordinator: ShareCoordinator
  readonly sharePartitions: { stop(): void }
  readonly requests: BrokerRequests
  readonly lags: LagService
  readonly backups: { stop(): void } | null
  readonly tiering: { start(): void; stop(): void } | null
}

/**
 * Starts and stops the broker.
 *
 * | phase    | meaning                                                                                     |
 * |----------|---------------------------------------------------------------------------------------------|
 * | new      | `start` was not called yet                                                                  |
 * | opening  | the log directories are being recovered                                                     |
 * | starting | the broker registers and creates its replicas; the controller gives it no leaderships yet   |
 * | running  | the broker may lead partitions                                                              |
 * | draining | a controlled shutdown: the controller moves leaderships to other brokers                    |
 * | stopped  | nothing is served any more; the logs are being closed, or are closed                        |
 */
export class Lifecycle {
  phase: BrokerStatus['phase'] = 'new'
  private readonly parts: LifecycleParts
  private startDone: ((error: Error | null, value: void) => void) | null = null
  private stopDone: Done<void> | null = null
  private silent: (() => void) | undefined
  private drainTimer: Timer | null = null
  private controllerTimer: Timer | null = null
  private appliedAtUs = 0
  /** No log directory could be opened. */
  private openFailed = false

  constructor(parts: LifecycleParts) {
    this.parts = parts
  }

  start(done: (error: Error | null, value: void) => void): void {
    const { world, tasks, directories, stamps, usedProducerIds, fullDirectories } = this.parts
    this.phase = 'opening'
    this.startDone = done
    tasks.startTicks({ tenthTick: () => fullDirectories.check(), ticked: () => this.ticked() })
    directories.open((error) => {
      if (this.stopDone !== null) return this.finish()
      if (error !== null) {
        this.openFailed = true
        return this.started(error)
      }
      const readEpoch = (): void => readBrokerEpoch(world.disk, directories, (epoch) => this.opened(epoch))
      const readClock = (): void => this.parts.clockCheckpoints.read(stamps.list, readEpoch)
      stamps.read(() => usedProducerIds.read(() => this.parts.moveList.load(readClock)))
    })
  }

  private opened(previousBrokerEpoch: number): void {
    if (this.stopDone !== null) return this.finish()
    const { tasks, lags, streams, membership } = this.parts
    this.phase = 'starting'
    tasks.startDiskTasks()
    lags.start()
    this.parts.tiering?.start()
    streams.start()
    membership.start(previousBrokerEpoch)
  }

  /** The image changed, and it contains the current registration of this broker. */
  imageChanged(): void {
    this.parts.usedProducerIds.raise(this.parts.membership.image.nextProducerId)
    this.checkStarted()
    if (this.phase === 'running' && !this.parts.membership.fenced) this.started(null)
  }

  registrationFailed(error: Error): void {
    this.started(error)
  }

  private ticked(): void {
    const { membership, stamps } = this.parts
    membership.pauseDetector.mayServe()
    this.checkStarted()
    this.parts.clockCheckpoints.tick()
    // While the broker is fenced, elections may follow from its registration as an older copy.
    if (this.phase === 'running' && !membership.fenced) stamps.tick()
  }

  /**
   * The broker may lead once its first logs are created, and the controller has removed quarantined replicas from ISR and ELR. So a replica
   * without a log leads only if the controller knows that it has none.
   */
  private checkStarted(): void {
    const { membership, replicaSet, stamps, world } = this.parts
    if (this.phase !== 'starting' || !membership.applied || replicaSet.isFollowing) return
    const now = world.clock.monotonicUs()
    if (this.appliedAtUs === 0) this.appliedAtUs = now
    if (replicaSet.hasUnresolvedQuarantine) return
    if (replicaSet.isCreating && now - this.appliedAtUs < LOG_CREATION_US) return
    this.phase = 'running'
    stamps.start()
    this.parts.diskMoves.start()
    membership.ready()
  }

  private started(error: Error | null): void {
    const done = this.startDone
    this.startDone = null
    if (done !== null) this.later(() => done(error))
  }

  stop(done: Done<void>, silent?: () => void): void {
    const { world, config, directories, stamps, membership } = this.parts
    if (this.phase === 'stopped' || this.stopDone !== null) return this.later(() => done(null))
    this.stopDone = done
    this.silent = silent
    if (this.phase === 'opening' && !this.openFailed) return directories.stopWaiting()
    if (this.phase !== 'running' || !membership.applied) return this.finish()
    this.phase = 'draining'
    world.log.info({}, 'controlled shutdown: moving leaderships to other brokers')
    // The controller may agree at once, and must know the last stamps by then: the heartbeat that asks for the shutdown reports them.
    stamps.end(() => {
      if (this.phase === 'draining') membership.requestShutdown()
    })
    this.drainTimer = world.timers.after(config.controlledShutdownTimeoutMs * 1000, () => this.drainTimedOut())
    this.watchForController(0)
  }

  /** Ends the controlled shutdown if there is no controller for a while: the last nodes of a cluster must be able to stop. */
  private watchForController(withoutUs: number): void {
    if (this.phase !== 'draining') return
    if (withoutUs >= WITHOUT_CONTROLLER_US) return this.drainTimedOut()
    const next = this.parts.membership.connected ? 0 : withoutUs + CONTROLLER_CHECK_US
    this.controllerTimer = this.parts.world.timers.after(CONTROLLER_CHECK_US, () => this.watchForController(next))
  }

  /** The controller has moved all leaderships. */
  mayShutDown(): void {
    if (this.phase !== 'draining') return
    this.parts.world.log.info({}, 'leaderships handed over')
    this.finish()
  }

  private drainTimedOut(): void {
    if (this.phase !== 'draining') return
    const event =
      'stopping before all leaderships were moved: some partitions have no leader until the controller notices'
    this.parts.world.log.warn({}, event)
    this.finish()
  }

  /** Writes what is staged, responds to all waiting clients, and closes the logs. */
  private finish(): void {
    if (this.phase === 'stopped') return
    this.phase = 'stopped'
    const { turn, tasks, directories, membership, replicaSet, pending, responses, streams, groups, lags } = this.parts
    membership.stopServing()
    directories.stop()
    tasks.end()
    this.parts.diskMoves.stop()
    lags.end()
    this.parts.backups?.stop()
    this.parts.tiering?.stop()
    this.drainTimer?.cancel()
    this.controllerTimer?.cancel()
    pending.write()
    streams.flush()
    groups.end()
    this.parts.transactions.end()
    this.parts.sharePartitions.stop()
    this.parts.shareCoordinator.end()
    this.parts.requests.end()
    replicaSet.end()
    streams.end('this broker is shutting down')
    membership.end()
    turn.end()
    responses.deliver()
    pending.notify()
    this.started(null)
    this.later(() => this.silent?.())
    const { usedProducerIds, clockCheckpoints, moveList } = this.parts
    usedProducerIds.end(() => clockCheckpoints.end(() => moveList.flush(() => this.closeDirectories())))
  }

  private closeDirectories(): void {
    const { world, directories, membership } = this.parts
    const closed = (clean: boolean): void => {
      world.log.info({ clean }, 'broker stopped')
      const done = this.stopDone
      this.stopDone = null
      done?.(null)
    }
    // From here on, shutdown does not wait for a stalled disk.
    directories.stopWaiting()
    writeBrokerEpoch(world, directories, membership.brokerEpoch, () => directories.close(closed))
  }

  private later(run: () => void): void {
    this.parts.world.timers.after(0, run)
  }
}
