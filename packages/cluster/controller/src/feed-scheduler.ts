import { LIMITS, type Timer, TurnBudget, type World } from '@millrace/base'

/**
 * How often we poll a backed-up connection to see whether it can take more data. We cannot rely on the drain event,
 * which fires only if the connection's buffer has been completely full.
 */
const CHECK_INTERVAL_US = 2000
/** How long a snapshot transfer keeps its slot while others are waiting. It is enough to send 150 MB at 125 Mbit/s. */
const TRANSFER_DEADLINE_US = 10_000_000

interface Sender {
  pump(): void
  /** Called when this sender's snapshot transfer has exceeded its deadline and moves to the back of the queue. */
  overtaken(): void
}

/**
 * Limits how much metadata is sent to all brokers in one event loop turn. Feeds with more to send resume in the order
 * in which they were paused.
 */
export class FeedScheduler {
  readonly budget: TurnBudget
  private readonly world: Pick<World, 'timers' | 'clock'>
  private readonly ready = new Set<Sender>()
  private readonly full = new Set<Sender>()
  /** The senders that are transferring a snapshot, with their deadlines. */
  private readonly transfers = new Map<Sender, number>()
  /** The senders that are waiting to start or resume a snapshot transfer, in order. */
  private readonly waiting = new Set<Sender>()
  private check: Timer | null = null

  constructor(world: Pick<World, 'timers' | 'clock'>) {
    this.world = world
    this.budget = new TurnBudget(world.timers, LIMITS.metadataSendBytes, () => this.resume())
  }

  /** Resumes the sender in a later turn, because this turn's budget is spent. */
  awaitTurn(sender: Sender): void {
    this.ready.add(sender)
  }

  /** Resumes the sender once its connection has drained. */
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
   * Whether this sender may transfer a snapshot now. If not, it is resumed when a transfer slot frees up.
   *
   * The slots are limited because hundreds of concurrent transfers would delay Raft messages. That would cause a
   * controller failover, and all transfers would start over.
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

  /**
   * Pauses snapshot transfers that have passed their deadline, if other senders are waiting for a slot. A paused
   * transfer later resumes where it stopped. The deadlines need no timer of their own, because a slow transfer has a
   * backed-up connection, which we are already polling.
   */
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
