import { LIMITS, type Timer, type Timers, TurnBudget } from '@millrace/base'

/** A connection reports that it is writable again only after it was full, which takes too long. So it is checked at this interval. */
const CHECK_INTERVAL_US = 2000

interface Sender {
  pump(): void
}

/** Limits what the feeds of all brokers send in one turn. Those that have more continue in the order in which they stopped. */
export class FeedTurns {
  readonly budget: TurnBudget
  private readonly timers: Timers
  private readonly ready = new Set<Sender>()
  private readonly full = new Set<Sender>()
  /** Those that need a snapshot, in the order in which they asked. The first ones are sending it. */
  private readonly transfers: Sender[] = []
  private check: Timer | null = null

  constructor(timers: Timers) {
    this.timers = timers
    this.budget = new TurnBudget(timers, LIMITS.metadataSendBytes, () => this.resume())
  }

  /** The budget is spent. */
  awaitTurn(sender: Sender): void {
    this.ready.add(sender)
  }

  /** The connection is full. */
  awaitRoom(sender: Sender): void {
    this.full.add(sender)
    this.check ??= this.timers.after(CHECK_INTERVAL_US, () => {
      this.check = null
      for (const each of this.full) this.ready.add(each)
      this.full.clear()
      this.resume()
    })
  }

  /**
   * Whether it is this sender's turn to send a snapshot; otherwise it is resumed when it is. Hundreds of transfers at once would delay Raft's
   * messages until the controller fails over, which restarts them all.
   */
  mayTransfer(sender: Sender): boolean {
    if (!this.transfers.includes(sender)) this.transfers.push(sender)
    return this.transfers.indexOf(sender) < LIMITS.metadataTransfers
  }

  endTransfer(sender: Sender): void {
    const at = this.transfers.indexOf(sender)
    if (at === -1) return
    this.transfers.splice(at, 1)
    const next = this.transfers[LIMITS.metadataTransfers - 1]
    if (next !== undefined) this.awaitRoom(next)
  }

  forget(sender: Sender): void {
    this.endTransfer(sender)
    this.ready.delete(sender)
    this.full.delete(sender)
  }

  private resume(): void {
    for (const sender of this.ready) {
      if (this.budget.isSpent) return
      this.ready.delete(sender)
      sender.pump()
    }
  }
}
