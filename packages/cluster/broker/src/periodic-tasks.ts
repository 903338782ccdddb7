import { BUDGETS, batchSteps, LIMITS, type Steps, type Timer } from '@millrace/base'
import { brokerConfigValue, parseBoolean, parseInteger, type Properties } from '@millrace/settings'
import { LeaderlessReport } from '@millrace/metadata'
import type { CompactionSettings, TombstoneClock } from '@millrace/storage'
import { retentionCorrection } from './clock/retention-time.ts'
import type { TrustedClock } from './clock/trusted-clock.ts'
import type { Membership } from './controller-link/membership.ts'
import { SteadyTime } from './coordinators/runtime/steady-time.ts'
import type { LogDirectories } from './directories/log-directories.ts'
import type { BrokerEnv } from './env.ts'
import type { EventLoopLag } from './event-loop-lag.ts'
import type { ProducerBudget } from './producers/producer-budget.ts'
import type { ReplicaSlots } from './replicas/replica-slots.ts'
import type { ReplicaTicks } from './replicas/replica-ticks.ts'
import { brokerProperties } from './replicas/topic-settings.ts'
import type { HangingTransactions } from './transactions/hanging-transactions.ts'
import { LongTransactions } from './transactions/long-transactions.ts'

const LEADERLESS_CHECK_US = 5_000_000
const EARLY_EXPIRY_CHECK_US = 10_000_000
const TRANSACTIONS_CHECK_US = 5_000_000
/** The maximum interval of retention checks while a disk is full. */
const RETENTION_WHEN_FULL_US = 30_000_000
/** The compaction check has a minimum interval, because it visits every log. */
const MIN_COMPACTION_INTERVAL_MS = 100
/** During a long compaction interval, the setting is re-read this often in case it has been shortened. */
const COMPACTION_RECHECK_US = 15_000_000
const TICKS_PER_DISK_CHECK = 10

interface PeriodicTasksDeps {
  readonly clock: TrustedClock
  readonly directories: LogDirectories
  readonly hanging: HangingTransactions
  readonly lag: EventLoopLag
  readonly membership: Membership
  readonly producerBudget: ProducerBudget
  readonly slots: ReplicaSlots
  readonly ticks: ReplicaTicks
}

export interface TickEvents {
  /** Called on every tick, after the replicas have been ticked. */
  ticked(): void
  /** Called on every tenth tick, before `ticked`. */
  tenthTick(): void
}

/** Runs the broker's periodic work: replica ticks, retention, compaction, checkpoints and producer expiry. */
export class PeriodicTasks {
  private readonly env: BrokerEnv
  private readonly deps: PeriodicTasksDeps
  private readonly timers = new Map<string, Timer>()
  private readonly leaderless = new LeaderlessReport()
  private readonly longTransactions: LongTransactions
  /**
   * The clock for expiring idle producers. It changes only gradually, so a jump of the wall clock cannot suddenly
   * expire them.
   */
  private producerTime: SteadyTime | null = null
  private ticks = 0

  constructor(env: BrokerEnv, deps: PeriodicTasksDeps) {
    this.env = env
    this.deps = deps
    this.longTransactions = new LongTransactions(env.world)
  }

  startTicks(events: TickEvents): void {
    this.deps.lag.ticked(this.env.world.clock.monotonicUs(), this.deps.ticks.intervalUs)
    this.every(
      'tick',
      () => this.deps.ticks.intervalUs,
      () => this.tick(events),
    )
  }

  /** Starts the periodic disk tasks. Call it once the log directories are open. */
  startDiskTasks(): void {
    const checkpoint = (): void => this.deps.directories.checkpoint()
    this.every('checkpoint', () => LIMITS.checkpointIntervalUs, checkpoint)
    this.startRetention()
    this.awaitCompaction(0)
    const expireProducers = (): void => this.runPass('expiry', this.expirySteps(Infinity))
    this.every('producers', () => LIMITS.producerExpiryIntervalUs, expireProducers)
    const expireEarly = (): void => this.runPass('expiry', this.earlyExpirySteps())
    this.every('idle producers', () => EARLY_EXPIRY_CHECK_US, expireEarly)
    const logLeaderless = (): void => this.runPass('leaderless report', this.logLeaderless())
    this.every('leaderless', () => LEADERLESS_CHECK_US, logLeaderless)
    const checkTransactions = (): void => {
      this.longTransactions.check(this.deps.slots.all(), this.properties)
      this.deps.hanging.check(this.deps.slots.all(), this.properties)
    }
    this.every('transactions', () => TRANSACTIONS_CHECK_US, checkTransactions)
  }

  /** Applies retention now, and shortens the interval between retention checks while a disk is full. */
  expediteRetention(): void {
    if (!this.timers.has('retention')) return
    this.timers.get('retention')?.cancel()
    this.startRetention()
    this.applyRetention()
  }

  private startRetention(): void {
    const { config } = this.env
    const { directories } = this.deps
    const usualUs = parseInteger(brokerConfigValue(config.properties, 'log.retention.check.interval.ms')) * 1000
    const intervalUs = (): number =>
      directories.list.some(({ lastUnwritableReason }) => lastUnwritableReason === 'full')
        ? Math.min(usualUs, RETENTION_WHEN_FULL_US)
        : usualUs
    this.every('retention', intervalUs, () => this.applyRetention())
  }

  end(): void {
    for (const timer of this.timers.values()) timer.cancel()
    this.timers.clear()
  }

  private tick(events: TickEvents): void {
    const now = this.env.world.clock.monotonicUs()
    this.deps.lag.ticked(now, this.deps.ticks.intervalUs)
    this.ticks++
    this.deps.ticks.tick(now)
    if (this.ticks % TICKS_PER_DISK_CHECK === 0) events.tenthTick()
    events.ticked()
  }

  private applyRetention(): void {
    this.runPass('retention pass', batchSteps(LIMITS.replicasPerTurn, this.retentionSteps()))
  }

  private *retentionSteps(): Steps {
    const { clock } = this.deps
    for (const replica of Array.from(this.deps.slots.all())) {
      const { settings } = replica
      // This pass deletes only local copies from a tiered log, which loses no records.
      const correct = settings.config.remoteStorageEnable
        ? clock.timestampCorrection()
        : retentionCorrection(clock, settings)
      yield replica.applyRetention(clock.earliestMs(), correct)
    }
  }

  /** Runs a pass, one step per event loop turn. Does nothing if the previous pass with this name is still running. */
  private runPass(name: string, steps: Steps): void {
    if (this.timers.has(name)) return
    const step = (): void => {
      if (steps.next().done === true) this.timers.delete(name)
      else this.timers.set(name, this.env.world.timers.after(0, step))
    }
    step()
  }

  private get producerExpirationMs(): number {
    return parseInteger(brokerConfigValue(this.properties, 'producer.id.expiration.ms'))
  }

  private *earlyExpirySteps(): Steps {
    const idleMs = this.deps.producerBudget.nextIdleMs(this.producerExpirationMs)
    if (idleMs < Infinity) yield* this.expirySteps(idleMs)
  }

  private *expirySteps(idleMs: number): Steps {
    const expirationMs = this.producerExpirationMs
    const { clock } = this.deps
    if (clock.earliestMs() === 0) return
    this.producerTime ??= new SteadyTime({ monotonicUs: () => clock.monotonicUs(), wallMs: () => clock.earliestMs() })
    const nowMs = this.producerTime.nowMs()
    let visited = 0
    for (const replica of Array.from(this.deps.slots.all())) {
      visited += 1 + replica.producers.size
      while (replica.expireProducers(nowMs, expirationMs, idleMs)) yield
      if (visited < LIMITS.producerStepEntries) continue
      visited = 0
      yield
    }
  }

  /**
   * Logs the leaderless partitions that have a replica on this broker. Does nothing on the active controller's node,
   * which already logs the leaderless partitions of the whole cluster.
   */
  private *logLeaderless(): Steps {
    const { config, world } = this.env
    const { membership } = this.deps
    const { image, controllerId } = membership
    if (controllerId === config.nodeId) return
    const partitions = Array.from(this.deps.slots.slots(), (slot) => slot.image).filter(({ leader }) => leader === -1)
    for (const { level, event, ...fields } of yield* this.leaderless.check(image, partitions))
      world.log[level](fields, event)
  }

  private awaitCompaction(waitedUs: number): void {
    const leftUs = Math.max(0, compactionIntervalMs(this.properties) * 1000 - waitedUs)
    const delayUs = Math.min(leftUs, COMPACTION_RECHECK_US)
    const timer = this.env.world.timers.after(delayUs, () => {
      if (delayUs < leftUs) return this.awaitCompaction(waitedUs + delayUs)
      this.awaitCompaction(0)
      this.compact()
    })
    this.timers.set('compaction', timer)
  }

  private compact(): void {
    const { clock } = this.deps
    const settings = compactionSettings(this.properties)
    const tombstoneClock = (): TombstoneClock => ({
      isCertain: clock.earliestMs() > 0 && clock.status().uncertaintyMs === 0,
      correctTimestamp: clock.timestampCorrection(),
    })
    if (settings !== null)
      this.deps.directories.compact({ ...settings, nowMs: () => clock.earliestMs(), tombstoneClock })
  }

  /** This broker's current settings, including dynamic changes. */
  private get properties(): Properties {
    const { config } = this.env
    const { membership } = this.deps
    return brokerProperties(membership.image, config.nodeId, config.properties)
  }

  private every(name: string, intervalUs: () => number, run: () => void): void {
    const { timers } = this.env.world
    const again = (): void => {
      this.timers.set(name, timers.after(intervalUs(), again))
      run()
    }
    this.timers.set(name, timers.after(intervalUs(), again))
  }
}

const KEY_MAP = 'log.cleaner.dedupe.buffer.size'

/** The settings `log.cleaner.*`; null if compaction is disabled. */
function compactionSettings(properties: Properties): CompactionSettings | null {
  const readSetting = (name: string): string => brokerConfigValue(properties, name)
  if (!parseBoolean(readSetting('log.cleaner.enable'))) return null
  return {
    // Enforce a positive rate, or compaction would never finish.
    bytesPerSecond: Math.max(1, Number(readSetting('log.cleaner.io.max.bytes.per.second'))),
    keyMapBytes:
      properties.get(KEY_MAP) === undefined ? BUDGETS.compactionKeyBytes : parseInteger(readSetting(KEY_MAP)),
  }
}

function compactionIntervalMs(properties: Properties): number {
  return Math.max(MIN_COMPACTION_INTERVAL_MS, parseInteger(brokerConfigValue(properties, 'log.cleaner.backoff.ms')))
}
