import type { DeliveryReport } from '@millrace/client'
import type { Position } from './city.ts'

/**
 * Counts the positions that a group has read. Each driver's positions arrive in order, so sequence numbers reveal
 * duplicates.
 */
export class Tally {
  /** Positions that were read at least once. */
  read = 0
  /** The number of redelivered positions. */
  repeated = 0
  private readonly last = new Map<string, number>()

  readonly add = ({ driver, number }: Position): void => {
    if (number <= (this.last.get(driver) ?? 0)) {
      this.repeated++
      return
    }
    this.last.set(driver, number)
    this.read++
  }
}

/** The maximum since the last reset. */
export class Peak {
  private highest = 0

  add(value: number): void {
    this.highest = Math.max(this.highest, value)
  }

  take(): number {
    const { highest } = this
    this.highest = 0
    return highest
  }
}

/** Counts the positions that the cluster has acknowledged. */
export class Deliveries {
  acknowledged = 0
  /** The number of positions that were not acknowledged within two minutes. They may or may not be in the topic. */
  failed = 0
  /** The maximum acknowledgement latency of a position in milliseconds, for the summary and for fault reports. */
  readonly slowestMs = { summary: new Peak(), fault: new Peak() }

  readonly add = ({ sent }: DeliveryReport<string, Position>): void => {
    if (sent === null) {
      this.failed++
      return
    }
    this.acknowledged++
    for (const peak of Object.values(this.slowestMs)) peak.add(Date.now() - sent.timestamp)
  }
}
