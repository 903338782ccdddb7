import { LIMITS } from '@millrace/base'
import type { LogSlice } from '@millrace/storage'
import type { BrokerReplica, FollowerSender } from '../replicas/replica.ts'

interface Sent {
  readonly endOffset: number
  readonly bytes: number
  readonly catchUp: boolean
  readonly atUs: number
}

/** The stream that a session belongs to. */
export interface SessionStream {
  /** Signals that the session's log has more records to send. */
  wakeSession(session: SendSession): void
  closeSession(session: SendSession): void
}

/**
 * The leader's send position for one follower of one partition. It only moves forward, so nothing is skipped or
 * repeated when the follower catches up and switches from disk reads to the tail cache.
 */
export class SendSession implements FollowerSender {
  readonly replica: BrokerReplica
  readonly stream: SessionStream
  readonly brokerId: number
  /** The session's number on the stream. */
  readonly session: number
  next: number
  /** Whether the session is in one of its stream's send queues. */
  queued = false
  /** Whether a log read is in progress. Its result is kept in `slice` until it is sent. */
  reading = false
  slice: LogSlice | null = null
  /** The time until which reads are paused after a failed read. */
  pausedUntilUs = 0
  ended = false
  private ackedEnd = -1
  private ackedLogStart = -1
  private sent: Sent[] = []
  private head = 0

  constructor(replica: BrokerReplica, stream: SessionStream, brokerId: number, session: number, next: number) {
    this.replica = replica
    this.stream = stream
    this.brokerId = brokerId
    this.session = session
    this.next = next
  }

  wake(): void {
    this.stream.wakeSession(this)
  }

  close(): void {
    this.stream.closeSession(this)
  }

  /** Whether the follower has acknowledged everything that was sent. */
  get isIdle(): boolean {
    return this.head === this.sent.length
  }

  /** Whether the last send is unacknowledged, and so large that the follower syncs its segment for it. */
  get awaitsLargeAppend(): boolean {
    return (this.sent.at(-1)?.bytes ?? 0) >= LIMITS.largeAppendBytes
  }

  /** Records that batches up to `endOffset` were sent. */
  record(endOffset: number, bytes: number, catchUp: boolean, atUs: number): void {
    this.sent.push({ endOffset, bytes, catchUp, atUs })
  }

  /** Whether this ack repeats the previous one, as an idle follower's periodic acks do. */
  isRepeated(durableEnd: number, logStart: number): boolean {
    const isSame = durableEnd === this.ackedEnd && logStart === this.ackedLogStart
    this.ackedEnd = durableEnd
    this.ackedLogStart = logStart
    return isSame
  }

  /** Calls `release` for everything that the follower has on disk now. Returns when the oldest of that was sent. */
  acked(durableEnd: number, release: (bytes: number, catchUp: boolean) => void): number | null {
    let sentUs: number | null = null
    for (let sent = this.sent[this.head]; sent !== undefined; sent = this.sent[this.head]) {
      if (sent.endOffset > durableEnd) break
      this.head++
      sentUs ??= sent.atUs
      release(sent.bytes, sent.catchUp)
    }
    if (this.head === this.sent.length) {
      this.sent = []
      this.head = 0
    } else if (this.head > 256 && this.head * 2 > this.sent.length) {
      this.sent = this.sent.slice(this.head)
      this.head = 0
    }
    return sentUs
  }

  end(release: (bytes: number, catchUp: boolean) => void): void {
    this.ended = true
    this.slice = null
    this.acked(Number.MAX_SAFE_INTEGER, release)
  }
}
