import { type Done, type Timer, assert } from '@millrace/base'
import type { Membership } from './controller-link/membership.ts'
import type { Coordinators } from './coordinators/coordinators.ts'
import type { BrokerRequests } from './coordinators/runtime/broker-requests.ts'
import { readBrokerEpoch, writeBrokerEpoch } from './directories/broker-epoch-file.ts'
import type { Disks } from './directories/disks.ts'
import type { DiskMoves } from './disk-moves/disk-moves.ts'
import type { BrokerEnv } from './env.ts'
import type { HealthMonitor } from './health/health-monitor.ts'
import type { LagService } from './lag/lag-service.ts'
import type { BrokerStatus } from './metrics.ts'
import type { PeriodicTasks } from './periodic-tasks.ts'
import type { FullDirectories } from './replicas/full-directories.ts'
import type { Handovers } from './replicas/handovers.ts'
import type { ReplicaSet } from './replicas/replica-set.ts'
import type { ReplicationStreams } from './replication/replication-streams.ts'
import type { Turn } from './turn.ts'

/**
 * How long a controlled shutdown waits while there is no active controller. If a majority of the controllers is still
 * running, they elect a new leader well within this time.
 */
const WITHOUT_CONTROLLER_US = 4_000_000
const CONTROLLER_CHECK_US = 250_000

/** The broker starts serving after this time even if some logs could not be created, for example on a full disk. */
const LOG_CREATION_US = 10_000_000

interface LifecycleDeps {
  readonly turn: Turn
  readonly tasks: PeriodicTasks
  readonly disks: Disks
  readonly diskMoves: DiskMoves
  readonly fullDirectories: FullDirectories
  readonly membership: Membership
  readonly handovers: Handovers
  readonly health: HealthMonitor
  readonly replicaSet: ReplicaSet
  readonly streams: ReplicationStreams
  readonly coordinators: Coordinators
  readonly requests: BrokerRequests
  readonly lags: LagService
  readonly integrity: { start(): void; stop(): void }
  readonly erasures: { stop(): void }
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
  private readonly env: BrokerEnv
  private readonly deps: LifecycleDeps
  private startDone: ((error: Error | null, value: void) => void) | null = null
  private stopDone: Done<void> | null = null
  private silent: (() => void) | undefined
  private drainTimer: Timer | null = null
  private controllerTimer: Timer | null = null
  private appliedAtUs = 0
  private hadStoppedCleanly = false
  /** Whether all log directories failed to open. */
  private openFailed = false

  constructor(env: BrokerEnv, deps: LifecycleDeps) {
    this.env = env
    this.deps = deps
  }

  start(done: (error: Error | null, value: void) => void): void {
    const { tasks, disks, fullDirectories } = this.deps
    assert(this.phase === 'new', 'a broker can be started only once')
    this.phase = 'opening'
    this.startDone = done
    tasks.startTicks({ tenthTick: () => fullDirectories.check(), ticked: () => this.ticked() })
    disks.directories.open((error) => {
      if (this.stopDone !== null) return this.finish()
      if (error !== null) {
        this.openFailed = true
        return this.started(error)
      }
      disks.loadState(() => readBrokerEpoch(this.env.world.disk, disks.directories, (epoch) => this.opened(epoch)))
    })
  }

  private opened(previousBrokerEpoch: number): void {
    if (this.stopDone !== null) return this.finish()
    const { tasks, lags, membership } = this.deps
    this.phase = 'starting'
    this.hadStoppedCleanly = previousBrokerEpoch >= 0
    tasks.startDiskTasks()
    lags.start()
    this.deps.tiering?.start()
    membership.start(previousBrokerEpoch)
  }

  /** Called after a metadata change, provided that the image contains this broker's current registration. */
  imageChanged(): void {
    this.deps.disks.usedProducerIds.raise(this.deps.membership.image.nextProducerId)
    this.checkStarted()
    if (this.phase === 'running' && !this.deps.membership.fenced) this.started(null)
    // The controller may have kept this broker fenced until another one had started.
    if (this.phase === 'running' && this.startDone !== null && this.hadStoppedCleanly)
      this.deps.membership.heartbeatSoon()
  }

  registrationFailed(error: Error): void {
    this.started(error)
  }

  private ticked(): void {
    const { membership, disks } = this.deps
    membership.pauseDetector.mayServe()
    this.checkStarted()
    disks.clockCheckpoints.tick()
    if (this.phase === 'running' || this.phase === 'draining') this.deps.health.tick()
    // Do not advance the directory generations while fenced. An old generation tells the controller that a directory
    // was restored from a backup, and the controller may still need to know that when it elects leaders.
    if (this.phase === 'running' && !membership.fenced) disks.generations.tick()
  }

  /**
   * Completes startup once the initial logs are created and the controller has removed quarantined replicas from the
   * ISR and ELR. This ensures that the controller never unknowingly elects a replica that has lost its log.
   */
  private checkStarted(): void {
    const { membership, replicaSet, disks } = this.deps
    if (this.phase !== 'starting' || !membership.applied || replicaSet.isFollowing) return
    const now = this.env.world.clock.monotonicUs()
    if (this.appliedAtUs === 0) this.appliedAtUs = now
    if (replicaSet.hasUnresolvedQuarantine) return
    if (replicaSet.isCreating && now - this.appliedAtUs < LOG_CREATION_US) return
    this.phase = 'running'
    disks.generations.start()
    this.deps.diskMoves.start()
    this.deps.integrity.start()
    membership.ready()
  }

  private started(error: Error | null): void {
    const done = this.startDone
    this.startDone = null
    if (done !== null) this.defer(() => done(error))
  }

  stop(done: Done<void>, silent?: () => void): void {
    const { world, config } = this.env
    const { disks, membership } = this.deps
    if (this.phase === 'stopped' || this.stopDone !== null) return this.defer(() => done(null))
    this.stopDone = done
    this.silent = silent
    if (this.phase === 'opening' && !this.openFailed) return disks.directories.stopWaiting()
    if (this.phase !== 'running' || !membership.applied) return this.finish()
    this.phase = 'draining'
    world.log.info({}, 'controlled shutdown: moving leaderships to other brokers')
    // Write the final directory generations first, so that the shutdown heartbeat reports them. The controller may
    // approve the shutdown immediately.
    disks.generations.end(() => {
      if (this.phase === 'draining') this.deps.handovers.leave(membership)
    })
    this.drainTimer = world.timers.after(config.controlledShutdownTimeoutMs * 1000, () => this.drainTimedOut())
    this.watchForController(0)
  }

  /**
   * Abandons the controlled shutdown after some time without a controller, so that the last nodes of a cluster can
   * still stop.
   */
  private watchForController(withoutUs: number): void {
    if (this.phase !== 'draining') return
    if (withoutUs >= WITHOUT_CONTROLLER_US) return this.drainTimedOut()
    const next = this.deps.membership.connected ? 0 : withoutUs + CONTROLLER_CHECK_US
    this.controllerTimer = this.env.world.timers.after(CONTROLLER_CHECK_US, () => this.watchForController(next))
  }

  /** Called when the controller has moved all leaderships off this broker. */
  mayShutDown(): void {
    if (this.phase !== 'draining') return
    this.env.world.log.info({}, 'leaderships handed over')
    this.finish()
  }

  private drainTimedOut(): void {
    if (this.phase !== 'draining') return
    const event =
      'stopping before all leaderships were moved: some partitions have no leader until the controller notices'
    this.env.world.log.warn({}, event)
    this.finish()
  }

  /** Writes what is staged, responds to all waiting clients, and closes the logs. */
  private finish(): void {
    if (this.phase === 'stopped') return
    this.phase = 'stopped'
    const { turn, tasks, disks, membership, replicaSet, streams, coordinators, lags } = this.deps
    this.deps.handovers.end()
    membership.stopServing()
    disks.directories.stop()
    tasks.end()
    this.deps.diskMoves.stop()
    this.deps.integrity.stop()
    this.deps.erasures.stop()
    lags.end()
    this.deps.backups?.stop()
    this.deps.tiering?.stop()
    this.drainTimer?.cancel()
    this.controllerTimer?.cancel()
    turn.pending.write()
    streams.flush()
    coordinators.end()
    this.deps.requests.end()
    replicaSet.end()
    streams.end('this broker is shutting down')
    membership.end()
    this.deps.health.end()
    turn.end()
    turn.responses.deliver()
    turn.pending.notify()
    this.started(null)
    this.defer(() => this.silent?.())
    disks.saveState(() => this.closeDirectories())
  }

  private closeDirectories(): void {
    const { world } = this.env
    const { disks, membership } = this.deps
    const closed = (clean: boolean): void => {
      world.log.info({ clean }, 'broker stopped')
      const done = this.stopDone
      this.stopDone = null
      done?.(null)
    }
    // From here on, shutdown does not wait for a stalled disk.
    disks.directories.stopWaiting()
    writeBrokerEpoch(world, disks.directories, membership.brokerEpoch, () => disks.directories.close(closed))
  }

  private defer(run: () => void): void {
    this.env.world.timers.after(0, run)
  }
}
