import { LIMITS, totalLength } from '@millrace/base'
import type { PartitionMessage } from '@millrace/replication'
import { type AppendMessage, encodeLeaderFrame, type LeaderFrame, type TypeOf } from '@millrace/rpc'

type MessageOf<K extends PartitionMessage['kind']> = Extract<PartitionMessage, { kind: K }>
export type ToFollower = MessageOf<'accepted' | 'diverging' | 'refused' | 'progress'>

const NOTHING: LeaderFrame = { refused: [], diverging: [], accepted: [], append: [], progress: [] }

type Append = TypeOf<typeof AppendMessage>

/**
 * Builds the next frame for one follower. While the stream is blocked, no batches are added and new progress messages
 * replace old ones.
 */
export class OutgoingFrame {
  private refused: LeaderFrame['refused'][number][] = []
  private diverging: LeaderFrame['diverging'][number][] = []
  private accepted: LeaderFrame['accepted'][number][] = []
  /**
   * The `accepted` messages that carry producer state. That state can be megabytes, so each of these messages is sent
   * in its own frame.
   */
  private readonly inheriting: LeaderFrame['accepted'][number][] = []
  private append: Append[] = []
  private readonly progress = new Map<number, MessageOf<'progress'>>()
  private bytes = 0

  get empty(): boolean {
    return (
      this.append.length === 0 &&
      this.progress.size === 0 &&
      this.accepted.length === 0 &&
      this.inheriting.length === 0 &&
      this.refused.length === 0 &&
      this.diverging.length === 0
    )
  }

  /** The room left for batches. An empty frame also accepts a batch that exceeds the frame size. */
  get remainingBytes(): number {
    return LIMITS.replicationFrameBytes - this.bytes
  }

  get hasBatches(): boolean {
    return this.bytes > 0
  }

  addMessage(message: ToFollower, producers: Uint8Array | null = null): void {
    if (message.kind === 'progress') this.progress.set(message.session, message)
    else if (message.kind === 'accepted') {
      const list = producers === null ? this.accepted : this.inheriting
      list.push({ purgedEnd: null, producers, ...message })
    } else if (message.kind === 'diverging') this.diverging.push({ nextEpoch: null, ...message })
    else this.refused.push({ restartAt: null, ...message })
  }

  addAppend(append: Append, bytes: number): void {
    this.append.push(append)
    this.bytes += bytes
  }

  /**
   * Encodes and removes all messages. Returns one frame, or more if a batch is too large for one; each frame is a list
   * of byte arrays.
   */
  take(): Uint8Array[][] {
    const { refused, diverging, accepted, append } = this
    const progress = this.progress.size === 0 ? [] : [...this.progress.values()]
    const frame = { refused, diverging, accepted, append, progress }
    const frames =
      this.bytes <= LIMITS.replicationPieceBytes
        ? [encodeLeaderFrame(frame)]
        : Array.from(split(frame), encodeLeaderFrame)
    this.refused = []
    this.diverging = []
    this.accepted = []
    this.append = []
    if (progress.length > 0) this.progress.clear()
    this.bytes = 0
    if (this.inheriting.length === 0) return frames
    return [
      ...this.inheriting.splice(0).map((entry) => encodeLeaderFrame({ ...NOTHING, accepted: [entry] })),
      ...frames,
    ]
  }
}

/** Splits an oversized append across several frames, preserving the order of the messages. */
function* split(frame: LeaderFrame): Generator<LeaderFrame> {
  let next = frame
  let append: Append[] = []
  for (const message of frame.append) {
    if (appendBytes(message) <= LIMITS.replicationPieceBytes) append.push(message)
    else {
      yield { ...next, append, progress: [] }
      next = NOTHING
      append = []
      for (const piece of splitAppend(message)) yield { ...NOTHING, append: [piece] }
    }
  }
  yield { ...next, append, progress: frame.progress }
}

export function appendBytes({ batches }: Append): number {
  return totalLength(batches)
}

function* splitAppend(message: Append): Generator<Append> {
  let left = appendBytes(message)
  for (const part of message.batches)
    for (let at = 0; at < part.length; at += LIMITS.replicationPieceBytes) {
      const piece = part.subarray(at, at + LIMITS.replicationPieceBytes)
      left -= piece.length
      yield { ...message, batches: [piece], more: left > 0 }
    }
}
