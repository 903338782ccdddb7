import { BUDGETS, type Clock } from '@millrace/base'

/** Smaller requests are always accepted, so that one client cannot lock others out. */
const SMALL_BYTES = 16 * 1024
const COUNT_INTERVAL_US = 1_000_000

/**
 * Limits the memory for the members of groups. The coordinator keeps their subscriptions and assignments as they are, and a client can name any number of members
 * and groups.
 */
export class MemberMemory {
  private readonly clock: Clock
  private readonly count: () => number
  private countedUs = -Infinity
  private bytes = 0

  /** `count` returns the bytes in use. It visits every member, so it is called at most once per second. */
  constructor(clock: Clock, count: () => number) {
    this.clock = clock
    this.count = count
  }

  hasRoomFor(bytes: number): boolean {
    if (bytes <= SMALL_BYTES) return true
    const nowUs = this.clock.monotonicUs()
    if (nowUs - this.countedUs >= COUNT_INTERVAL_US) {
      this.bytes = this.count()
      this.countedUs = nowUs
    }
    if (this.bytes + bytes > BUDGETS.groupMemberBytes) return false
    this.bytes += bytes
    return true
  }
}
