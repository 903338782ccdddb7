import type { Random } from '@millrace/base'
import type { Transport, Envelope } from '@millrace/raft/model'
import type { EventLoop } from '../event-loop.ts'
import { chance, pick } from '../chance.ts'

/** Message fault rates, in percent. */
export interface LinkFaults {
  readonly lost: number
  readonly doubled: number
  readonly reordered: number
}

/** A connection between two members. A broken connection is replaced, never reused. */
interface Connection {
  broken: boolean
  /** The arrival time of the last message in each direction. "Up" is toward the member with the larger ID. */
  upUs: number
  downUs: number
}

const NO_FAULTS: LinkFaults = { lost: 0, doubled: 0, reordered: 0 }
/**
 * The two upper bounds on the delay of a message that arrives after its connection broke. With the short delay the
 * message arrives during an election, and with the long delay well after it.
 */
const LATE_US = [20_000, 1_000_000]
/** An exclusive upper bound on member IDs. */
const IDS = 16

/**
 * The ordered connections between Raft members. When a connection breaks, its in-flight messages are lost or arrive
 * much later. Depending on `rates`, messages are also lost, duplicated or reordered within a connection, even though
 * real connections never do that.
 */
export class Links implements Transport {
  /** The mean delay of a message. */
  delayUs: number
  private faults: LinkFaults
  private readonly loop: EventLoop
  private readonly random: Random
  private readonly deliver: (envelope: Envelope) => void
  private readonly connections: (Connection | undefined)[] = []

  constructor(
    { loop, random }: { loop: EventLoop; random: Random },
    { delayUs, ...faults }: LinkFaults & { readonly delayUs: number },
    deliver: (envelope: Envelope) => void,
  ) {
    this.loop = loop
    this.random = random
    this.delayUs = delayUs
    this.faults = faults
    this.deliver = deliver
  }

  /** Ends all faults. All messages arrive in order. */
  heal(): void {
    this.delayUs = 1000
    this.faults = NO_FAULTS
  }

  send(envelope: Envelope): void {
    const { faults, random } = this
    if (faults.lost > 0 && chance(random, faults.lost)) return
    this.post(envelope)
    if (faults.doubled > 0 && chance(random, faults.doubled)) this.post(envelope)
  }

  private post(envelope: Envelope): void {
    const { loop, random } = this
    const { from, to } = envelope
    const connection = this.between(from.id, to.id)
    const slow = chance(random, 1) ? random.below(100_000) : 0
    let atUs = loop.nowUs + 1 + random.below(2 * this.delayUs) + slow
    if (this.faults.reordered === 0 || !chance(random, this.faults.reordered)) {
      if (from.id < to.id) atUs = connection.upUs = Math.max(atUs, connection.upUs + 1)
      else atUs = connection.downUs = Math.max(atUs, connection.downUs + 1)
    }
    loop.at(atUs, () => this.arrive(connection, envelope))
  }

  private arrive(connection: Connection, envelope: Envelope): void {
    if (!connection.broken) return this.deliver(envelope)
    if (chance(this.random, 50)) return
    this.loop.after(this.random.below(pick(this.random, LATE_US)), () => this.deliver(envelope))
  }

  fail(a: number, b: number): void {
    const key = keyOf(a, b)
    const connection = this.connections[key]
    if (connection !== undefined) connection.broken = true
    this.connections[key] = undefined
  }

  private between(a: number, b: number): Connection {
    return (this.connections[keyOf(a, b)] ??= { broken: false, upUs: 0, downUs: 0 })
  }
}

function keyOf(a: number, b: number): number {
  return a < b ? a * IDS + b : b * IDS + a
}
