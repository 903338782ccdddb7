import type { Random } from '@millrace/base'
import type { ModelMessage } from '@millrace/replication/model'
import type { EventLoop } from '../event-loop.ts'
import { chance } from '../chance.ts'
import type { SimBroker } from './broker.ts'

const FOLLOWER_MESSAGES: ReadonlySet<ModelMessage['kind']> = new Set(['follow', 'unfollow', 'ack'])

interface Stream {
  readonly follower: SimBroker
  readonly leader: SimBroker
  readonly brokerEpoch: number
  readonly incarnations: ReadonlyMap<SimBroker, number>
  broken: boolean
  /** The arrival time of the last message in each direction, used to keep messages in order. */
  toLeaderUs: number
  toFollowerUs: number
}

/**
 * The replication streams between brokers. Each follower opens one stream to each leader. A stream delivers messages in
 * order, but may break at any time.
 */
export class Streams {
  private readonly open = new Map<string, Stream>()
  private readonly cut = new Set<string>()
  private readonly loop: EventLoop
  private readonly random: Random
  private readonly brokers: readonly SimBroker[]
  /** The mean delay of a message. */
  delayUs = 2_000

  constructor(loop: EventLoop, random: Random, brokers: readonly SimBroker[]) {
    this.loop = loop
    this.random = random
    this.brokers = brokers
  }

  /** Connects a follower to a leader, and retries later if the leader is down. */
  dial(follower: SimBroker, leader: SimBroker): void {
    const { incarnation } = follower
    this.loop.after(1_000 + this.random.below(100_000), () => {
      if (!follower.up || follower.incarnation !== incarnation) return
      if (follower.node === null || !leader.up || this.cut.has(pairKey(follower, leader))) this.dial(follower, leader)
      else this.opened(follower, leader)
    })
  }

  private opened(follower: SimBroker, leader: SimBroker): void {
    const key = `${follower.id}>${leader.id}`
    if (this.open.has(key)) return
    const now = this.loop.nowUs
    const { brokerEpoch } = follower
    const incarnations = new Map([follower, leader].map((broker) => [broker, broker.incarnation]))
    const stream = {
      follower,
      leader,
      brokerEpoch,
      incarnations,
      broken: false,
      toLeaderUs: now,
      toFollowerUs: now,
    }
    this.open.set(key, stream)
    follower.act(() => follower.step({ kind: 'peerOpened', peer: leader.id }))
  }

  send(from: SimBroker, message: ModelMessage): void {
    const asFollower = FOLLOWER_MESSAGES.has(message.kind)
    const key = asFollower ? `${from.id}>${message.to}` : `${message.to}>${from.id}`
    const stream = this.open.get(key)
    if (stream === undefined || stream.broken) return
    const delay = this.random.below(2 * this.delayUs) + (chance(this.random, 1) ? 100_000 : 0)
    const after = asFollower ? stream.toLeaderUs : stream.toFollowerUs
    const at = Math.max(after + 1, this.loop.nowUs + delay)
    if (asFollower) stream.toLeaderUs = at
    else stream.toFollowerUs = at
    const to = asFollower ? stream.leader : stream.follower
    this.loop.at(at, () => this.arrive(stream, from, to, message))
  }

  private arrive(stream: Stream, from: SimBroker, to: SimBroker, message: ModelMessage): void {
    if (!stream.broken) {
      this.deliver(stream, from, to, message)
      return
    }
    // Messages on a broken stream are lost, or read much later, after a new stream was opened.
    if (chance(this.random, 50)) return
    this.loop.after(this.random.below(3_000_000), () => this.deliver(stream, from, to, message))
  }

  private deliver(stream: Stream, from: SimBroker, to: SimBroker, message: ModelMessage): void {
    if (stream.incarnations.get(to) !== to.incarnation) return
    to.act(() => {
      if (to.node !== null) to.receive(from.id, stream.brokerEpoch, message)
      else if (message.kind === 'follow')
        this.send(to, { kind: 'refused', to: from.id, session: message.session, code: 'retry' })
    })
  }

  /**
   * Breaks a stream. Each side notices at a different time, after it has received the last message that gets through.
   * The follower then reconnects.
   */
  break(followerId: number, leaderId: number): void {
    const key = `${followerId}>${leaderId}`
    const stream = this.open.get(key)
    if (stream === undefined || stream.broken) return
    stream.broken = true
    const { follower, leader } = stream
    const notified = { follower: !follower.up, leader: !leader.up }
    const notify = (side: 'follower' | 'leader', atUs: number): void => {
      const self = side === 'follower' ? follower : leader
      const peer = side === 'follower' ? leader : follower
      const { incarnation } = self
      this.loop.at(atUs, () => {
        if (self.up && self.incarnation === incarnation)
          self.act(() => self.step({ kind: 'peerClosed', peer: peer.id }))
        notified[side] = true
        if (!notified.follower || !notified.leader) return
        this.open.delete(key)
        if (follower.up) this.dial(follower, leader)
      })
    }
    const lastUs = Math.max(this.loop.nowUs, stream.toLeaderUs, stream.toFollowerUs)
    notify('follower', lastUs + this.noticeUs())
    notify('leader', lastUs + this.noticeUs())
  }

  /**
   * Returns how long a broker takes to notice a broken stream: usually quickly (a reset), sometimes slowly (a timeout).
   */
  private noticeUs(): number {
    return 1 + this.random.below(chance(this.random, 15) ? 4_000_000 : 50_000)
  }

  breakAllOf(broker: SimBroker): void {
    for (const other of this.brokers) {
      this.break(broker.id, other.id)
      this.break(other.id, broker.id)
    }
  }

  partition(a: SimBroker, b: SimBroker): void {
    this.cut.add(pairKey(a, b))
    this.break(a.id, b.id)
    this.break(b.id, a.id)
  }

  heal(): void {
    this.cut.clear()
  }

  /** Connects a newly started broker to all other brokers. */
  started(broker: SimBroker): void {
    for (const other of this.brokers) if (other !== broker) this.dial(broker, other)
  }
}

function pairKey(a: SimBroker, b: SimBroker): string {
  return a.id < b.id ? `${a.id}-${b.id}` : `${b.id}-${a.id}`
}
