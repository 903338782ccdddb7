import { batchSteps, LIMITS, runInTurns, type Steps, type Timer, type Uuid } from '@millrace/base'
import { addLeadership, type ClusterImage, type RequestedHandover } from '@millrace/metadata'
import type { Membership } from '../controller-link/membership.ts'
import type { AcknowledgedRecords } from '../directories/acknowledged-records.ts'
import type { BrokerEnv } from '../env.ts'
import type { ReplicaSlots } from './replica-slots.ts'

const CHECK_US = 10_000
/** The share of `controlled.shutdown.timeout.ms` for the handovers. The controller needs the rest. */
const TIMEOUT_SHARE = 1 / 2
const ENDANGERED =
  'this leader stops before its possible successors have all records that may have been acknowledged with acks=1: these offsets are lost if one of them is elected; start this broker before any of them that is down'

/** The result of one pass over this broker's leaders. */
interface Check {
  digest: number
  isSafe: boolean
}

/** Starts the handovers that the controller requests, and those of a controlled shutdown. */
export class Handovers {
  /** Whether this broker is shutting down. Its leaders then acknowledge only committed records. */
  isLeaving = false
  private readonly env: BrokerEnv
  private readonly slots: ReplicaSlots
  private readonly acknowledged: AcknowledgedRecords
  private pass: Timer | null = null
  private pause: Timer | null = null
  private hasReported = false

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

  /**
   * Requests the shutdown once the controller can replace this broker's remaining leaders without loss, or at the
   * deadline. The broker can still be elected until the controller agrees, so each request names the leaderships that
   * it covers, and the check is repeated.
   */
  leave(membership: Pick<Membership, 'image' | 'requestShutdown'>): void {
    const { clock, timers } = this.env.world
    const deadlineUs = clock.monotonicUs() + this.env.config.controlledShutdownTimeoutMs * 1000 * TIMEOUT_SHARE
    this.isLeaving = true
    let requested: number | null = null
    const run = (): void => {
      const check: Check = { digest: 0, isSafe: true }
      const steps = batchSteps(LIMITS.replicasPerTurn, this.visitLeaders(membership.image, check))
      this.pass = runInTurns(timers, steps, () => {
        if (membership.image.brokers.get(this.env.config.nodeId)?.shuttingDown === true) return
        if (check.digest !== requested) this.hasReported = false
        if (clock.monotonicUs() >= deadlineUs) {
          this.report()
          return membership.requestShutdown()
        }
        this.pause = timers.after(CHECK_US, run)
        if (!check.isSafe || check.digest === requested) return
        requested = check.digest
        this.report()
        membership.requestShutdown(requested)
      })
    }
    run()
  }

  /** Stops waiting for successors. */
  end(): void {
    this.pass?.cancel()
    this.pause?.cancel()
    this.report()
  }

  /** Logs the acknowledged records that possible successors lack. */
  private report(): void {
    if (this.hasReported) return
    this.hasReported = true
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

  private *visitLeaders(image: ClusterImage, check: Check): Steps {
    const { nodeId } = this.env.config
    for (const partition of image.partitionsOf(nodeId)) {
      if (partition.leader === nodeId) {
        check.digest = addLeadership(check.digest, partition)
        const replica = this.slots.local(partition.topicId, partition.partition)
        replica?.repeat({ kind: 'leaving' })
        if (
          replica !== null &&
          (replica.image.leaderEpoch !== partition.leaderEpoch || replica.machine.awaitsSuccessor)
        )
          check.isSafe = false
      }
      yield
    }
  }
}
