import { ErrorCode, type Logger, type PeerHandler, type PeerStream, type World } from '@millrace/base'
import {
  decodeFollowerFrame,
  type Follow,
  type FollowerFrame,
  type Hello,
  RpcDecodeError,
  type TypeOf,
} from '@millrace/rpc'
import type { Membership } from '../controller-link/membership.ts'
import { OutgoingFrame, type ToFollower } from './leader-frame.ts'
import type { BrokerCounters } from '../metrics.ts'
import type { PartitionLogger } from '../partition-logger.ts'
import type { BrokerReplica } from '../replicas/replica.ts'
import type { ReplicaSlots } from '../replicas/replica-slots.ts'
import { SendQueue, type SendThrottle } from './send-queue.ts'
import { SendSession, type SessionStream } from './send-session.ts'

export interface LeaderStreamDeps {
  readonly world: World
  readonly counters: BrokerCounters
  readonly partitionLogger: PartitionLogger
  readonly throttle: SendThrottle
  readonly health: { recordContact(brokerId: number): void }
  readonly membership: Membership
  readonly slots: ReplicaSlots
  /** Schedules a flush of the stream for the end of the event loop turn. */
  schedule(stream: LeaderStream): void
  ended(stream: LeaderStream): void
}

/**
 * The leader's side of the stream to one follower. Data for all partitions is sent together at the end of the event
 * loop turn, in frames of about 1 MiB.
 */
export class LeaderStream implements PeerHandler, SessionStream {
  readonly brokerId: number
  readonly brokerEpoch: number
  private readonly log: Logger
  private readonly deps: LeaderStreamDeps
  private readonly stream: PeerStream
  /** Maps each of the follower's sessions to its replica. The next field maps each replica to its newest session. */
  private readonly replicas = new Map<number, BrokerReplica>()
  private readonly newest = new Map<BrokerReplica, number>()
  private readonly sessions = new Map<number, SendSession>()
  private readonly queue: SendQueue
  private readonly outgoing = new OutgoingFrame()
  private flushWanted = false
  private blocked = false
  private isClosed = false

  constructor(deps: LeaderStreamDeps, hello: Hello, stream: PeerStream) {
    this.deps = deps
    this.brokerId = hello.nodeId
    this.brokerEpoch = hello.brokerEpoch
    this.stream = stream
    const { world, counters, throttle } = deps
    const log = world.log.child({ follower: hello.nodeId })
    this.log = log
    const wake = (): void => this.wake()
    const belowLogStart = (session: SendSession): void => this.belowLogStart(session)
    this.queue = new SendQueue({
      clock: world.clock,
      timers: world.timers,
      log,
      counters,
      throttle,
      wake,
      belowLogStart,
    })
  }

  get inFlightBytes(): number {
    return this.queue.inFlightBytes
  }

  // Messages from the follower.

  opened(): void {}

  frame(bytes: Uint8Array): void {
    if (this.isClosed) return
    let frame: FollowerFrame
    try {
      frame = decodeFollowerFrame(bytes)
    } catch (error) {
      if (!(error instanceof RpcDecodeError)) throw error
      this.log.error({ error }, 'cannot decode a message from the follower: closing the stream')
      return this.close('protocol violation')
    }
    this.deps.counters.followerFrames++
    for (const { session } of frame.unfollow) this.unfollow(session)
    for (const follow of frame.follow) this.follow(follow)
    for (const { session, durableEnd, logStart } of frame.ack) this.ack(session, durableEnd, logStart)
    this.deps.health.recordContact(this.brokerId)
  }

  drained(): void {
    this.blocked = false
    this.wake()
  }

  closed(why: string, detail: string): void {
    if (this.isClosed) return
    this.log.info({ why, detail }, 'follower stream closed')
    if (why === 'broken') this.deps.membership.failures.connectionLost(this.brokerId)
    this.finish()
  }

  close(reason: string): void {
    if (this.isClosed) return
    this.finish()
    this.stream.close(reason)
  }

  // Messages to the follower.

  message(replica: BrokerReplica, message: ToFollower): void {
    if (this.isClosed || this.replicas.get(message.session) !== replica) return
    this.outgoing.addMessage(message, message.kind === 'accepted' ? earlierProducers(replica, message.session) : null)
    this.wake()
    if (message.kind === 'refused' && message.restartAt !== undefined) this.logMissedPurge(replica)
    if (message.kind === 'accepted') this.accepted(replica, message.session)
    else if (message.kind !== 'progress') this.forget(message.session)
  }

  wakeSession(session: SendSession): void {
    this.queue.add(session)
  }

  closeSession(session: SendSession): void {
    this.sessions.delete(session.session)
    session.replica.sessionClosed(session)
    this.queue.end(session)
  }

  /** Sends the new log start to a follower whose next records were deleted, so that it resets its log. */
  private belowLogStart(session: SendSession): void {
    const { replica, brokerId: to } = session
    const { topic, partition, machine, log } = replica
    this.log.info(
      { topic, partition, offset: session.next, logStart: log.logStart },
      'records that the follower needs are deleted: it restarts at the log start offset',
    )
    this.outgoing.addMessage({
      kind: 'progress',
      to,
      session: session.session,
      highWatermark: machine.highWatermark,
      logStart: log.logStart,
    })
    this.closeSession(session)
    this.wake()
  }

  private logMissedPurge({ topic, partition, log }: BrokerReplica): void {
    this.deps.partitionLogger.warn(
      { follower: this.brokerId, topic, partition, purgedEnd: log.purgedEnd },
      'the follower lacks tombstones or transaction markers that compaction has removed: it replicates the whole log again',
    )
  }

  private wake(): void {
    if (this.flushWanted || this.isClosed) return
    this.flushWanted = true
    this.deps.schedule(this)
  }

  /**
   * Sends as much as possible now. Sending resumes through `wake` when an acknowledgement arrives, a log read completes
   * or the stream becomes writable.
   */
  flush(): void {
    while (!this.blocked && !this.isClosed) {
      this.queue.fill(this.outgoing)
      if (this.outgoing.empty) break
      for (const frame of this.outgoing.take()) {
        this.deps.counters.leaderFrames++
        this.blocked = !this.stream.sendParts(frame)
      }
    }
    this.flushWanted = false
  }

  private follow(follow: TypeOf<typeof Follow>): void {
    const { session, topicId, partition, leaderEpoch, endOffset, lastEpoch, logStart, isProbe } = follow
    const replica = this.deps.membership.serving() ? this.deps.slots.local(topicId, partition) : null
    if (replica === null) return this.refuse(session)
    const earlier = this.newest.get(replica)
    if (earlier !== undefined) this.forget(earlier)
    this.replicas.set(session, replica)
    this.newest.set(replica, session)
    const { brokerId: from, brokerEpoch } = this
    replica.step({ kind: 'follow', from, brokerEpoch, leaderEpoch, session, endOffset, lastEpoch, logStart, isProbe })
  }

  private unfollow(session: number): void {
    const replica = this.replicas.get(session)
    if (replica === undefined) return
    this.forget(session)
    replica.step({ kind: 'unfollow', from: this.brokerId, session })
  }

  private ack(session: number, durableEnd: number, logStart: number): void {
    const replica = this.replicas.get(session)
    if (replica === undefined || replica.outOfService !== ErrorCode.NONE) return this.refuse(session)
    const sending = this.sessions.get(session)
    // A follower that acknowledges more than it was sent violates the protocol.
    if (sending !== undefined && durableEnd > sending.next) {
      const { topic, partition } = replica
      this.log.error(
        { topic, partition, durableEnd, sent: sending.next },
        'the follower acknowledged records that were not sent: closing the stream',
      )
      return this.close('protocol violation')
    }
    const ack = { kind: 'ack', from: this.brokerId, session, durableEnd, logStart } as const
    if (sending?.isRepeated(durableEnd, logStart) === true) return replica.repeat(ack)
    if (sending !== undefined) this.queue.acked(sending, durableEnd)
    replica.step(ack)
    replica.followerReported()
  }

  private refuse(session: number): void {
    this.outgoing.addMessage({ kind: 'refused', to: this.brokerId, session, code: 'retry' })
    this.wake()
  }

  private accepted(replica: BrokerReplica, session: number): void {
    const { brokerId } = this
    const follower = replica.machine.followers.find((each) => each.brokerId === brokerId && each.session === session)
    if (follower === undefined) return
    const sending = new SendSession(replica, this, brokerId, session, follower.acceptedEnd)
    this.sessions.set(session, sending)
    replica.sessionOpened(sending)
    this.deps.partitionLogger.info(
      { follower: brokerId, topic: replica.topic, partition: replica.partition, from: follower.acceptedEnd },
      'follower accepted',
    )
    if (sending.next < replica.log.endOffset) this.queue.add(sending)
  }

  private forget(session: number): void {
    const replica = this.replicas.get(session)
    if (replica === undefined) return
    this.replicas.delete(session)
    if (this.newest.get(replica) === session) this.newest.delete(replica)
    const sending = this.sessions.get(session)
    if (sending !== undefined) this.closeSession(sending)
  }

  private finish(): void {
    this.isClosed = true
    this.queue.stop()
    const replicas = [...this.newest.keys()]
    for (const session of this.replicas.keys()) this.forget(session)
    this.deps.ended(this)
    for (const replica of replicas)
      if (replica.machine.role === 'leader') replica.step({ kind: 'peerClosed', peer: this.brokerId })
  }
}

/**
 * Returns the producer state to send to a follower that starts with an empty log, if earlier records are in remote
 * storage. The follower does not copy those records, so it cannot rebuild the state. If it became leader without that
 * state, it could write a retried batch twice.
 */
function earlierProducers(replica: BrokerReplica, session: number): Uint8Array | null {
  const follower = replica.machine.followers.find((each) => each.session === session)
  if (replica.tierHead === null || follower === undefined || replica.producers.size === 0) return null
  const { acceptedEnd, logStart } = follower
  return acceptedEnd === logStart && replica.logStart < logStart ? replica.producers.snapshotBelow(logStart) : null
}
