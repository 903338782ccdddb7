import {
  LIMITS,
  type Logger,
  type PeerHandler,
  type PeerStream,
  type Timer,
  type World,
  isRecyclable,
  recycle,
} from '@millrace/base'
import type { FromLeader, PartitionMessage } from '@millrace/replication'
import {
  type Ack,
  type AppendMessage,
  decodeLeaderFrame,
  encodeFollowerFrame,
  type Follow,
  Hello,
  type LeaderFrame,
  RpcDecodeError,
  type TypeOf,
} from '@millrace/rpc'
import { Backoff } from '../backoff.ts'
import { findPeerAddress } from '../controller-link/listener-names.ts'
import type { Membership } from '../controller-link/membership.ts'
import type { FollowedSession, FollowerAppends } from '../replicas/follower-appends.ts'
import type { BrokerReplica } from '../replicas/replica.ts'
import { BatchAssembler } from './batch-assembler.ts'
import { appendBytes } from './leader-frame.ts'

type Append = TypeOf<typeof AppendMessage>
type MessageOf<K extends PartitionMessage['kind']> = Extract<PartitionMessage, { kind: K }>
export type ToLeader = MessageOf<'follow' | 'unfollow' | 'ack'>

export interface FollowerStreamDeps {
  readonly health: { recordArrival(brokerId: number): void }
  readonly world: World
  readonly membership: Membership
  /** Returns this broker's replicas that follow the given leader. */
  followersOf(leaderId: number): readonly BrokerReplica[]
  /** Schedules a flush of the stream for the end of the event loop turn. */
  schedule(stream: FollowerStream): void
}

interface Session extends FollowedSession {
  readonly replica: BrokerReplica
}

/** A replica that references a frame's memory until its `releasedCount` reaches `until`. */
interface FrameHolder {
  readonly replicated: FollowerAppends
  readonly until: number
}

/**
 * A batch that waits for the disk keeps its frame's whole buffer in memory, but the leader's flow control counts only
 * the batch. Waiting batches are therefore copied out if they make up less than this fraction of that buffer.
 */
const MIN_HELD_SHARE = 1 / 16

/**
 * The follower's side of the stream to one leader broker, shared by all partitions that we follow from that broker. It
 * reconnects with backoff. The partitions' state machines are notified when the stream opens or breaks, so that they
 * can start new sessions.
 */
export class FollowerStream {
  readonly leaderId: number
  private readonly deps: FollowerStreamDeps
  private readonly log: Logger
  private readonly backoff: Backoff
  private stream: PeerStream | null = null
  /** Identifies the current connection, so that late events from earlier connections can be ignored. */
  private connection = 0
  private isOpen = false
  private blocked = false
  private ended = false
  private flushWanted = false
  private timer: Timer | null = null
  private readonly sessions = new Map<number, Session>()
  private readonly newest = new Map<BrokerReplica, number>()
  private readonly largeBatches = new BatchAssembler()
  /** The recyclable frames whose batches may not be written yet, with the replicas that received them. */
  private readonly stagedFrames = new Map<Uint8Array, readonly FrameHolder[]>()
  private unfollows: { session: number }[] = []
  private readonly follows = new Map<number, TypeOf<typeof Follow>>()
  private readonly acks = new Map<number, TypeOf<typeof Ack>>()

  constructor(deps: FollowerStreamDeps, leaderId: number) {
    this.deps = deps
    this.leaderId = leaderId
    this.log = deps.world.log.child({ leader: leaderId })
    this.backoff = new Backoff(deps.world.random)
  }

  /** Connects, unless already connected or connecting. */
  connect(): void {
    if (this.ended || this.stream !== null) return
    this.timer?.cancel()
    this.timer = null
    const { world, membership } = this.deps
    const hello = membership.replicationHello()
    const address = findPeerAddress(membership.image, this.leaderId)
    if (hello === null || address === null) return this.connectLater()
    this.stream = world.peers.open(address, 'replication', Hello.encode(hello), this.handler(++this.connection))
  }

  /** Connects again at once, because the leader has restarted or has another address. */
  reconnect(reason: string): void {
    this.backoff.reset()
    this.disconnect(reason)
    this.connect()
  }

  end(reason: string): void {
    if (this.ended) return
    this.flush()
    this.ended = true
    this.disconnect(reason)
    this.timer?.cancel()
  }

  /**
   * Sends a message from a replica's state machine to the leader. If the stream is not open, the message is dropped.
   * That is safe, because the state machine starts a new session once the stream opens.
   */
  message(replica: BrokerReplica, message: ToLeader): void {
    if (!this.isOpen) return
    if (message.kind === 'follow') this.follow(replica, message)
    else if (message.kind === 'unfollow') this.unfollow(replica, message.session)
    else if (this.sessions.has(message.session)) this.acks.set(message.session, message)
    this.wake()
  }

  /** Called when the replica stops following this leader. */
  forget(replica: BrokerReplica): void {
    const session = this.newest.get(replica)
    if (session === undefined) return
    this.unfollow(replica, session)
    this.wake()
  }

  /** Sends the messages of this turn in one frame. */
  flush(): void {
    this.flushWanted = false
    this.recycleWritten()
    if (!this.isOpen || this.blocked || this.stream === null) return
    if (this.unfollows.length === 0 && this.follows.size === 0 && this.acks.size === 0) return
    const unfollow = this.unfollows
    const follow = takeValues(this.follows)
    const ack = takeValues(this.acks)
    this.unfollows = []
    const max = Math.max(unfollow.length, follow.length, ack.length)
    for (let from = 0; from < max; from += LIMITS.followerFrameMessages) {
      const frame = {
        unfollow: sliceForFrame(unfollow, from),
        follow: sliceForFrame(follow, from),
        ack: sliceForFrame(ack, from),
      }
      this.blocked = !this.stream.send(encodeFollowerFrame(frame))
    }
  }

  private handler(connection: number): PeerHandler {
    const current = (): boolean => connection === this.connection && this.stream !== null
    return {
      opened: (hello) => void (current() && this.opened(hello)),
      frame: (bytes) => void (current() && this.isOpen && this.received(bytes)),
      drained: () => {
        if (!current()) return
        this.blocked = false
        this.wake()
      },
      closed: (why, detail) => {
        if (!current()) return
        // Log at info level only if the stream was open. Failed reconnects are logged at debug level.
        this.log[this.isOpen ? 'info' : 'debug']({ why, detail }, 'leader stream closed')
        if (this.isOpen && why === 'broken') this.deps.membership.failures.connectionLost(this.leaderId)
        this.lost()
        this.connectLater()
      },
    }
  }

  private opened(bytes: Uint8Array): void {
    const problem = this.helloProblem(bytes)
    if (problem !== null) {
      this.log.warn({ problem }, 'unexpected response from the address of the leader: retrying')
      this.disconnect(problem)
      return this.connectLater()
    }
    this.isOpen = true
    this.deps.membership.failures.connectionOpened(this.leaderId)
    this.log.info({}, 'leader stream open')
    for (const replica of this.deps.followersOf(this.leaderId))
      replica.step({ kind: 'peerOpened', peer: this.leaderId })
  }

  private received(bytes: Uint8Array): void {
    let frame: LeaderFrame
    try {
      frame = decodeLeaderFrame(bytes)
    } catch (error) {
      if (!(error instanceof RpcDecodeError)) throw error
      return this.protocolViolated(error)
    }
    this.deps.health.recordArrival(this.leaderId)
    for (const refused of frame.refused) this.deliver({ kind: 'refused', ...refused })
    for (const diverging of frame.diverging) this.deliver({ kind: 'diverging', ...diverging })
    for (const { producers, ...accepted } of frame.accepted) {
      this.backoff.reset()
      this.deliver({ kind: 'accepted', ...accepted })
      if (producers !== null) this.sessions.get(accepted.session)?.replica.replicated.inheritProducers(producers)
    }
    const holders: FrameHolder[] = []
    for (const append of frame.append) {
      const session = this.sessions.get(append.session)
      if (session === undefined) continue
      const { replicated } = session.replica
      const isCopied = replicated.isWaiting && appendBytes(append) < bytes.buffer.byteLength * MIN_HELD_SHARE
      const problem = this.stage(session, isCopied ? withCopiedBatches(append) : append)
      if (problem !== null) this.reject(session, problem)
      else if (!isCopied) holders.push({ replicated, until: replicated.stagedCount })
    }
    for (const { session, highWatermark, logStart } of frame.progress)
      this.deliver({ kind: 'progress', session, highWatermark, logStart })
    // Do not recycle a frame that may hold producer state or part of a split batch. Those bytes can still be in use
    // after the frame's staged batches are written.
    if (!isRecyclable(bytes) || frame.accepted.length > 0 || frame.append.some(({ more }) => more)) return
    this.stagedFrames.set(bytes, holders)
    this.wake()
  }

  private recycleWritten(): void {
    for (const [bytes, holders] of this.stagedFrames) {
      if (holders.some(({ replicated, until }) => replicated.releasedCount < until)) continue
      this.stagedFrames.delete(bytes)
      recycle(bytes)
    }
  }

  private stage(session: Session, message: Append): string | null {
    const whole = this.largeBatches.take(message)
    if (whole === null || typeof whole === 'string') return whole
    return session.replica.replicated.stage(session, whole)
  }

  private deliver(message: FromLeader): void {
    this.sessions.get(message.session)?.replica.handleLeaderMessage(this.leaderId, message)
  }

  private follow(replica: BrokerReplica, message: MessageOf<'follow'>): void {
    this.drop(replica)
    const { leaderEpoch, session, endOffset, lastEpoch, logStart, isProbe = false } = message
    const { topicId, partition } = replica
    const metadataIndex = this.deps.membership.image.index
    this.sessions.set(session, { replica, leader: this.leaderId, session, leaderEpoch, metadataIndex })
    this.newest.set(replica, session)
    this.follows.set(session, { topicId, partition, leaderEpoch, session, endOffset, lastEpoch, logStart, isProbe })
  }

  private unfollow(replica: BrokerReplica, session: number): void {
    // If the Follow was not sent yet, the leader needs no Unfollow.
    if (!this.follows.has(session)) this.unfollows.push({ session })
    if (this.newest.get(replica) === session) this.drop(replica)
  }

  /** Ends the replica's session without telling the leader. */
  drop(replica: BrokerReplica): void {
    const session = this.newest.get(replica)
    if (session === undefined) return
    this.newest.delete(replica)
    this.sessions.delete(session)
    this.largeBatches.forget(session)
    this.follows.delete(session)
    this.acks.delete(session)
  }

  /** Ends a session that sent invalid batches. The other partitions of the stream continue. */
  private reject(session: Session, problem: string): void {
    const { replica, session: number, leaderEpoch: epoch } = session
    const { topic, partition } = replica
    this.log.error({ topic, partition, epoch, problem }, 'invalid batches from the leader: starting a new session')
    this.unfollow(replica, number)
    this.wake()
    replica.handleLeaderMessage(this.leaderId, { kind: 'refused', session: number, code: 'retry' })
  }

  private protocolViolated(error: RpcDecodeError): void {
    this.log.error({ error }, 'cannot decode a message from the leader: reconnecting')
    this.disconnect('protocol violation')
    this.connectLater()
  }

  private helloProblem(bytes: Uint8Array): string | null {
    let hello: Hello
    try {
      hello = Hello.decode(bytes)
    } catch (error) {
      if (!(error instanceof RpcDecodeError)) throw error
      return error.message
    }
    const own = this.deps.membership.replicationHello()
    if (own === null) return 'this broker may not replicate now'
    if (hello.clusterId !== own.clusterId) return `another cluster: ${hello.clusterId}`
    return hello.nodeId === this.leaderId ? null : `another node: ${hello.nodeId}`
  }

  private disconnect(reason: string): void {
    const stream = this.stream
    this.lost()
    stream?.close(reason)
  }

  /** Ends all sessions after the stream has closed. */
  private lost(): void {
    const wasOpen = this.isOpen
    this.stream = null
    this.isOpen = false
    this.blocked = false
    this.sessions.clear()
    this.largeBatches.clear()
    this.stagedFrames.clear()
    this.newest.clear()
    this.unfollows = []
    this.follows.clear()
    this.acks.clear()
    if (!wasOpen) return
    for (const replica of this.deps.followersOf(this.leaderId)) {
      replica.replicated.write()
      replica.step({ kind: 'peerClosed', peer: this.leaderId })
    }
  }

  private connectLater(): void {
    if (this.ended || this.timer !== null) return
    this.timer = this.deps.world.timers.after(this.backoff.nextUs(), () => {
      this.timer = null
      this.connect()
    })
  }

  private wake(): void {
    if (this.flushWanted || !this.isOpen) return
    this.flushWanted = true
    this.deps.schedule(this)
  }
}

function withCopiedBatches(append: Append): Append {
  return { ...append, batches: append.batches.map((part) => new Uint8Array(part)) }
}

/** Removes and returns all values of the map. */
function takeValues<T>(map: Map<number, T>): readonly T[] {
  if (map.size === 0) return []
  const values = [...map.values()]
  map.clear()
  return values
}

function sliceForFrame<T>(messages: readonly T[], from: number): readonly T[] {
  const max = LIMITS.followerFrameMessages
  return from === 0 && messages.length <= max ? messages : messages.slice(from, from + max)
}
