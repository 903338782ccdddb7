import { type Clock, HEALTH } from '@millrace/base'
import type { HealthEvidence } from '@millrace/rpc'
import type { LogDirectory } from '../directories/log-directory.ts'
import type { BrokerEnv } from '../env.ts'
import { DelayWindow } from './delay-window.ts'

/** The lateness of a tick that still counts as running time. */
const TICK_SLACK_MS = 20
/** Two readings of a disk call's start differ by less than this. */
const SAME_CALL_MS = 5

interface DiskWaits {
  readonly directory: LogDirectory
  readonly waits: DelayWindow
}

/** Measures this broker's own pauses, disk waits and write rate. */
export class OwnHealth {
  private readonly env: BrokerEnv
  private readonly clock: Clock
  private readonly tickMs: number
  private readonly disks: readonly DiskWaits[]
  private readonly pauses = new DelayWindow()
  private tickedMs: number | null = null
  private ranMs = 0
  private probedMs = 0
  private writtenBytes = 0
  private bytesPerSecond = 0

  constructor(env: BrokerEnv, directories: readonly LogDirectory[], tickMs: number) {
    this.env = env
    this.clock = env.world.clock
    this.tickMs = tickMs
    this.disks = directories.map((directory) => ({ directory, waits: new DelayWindow() }))
  }

  /** Whether this broker has written records recently. */
  get isBusy(): boolean {
    return this.bytesPerSecond >= 1
  }

  /** A clock that stops while this process is paused. Waits for peers use it, so that they never include our pauses. */
  runningMs(): number {
    if (this.tickedMs === null) return this.ranMs
    return this.ranMs + Math.min(this.clock.monotonicUs() / 1000 - this.tickedMs, this.tickMs + TICK_SLACK_MS)
  }

  tick(): void {
    const nowMs = this.clock.monotonicUs() / 1000
    const elapsedMs = nowMs - (this.tickedMs ?? nowMs)
    this.ranMs = this.runningMs()
    this.tickedMs = nowMs
    this.pauses.begin(nowMs - elapsedMs + this.tickMs)
    this.pauses.end(nowMs)
    this.measureRate(elapsedMs)
    for (const disk of this.disks) this.sample(disk, nowMs, elapsedMs)
  }

  /** Stops measuring until the next `tick`. The time in between does not count as a pause. */
  suspend(): void {
    this.tickedMs = null
    for (const { waits } of this.disks) waits.cancel()
  }

  /** Makes test writes, because a demoted broker must show that its disks are fast even if they are idle. */
  probeDisks(): void {
    if (this.ranMs - this.probedMs < HEALTH.reportMs) return
    this.probedMs = this.ranMs
    for (const { directory, waits } of this.disks) if (!waits.isWaiting) directory.logs.probe()
  }

  evidence(): Pick<HealthEvidence, 'disk' | 'pauses' | 'writtenBytesPerSecond'> {
    const nowMs = this.tickedMs ?? this.clock.monotonicUs() / 1000
    const delays = this.disks.map(({ waits }) => waits.delay(nowMs))
    const disk = {
      lastingMs: Math.max(0, ...delays.map(({ lastingMs }) => lastingMs)),
      recentMs: Math.max(0, ...delays.map(({ recentMs }) => recentMs)),
    }
    return { disk, pauses: this.pauses.delay(nowMs), writtenBytesPerSecond: Math.round(this.bytesPerSecond) }
  }

  private measureRate(elapsedMs: number): void {
    const { producedBytes, followerBytes } = this.env.counters
    const bytes = producedBytes + followerBytes - this.writtenBytes
    this.writtenBytes += bytes
    this.bytesPerSecond =
      (this.bytesPerSecond * HEALTH.shortWindowMs + bytes * 1000) / (HEALTH.shortWindowMs + elapsedMs)
  }

  /** Follows a disk's oldest pending call. If that call has changed, the previous one ended since the last tick. */
  private sample({ directory, waits }: DiskWaits, nowMs: number, elapsedMs: number): void {
    if (directory.failure !== null || directory.logs.full) return waits.cancel()
    const lastMs = nowMs - elapsedMs
    const seenMs = waits.waitingMs(lastMs)
    // After a pause, a call may look old only because its completion has not been read yet. But if the disk was already
    // slow, a synchronous write probably blocked the process, so the whole pause counts as a wait for the disk.
    const wasPaused = elapsedMs - this.tickMs >= HEALTH.slowMs
    if (wasPaused && seenMs < this.tickMs && !waits.wasSlow) return waits.cancel()
    if (wasPaused) waits.begin(lastMs)
    const ageMs = directory.logs.delay.oldestPendingUs / 1000
    if (ageMs < waits.waitingMs(nowMs) - SAME_CALL_MS)
      waits.end(wasPaused ? nowMs : lastMs + Math.min(seenMs, elapsedMs / 2))
    if (ageMs > 0) waits.begin(nowMs - ageMs)
    else if (!waits.isWaiting && waits.wasSlowRecently(nowMs)) {
      // Sparse writes would miss the start of the next stall, which would then look shorter than it is.
      waits.begin(nowMs)
      directory.logs.probe()
    }
  }
}
