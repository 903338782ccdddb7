import { LIMITS, type Timer, TurnBudget, type World } from '@millrace/base'

/** A connection reports that it is writable again only after it was full, which takes too long. So it is checked at this interval. */
const CHECK_INTERVAL_US = 2000
/** How long a snapshot transfer keeps its slot while others wait. An eighth of 1 Gbit/s carries 150 MB in this time. */
const TRANSFER_DEADLINE_US = 10_000_000

interface Sender {
  pump(): void
  /** Its snapshot transfer has passed the deadline, and continues after those that wait. */
  overtaken(): void
}

/** Limits what the feeds of all brokers send in one turn. Those that have more continue in the order in which they stopped. */
export class FeedScheduler {
  readonly budget: TurnBudget
  private readonly world: Pick<World, 'timers' | 'clock'>
  private readonly ready = new Set<Sender>()
  private readonly full = new Set<Sender>()
  /** Those that are sending a snapshot, with their deadlines. */
  private readonly transfers = new Map<Sender, number>()
  /** Those that wait to begin or continue one, in order. */
  private readonly waiting = new Set<Sender>()
  private check: Timer | null = null

  constructor(world: Pick<World, 'timers' | 'clock'>) {
    this.world = world
    this.budget = new TurnBudget(world.timers, LIMITS.metadataSendBytes, () => this.resume())
  }

  /** The budget is spent. */
  awaitTurn(sender: Sender): void {
    this.ready.add(sender)
  }

  /** The connection is full. */
  awaitDrain(sender: Sender): void {
    this.full.add(sender)
    this.check ??= this.world.timers.after(CHECK_INTERVAL_US, () => {
      this.check = null
      this.pauseOverdueTransfers()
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
    if (this.transfers.has(sender)) return true
    const isFree = this.transfers.size < LIMITS.metadataTransfers
    if (isFree) this.beginTransfer(sender)
    else this.waiting.add(sender)
    return isFree
  }

  endTransfer(sender: Sender): void {
    this.waiting.delete(sender)
    const [next] = this.waiting
    if (!this.transfers.delete(sender) || next === undefined) return
    this.beginTransfer(next)
    this.awaitDrain(next)
  }

  forget(sender: Sender): void {
    this.endTransfer(sender)
    this.ready.delete(sender)
    this.full.delete(sender)
  }

  private beginTransfer(sender: Sender): void {
    this.waiting.delete(sender)
    this.transfers.set(sender, this.world.clock.monotonicUs() + TRANSFER_DEADLINE_US)
  }

  /** Only a full connection makes a transfer slow, so the deadline needs no timer of its own. A paused transfer keeps its position. */
  private pauseOverdueTransfers(): void {
    if (this.waiting.size === 0) return
    const nowUs = this.world.clock.monotonicUs()
    for (const [sender, deadlineUs] of this.transfers) {
      if (nowUs < deadlineUs || !this.full.has(sender)) continue
      this.endTransfer(sender)
      this.waiting.add(sender)
      sender.overtaken()
    }
  }

  private resume(): void {
    for (const sender of this.ready) {
      if (this.budget.isSpent) return
      this.ready.delete(sender)
      sender.pump()
    }
  }
}
