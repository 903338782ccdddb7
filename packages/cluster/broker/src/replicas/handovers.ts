import { batchSteps, LIMITS, runInTurns, type Steps, type Timer, type Uuid } from '@millrace/base'
import type { RequestedHandover } from '@millrace/metadata'
import type { AcknowledgedRecords } from '../directories/acknowledged-records.ts'
import type { BrokerEnv } from '../env.ts'
import type { ReplicaSlots } from './replica-slots.ts'

const CHECK_US = 10_000
/** The share of `controlled.shutdown.timeout.ms` for the handovers. The controller needs the rest. */
const TIMEOUT_SHARE = 1 / 2
const ENDANGERED =
  'this leader stops before its possible successors have all records that may have been acknowledged with acks=1: these offsets are lost if one of them is elected; start this broker before any of them that is down'

/** Starts the handovers that the controller requests, and those of a controlled shutdown. */
export class Handovers {
  /** Whether this broker is shutting down. Its leaders then acknowledge only committed records. */
  isLeaving = false
  private readonly env: BrokerEnv
  private readonly slots: ReplicaSlots
  private readonly acknowledged: AcknowledgedRecords
  private pass: Timer | null = null
  private pause: Timer | null = null
  private hasEnded = false

  constructor(env: BrokerEnv, slots: ReplicaSlots, acknowledged: AcknowledgedRecords) {
    this.acknowledged = acknowledged
    this.env = env
    this.slots = slots
  }

  requested(handovers: readonly RequestedHandover[]): void {
    for (const { topicId, partition, leaderEpoch, successor } of handovers) {
      const replica = this.slots.get(topicId, partition)?.replica
      if (replica?.machine.leaderEpoch === leaderEpoch) replica.step({ kind: 'handOver', successor })
    }
  }

  /** Calls `done` once the controller can replace this broker's remaining leaders without loss, or at the deadline. */
  leave(done: () => void): void {
    const { clock, timers } = this.env.world
    const deadlineUs = clock.monotonicUs() + this.env.config.controlledShutdownTimeoutMs * 1000 * TIMEOUT_SHARE
    this.isLeaving = true
    const check = (): void => {
      const waiting = { count: 0 }
      this.pass = runInTurns(timers, batchSteps(LIMITS.replicasPerTurn, this.visitLeaders(waiting)), () => {
        if (waiting.count > 0 && clock.monotonicUs() < deadlineUs) {
          this.pause = timers.after(CHECK_US, check)
          return
        }
        this.end()
        done()
      })
    }
    check()
  }

  /** Stops waiting for successors, and logs the acknowledged records that they lack. */
  end(): void {
    if (this.hasEnded) return
    this.hasEnded = true
    this.pass?.cancel()
    this.pause?.cancel()
    const unsafe = new Set<Uuid>()
    for (const { topic, topicId, partition, machine, image, log } of this.slots.all()) {
      const { endangered } = machine
      if (endangered !== null) this.env.partitionLogger.warn({ topic, partition, ...endangered }, ENDANGERED)
      const isReplicated = endangered === null && image.isr.includes(machine.brokerId)
      if (!isReplicated && this.acknowledged.endOf(log) > machine.highWatermark) unsafe.add(topicId)
    }
    if (this.isLeaving) this.acknowledged.retain(unsafe)
    this.env.partitionLogger.flush()
  }

  private *visitLeaders(waiting: { count: number }): Steps {
    for (const replica of this.slots.all()) {
      if (replica.machine.role !== 'leader') continue
      replica.repeat({ kind: 'leaving' })
      if (replica.machine.awaitsSuccessor) waiting.count++
      yield
    }
  }
}
