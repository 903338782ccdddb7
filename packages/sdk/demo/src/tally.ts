import type { DeliveryReport } from '@millrace/client'
import type { Position } from './city.ts'

/** Counts the positions that a group has read. Their numbers tell which are new: those of a driver arrive in the order in which he has sent them. */
export class Tally {
  /** Positions that were read at least once. */
  read = 0
  /** How often a position was read again. */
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

/** The highest value since it was taken last. */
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
  /** Positions that were not acknowledged within two minutes, which may be in the topic or not. */
  failed = 0
  /** The longest time in milliseconds until a position was acknowledged, for the summary and for the story of a fault. */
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
