import type { Random } from '@millrace/base'
import type { Incarnation, NetworkFaults, Schedule } from '../interfaces.ts'

/** Bytes per microsecond: 1 Gbit/s. */
const BYTES_PER_US = 125
/** The delays of messages from a host to itself. */
const LOOPBACK: NetworkFaults = {
  delayMinUs: 5,
  delayMeanUs: 20,
  breakPer10k: 0,
  retransmitPer10k: 0,
  retransmitMeanUs: 0,
  deliverAfterBreakPercent: 100,
}
/** The maximum time between two retransmissions of a packet. */
const MAX_BACKOFF_US = 3_000_000

/** A one-way link from one host to another. */
export class Link {
  readonly from: string
  readonly to: string
  /** When the link was partitioned; null if it is not. */
  cutSinceUs: number | null = null
  clogUntilUs = 0
  /** This link's latency, on top of the network's delay. */
  distanceUs = 0
  readonly random: Random
  private readonly schedule: Schedule
  private readonly faultsOfNetwork: () => NetworkFaults
  /** The maximum time after a partition heals until lost packets are retransmitted. */
  private backoffUs = 0
  /** Packets that belong to no stream and wait for the partition to heal. */
  private parked: { readonly incarnation: Incarnation; readonly run: () => void }[] = []

  constructor(from: string, to: string, deps: { schedule: Schedule; random: Random; faults: () => NetworkFaults }) {
    this.from = from
    this.to = to
    this.schedule = deps.schedule
    this.random = deps.random
    this.faultsOfNetwork = from === to ? () => LOOPBACK : deps.faults
  }

  get faults(): NetworkFaults {
    return this.faultsOfNetwork()
  }

  get isPartitioned(): boolean {
    return this.cutSinceUs !== null
  }

  /** Whether no packets get through, because the link is partitioned or clogged. */
  get isSilent(): boolean {
    return this.cutSinceUs !== null || this.clogUntilUs > this.schedule.nowUs
  }

  /** How long a packet of this size takes if it is not lost. */
  delayUs(bytes = 0): number {
    const { delayMinUs, delayMeanUs, bytesPerUs = BYTES_PER_US } = this.faults
    const spread = Math.max(0, delayMeanUs - delayMinUs)
    const wait = Math.max(0, this.clogUntilUs - this.schedule.nowUs)
    return wait + this.distanceUs + delayMinUs + this.random.below(2 * spread + 1) + Math.ceil(bytes / bytesPerUs)
  }

  /**
   * Like `delayUs`, but with packet loss. Adds the retransmission delay, or returns null if the packet never arrives.
   */
  lossyDelayUs(bytes: number): number | null {
    const { breakPer10k, retransmitPer10k, retransmitMeanUs } = this.faults
    const delayUs = this.delayUs(bytes)
    if (breakPer10k + retransmitPer10k === 0) return delayUs
    const outcome = this.random.below(10_000)
    if (outcome < breakPer10k) return null
    if (outcome >= breakPer10k + retransmitPer10k) return delayUs
    return delayUs + (retransmitMeanUs >> 1) + this.random.below(retransmitMeanUs + 1)
  }

  /**
   * Sends a single packet outside of any stream. When it arrives, `run` is called in the simulated process
   * `incarnation`.
   */
  carry(incarnation: Incarnation, run: () => void, delayUs = this.delayUs()): void {
    this.schedule.post(delayUs, incarnation, () => {
      if (this.isPartitioned) this.parked.push({ incarnation, run })
      else run()
    })
  }

  cut(): void {
    if (this.from !== this.to) this.cutSinceUs ??= this.schedule.nowUs
  }

  /**
   * Heals the partition, and returns false if the link was not partitioned. As with TCP's backoff, the longer the
   * partition lasted, the later the lost packets are retransmitted.
   */
  heal(): boolean {
    const { cutSinceUs } = this
    if (cutSinceUs === null) return false
    this.backoffUs = Math.min(this.schedule.nowUs - cutSinceUs, MAX_BACKOFF_US)
    this.cutSinceUs = null
    for (const { incarnation, run } of this.parked.splice(0)) this.carry(incarnation, run, this.resendUs())
    return true
  }

  /** Returns the delay until a packet that was lost during the partition arrives again. */
  resendUs(): number {
    return this.delayUs() + this.random.below(this.backoffUs + 1)
  }
}
